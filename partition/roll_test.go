package partition

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// In every sync mode, segments are limited to SegmentRecords, and the log reopens without recovery.
func TestRollByRecords(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			fsys := rollDisk()
			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode, SegmentRecords: 3})
			for i := range 10 {
				_, err := p.Append(line(i))
				require.NoError(t, err)
			}
			require.Equal(t, []uint64{0, 3, 6, 9}, bases(t, fsys, "p"))
			requireNumbered(t, p, 10)
			require.Equal(t, uint64(3), p.Stats().Written.Rolls)
			require.NoError(t, p.Close())

			p = mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
			requireNumbered(t, p, 10)
			require.Zero(t, p.Recovery().Lines())
			require.NoError(t, p.Close())
		})
	}
}

// Roll seals the active segment and makes it durable. It fails with ErrEmptySegment if that has no records.
func TestRollByHand(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			fsys := rollDisk()
			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
			require.ErrorIs(t, p.Roll(), ErrEmptySegment)
			_, err := p.AppendBatch([][]byte{line(0), line(1)})
			require.NoError(t, err)
			require.NoError(t, p.Roll())
			require.Equal(t, uint64(2), p.Durable())
			require.ErrorIs(t, p.Roll(), ErrEmptySegment)
			requireNumbered(t, p, 2)
			_, err = p.Append(line(2))
			require.NoError(t, err)
			requireNumbered(t, p, 3)
			require.Equal(t, []uint64{0, 2}, bases(t, fsys, "p"))
			require.NoError(t, p.Close())
			require.ErrorIs(t, p.Roll(), fs.ErrClosed)
		})
	}
}

func TestRollsListLinearly(t *testing.T) {
	testplan.From(t, testplan.CI)
	const rolls = 1000
	segments, listed := 0, 0
	p := mustOpen(t, "p", &Options{SegmentRecords: 1, FS: vfstest.NewFault(vfstest.NewMem(), func(op vfstest.Op) error {
		if op.Kind == vfstest.OpList {
			listed += segments
		}
		return nil
	})})
	for ; segments <= rolls; segments++ {
		_, err := p.Append([]byte("1"))
		require.NoError(t, err)
	}
	require.EqualValues(t, rolls, p.Stats().Written.Rolls)
	require.NoError(t, p.Close())
	require.Less(t, listed, (rolls+rolls/listedPerRoll)*listedPerRoll)
}

// A segment exceeds SegmentBytes only if a single record does. A call is split across segments only if it exceeds that
// limit by itself.
func TestRollByBytes(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			mem := rollDisk()
			p := mustOpen(t, "p", &Options{FS: mem, Sync: mode, SegmentBytes: 24}) // three lines
			call := func(from, to int) {
				var batch [][]byte
				for n := from; n < to; n++ {
					batch = append(batch, line(n))
				}
				first, err := p.AppendBatch(batch)
				require.NoError(t, err)
				require.Equal(t, uint64(from), first)
			}
			call(0, 2)
			call(2, 4) // four lines would be too many
			call(4, 5)
			require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"))
			call(5, 10) // three and two
			require.Equal(t, []uint64{0, 2, 5, 8}, bases(t, mem, "p"))
			long := append([]byte(`"`), append(bytes.Repeat([]byte("x"), 100), '"')...)
			require.NoError(t, p.AppendAt(10, long))
			require.NoError(t, p.AppendAt(11, long, long))
			require.Equal(t, []uint64{0, 2, 5, 8, 10, 11, 12}, bases(t, mem, "p"))
			_, next := p.Bounds()
			require.Equal(t, uint64(13), next)
			require.Error(t, p.AppendAt(12, line(12)))
			require.NoError(t, p.Close())
			require.Empty(t, problemsOn(t, mem, "p"))
		})
	}
}

// Open refuses negative segment limits, and any for a plain file. Roll fails for a plain file and for a reader.
func TestRollLimitsRefused(t *testing.T) {
	mem := rollDisk()
	for _, opts := range []Options{{SegmentBytes: -1}, {SegmentAge: -1}} {
		opts.FS = mem
		_, err := Open("p", &opts)
		require.Error(t, err)
	}
	for _, opts := range []Options{{SegmentBytes: 1}, {SegmentAge: 1}, {SegmentRecords: 1}} {
		opts.FS = mem
		_, err := Open("p.jsonl", &opts)
		require.ErrorIs(t, err, ErrNoSegments)
		names, err := mem.List(".")
		require.NoError(t, err)
		require.Empty(t, names, "nothing is made")
	}
	p := mustOpen(t, "p.jsonl", &Options{FS: mem})
	appendOne(t, p, 0)
	require.ErrorIs(t, p.Roll(), ErrNoSegments)
	require.NoError(t, p.Close())
	r, err := OpenReader("p.jsonl", &Options{FS: mem})
	require.NoError(t, err)
	require.ErrorIs(t, r.Roll(), ErrReadOnly)
	require.NoError(t, r.Close())
}

// A segment is sealed once its first record is older than SegmentAge, even without appends. An empty segment is never
// sealed.
func TestRollByAge(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := rollDisk()
				p := mustOpen(t, "p", &Options{FS: mem, Sync: mode, SegmentAge: time.Hour})
				time.Sleep(5*time.Hour + 10*time.Minute)
				appendOne(t, p, 0)
				require.Equal(t, []uint64{0}, bases(t, mem, "p"))
				time.Sleep(59 * time.Minute)
				appendOne(t, p, 1)
				require.Equal(t, []uint64{0}, bases(t, mem, "p"))
				time.Sleep(time.Minute + time.Second)
				require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"), "nobody appends")
				time.Sleep(24 * time.Hour)
				require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"), "an empty one stays")
				appendOne(t, p, 2)
				appendOne(t, p, 3)
				require.Equal(t, []uint64{0, 2}, bases(t, mem, "p"), "it is as old as its first record")
				requireNumbered(t, p, 4)
				require.NoError(t, p.Close())
			})
		})
	}
}

// The time of a segment's first record stays in partition.json across syncs and reopenings, even by a writer without
// SegmentAge.
func TestRollAgeKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := rollDisk()
		aged := &Options{FS: mem, SegmentAge: 10 * time.Hour}
		p := mustOpen(t, "p", aged)
		time.Sleep(time.Hour)
		appendOne(t, p, 0)
		since := segment.Timestamp(time.Now())
		require.NoError(t, p.Sync())
		require.NoError(t, p.Close())
		for n := 1; n < 5; n++ {
			time.Sleep(2 * time.Hour)
			opts := aged
			if n%2 == 0 {
				opts = &Options{FS: mem}
			}
			p = mustOpen(t, "p", opts)
			appendOne(t, p, n)
			require.NoError(t, p.Close())
			meta, _, err := segment.ReadMeta(mem, "p")
			require.NoError(t, err)
			require.True(t, meta.Created.Equal(since), "%v, want %v", meta.Created, since)
			require.Equal(t, []uint64{0}, bases(t, mem, "p"))
		}
		time.Sleep(3 * time.Hour)
		p = mustOpen(t, "p", aged)
		appendOne(t, p, 5)
		require.Equal(t, []uint64{0, 5}, bases(t, mem, "p"), "the first append already goes to the new one")
		require.NoError(t, p.Close())
	})
}

// If the clock was set back, a segment that seems to begin in the future ages from now on.
func TestRollAgeAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := rollDisk()
		p := mustOpen(t, "p", &Options{FS: mem})
		appendOne(t, p, 0)
		require.NoError(t, p.Close())
		meta, _, err := segment.ReadMeta(mem, "p")
		require.NoError(t, err)
		meta.Created = segment.Timestamp(time.Now().Add(1000 * time.Hour))
		require.NoError(t, segment.WriteMeta(mem, "p", meta, 0o600))
		p = mustOpen(t, "p", &Options{FS: mem, SegmentAge: time.Hour})
		time.Sleep(time.Hour + time.Second)
		require.Equal(t, []uint64{0, 1}, bases(t, mem, "p"))
		require.NoError(t, p.Close())
	})
}

// A roll by age that has failed is retried every second, even without appends.
func TestRollAgeRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := rollFault{kind: vfstest.OpOpen, path: "1.index", err: syscall.EMFILE, broken: 1}
		mem := rollDisk()
		p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, at.hook), SegmentAge: time.Hour})
		appendOne(t, p, 0)
		time.Sleep(time.Hour + 9500*time.Millisecond)
		require.Equal(t, []uint64{0}, bases(t, mem, "p"))
		require.Equal(t, uint64(10), p.Stats().Written.RollsPutOff, "once a second")
		at.set(0)
		time.Sleep(time.Second)
		require.Equal(t, []uint64{0, 1}, bases(t, mem, "p"))
		require.NoError(t, p.Close())
	})
}

// problemsOn is what Verify finds.
func problemsOn(t testing.TB, fsys vfs.FS, path string) (found []Problem) {
	t.Helper()
	r, err := OpenReader(path, &Options{FS: fsys})
	require.NoError(t, err)
	for problem, err := range r.Verify(t.Context()) {
		require.NoError(t, err)
		found = append(found, problem)
	}
	require.NoError(t, r.Close())
	return found
}

// appendWays are all the ways to append line(from) to line(to-1).
var appendWays = map[string]func(p *Partition, from, to int) error{
	"one by one": func(p *Partition, from, to int) error {
		for n := from; n < to; n++ {
			if _, err := p.Append(line(n)); err != nil {
				return err
			}
		}
		return nil
	},
	"values": func(p *Partition, from, to int) error {
		for n := from; n < to; n++ {
			if _, err := p.AppendValue(map[string]int{"n": n}); err != nil {
				return err
			}
		}
		return nil
	},
	"batch": func(p *Partition, from, to int) error {
		_, err := p.AppendBatch(someLines(from, to))
		return err
	},
	"small batches": func(p *Partition, from, to int) error {
		for ; from < to; from += 2 {
			if _, err := p.AppendBatch(someLines(from, min(from+2, to))); err != nil {
				return err
			}
		}
		return nil
	},
	"conditional": func(p *Partition, from, to int) error {
		return p.AppendAt(uint64(from), someLines(from, to)...)
	},
	"stream": func(p *Partition, from, to int) error {
		_, err := p.ReadFrom(bytes.NewReader(bytes.Join(someLines(from, to), []byte("\n"))))
		return err
	},
}

func someLines(from, to int) (lines [][]byte) {
	for n := from; n < to; n++ {
		lines = append(lines, line(n))
	}
	return lines
}

// Every way of appending respects the segment limits, without making many more segments than it needs.
func TestRollEveryWay(t *testing.T) {
	for name, way := range appendWays {
		for _, mode := range syncModes {
			for limit, opts := range map[string]Options{"records": {SegmentRecords: 3}, "bytes": {SegmentBytes: 3 * 9}} {
				t.Run(fmt.Sprint(name, " ", mode, " ", limit), func(t *testing.T) {
					opts.FS, opts.Sync = rollDisk(), mode
					p := mustOpen(t, "p", &opts)
					require.NoError(t, way(p, 0, 1))
					require.NoError(t, way(p, 1, 50))
					requireNumbered(t, p, 50)
					require.NoError(t, p.Close())
					segments := segmentsOf(t, opts.FS)
					for _, pair := range segments {
						idx, err := opts.FS.Stat(pair.Index)
						require.NoError(t, err)
						recs, err := opts.FS.Stat(pair.Records)
						require.NoError(t, err)
						require.True(t, limit == "bytes" || index.Count(idx.Size) <= 3, pair.Records)
						require.LessOrEqual(t, recs.Size, int64(3*9), pair.Records)
					}
					require.LessOrEqual(t, len(segments), 26)
					require.Empty(t, problemsOn(t, opts.FS, "p"))
				})
			}
		}
	}
}

// With every way of appending, a segment's age starts at its first record.
func TestRollAgeEveryWay(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, way := range appendWays {
		for _, mode := range syncModes {
			t.Run(fmt.Sprint(name, " ", mode), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := rollDisk()
					p := mustOpen(t, "p", &Options{FS: mem, Sync: mode, SegmentAge: time.Hour})
					for n, at := 0, []uint64{0}; n < 4; n += 2 {
						time.Sleep(5*time.Hour + 10*time.Minute)
						require.NoError(t, way(p, n, n+1))
						time.Sleep(59 * time.Minute)
						require.NoError(t, way(p, n+1, n+2))
						require.Equal(t, at, bases(t, mem, "p"))
						time.Sleep(time.Minute + time.Second)
						at = append(at, uint64(n+2))
						require.Equal(t, at, bases(t, mem, "p"))
					}
					require.NoError(t, p.Close())
				})
			})
		}
	}
}

// With SyncBuffered, a record that exceeds the tail cache is written at once, after the buffered ones. Later records
// are buffered again, and readers in the process see all of them in order.
func TestTailOfLargeRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem, Sync: SyncBuffered, TailCache: 1})
		large := append(append([]byte{'"'}, bytes.Repeat([]byte("x"), 3<<20)...), '"')
		want := []string{}
		inFile := func() string {
			data, err := vfs.ReadFile(mem, recordsFile, 1<<30)
			require.NoError(t, err)
			return string(data)
		}
		add := func(rec []byte) {
			_, err := p.Append(rec)
			require.NoError(t, err)
			want = append(want, string(rec))
			require.True(t, slices.Equal(want, read(t, p, 0))) // too large to show
			got, err := p.Get(uint64(len(want) - 1))
			require.NoError(t, err)
			require.True(t, bytes.Equal(rec, got))
		}
		add(line(0))
		add(line(1))
		require.Empty(t, inFile(), "they wait")
		add(large)
		written := fmt.Sprintf("%s\n%s\n%s\n", line(0), line(1), large)
		require.True(t, written == inFile())
		add(line(3))
		require.True(t, written == inFile(), "it waits")
		add(large)
		add(large)
		written += fmt.Sprintf("%s\n%s\n%s\n", line(3), large, large)
		require.True(t, written == inFile())
		add(line(6))
		time.Sleep(20 * time.Millisecond)
		require.True(t, written+string(line(6))+"\n" == inFile(), "it waited no longer than it may")
		require.NoError(t, p.Close())
		require.Empty(t, problemsOn(t, mem, "p"))
	})
}

// A roll makes its file operations in exactly the order that recovery relies on.
func TestRollOrder(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			fsys := vfstest.NewFault(rollDisk(), nil)
			p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
			appendOne(t, p, 0)
			if mode != SyncAlways {
				require.NoError(t, p.Sync()) // This completes the delayed writes.
				appendOne(t, p, 1)
			}
			before := len(fsys.Ops())
			require.NoError(t, p.Roll())
			var got []string
			for _, op := range fsys.Ops()[before:] {
				switch op.Kind {
				case vfstest.OpStat, vfstest.OpReadAt, vfstest.OpList:
				default:
					got = append(got, op.Kind.String()+" "+filepath.Base(op.Path))
				}
			}
			const a, b1, b2 = "00000000000000000000", "00000000000000000001", "00000000000000000002"
			b := b1
			if mode != SyncAlways {
				b = b2
			}
			want := []string{
				"sync " + a + ".jsonl", "open " + a + ".crc", "writeat " + a + ".crc", "sync " + a + ".crc", "close " + a + ".crc", "sync " + a + ".index",
				"open " + b + ".index", "write " + b + ".index", "open " + b + ".jsonl",
				"lock " + b + ".jsonl", "syncdir p",
				"open partition.json.tmp", "write partition.json.tmp", "sync partition.json.tmp", "close partition.json.tmp",
				"rename partition.json.tmp", "syncdir p",
				"close " + a + ".jsonl", "close " + a + ".jsonl", "close " + a + ".index",
			}
			require.GreaterOrEqual(t, len(got), len(want))
			require.Equal(t, want, got[len(got)-len(want):])
			for _, late := range got[:len(got)-len(want)] {
				require.Contains(t, []string{"write " + a + ".jsonl", "write " + a + ".index"}, late)
			}
			require.NoError(t, p.Close())
		})
	}
}

// A group commit of concurrent appends does not exceed the segment limit.
func TestRollGroups(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			mem := rollDisk()
			p := mustOpen(t, "p", &Options{FS: mem, Sync: mode, SegmentRecords: 3})
			var all sync.WaitGroup
			for range 16 {
				all.Go(func() {
					for range 20 {
						if _, err := p.Append([]byte("1")); err != nil {
							t.Error(err)
						}
					}
				})
			}
			all.Wait()
			require.NoError(t, p.Close())
			for _, pair := range segmentsOf(t, mem) {
				info, err := mem.Stat(pair.Index)
				require.NoError(t, err)
				require.LessOrEqual(t, index.Count(info.Size), uint64(3))
			}
			require.GreaterOrEqual(t, len(segmentsOf(t, mem)), 107)
			require.Empty(t, problemsOn(t, mem, "p"))
		})
	}
}

// A new segment gets the permissions of the previous one, not the writer's default.
func TestRollPermissions(t *testing.T) {
	mem := rollDisk()
	p := mustOpen(t, "p", &Options{FS: mem, Mode: 0o640})
	appendOne(t, p, 0)
	require.NoError(t, p.Close())
	p = mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, p.Roll())
	for _, name := range []string{"00000000000000000001.jsonl", "00000000000000000001.index"} {
		info, err := mem.Stat(filepath.Join("p", name))
		require.NoError(t, err)
		require.Equal(t, "-rw-r-----", info.Mode.String(), name)
	}
	require.NoError(t, p.Close())
}

// A roll locks the new records file, and unlocks the sealed one.
func TestRollLocks(t *testing.T) {
	mem := rollDisk()
	p := mustOpen(t, "p", &Options{FS: mem})
	appendOne(t, p, 0)
	require.NoError(t, p.Roll())
	_, err := mem.Lock(filepath.Join("p", "00000000000000000001.jsonl"))
	require.ErrorIs(t, err, ErrLocked)
	lock, err := mem.Lock(filepath.Join("p", "00000000000000000000.jsonl"))
	require.NoError(t, err)
	require.NoError(t, lock.Close())
	require.NoError(t, p.Close())
}

// sentRecord identifies the goroutine that sent it, and its number among that goroutine's records.
type sentRecord struct {
	By  int    `json:"by"`
	N   int    `json:"n"`
	Pad string `json:"pad"`
}

// crowd tracks the offsets that concurrent appends to one log have returned.
type crowd struct {
	p  *Partition
	mu sync.Mutex
	at map[uint64]sentRecord // by offset
}

// send appends n records in batches of all sizes.
func (c *crowd) send(by, n int) error {
	rng := rand.New(rand.NewPCG(uint64(by), 1))
	for sent := 0; sent < n; {
		var batch [][]byte
		var recs []sentRecord
		for range min(1+rng.IntN(4), n-sent) {
			rec := sentRecord{by, sent + len(batch), strings.Repeat("x", rng.IntN(200)*rng.IntN(20))}
			data, err := json.Marshal(rec)
			if err != nil {
				return err
			}
			batch, recs = append(batch, data), append(recs, rec)
		}
		first, err := c.p.AppendBatch(batch)
		if err != nil {
			return err
		}
		c.mu.Lock()
		for i, rec := range recs {
			c.at[first+uint64(i)] = rec
		}
		c.mu.Unlock()
		sent += len(batch)
	}
	return nil
}

// follow follows the log until it has n records, and compares them with those that were sent.
func (c *crowd) follow(n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	got := map[uint64]sentRecord{}
	next := uint64(0)
	for rec, err := range c.p.Follow(ctx, 0) {
		if err != nil {
			return err
		}
		if rec.Offset != next {
			return fmt.Errorf("offset %d, want %d", rec.Offset, next)
		}
		var v sentRecord
		if err := json.Unmarshal(rec.Data, &v); err != nil {
			return err
		}
		got[next] = v
		next++
		if next == uint64(n) {
			return c.compare(got)
		}
	}
	return errors.New("ended")
}

func (c *crowd) compare(got map[uint64]sentRecord) error {
	// The last append may not have recorded its offset yet.
	for range 1000 {
		c.mu.Lock()
		all := len(c.at) == len(got)
		c.mu.Unlock()
		if all {
			break
		}
		time.Sleep(time.Millisecond)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for offset, v := range c.at {
		if got[offset] != v {
			return fmt.Errorf("record %d is %v, was acknowledged as %v", offset, got[offset], v)
		}
	}
	return nil
}

// read reads at random offsets in both directions, until done is closed.
func (c *crowd) read(seed uint64, done <-chan struct{}) error {
	rng := rand.New(rand.NewPCG(seed, 2))
	for {
		select {
		case <-done:
			return nil
		default:
		}
		_, next := c.p.Bounds()
		if next == 0 {
			continue
		}
		at := rng.Uint64N(next)
		if rng.IntN(4) > 0 {
			at = next - 1 - min(next-1, rng.Uint64N(5)) // Most reads are near the end, where the log changes.
		}
		if err := c.readAt(at, next); err != nil {
			return err
		}
	}
}

func (c *crowd) readAt(at, next uint64) error {
	data, err := c.p.Get(at)
	if err != nil || !json.Valid(data) {
		return fmt.Errorf("get %d of %d: %q %w", at, next, data, err)
	}
	want := at
	for rec, err := range c.p.Records(at) {
		if err != nil || rec.Offset != want || !json.Valid(rec.Data) {
			return fmt.Errorf("record %d, want %d: %q %w", rec.Offset, want, rec.Data, err)
		}
		want++
		if want > at+20 {
			break
		}
	}
	if want < min(next, at+20) {
		return fmt.Errorf("records from %d ended at %d, before %d", at, want, next)
	}
	want = next
	for rec, err := range c.p.Backward(next) {
		want--
		if err != nil || rec.Offset != want || !json.Valid(rec.Data) {
			return fmt.Errorf("backwards: record %d, want %d: %q %w", rec.Offset, want, rec.Data, err)
		}
		if want+20 < next {
			break
		}
	}
	return nil
}

// Concurrent writers, followers and random readers see one continuous log, whatever causes its rolls.
func TestRollBesideReaders(t *testing.T) {
	testplan.Concurrent(t)
	limits := []Options{
		{SegmentRecords: 7},
		{SegmentBytes: 2000},
		{SegmentAge: 2 * time.Millisecond},
		{}, // by hand
	}
	for _, mode := range concurrentCases(t, syncModes) {
		for _, limit := range testplan.Sample(t, limits, 2, 2) {
			name := fmt.Sprintf("%v records %d bytes %d age %v", mode, limit.SegmentRecords, limit.SegmentBytes, limit.SegmentAge)
			t.Run(name, func(t *testing.T) {
				limit.Sync = mode
				beside(t, limit)
			})
		}
	}
}

func beside(t *testing.T, opts Options) {
	const senders, each = 4, 50
	path := filepath.Join(t.TempDir(), "p")
	c := &crowd{p: mustOpen(t, path, &opts), at: map[uint64]sentRecord{}}
	done := make(chan struct{})
	var writing, reading sync.WaitGroup
	failed := make(chan error, 100)
	run := func(wg *sync.WaitGroup, do func() error) {
		wg.Go(func() {
			if err := do(); err != nil {
				failed <- err
			}
		})
	}
	for i := range senders {
		run(&writing, func() error { return c.send(i, each) })
	}
	run(&writing, func() error { return c.follow(senders * each) })
	for i := range uint64(2) {
		run(&reading, func() error { return c.read(i, done) })
	}
	run(&reading, func() error { return c.rollByHand(opts.hasSegmentLimit(), done) })
	writing.Wait()
	close(done)
	reading.Wait()
	close(failed)
	for err := range failed {
		require.NoError(t, err)
	}
	if c.p.Stats().Written.Rolls == 0 && !opts.hasSegmentLimit() {
		require.NoError(t, c.p.Roll()) // The other goroutines finished before any roll.
	}
	require.Eventually(t, func() bool { return c.p.Stats().Written.Rolls > 0 }, time.Minute, time.Millisecond)
	require.NoError(t, c.p.Close())
	require.Empty(t, problems(t, path))

	got := map[uint64]sentRecord{}
	p := mustOpen(t, path, nil)
	for rec, err := range p.Records(0) {
		require.NoError(t, err)
		var v sentRecord
		require.NoError(t, rec.Decode(&v))
		got[rec.Offset] = v
	}
	require.NoError(t, p.Close())
	require.Equal(t, c.at, got)
}

// rollByHand calls Roll repeatedly until done is closed. alone says that the log also rolls by itself, and slows the
// calls.
func (c *crowd) rollByHand(alone bool, done <-chan struct{}) error {
	for {
		select {
		case <-done:
			return nil
		case <-time.After(3 * time.Millisecond):
		}
		if err := c.p.Roll(); err != nil && !errors.Is(err, ErrEmptySegment) {
			return err
		}
		if alone {
			time.Sleep(30 * time.Millisecond)
		}
	}
}
