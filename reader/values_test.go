package reader_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// writeLog stores the records in a new partition, and returns its directory.
func writeLog(t *testing.T, opts partition.Options, records ...string) string {
	dir := filepath.Join(t.TempDir(), "log")
	opts.Sync = partition.SyncOS
	p, err := partition.Open(dir, &opts)
	require.NoError(t, err)
	for _, rec := range records {
		_, err := p.Append([]byte(rec))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	return dir
}

// writeFile stores the records in a new plain file, whose last line has no newline.
func writeFile(t *testing.T, records ...string) string {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(records, "\n")), 0o600))
	return path
}

func openLog(t *testing.T, path string, opts *reader.Options) *reader.Log {
	log, err := reader.Open(path, opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	return log
}

// padded returns n records that hold their offsets, and about size bytes each.
func padded(n, size int) (records []string) {
	for i := range n {
		records = append(records, fmt.Sprintf(`{"n":%d,"pad":"%s"}`, i, strings.Repeat("x", size)))
	}
	return records
}

// requireLikeRecords checks that Values gives the same values, errors, skips and notices as Records and Decode. It compares
// them after the loop, when every buffer has been reused.
func requireLikeRecords[T any](t require.TestingT, path string, opts reader.Options, from uint64) {
	var events, notices []any
	opts.Notify = func(n *reader.Notice) { notices = append(notices, n.Error()) }
	if opts.Skip != nil {
		opts.Skip = func(d reader.Damage) error {
			events = append(events, d)
			return nil
		}
	}
	log, err := reader.Open(path, &opts)
	require.NoError(t, err)
	notices = nil
	for rec, err := range log.Records(from) {
		var v T
		if err != nil {
			events = append(events, reader.Decoded[T]{Offset: reader.UnknownOffset}, err.Error())
		} else if filepath.Ext(path) == ".jsonl" && jsonl.IsBlank(rec.Data) {
			continue // Values passes over the blank lines of a plain file.
		} else if err := rec.Decode(&v); err == nil {
			events = append(events, reader.Decoded[T]{Offset: rec.Offset, Value: v})
		} else {
			if errors.Is(err, reader.ErrErased) { // Values knows that no record of these logs is erased.
				err = jsonl.CheckText(rec.Data)
			}
			events = append(events, reader.Decoded[T]{Offset: rec.Offset}, fmt.Sprintf("%s: offset %d: %v", path, rec.Offset, err))
		}
	}
	want, wantNotices := events, notices
	events, notices = nil, nil
	for rec, err := range reader.Values[T](log, from) {
		events = append(events, rec)
		if err != nil {
			events = append(events, err.Error())
		}
	}
	require.NoError(t, log.Close())
	require.Equal(t, want, events)
	require.Equal(t, wantNotices, notices)
}

type plainValue struct {
	N    int64
	S    string
	F    float32
	P    *string
	L    []string
	M    map[string]string
	B    []byte
	Time time.Time
}

type richValue struct {
	N json.Number
	S json.RawMessage
	F *big.Int
	P any
	L selfPointer
	M string `json:",string"`
}

// selfPointer keeps the argument of its unmarshaler, and points into its receiver.
type selfPointer struct {
	text []byte
	self *[]byte
}

func (s *selfPointer) UnmarshalJSON(text []byte) error {
	s.text = text
	s.self = &s.text
	return nil
}

func TestValuesEqualRecordsAndDecode(t *testing.T) {
	testplan.Concurrent(t)
	value := rapid.SampledFrom([]string{
		`null`, `true`, `7`, `-0`, `1.5`, `1e999`, `9007199254740993`, `123456789012345678901234567890`, `""`, `"YWJj"`, `"12"`,
		`"\"q\""`, `"Größe \u00e9\ud83d\ude80\n"`, `"\ud83d"`, `"2026-01-02T03:04:05Z"`, `[]`, `["a", "b"]`, `{"k":"v","\n":""}`, `{"1":2}`,
		"\"\xff\"", "\"\t\"", `"\x"`, `01`, `[1,]`,
	})
	member := rapid.Custom(func(t *rapid.T) string {
		key := rapid.SampledFrom([]string{"N", "n", "S", "F", "P", "L", "M", "B", "Time", "other"}).Draw(t, "key")
		return fmt.Sprintf("%q: %s ", key, value.Draw(t, "value"))
	})
	object := rapid.Map(rapid.SliceOfN(member, 0, 3), func(members []string) string { return "{" + strings.Join(members, ",") + "}" })
	odd := rapid.SampledFrom([]string{" ", "\r", "{", "{} x", "{}\r", "\ufeff{}", `{"other":"` + strings.Repeat("x", 130<<10) + `"}`})
	rapid.Check(t, func(rt *rapid.T) {
		records := rapid.SliceOfN(rapid.OneOf(object, object, value, odd), 1, 30).Draw(rt, "records")
		var valid []string
		for _, rec := range records {
			if jsonl.CheckStrict([]byte(rec), 0) == nil {
				valid = append(valid, rec)
			}
		}
		for _, path := range []string{
			writeLog(t, partition.Options{}, valid...),
			writeLog(t, partition.Options{Validate: partition.Frame}, records...),
			writeFile(t, append([]string{""}, records...)...),
		} {
			requireLikeRecords[plainValue](rt, path, reader.Options{}, 0)
			requireLikeRecords[*richValue](rt, path, reader.Options{}, 0)
			requireLikeRecords[richValue](rt, path, reader.Options{}, 0)
			requireLikeRecords[any](rt, path, reader.Options{}, 0)
			requireLikeRecords[map[int8]int](rt, path, reader.Options{}, 0)
		}
	})
}

func TestValuesOfChangedLogs(t *testing.T) {
	testplan.Concurrent(t)
	const n = 600
	edit := func(old, new string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			path := segment.PairAt(dir, 0).Records
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Contains(t, string(data), old)
			require.NoError(t, os.Remove(path)) // A sealed segment may be read-only.
			require.NoError(t, os.WriteFile(path, bytes.Replace(data, []byte(old), []byte(new), 1), 0o600))
		}
	}
	for name, change := range map[string]func(t *testing.T, dir string){
		"intact":        func(*testing.T, string) {},
		"invalid UTF-8": edit(`:200,"pad":"x`, ":200,\"pad\":\"\xff"),
		"NUL":           edit(`:200,"pad":"x`, ":200,\"pad\":\"\x00"),
		"split line":    edit(`:200,"pad":"x`, ":200,\"pad\":\"\n"),
		"shorter line":  edit(`:200,"pad":"x`, `:200,"pad":"`),
		"lost end": func(t *testing.T, dir string) {
			paths, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
			require.NoError(t, err)
			require.NoError(t, os.Truncate(paths[len(paths)-1], 100))
		},
		"compressed": func(t *testing.T, dir string) {
			_, err := partition.Compress(t.Context(), dir, nil, partition.CompressOptions{})
			require.NoError(t, err)
			require.NoFileExists(t, segment.PairAt(dir, 0).Records)
		},
		"trimmed": func(t *testing.T, dir string) {
			p, err := partition.Open(dir, nil)
			require.NoError(t, err)
			require.NoError(t, errors.Join(p.Trim(n-1), p.Close()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeLog(t, partition.Options{SegmentBytes: 1 << 20}, padded(n, 3000)...)
			change(t, dir)
			skip := func(reader.Damage) error { return nil }
			for _, opts := range []reader.Options{{}, {Skip: skip}, {OnMismatch: reader.MismatchFail}, {OnMismatch: reader.MismatchIgnore}} {
				for _, from := range []uint64{reader.Earliest, 150, n, n + 1} {
					requireLikeRecords[struct{ N int }](t, dir, opts, from)
				}
			}
			requireLikeRecords[map[string]any](t, dir, reader.Options{}, reader.Earliest)
		})
	}
}

func TestValuesOmitErased(t *testing.T) {
	e := newErasable(t)
	for _, offset := range []uint64{0, 4, 9} {
		e.erase(erasing(offset))
	}
	values := reader.Values[struct{ N uint64 }](e.writer, reader.Earliest)
	for range 2 {
		var offsets []uint64
		for rec, err := range values {
			require.NoError(t, err)
			require.Equal(t, rec.Offset, rec.Value.N)
			offsets = append(offsets, rec.Offset)
		}
		require.Equal(t, []uint64{1, 2, 3, 5, 6, 7, 8}, offsets)
	}
}

func TestValuesPassOverBlankLinesOfAPlainFile(t *testing.T) {
	log := openLog(t, writeFile(t, "\ufeff", "1", "", " \t\r", "4", "", ""), nil)
	var got []reader.Decoded[int]
	for rec, err := range reader.Values[int](log, reader.Earliest) {
		require.NoError(t, err)
		got = append(got, rec)
	}
	require.Equal(t, []reader.Decoded[int]{{Offset: 1, Value: 1}, {Offset: 4, Value: 4}}, got)
}

func TestValuesNameTheOffsetOfAnError(t *testing.T) {
	path := writeLog(t, partition.Options{Validate: partition.Frame}, `{"n":0}`, `{"s":"a","n":"x"}`, "   ", `{"n":3}`)
	type value struct {
		S string
		N int
	}
	var got []reader.Decoded[value]
	var errs []error
	for rec, err := range reader.Values[value](openLog(t, path, nil), 0) {
		got, errs = append(got, rec), append(errs, err)
	}
	require.Equal(t, []reader.Decoded[value]{{}, {Offset: 1}, {Offset: 2}, {Offset: 3, Value: value{N: 3}}}, got)
	require.ErrorContains(t, errs[1], "log: offset 1: ")
	require.ErrorAs(t, errs[1], new(*json.UnmarshalTypeError))
	require.ErrorAs(t, errs[2], new(*partition.SyntaxError))
	require.NotErrorIs(t, errs[2], reader.ErrErased)
	require.NoError(t, errs[3])
}

// onDecode is called with the field n of each record that is decoded into a hooked.
var onDecode func(n int)

type hooked struct{ N hook }

type hook struct{}

func (*hook) UnmarshalJSON(text []byte) error {
	var n int
	err := json.Unmarshal(text, &n)
	onDecode(n)
	return err
}

func TestValuesStopWithTheLoop(t *testing.T) {
	testplan.Concurrent(t)
	log := openLog(t, writeFile(t, padded(2000, 1000)...), nil)
	for name, leave := range map[string]func(){"break": func() {}, "panic": func() { panic("loop") }, "Goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The first batch is decoded at once. Each of the others waits in its first record.
				const pastFirstBatch = 200
				release := make(chan struct{})
				var waited atomic.Int64
				onDecode = func(n int) {
					if n >= pastFirstBatch {
						waited.Add(1)
						<-release
					}
				}
				var ended atomic.Bool
				var panicked any
				go func() {
					defer func() {
						panicked = recover()
						ended.Store(true)
					}()
					for range reader.Values[hooked](log, 0) {
						time.Sleep(time.Second) // This returns when every worker is blocked.
						leave()
						break
					}
				}()
				time.Sleep(time.Minute)
				require.False(t, ended.Load(), "the loop ended while an unmarshaler was running")
				running := waited.Load()
				require.Greater(t, running, int64(1))
				close(release)
				synctest.Wait()
				require.True(t, ended.Load())
				require.Equal(t, name == "panic", panicked != nil)
				require.Equal(t, running, waited.Load(), "records were decoded after the loop was left")
			})
		})
	}
}

func TestValuesPassOnPanicAndGoexit(t *testing.T) {
	testplan.Concurrent(t)
	log := openLog(t, writeFile(t, padded(2000, 1000)...), nil)
	var panics atomic.Int64
	for _, c := range []struct {
		fail func(n int)
		want any
	}{
		{func(n int) { panic(n) }, 700},
		{func(int) { runtime.Goexit() }, nil},
		{func(n int) {
			if n == 700 && panics.Add(1) == 1 {
				panic("only once")
			}
		}, "only once"},
	} {
		onDecode = func(n int) {
			if n >= 700 {
				c.fail(n)
			}
		}
		yielded, returned, panicked := 0, false, make(chan any)
		go func() {
			defer func() { panicked <- recover() }()
			for range reader.Values[hooked](log, 0) {
				yielded++
			}
			returned = true
		}()
		require.Equal(t, c.want, <-panicked)
		require.False(t, returned)
		require.Equal(t, 700, yielded)
	}
}

func TestValuesReadAheadIsBounded(t *testing.T) {
	testplan.Concurrent(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(64))
	t.Run("large records", func(t *testing.T) { requireReadAhead[hooked](t, padded(5, 12<<20), 2) })
	t.Run("large values", func(t *testing.T) {
		requireReadAhead[struct {
			N hook
			_ [1 << 20]byte
		}](t, padded(100, 0), 31)
	})
}

// requireReadAhead checks how many records are decoded while the loop is busy with the first.
func requireReadAhead[T any](t *testing.T, records []string, want int64) {
	log := openLog(t, writeFile(t, records...), nil)
	synctest.Test(t, func(t *testing.T) {
		var decoded atomic.Int64
		onDecode = func(int) { decoded.Add(1) }
		for _, err := range reader.Values[T](log, 0) {
			require.NoError(t, err)
			synctest.Wait()
			break
		}
		require.Equal(t, want, decoded.Load())
	})
}

func TestValuesEndWithTheLog(t *testing.T) {
	path := writeFile(t, padded(400, 1000)...)
	closing, err := reader.Open(path, nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, c := range []struct {
		log  *reader.Log
		end  func()
		want error
	}{
		{closing, func() { require.NoError(t, closing.Close()) }, fs.ErrClosed},
		{openLog(t, path, nil).View(ctx, reader.ViewOptions{}), cancel, context.Canceled},
	} {
		var errs []error
		for rec, err := range reader.Values[any](c.log, 0) {
			if err != nil {
				errs = append(errs, err)
			} else if rec.Offset == 0 {
				c.end()
			}
		}
		require.Len(t, errs, 1)
		require.ErrorIs(t, errs[0], c.want)
	}
}

func TestValuesSkipNothingAfterBreak(t *testing.T) {
	path := writeFile(t, "1", "2", `"too large"`, "4")
	skipped := 0
	opts := reader.Options{MaxRecordBytes: 5}.WithSkipLarge(func(reader.Damage) error {
		skipped++
		return errors.New("refused")
	})
	for range reader.Values[int](openLog(t, path, &opts), 0) {
		break
	}
	require.Zero(t, skipped)
	requireLikeRecords[int](t, path, opts, 0)
}
