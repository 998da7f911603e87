package partition_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"example.com/jlq/partition"
)

// dir returns a temporary path for an example's log.
func dir() (path string, remove func()) {
	parent, err := os.MkdirTemp("", "jlq")
	if err != nil {
		log.Fatal(err)
	}
	return filepath.Join(parent, "orders"), func() { os.RemoveAll(parent) }
}

// open opens a log with three records.
func open() (p *partition.Partition, done func()) {
	path, remove := dir()
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	for n := range 3 {
		if _, err := p.Append(fmt.Appendf(nil, `{"id":%d}`, n)); err != nil {
			log.Fatal(err)
		}
	}
	return p, func() { p.Close(); remove() }
}

func Example() {
	path, remove := dir()
	defer remove()
	p, err := partition.Open(path, nil) // nil: the safest options
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()

	// Once Append succeeds, the record survives a power loss.
	offset, err := p.Append([]byte(`{"id":17,"total":42.50}`))
	if err != nil {
		log.Fatal(err)
	}
	data, err := p.Get(offset)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(offset, string(data))
	// Output: 0 {"id":17,"total":42.50}
}

func ExampleOpen_options() {
	path, remove := dir()
	defer remove()
	p, err := partition.Open(path, &partition.Options{Sync: partition.SyncInterval, Interval: 200 * time.Millisecond})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	for _, line := range p.Recovery().Lines() {
		fmt.Println(line) // what recovery did after a crash
	}
	_, next := p.Bounds()
	fmt.Println("next offset:", next)
	// Output: next offset: 0
}

func ExampleOpenReader() {
	p, done := open()
	defer done()
	r, err := partition.OpenReader(p.Path(), nil) // works in any process, while the writer is open
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()
	_, err = r.Append([]byte("{}"))
	fmt.Println(errors.Is(err, partition.ErrReadOnly))
	// Output: true
}

func ExamplePartition_AppendBatch() {
	p, done := open()
	defer done()
	first, err := p.AppendBatch([][]byte{[]byte(`{"id":3}`), []byte(`{"id":4`)})
	if rejected, ok := errors.AsType[*partition.RecordError](err); ok {
		fmt.Printf("record %d: %v\n", rejected.Index, rejected.Err)
	}
	if batch, ok := errors.AsType[*partition.BatchError](err); ok {
		fmt.Println("stored:", batch.Stored)
	}
	first, err = p.AppendBatch([][]byte{[]byte(`{"id":3}`), []byte(`{"id":4}`)})
	fmt.Println(first, err)
	// Output:
	// record 1: invalid record at byte 7: unexpected end where a comma or } should be (the record is truncated)
	// stored: 0
	// 3 <nil>
}

func ExampleSyntaxError() {
	p, done := open()
	defer done()
	_, err := p.Append([]byte(`{"id":007}`))
	if syntax, ok := errors.AsType[*partition.SyntaxError](err); ok {
		fmt.Printf("byte %d: %s\n", syntax.Position, syntax.Reason)
	}
	// Output: byte 7: '0' after a leading zero
}

func ExamplePartition_ReadFrom() {
	p, done := open()
	defer done()
	n, err := p.ReadFrom(strings.NewReader("{\"id\":3}\n{\"id\":4}\n{\"id\":\n{\"id\":6}\n"))
	if rejected, ok := errors.AsType[*partition.LineError](err); ok {
		fmt.Printf("line %d, %q: %v\n", rejected.Line, rejected.Data, rejected.Err)
	}
	if batch, ok := errors.AsType[*partition.BatchError](err); ok {
		fmt.Println("stored:", batch.Stored, "from offset", batch.First)
	}
	fmt.Println("read:", n)
	// Output:
	// line 3, "{\"id\":": invalid record at byte 6: unexpected end where a value should be (the record is truncated)
	// stored: 2 from offset 3
	// read: 34
}

func ExamplePartition_AppendAt() {
	p, done := open()
	defer done()
	// Retry an append whose outcome is unknown, for example after a crash. The record
	// is not stored twice.
	err := p.AppendAt(2, []byte(`{"id":2}`))
	if conflict, ok := errors.AsType[*partition.ConflictError](err); ok {
		fmt.Println("already there, next is", conflict.Next)
	}
	// Output: already there, next is 3
}

func ExamplePartition_AppendValue() {
	p, done := open()
	defer done()
	offset, err := p.AppendValue(struct {
		ID   int    `json:"id"`
		Note string `json:"note"`
	}{17, "two\nlines"})
	if err != nil {
		log.Fatal(err)
	}
	data, err := p.Get(offset)
	fmt.Println(string(data), err)
	// Output: {"id":17,"note":"two\nlines"} <nil>
}

func ExamplePartition_Get() {
	p, done := open()
	defer done()
	_, err := p.Get(7)
	if out, ok := errors.AsType[*partition.RangeError](err); ok {
		fmt.Printf("%d is not in [%d, %d)\n", out.Offset, out.Start, out.Next)
	}
	// Output: 7 is not in [0, 3)
}

func ExamplePartition_Records() {
	p, done := open()
	defer done()
	for rec, err := range p.Records(1) {
		if err != nil {
			log.Fatal(err)
		}
		var order struct{ ID int }
		if err := rec.Decode(&order); errors.Is(err, partition.ErrErased) {
			continue
		} else if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Offset, order.ID)
	}
	// Output:
	// 1 1
	// 2 2
}

func ExamplePartition_Backward() {
	p, done := open()
	defer done()
	for rec, err := range p.Backward(3) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Offset)
	}
	// Output:
	// 2
	// 1
	// 0
}

func ExamplePartition_Follow() {
	p, done := open()
	defer done()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for rec, err := range p.Follow(ctx, 2) {
		if err != nil {
			fmt.Println(err)
			break
		}
		fmt.Println(string(rec.Data))
		cancel() // otherwise Follow waits for the next record
	}
	// Output:
	// {"id":2}
	// context canceled
}

func ExamplePartition_OffsetAt() {
	p, done := open()
	defer done()
	for _, ts := range []string{"2026-03-02T08:00:00Z", "2026-03-02T09:00:00Z"} {
		if _, err := p.AppendValue(map[string]string{"ts": ts}); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(p.OffsetAt(time.Date(2026, 3, 2, 8, 30, 0, 0, time.UTC), "ts"))
	// Output: 4 <nil>
}

func ExamplePartition_Reader() {
	p, done := open()
	defer done()
	r := p.Reader(1)
	rec, err := r.Next()
	fmt.Println(rec.Offset, string(rec.Data), err)
	n, err := r.WriteTo(os.Stdout) // the rest, as lines
	fmt.Println(n, err)
	// Output:
	// 1 {"id":1} <nil>
	// {"id":2}
	// 9 <nil>
}

func ExamplePartition_Verify() {
	p, done := open()
	defer done()
	problems := 0
	for problem, err := range p.Verify(context.Background()) {
		if err != nil {
			log.Fatal(err)
		}
		problems++
		fmt.Println(problem.Offset, problem.Position, problem.Reason)
	}
	fmt.Println("problems:", problems)
	// Output: problems: 0
}

func ExampleOpen_foreignFormat() {
	dir, err := os.MkdirTemp("", "jlq")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "settings.json")
	if err := os.WriteFile(path, []byte("{\n  \"debug\": true\n}\n"), 0o600); err != nil {
		log.Fatal(err)
	}

	_, err = partition.Open(path, nil)
	fmt.Println(errors.Is(err, partition.ErrForeignFormat))
	// Output: true
}

// Two shared writers append to one log. They would normally be in separate
// processes.
func ExampleOptions_shared() {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "orders")

	open := func() *partition.Partition {
		p, err := partition.Open(path, &partition.Options{Shared: true})
		if err != nil {
			panic(err)
		}
		return p
	}
	shop, stock := open(), open()
	for _, p := range []*partition.Partition{shop, stock, shop} {
		offset, err := p.Append([]byte(`{"id":17}`))
		if err != nil {
			panic(err)
		}
		fmt.Println(offset)
	}
	// A conditional append compares across processes.
	fmt.Println(stock.AppendAt(2, []byte(`{"id":18}`)))
	for _, p := range []*partition.Partition{shop, stock} {
		if err := p.Close(); err != nil {
			panic(err)
		}
	}
	// Output:
	// 0
	// 1
	// 2
	// append: expected next offset 2, but it is 3
}

// rolled opens a log of 30 records in segments of 10.
func rolled(opts partition.Options) (p *partition.Partition, done func()) {
	path, remove := dir()
	opts.SegmentRecords = 10
	p, err := partition.Open(path, &opts)
	if err != nil {
		log.Fatal(err)
	}
	for n := range 30 {
		if _, err := p.Append(fmt.Appendf(nil, `{"id":%d}`, n)); err != nil {
			log.Fatal(err)
		}
	}
	return p, func() { p.Close(); remove() }
}

// A sealed segment never changes, so it can be copied, archived or moved to
// another disk.
func ExamplePartition_Roll() {
	p, done := open()
	defer done()
	if err := p.Roll(); err != nil {
		log.Fatal(err)
	}
	for _, s := range p.Log().Info().Segments {
		fmt.Println(s.Base, s.Count)
	}
	fmt.Println(errors.Is(p.Roll(), partition.ErrEmptySegment))
	// Output:
	// 0 3
	// 3 0
	// true
}

// PlanTrim shows what ApplyTrim with the same policy does.
func ExamplePartition_PlanTrim() {
	p, done := rolled(partition.Options{})
	defer done()
	plan, err := p.PlanTrim(partition.TrimPolicy{MaxRecords: 12})
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range plan.Segments {
		fmt.Println(s.Base, s.Records, s.Action)
	}
	// Output:
	// 0 10 drop
	// 10 10 keep
	// 20 10 keep
}

// A trim does not change offsets. Reading a dropped record returns a RangeError
// with the new start of the log.
func ExamplePartition_Trim() {
	p, done := rolled(partition.Options{})
	defer done()
	if err := p.Trim(20); err != nil {
		log.Fatal(err)
	}
	from := uint64(5)
	for from < 30 {
		for rec, err := range p.Records(from) {
			if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Gone() > 0 {
				fmt.Println(gone.Gone(), "records were dropped before they were read")
				from = gone.Start
				break
			}
			if err != nil {
				log.Fatal(err)
			}
			from = rec.Offset + 1
		}
	}
	fmt.Println("read up to", from)
	// Output:
	// 15 records were dropped before they were read
	// read up to 30
}

// A hold keeps the records that a consumer still needs, despite the limits.
func ExampleRetention_hold() {
	billing := uint64(14) // the next record that it reads
	p, done := rolled(partition.Options{Retention: partition.Retention{
		MaxRecords: 1,
		Hold: func() (holds []partition.Hold, release func(), err error) {
			return []partition.Hold{{Name: "billing", Offset: billing}}, nil, nil
		},
	}})
	defer done()
	plan, err := p.PlanTrim(partition.TrimPolicy{Before: 30})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(plan.NewStart, plan.Held)
	// Output: 10 [{billing 14}]
}

// Earliest starts at the first record that a trim has kept.
func ExamplePartition_Records_earliest() {
	p, done := rolled(partition.Options{})
	defer done()
	if err := p.Trim(20); err != nil {
		log.Fatal(err)
	}
	var offsets []uint64
	for rec, err := range p.Records(partition.Earliest) {
		if err != nil {
			log.Fatal(err)
		}
		offsets = append(offsets, rec.Offset)
	}
	fmt.Println(offsets)
	// Output: [20 21 22 23 24 25 26 27 28 29]
}

// Compress works while a writer has the log open. Reads do not change.
func ExampleCompress() {
	p, done := rolled(partition.Options{}) // three segments of ten records
	defer done()
	report, err := partition.Compress(context.Background(), p.Path(), nil, partition.CompressOptions{})
	if err != nil {
		log.Fatal(err)
	}
	record, err := p.Get(12)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d segments compressed; record 12 is %s\n", report.Segments, record)
	// Output: 2 segments compressed; record 12 is {"id":12}
}

func ExampleUpdateConfig() {
	dir, err := os.MkdirTemp("", "orders")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	err = partition.UpdateConfig(dir, nil, func(c *partition.Config) error {
		c.SegmentRecords, c.MaxSegments = 2, 1
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// This writer uses the stored segment limit, but turns retention off.
	p, err := partition.Open(dir, &partition.Options{Override: partition.RetentionLimits})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	for n := range 5 {
		if _, err := p.AppendValue(n); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(len(p.Log().Info().Segments), "segments")
	// Output: 3 segments
}

// damaged creates a log of three records and overwrites the second with NUL
// bytes.
func damaged() (path string, remove func()) {
	path, remove = dir()
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	for n := range 3 {
		if _, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, n)); err != nil {
			log.Fatal(err)
		}
	}
	if err := p.Close(); err != nil {
		log.Fatal(err)
	}
	f, err := os.OpenFile(filepath.Join(path, "00000000000000000000.jsonl"), os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, 8), 8); err != nil {
		log.Fatal(err)
	}
	return path, remove
}

// This example previews the repair of a damaged record and then executes it.
// Later records keep their offsets.
func ExampleRepair() {
	path, remove := damaged()
	defer remove()
	for _, execute := range []bool{false, true} {
		report, err := partition.Repair(context.Background(), path, nil, partition.RepairOptions{Execute: execute})
		if err != nil {
			log.Fatal(err)
		}
		for _, action := range report.Actions {
			fmt.Println(report.Done, strings.TrimPrefix(action.String(), path+string(filepath.Separator)))
		}
	}
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	rec, err := p.Get(2)
	fmt.Println(string(rec), err)
	// Output:
	// false 00000000000000000000.jsonl: record 1, 8 bytes from position 8: 8 NUL bytes; save the bytes in 00000000000000000000.torn-8 and write 1 blank line
	// true 00000000000000000000.jsonl: record 1, 8 bytes from position 8: 8 NUL bytes; saved the bytes in 00000000000000000000.torn-8 and wrote 1 blank line
	// {"n":2} <nil>
}

// Open rejects this damaged log, but OpenReader accepts it. Skip decides whether
// to read past the damage.
func ExampleOptions_skip() {
	path, remove := damaged()
	defer remove()
	_, err := partition.Open(path, nil)
	corrupt, ok := errors.AsType[*partition.CorruptError](err)
	fmt.Println(ok && corrupt.Offset == 1)

	p, err := partition.OpenReader(path, &partition.Options{Skip: func(bad partition.Damage) error {
		fmt.Printf("skipped %d from offset %d, positions %d to %d\n", bad.Records, bad.Offset, bad.Position, bad.End)
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	for rec, err := range p.Records(partition.Earliest) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Offset, string(rec.Data))
	}
	// Output:
	// true
	// 0 {"n":0}
	// skipped 1 from offset 1, positions 8 to 16
	// 2 {"n":2}
}
