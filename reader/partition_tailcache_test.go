package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// stage is the progress of a fake writer's records: buffered in memory, written to the file, or published in the index.
type stage int

const (
	buffered stage = iota
	written
	published
)

// fakeWriter updates a segment.Live as a writer does, and lets a test choose the stage that each batch reaches.
type fakeWriter struct {
	t    testing.TB
	d    disk
	name string // of the records file
	idx  string
	live *segment.Live
	end  int64
	next uint64
}

// newFakeWriter begins with n published records in the segment at base.
func newFakeWriter(t testing.TB, d disk, base uint64, n int) *fakeWriter {
	pair := segment.PairAt("", base)
	w := &fakeWriter{t: t, d: d, name: pair.Records, idx: pair.Index}
	data := text(numbered(int(base), n)...)
	d.pair(t, base, data)
	w.end, w.next = int64(len(data)), base+uint64(n)
	w.live = segment.NewLive(base, w.next, w.end)
	return w
}

func (w *fakeWriter) attach(opts Options) *Log {
	opts.FS = w.d.fs
	log, err := private.Of(&opts).Attach(store.Local(opts.FS, w.d.dir), segment.LocalLog{Path: w.d.dir}, w.live, nil)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { log.Close() })
	return log
}

// add appends n records, and brings them to the given stage. Earlier records reach at least that stage too.
func (w *fakeWriter) add(n int, to stage) {
	records := numbered(int(w.next), n)
	var ends []int64
	for _, r := range records {
		w.end += int64(len(r)) + 1
		ends = append(ends, w.end)
	}
	w.next += uint64(n)
	data := text(records...)
	if to == buffered && w.buffer(ends, data) {
		return
	}
	w.flush()
	w.d.append(w.t, w.name, data)
	w.live.Extend(ends, data)
	if to == published {
		w.publish()
	}
}

// buffer keeps data in memory, after a flush if it needs the room. It reports whether the data was buffered.
func (w *fakeWriter) buffer(ends []int64, data []byte) bool {
	room := w.live.Room(int64(len(data)), len(ends))
	if room == nil {
		w.flush()
		room = w.live.Room(int64(len(data)), len(ends))
	}
	if room == nil || len(ends) == 0 {
		return false
	}
	w.live.Buffer(ends, append(room, data...))
	return true
}

// flush writes what is buffered.
func (w *fakeWriter) flush() {
	for b := w.live.Buffered(); len(b) > 0; b = w.live.Buffered() {
		w.d.append(w.t, w.name, b)
		w.live.Flushed()
	}
}

// publish writes all buffered records, and the index entries of all unpublished ones.
func (w *fakeWriter) publish() {
	w.flush()
	var idx []byte
	for _, end := range w.live.Pending() {
		idx = index.AppendEntry(idx, end)
	}
	w.d.append(w.t, w.idx, idx)
	w.live.SetPublished(len(idx) / index.EntrySize)
}

// In the writer's process, every way of reading returns all records, whether they are buffered, written or published.
func TestLiveWays(t *testing.T) {
	cases := []struct {
		name                         string
		published, written, buffered int
	}{
		{"published", 500, 0, 0},
		{"written", 0, 500, 0},
		{"buffered", 0, 0, 500},
		{"all", 5000, 3000, 9000},
		{"tail larger than a block", 10, 5000, 5000},
		{"one each", 1, 1, 1},
	}
	for _, c := range testplan.Sample(t, cases, 2, testplan.All) {
		t.Run(c.name, func(t *testing.T) {
			disks(t, func(t *testing.T, d disk) {
				hundreds(t, d, 0)
				w := newFakeWriter(t, d, 100, 0)
				w.add(c.published, published)
				w.add(c.written, written)
				w.add(c.buffered, buffered)
				log := w.attach(Options{})
				f := fixture{want: numbered(0, 100+c.published+c.written+c.buffered)}
				for _, way := range ways() {
					checkRecords(t, &f, way.name, way.read(t, log, &f))
				}
				_, next, err := log.Bounds(t.Context())
				require.NoError(t, err)
				require.Equal(t, f.next(), next)
				w.publish()
				for _, way := range ways() {
					checkRecords(t, &f, way.name, way.read(t, log, &f))
				}
				_, err = log.Get(f.next())
				requireRange(t, err, f.next(), 0, f.next())
			})
		})
	}
}

// Next returns io.EOF at the writer's last record, and continues after further appends.
func TestLiveNext(t *testing.T) {
	d := osDisk(t)
	w := newFakeWriter(t, d, 0, 0)
	log := w.attach(Options{})
	r := log.Reader(0)
	rng := rand.New(rand.NewPCG(3, 4))
	read := uint64(0)
	for range 300 {
		w.add(rng.IntN(4), stage(rng.IntN(3)))
		for read < w.next {
			rec, err := r.Next()
			require.NoError(t, err)
			require.Equal(t, read, rec.Offset)
			require.Equal(t, numbered(int(read), 1)[0], string(rec.Data))
			read++
		}
		_, err := r.Next()
		require.Equal(t, io.EOF, err)
	}
}

// Reads in the writer's process are correct during appends, with any size of the tail cache.
func TestLiveConcurrent(t *testing.T) {
	testplan.Concurrent(t)
	for _, memory := range []int{0, 10_000, segment.DefaultTail} {
		t.Run(fmt.Sprint(memory), func(t *testing.T) { liveConcurrent(t, memory) })
	}
}

func liveConcurrent(t *testing.T, memory int) {
	d := osDisk(t)
	w := newFakeWriter(t, d, 0, 0)
	w.live.SetCacheSize(memory)
	log := w.attach(Options{})
	const total = 6000
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() { followAll(t, log, total) })
	}
	readers.Go(func() { getNewest(t, log, total) })
	readers.Go(func() { scanOften(t, log, total) })
	rng := rand.New(rand.NewPCG(5, 6))
	for w.next < total {
		w.add(min(rng.IntN(20), total-int(w.next)), stage(rng.IntN(3)))
	}
	readers.Wait()
}

// A Get of a record that is being appended returns either that record or an error whose bounds exclude it. That holds
// in the writer's process and in others.
func TestGetBesideAppends(t *testing.T) {
	testplan.Concurrent(t)
	for _, ahead := range []uint64{0, 1} {
		d := osDisk(t)
		w := newFakeWriter(t, d, 0, 1)
		here, outside := w.attach(Options{}), d.open(t, "", Options{})
		const total = 4000
		var readers sync.WaitGroup
		for name, log := range map[string]*Log{"here": here, "outside": outside} {
			readers.Go(func() { getAhead(t, name, log, ahead, total) })
		}
		for w.next < total {
			w.add(1, published)
		}
		readers.Wait()
	}
}

// getAhead repeatedly gets the record that is ahead offsets past the end of the log, until the log has total records.
func getAhead(t *testing.T, name string, log *Log, ahead, total uint64) {
	for {
		_, next, err := log.Bounds(t.Context())
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil || next == total {
			return
		}
		data, err := log.Get(next + ahead)
		if e, ok := errors.AsType[*segment.RangeError](err); ok && e.Offset >= e.Next {
			continue
		}
		if err != nil || string(data) != numbered(int(next+ahead), 1)[0] {
			t.Errorf("%s: record %d is %q: %v", name, next+ahead, data, err)
			return
		}
	}
}

func followAll(t *testing.T, log *Log, total uint64) {
	next := uint64(0)
	for rec, err := range log.Follow(t.Context(), 0) {
		if err != nil || rec.Offset != next || string(rec.Data) != numbered(int(next), 1)[0] {
			t.Errorf("record %d: %d %q %v", next, rec.Offset, rec.Data, err)
			return
		}
		next++
		if next == total {
			return
		}
	}
}

func getNewest(t *testing.T, log *Log, total uint64) {
	var buf []byte
	for {
		_, next, err := log.Bounds(t.Context())
		if err == nil && next > 0 {
			buf, err = log.GetInto(buf, next-1)
			if err == nil && string(buf) != numbered(int(next-1), 1)[0] {
				err = fmt.Errorf("record %d is %q", next-1, buf)
			}
		}
		if err != nil {
			t.Error(err)
			return
		}
		if next == total {
			return
		}
	}
}

func scanOften(t *testing.T, log *Log, total uint64) {
	for {
		next := uint64(0)
		for rec, err := range log.Tail(300).Records() {
			if err != nil || string(rec.Data) != numbered(int(rec.Offset), 1)[0] {
				t.Errorf("record %d is %q: %v", rec.Offset, rec.Data, err)
				return
			}
			next = rec.Offset + 1
		}
		for rec, err := range log.Backward(UnknownOffset) {
			if err != nil || string(rec.Data) != numbered(int(rec.Offset), 1)[0] {
				t.Errorf("record %d is %q: %v", rec.Offset, rec.Data, err)
				return
			}
			if rec.Offset%500 == 0 {
				break
			}
		}
		if next == total {
			return
		}
	}
}

// A loop over records stops at the end that the log had when it started, however fast the writer appends.
func TestLiveRecordsEnd(t *testing.T) {
	d := osDisk(t)
	w := newFakeWriter(t, d, 0, 10)
	log := w.attach(Options{})
	for _, seq := range []func(func(Record, error) bool){
		log.Records(0), log.Range(0, UnknownOffset), log.Reader(0).Records(), log.Tail(1 << 40).Records(),
	} {
		want, n := w.next, uint64(0)
		for _, err := range seq {
			require.NoError(t, err)
			w.add(1, written)
			n++
		}
		require.Equal(t, want, n)
	}
}

// The writer wakes a follower in its own process directly. The fake clock would advance if the follower polled.
func TestLiveFollowWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, mem.Mkdir("/log", 0o700))
		w := newFakeWriter(t, disk{mem, "/log"}, 0, 3)
		log := w.attach(Options{})
		ctx, cancel := context.WithCancelCause(t.Context())
		got := make(chan string)
		var last error
		go func() {
			defer close(got)
			for rec, err := range log.Follow(ctx, 1) {
				if err != nil {
					last = err
					return
				}
				got <- string(rec.Data)
			}
		}()
		began := time.Now()
		for _, want := range numbered(1, 2) {
			require.Equal(t, want, <-got)
		}
		synctest.Wait()
		for i, st := range []stage{written, buffered, published} {
			w.add(1, st)
			require.Equal(t, numbered(3+i, 1)[0], <-got)
			synctest.Wait()
		}
		require.Zero(t, time.Since(began))
		why := errors.New("enough")
		cancel(why)
		_, more := <-got
		require.False(t, more)
		require.ErrorIs(t, last, why)
		require.NoError(t, log.Close())
	})
}

// A follower ends with fs.ErrClosed when the writer or the log is closed.
func TestLiveClose(t *testing.T) {
	for _, who := range []string{"writer", "log"} {
		t.Run(who, func(t *testing.T) {
			d := osDisk(t)
			w := newFakeWriter(t, d, 0, 1)
			log := w.attach(Options{})
			time.AfterFunc(20*time.Millisecond, func() {
				if who == "writer" {
					w.live.Close()
				} else {
					log.Close()
				}
			})
			var last error
			for rec, err := range log.Follow(t.Context(), 0) {
				if last = err; err != nil {
					require.Zero(t, rec)
				}
			}
			require.ErrorIs(t, last, fs.ErrClosed)
		})
	}
}

// If older records are only in the file and newer ones only in memory, a scan does not read past the end of the file,
// so it needs no retry.
func TestLiveUnwritten(t *testing.T) {
	d := osDisk(t)
	w := newFakeWriter(t, d, 0, 0)
	w.live.SetCacheSize(2000)
	log := w.attach(Options{})
	const total = 2000
	for w.next < total {
		w.add(1, buffered) // When the cache is full, this writes the oldest records.
	}
	require.Less(t, w.live.Written(), w.next)
	next := uint64(0)
	for rec, err := range log.Records(0) {
		require.NoError(t, err)
		require.Equal(t, next, rec.Offset)
		require.Equal(t, numbered(int(next), 1)[0], string(rec.Data))
		next++
	}
	require.Equal(t, uint64(total), next)
	require.Zero(t, log.Stats().Retries)
}

// A reader that has caught up with the writer in its process learns of the end and of new records from memory, without
// looking at the files.
func TestEndOfRecent(t *testing.T) {
	disks(t, func(t *testing.T, d disk) {
		w := newFakeWriter(t, d, 0, 3)
		log := w.attach(Options{})
		r := log.Reader(3)
		require.NoError(t, r.begin())
		done, err := r.cursor.(*partitionCursor).loadRecent()
		require.False(t, done)
		require.Equal(t, io.EOF, err)
		w.add(1, buffered)
		done, err = r.cursor.(*partitionCursor).loadRecent()
		require.NoError(t, err)
		require.True(t, done)

		r = log.Reader(2) // This record is older than the writer, so it is not in memory.
		require.NoError(t, r.begin())
		done, err = r.cursor.(*partitionCursor).loadRecent()
		require.NoError(t, err)
		require.False(t, done)
	})
}
