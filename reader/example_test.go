package reader_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/reader"
)

// sample writes a JSON-lines file, as any program would.
func sample(lines string) (path string, remove func()) {
	dir, err := os.MkdirTemp("", "jlq")
	if err != nil {
		panic(err)
	}
	path = filepath.Join(dir, "app.jsonl")
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		panic(err)
	}
	return path, func() { os.RemoveAll(dir) }
}

const threeLines = `{"ts":"2024-05-01T10:00:00Z","msg":"start"}
{"ts":"2024-05-01T10:00:07Z","msg":"work"}
{"ts":"2024-05-01T10:00:09Z","msg":"stop"}
`

func Example() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	for rec, err := range log.Records(1) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(rec.Offset, rec.Position, string(rec.Data))
	}
	// Output:
	// 1 44 {"ts":"2024-05-01T10:00:07Z","msg":"work"}
	// 2 87 {"ts":"2024-05-01T10:00:09Z","msg":"stop"}
}

func ExampleValues() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	type event struct {
		TS  time.Time
		Msg string
	}
	for rec, err := range reader.Values[event](log, reader.Earliest) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(rec.Offset, rec.Value.TS.Format(time.TimeOnly), rec.Value.Msg)
	}
	// Output:
	// 0 10:00:00 start
	// 1 10:00:07 work
	// 2 10:00:09 stop
}

func ExampleLog_Get() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	data, err := log.Get(1)
	fmt.Println(string(data), err)
	_, err = log.Get(9)
	fmt.Println(err)
	// Output:
	// {"ts":"2024-05-01T10:00:07Z","msg":"work"} <nil>
	// offset 9 does not exist yet: the log holds 0 to 2
}

func ExampleLog_Backward() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	for rec, err := range log.Backward(reader.UnknownOffset) {
		if err != nil {
			fmt.Println(err)
			return
		}
		var v struct{ Msg string }
		fmt.Println(rec.Offset, rec.Decode(&v), v.Msg)
	}
	// Output:
	// 2 <nil> stop
	// 1 <nil> work
	// 0 <nil> start
}

func ExampleLog_OffsetAt() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	at := time.Date(2024, 5, 1, 10, 0, 5, 0, time.UTC)
	fmt.Println(log.OffsetAt(context.Background(), at, ""))
	// Output: 1 <nil>
}

func ExampleLog_Follow() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for rec, err := range log.Follow(ctx, 1) {
		if err != nil {
			fmt.Println(err) // context canceled
			break
		}
		fmt.Println(rec.Offset)
		if rec.Offset == 2 {
			cancel() // without this, Follow waits for new records
		}
	}
	// Output:
	// 1
	// 2
	// context canceled
}

// The second record was split in two, so it no longer matches the index.
// Options.Skip reports it, and reading continues.
func ExampleOptions_skip() {
	dir, remove := onePartition(0, "{\"n\":0}\n{\"n\"\n1}\n{\"n\":2}\n")
	defer remove()
	log, err := reader.Open(dir, &reader.Options{Skip: func(bad reader.Damage) error {
		fmt.Printf("%d record from offset %d, bytes %d to %d\n", bad.Records, bad.Offset, bad.Position, bad.End)
		return nil
	}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	for rec, err := range log.Records(0) {
		if err != nil {
			fmt.Println(err)
			break
		}
		fmt.Println(rec.Offset, string(rec.Data))
	}
	// Output:
	// 0 {"n":0}
	// 1 record from offset 1, bytes 8 to 16
	// 2 {"n":2}
}

// onePartition writes a partition with one segment of three 8-byte records.
func onePartition(base uint64, lines string) (dir string, remove func()) {
	path, remove := sample(lines)
	dir = filepath.Dir(path)
	name := filepath.Join(dir, fmt.Sprintf("%020d", base))
	var entries []byte
	for _, position := range []int64{0, 8, 16, 24} {
		entries = index.AppendEntry(entries, position)
	}
	if err := errors.Join(os.Rename(path, name+".jsonl"), os.WriteFile(name+".index", entries, 0o600)); err != nil {
		panic(err)
	}
	return dir, remove
}

// After a trim, offset 0 no longer exists. Earliest is always a valid start.
func ExampleLog_Records_earliest() {
	dir, remove := onePartition(7, "{\"n\":7}\n{\"n\":8}\n{\"n\":9}\n")
	defer remove()
	log, err := reader.Open(dir, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	for rec, err := range log.Records(reader.Earliest) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(rec.Offset, string(rec.Data))
	}
	// Output:
	// 7 {"n":7}
	// 8 {"n":8}
	// 9 {"n":9}
}

func ExampleReader_WriteTo() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	fmt.Println(log.Tail(1).WriteTo(os.Stdout))
	// Output:
	// {"ts":"2024-05-01T10:00:09Z","msg":"stop"}
	// 43 <nil>
}

// Several goroutines count the records of a log concurrently.
func ExampleLog_Pieces() {
	path, remove := sample(threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	var records atomic.Int64
	var running sync.WaitGroup
	for piece := range log.Pieces(context.Background(), 0, reader.UnknownOffset) {
		running.Go(func() {
			for lines, err := range piece {
				if err != nil {
					fmt.Println(err)
					return
				}
				records.Add(int64(lines.Count))
			}
		})
	}
	running.Wait()
	fmt.Println(records.Load())
	// Output:
	// 3
}

// In a log that is not in time order, Between selects each record by its own timestamp.
// An offset can only mark the first of them.
func ExampleTimeRange_unsorted() {
	path, remove := sample(threeLines + threeLines)
	defer remove()
	log, err := reader.Open(path, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer log.Close()
	ctx := context.Background()
	r := reader.TimeRange{Since: time.Date(2024, 5, 1, 10, 0, 5, 0, time.UTC), Scan: true}
	fmt.Println(log.Between(ctx, &r))
	fmt.Println(log.OffsetSince(ctx, r))
	fmt.Println(log.TrimOffset(ctx, r))
	// Output:
	// [{1 3} {4 6}] <nil>
	// 1 <nil>
	// 1 <nil>
}
