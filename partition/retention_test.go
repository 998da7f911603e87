package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Open and trims refuse negative limits.
func TestRetentionOptions(t *testing.T) {
	for _, r := range []Retention{{MaxBytes: -1}, {MaxSegments: -1}, {MaxAge: -1}} {
		_, err := Open("p", &Options{FS: vfstest.NewMem(), Retention: r})
		require.ErrorIs(t, err, fs.ErrInvalid)
	}
	p := mustOpen(t, "p", &Options{FS: trimFiles(t)})
	for _, r := range []Retention{{MaxBytes: -1}, {MaxSegments: -1}, {MaxAge: -1}} {
		_, err := p.PlanTrim(TrimPolicy{Before: 20, Retention: r})
		require.ErrorIs(t, err, fs.ErrInvalid)
		_, err = p.ApplyTrim(TrimPolicy{Before: 20, Retention: r})
		require.ErrorIs(t, err, fs.ErrInvalid)
	}
	requireHolds(t, p, 0, 25)
	require.NoError(t, p.Close())
}

// A plain file has no segments to drop, so retention and trims fail with ErrNoSegments.
func TestPlainFileHasNoRetention(t *testing.T) {
	mem := vfstest.NewMem()
	_, err := Open("app.jsonl", &Options{FS: mem, Retention: Retention{MaxRecords: 1}})
	require.ErrorIs(t, err, ErrNoSegments)
	_, err = mem.Stat("app.jsonl")
	require.ErrorIs(t, err, fs.ErrNotExist)
	p := mustOpen(t, "app.jsonl", &Options{FS: mem})
	require.ErrorIs(t, p.Trim(0), ErrNoSegments)
	_, err = p.PlanTrim(TrimPolicy{})
	require.ErrorIs(t, err, ErrNoSegments)
	require.NoError(t, p.Close())
}

func TestRetentionWithoutSegmentLimitWarns(t *testing.T) {
	var out bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)
	opts := &Options{FS: vfstest.NewMem(), Retention: Retention{MaxSegments: 2}, SegmentRecords: 10}
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Empty(t, out.String())
	require.NoError(t, mustOpen(t, "p", &Options{FS: opts.FS, Retention: Retention{MaxRecords: 5}}).Close())
	require.Empty(t, out.String())
	opts.SegmentRecords = 0
	require.NoError(t, mustOpen(t, "p", opts).Close())
	require.Contains(t, out.String(), "no segment limit is set")
}

func TestAgeWithoutUnitIsRefused(t *testing.T) {
	mem := trimFiles(t)
	p := mustOpen(t, "p", &Options{FS: mem})
	for _, limits := range []Retention{{MaxAge: 28}, {MaxAge: 28 * 86400}, {MaxRecords: 1, MaxHeldAge: 28}} {
		_, err := Open("new", &Options{FS: mem, Retention: limits})
		require.ErrorIs(t, err, fs.ErrInvalid)
		_, err = p.PlanTrim(TrimPolicy{Retention: limits})
		require.ErrorIs(t, err, fs.ErrInvalid)
		_, err = p.ApplyTrim(TrimPolicy{Retention: limits})
		require.ErrorIs(t, err, fs.ErrInvalid)
		require.ErrorContains(t, WriteConfig("p", &Options{FS: mem}, Config(limits.values())), "Age is only")
	}
	_, err := Open("new", &Options{FS: mem, SegmentAge: 24, Retention: Retention{MaxSegments: 7}})
	require.ErrorContains(t, err, "SegmentAge is only 24ns")
	requireHolds(t, p, 0, 25)
	require.NoError(t, p.Close())
	require.NoError(t, WriteConfig("p", &Options{FS: mem}, Config{MaxAge: time.Millisecond}))
}

// Before each drop, a writer rereads the limits that it took from the stored settings.
func TestWriterRereadsStoredLimits(t *testing.T) {
	for name, c := range map[string]struct {
		own     Retention
		changed string // the new content of the settings file
		start   int
	}{
		"unchanged":           {changed: `{"keep_records": 20}`, start: 80},
		"raised":              {changed: `{"keep_records": 50}`, start: 50},
		"lowered":             {changed: `{"keep_records": 10}`, start: 80},
		"removed":             {changed: `{}`},
		"replaced by another": {changed: `{"keep_segments": 1}`},
		"invalid":             {changed: `{"keep_records": 2`},
		"own option":          {own: Retention{MaxRecords: 30}, changed: `{}`, start: 70},
		"own option, invalid": {own: Retention{MaxRecords: 30}, changed: `{`, start: 70},
		"another own option":  {own: Retention{MaxSegments: 4}, changed: `{}`, start: 60},
	} {
		t.Run(name, func(t *testing.T) {
			opts := &Options{FS: vfstest.NewMem(), SegmentRecords: 10, Retention: c.own}
			require.NoError(t, WriteConfig("p", opts, Config{MaxRecords: 20}))
			p := mustOpen(t, "p", opts)
			require.NoError(t, vfs.ReplaceFile(opts.FS, filepath.Join("p", filename.Config), []byte(c.changed), 0o600))
			for n := range 100 {
				_, err := p.Append(line(100 + n))
				require.NoError(t, err)
			}
			require.NoError(t, p.Close())
			require.Equal(t, name == "invalid", p.Stats().Retention.Error != "")
			r, err := OpenReader("p", opts)
			require.NoError(t, err)
			requireHolds(t, r, c.start, 100)
			require.NoError(t, r.Close())
		})
	}
}

// Retention runs after Open and after each roll. The log never holds less than its limit, and at most about a segment
// more.
func TestRetentionInBackground(t *testing.T) {
	for name, r := range map[string]Retention{
		"records": {MaxRecords: 20}, "segments": {MaxSegments: 3}, "bytes": {MaxBytes: 200},
	} {
		for _, mode := range syncModes {
			t.Run(name+" "+mode.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfstest.NewMem()
					opts := &Options{FS: mem, Sync: mode, SegmentRecords: 10}
					p := mustOpen(t, "p", opts)
					appendLines(t, p, 100, 100) // none
					for n := range 45 {
						_, err := p.Append(fmt.Appendf(nil, `{"n":%3d}`, n))
						require.NoError(t, err)
					}
					start, _ := p.Bounds()
					require.Zero(t, start)
					require.NoError(t, p.Close())

					opts.Retention = r
					p = mustOpen(t, "p", opts)
					synctest.Wait()
					start, _ = p.Bounds()
					require.EqualValues(t, 20, start, "after opening")
					for n := 45; n < 200; n++ {
						_, err := p.Append(fmt.Appendf(nil, `{"n":%3d}`, n))
						require.NoError(t, err)
						synctest.Wait()
						start, next := p.Bounds()
						require.GreaterOrEqual(t, next-start, uint64(20))
						// A round that comes before the first record of a new
						// segment does not count that one.
						require.LessOrEqual(t, next-start, map[bool]uint64{true: 40, false: 31}[name == "segments"])
						require.Len(t, read(t, p, start), int(next-start))
					}
					s := p.Stats().Retention
					require.EqualValues(t, (s.Segments)*10, s.Records)
					require.EqualValues(t, 10*s.Records, s.Bytes)
					require.GreaterOrEqual(t, s.Segments, uint64(16))
					require.NoError(t, p.Close())
				})
			})
		}
	}
}

// MaxAge drops segments as time passes, even without appends. It also seals the active segment, so that this can be
// dropped too.
func TestRetentionByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		p := mustOpen(t, "p", &Options{FS: vfstest.NewMem(), Sync: SyncOS, SegmentRecords: 10, Retention: Retention{MaxAge: 8 * time.Hour}})
		for n := range 45 {
			_, err := p.Append(line(n))
			require.NoError(t, err)
			time.Sleep(6 * time.Minute)
		}
		// The segments got their last append after 54, 114, 174 and 234 minutes.
		for _, c := range []struct {
			after time.Duration // since the beginning
			start uint64
		}{{8*time.Hour + 54*time.Minute, 0}, {8*time.Hour + 56*time.Minute, 10}, {8*time.Hour + 113*time.Minute, 10}, {8*time.Hour + 116*time.Minute, 20}, {14 * time.Hour, 45}} {
			time.Sleep(c.after - time.Since(began))
			synctest.Wait()
			start, next := p.Bounds()
			require.EqualValues(t, c.start, start, c.after)
			require.EqualValues(t, 45, next)
		}
		require.NoError(t, p.Close())
	})
}

// If retention cannot remove files, appends continue and it retries. It does not log the same error for every retry.
func TestRetentionGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		var mu sync.Mutex
		var refuse error = syscall.EACCES
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind == vfstest.OpRemove && filename.Classify(filepath.Base(op.Path)).IsSegment() {
				return refuse
			}
			return nil
		})
		var logged strings.Builder
		p := mustOpen(t, "p", &Options{FS: fsys, SegmentRecords: 10, Retention: Retention{MaxSegments: 1}, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		for i := range 35 {
			synctest.Wait() // a round that overlaps a roll can fail with another text
			appendLines(t, p, i, i+1)
		}
		time.Sleep(time.Minute)
		synctest.Wait() // a retry is due at this instant, and must end before removals succeed
		require.NotEmpty(t, p.Stats().Retention.Error)
		start, _ := p.Bounds()
		require.EqualValues(t, 30, start, "they are no part of the log although they are there")
		require.Len(t, bases(t, mem, "p"), 4)
		mu.Lock()
		refuse = nil
		mu.Unlock()
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Empty(t, p.Stats().Retention.Error)
		require.Equal(t, []uint64{30}, bases(t, mem, "p"))
		require.NoError(t, p.Close())
		require.LessOrEqual(t, strings.Count(logged.String(), "retention could not drop segments"), 3, logged.String())
	})
}

// Nothing announces that a hold has moved, so retention checks the holds periodically. It drops nothing while they
// cannot be read.
func TestRetentionHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		held := uint64(15)
		var failure error
		hold := func() ([]Hold, func(), error) {
			mu.Lock()
			defer mu.Unlock()
			return []Hold{{"slow", held}}, nil, failure
		}
		set := func(offset uint64, err error) {
			mu.Lock()
			held, failure = offset, err
			mu.Unlock()
			time.Sleep(time.Minute)
			synctest.Wait()
		}
		p := mustOpen(t, "p", &Options{FS: vfstest.NewMem(), SegmentRecords: 10, Retention: Retention{MaxSegments: 1, Hold: hold}})
		appendLines(t, p, 0, 35)
		set(15, nil)
		start, _ := p.Bounds()
		require.EqualValues(t, 10, start)
		require.Equal(t, []Hold{{"slow", 15}}, p.Stats().Retention.Held)
		set(29, errors.New("unreadable"))
		start, _ = p.Bounds()
		require.EqualValues(t, 10, start)
		require.Contains(t, p.Stats().Retention.Error, "unreadable")
		set(29, nil)
		start, _ = p.Bounds()
		require.EqualValues(t, 20, start)
		set(100, nil)
		start, _ = p.Bounds()
		require.EqualValues(t, 30, start)
		require.Empty(t, p.Stats().Retention.Held)
		require.NoError(t, p.Close())
	})
}

// MaxAge uses the modification times of files. A time in the future does not keep older segments forever, and a clock
// that was set back drops nothing.
func TestRetentionByFileTime(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 10, Sync: SyncOS})
	appendLines(t, p, 0, 45)
	require.NoError(t, p.Close())
	touch := func(base uint64, age time.Duration) {
		at := time.Now().Add(-age)
		pair := segment.PairAt(dir, base)
		for _, path := range []string{pair.Records, pair.Index, pair.Checksums()} {
			require.NoError(t, os.Chtimes(path, at, at))
		}
	}
	shapeOf := func() string {
		r, err := OpenReader(dir, nil)
		require.NoError(t, err)
		plan, err := r.PlanTrim(TrimPolicy{Retention: Retention{MaxAge: 24 * time.Hour}})
		require.NoError(t, err)
		require.NoError(t, r.Close())
		return shape(plan)
	}
	require.Equal(t, "-----", shapeOf())
	const year = 365 * 24 * time.Hour
	absurd := time.Duration(200 * year)
	if strconv.IntSize == 32 {
		absurd = 2 * year // file times end in 2038 there
	}
	touch(0, 6*year)
	touch(10, -absurd)
	touch(20, 5*year)
	require.Equal(t, "xxx--", shapeOf())
	touch(20, -year)
	require.Equal(t, "x----", shapeOf(), "they count as the next, which is young")
	for base := uint64(0); base < 50; base += 10 {
		touch(base, -year)
	}
	require.Equal(t, "-----", shapeOf(), "the clock was set back")
}

// During concurrent appends, rolls, syncs and trims, offsets never change. Every reader gets consecutive records, or an
// error that says how many were trimmed.
func TestRetentionBesideAppends(t *testing.T) {
	testplan.Concurrent(t)
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "p")
			p := mustOpen(t, dir, &Options{Sync: mode, SegmentRecords: 7, Retention: Retention{MaxSegments: 4}})
			outside, err := OpenReader(dir, nil)
			require.NoError(t, err)
			done := make(chan struct{})
			var running sync.WaitGroup
			for _, from := range []*Partition{p, outside} {
				running.Go(func() { chase(t, from, done) })
				running.Go(func() { getAnywhere(t, from, done) })
			}
			running.Go(func() {
				for open := true; open; _, open = recv(done) {
					if start, next := p.Bounds(); next > start {
						require.NoError(t, p.Trim(start+(next-start)/2))
					}
					require.NoError(t, p.Sync())
				}
			})
			for n := range besideAppends {
				offset, err := p.Append(line(n))
				require.NoError(t, err)
				require.EqualValues(t, n, offset)
			}
			close(done)
			running.Wait()
			require.NoError(t, outside.Close())
			require.NoError(t, p.Close())

			p = mustOpen(t, dir, nil)
			start, next := p.Bounds()
			require.EqualValues(t, besideAppends, next)
			require.Positive(t, start)
			require.NoError(t, p.Close())
		})
	}
}

const besideAppends = 400

// recv waits for up to a millisecond, and reports whether done is still open.
func recv(done chan struct{}) (struct{}, bool) {
	select {
	case <-done:
		return struct{}{}, false
	case <-time.After(time.Millisecond):
		return struct{}{}, true
	}
}

// chase scans the log from its start repeatedly, until done is closed.
func chase(t *testing.T, p *Partition, done chan struct{}) {
	for open := true; open; _, open = recv(done) {
		start, _ := p.Bounds()
		at := start
		for rec, err := range p.Records(start) {
			if gone, ok := errors.AsType[*RangeError](err); ok {
				require.Equal(t, at, gone.Offset)
				require.Positive(t, gone.Gone(), "%v", err)
				break
			}
			if err != nil {
				t.Errorf("record %d: %v", at, err)
				return
			}
			if rec.Offset != at || string(rec.Data) != string(line(int(at))) {
				t.Errorf("record %d is %d, %q", at, rec.Offset, rec.Data)
				return
			}
			at++
		}
	}
}

// getAnywhere gets records at scattered offsets, including trimmed ones, until done is closed.
func getAnywhere(t *testing.T, p *Partition, done chan struct{}) {
	for i, open := uint64(0), true; open; _, open = recv(done) {
		start, next := p.Bounds()
		i += 7919
		offset := i % (next + 1)
		data, err := p.Get(offset)
		if out, ok := errors.AsType[*RangeError](err); ok {
			if out.Gone() == 0 && offset < next {
				t.Errorf("%v, the log held %d to %d", err, start, next)
				return
			}
			continue
		}
		if err != nil || string(data) != string(line(int(offset))) {
			t.Errorf("record %d is %q: %v", offset, data, err)
			return
		}
	}
}

// Close applies the retention limits even while a slow round is in progress, so the result does not depend on timing.
func TestRetentionAtClose(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			slow := func() ([]Hold, func(), error) { return nil, func() { time.Sleep(time.Second) }, nil }
			p := mustOpen(t, "p", &Options{FS: mem, Sync: SyncOS, SegmentRecords: 10, Retention: Retention{MaxSegments: 1, Hold: slow}})
			appendLines(t, p, 0, 21)
			synctest.Wait()
			appendLines(t, p, 21, 31)
			require.NoError(t, p.Close())
			require.Equal(t, []uint64{30}, bases(t, mem, "p"))
		})
	}
}

// A closed log has the same segments in every sync mode. With SyncAlways, the round after a roll can run before the new
// segment has a record, and then does not count it.
func TestRetentionAtCloseCounts(t *testing.T) {
	for _, mode := range syncModes {
		t.Run(mode.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				p := mustOpen(t, "p", &Options{FS: mem, Sync: mode, SegmentRecords: 10, Retention: Retention{MaxSegments: 2}})
				for n := range 35 {
					appendLines(t, p, n, n+1)
					synctest.Wait()
				}
				require.NoError(t, p.Close())
				require.Equal(t, []uint64{20, 30}, bases(t, mem, "p"))
			})
		})
	}
}

// consumed registers groups with the log at path, each with its next offset in
// partition 0.
func consumed(t testing.TB, fsys vfs.FS, path string, groups map[string]uint64) offsets.Paths {
	t.Helper()
	place, err := offsets.Locate(store.Resolve(fsys, path))
	require.NoError(t, err)
	_, err = offsets.Update(place, 0, func(f *offsets.File) error {
		for group, next := range groups {
			f.Set(group, place.Key(max(place.Partition, 0)), offsets.Entry{Next: next})
		}
		return nil
	})
	require.NoError(t, err)
	return place
}

// Without Force, a trim keeps the records that a registered group has not consumed. A group without an offset needs all
// of them.
func TestTrimKeepsWhatGroupsNeed(t *testing.T) {
	mem := trimFiles(t)
	place := consumed(t, mem, "p", map[string]uint64{"billing": 12, "audit": 25})
	p := mustOpen(t, "p", &Options{FS: mem})
	plan, err := p.ApplyTrim(TrimPolicy{Before: 20})
	require.NoError(t, err)
	require.Equal(t, "x--", shape(plan))
	require.Equal(t, []Hold{{"billing", 12}}, plan.Held)
	require.Contains(t, plan.Segments[1].Reason, "held by billing, which needs offset 12")
	require.Empty(t, plan.Lost)
	requireHolds(t, p, 10, 25)

	_, err = offsets.Update(place, 0, func(f *offsets.File) error { f.Register("fresh"); return nil })
	require.NoError(t, err)
	consumed(t, mem, "p", map[string]uint64{"billing": 25})
	require.NoError(t, p.Trim(20))
	requireHolds(t, p, 10, 25)

	_, err = offsets.Update(place, 0, func(f *offsets.File) error { delete(f.Groups, "fresh"); return nil })
	require.NoError(t, err)
	require.NoError(t, p.Trim(20))
	requireHolds(t, p, 20, 25)
	require.NoError(t, p.Close())
}

// Both the plan and the result of a forced trim list the records that each group loses.
func TestTrimForceTellsWhoLoses(t *testing.T) {
	mem := trimFiles(t)
	consumed(t, mem, "p", map[string]uint64{"billing": 12, "audit": 25, "new": 0})
	p := mustOpen(t, "p", &Options{FS: mem})
	want := []Loss{{"billing", 12, 8}, {"new", 0, 20}}
	plan, err := p.PlanTrim(TrimPolicy{Before: 20, Force: true})
	require.NoError(t, err)
	require.Equal(t, want, plan.Lost)
	requireHolds(t, p, 0, 25)
	plan, err = p.ApplyTrim(TrimPolicy{Before: 20, Force: true})
	require.NoError(t, err)
	require.Equal(t, want, plan.Lost)
	require.EqualValues(t, 20, p.Stats().Retention.Lost)
	requireHolds(t, p, 20, 25)
	require.NoError(t, p.Close())
}

// The trim of a topic's partition respects the offsets of the topic's groups.
func TestTrimInTopic(t *testing.T) {
	mem := trimFiles(t)
	require.NoError(t, mem.Mkdir("t", 0o700))
	require.NoError(t, mem.Rename("p", "t/0"))
	require.NoError(t, vfs.ReplaceFile(mem, "t/topic.json", []byte(`{"format":1,"name":"orders","partitions":1}`), 0o600))
	place := consumed(t, mem, "t", map[string]uint64{"billing": 12})
	require.Equal(t, filepath.Join("t", "offsets.json"), place.File)
	p := mustOpen(t, "t/0", &Options{FS: mem})
	require.NoError(t, p.Trim(20))
	requireHolds(t, p, 10, 25)

	// Without the topic's name, the entries of this partition cannot be identified.
	require.NoError(t, vfs.ReplaceFile(mem, "t/topic.json", nil, 0o600))
	err := p.Trim(20)
	require.ErrorContains(t, err, "nothing was dropped")
	require.ErrorContains(t, err, "topic.json")
	requireHolds(t, p, 10, 25)
	require.NoError(t, p.Close())
}

// If both copies of the groups' offsets are damaged or missing, only a forced trim drops records. Its plan says that
// the holds are unknown.
func TestTrimWithoutKnowingGroups(t *testing.T) {
	mem := trimFiles(t)
	place := consumed(t, mem, "p", map[string]uint64{"billing": 25})
	for _, name := range []string{place.File, place.Prev()} {
		require.NoError(t, vfs.ReplaceFile(mem, name, nil, 0o600))
	}
	p := mustOpen(t, "p", &Options{FS: mem})
	refused := func() {
		err := p.Trim(20)
		require.ErrorIs(t, err, offsets.ErrDamaged)
		require.ErrorContains(t, err, "nothing was dropped")
		require.ErrorContains(t, err, place.File)
		require.Contains(t, p.Stats().Retention.Error, "offsets.json")
	}
	refused()
	// Missing files stop the trim like damaged ones.
	require.NoError(t, mem.Mkdir(place.Groups.Path(), 0o700))
	require.NoError(t, mem.Remove(place.File))
	require.NoError(t, mem.Remove(place.Prev()))
	refused()
	_, err := p.PlanTrim(TrimPolicy{Before: 20})
	require.ErrorIs(t, err, offsets.ErrDamaged)
	requireHolds(t, p, 0, 25)

	plan, err := p.ApplyTrim(TrimPolicy{Before: 20, Force: true})
	require.NoError(t, err)
	require.Contains(t, plan.HoldsUnknown, "offsets.json")
	requireHolds(t, p, 20, 25)
	require.NoError(t, p.Close())
}

// A trim holds the lock of the groups' offsets until its new start is durable, so no commit or reset can invalidate its
// decision. PlanTrim takes no lock.
func TestTrimBesideCommits(t *testing.T) {
	mem := trimFiles(t)
	place := consumed(t, mem, "p", map[string]uint64{"billing": 20})
	var taken []bool // the lock of the offsets, at each replacement of partition.json
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename && strings.HasSuffix(op.To, "partition.json") {
			l, err := mem.Lock(place.Lock)
			taken = append(taken, err != nil)
			if err == nil {
				return l.Close()
			}
		}
		return nil
	})
	p := mustOpen(t, "p", &Options{FS: fsys})
	taken = nil
	before := len(fsys.Ops())
	_, err := p.PlanTrim(TrimPolicy{Before: 20})
	require.NoError(t, err)
	for _, op := range fsys.Ops()[before:] {
		require.False(t, op.Kind == vfstest.OpLock || op.Kind == vfstest.OpWrite, "%v", op)
	}
	require.NoError(t, p.Trim(20))
	require.Equal(t, []bool{true, false}, taken, "with start; when all files are gone, it does not matter any more")
	lock, err := mem.Lock(place.Lock)
	require.NoError(t, err, "it is given up")
	require.NoError(t, lock.Close())
	require.NoError(t, p.Close())
}

// The trim of a log without groups creates no files for groups.
func TestTrimWithoutGroups(t *testing.T) {
	mem := trimFiles(t)
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, p.Trim(20))
	requireHolds(t, p, 20, 25)
	require.NoError(t, p.Close())
	names, err := mem.List("p")
	require.NoError(t, err)
	for _, name := range names {
		require.NotEqual(t, filename.OfGroups, filename.Classify(name).Owner, name)
	}
}

// Beyond MaxHeldBytes or MaxHeldAge, retention drops held records too, and the plan says who loses them.
func TestRetentionLosesPatience(t *testing.T) {
	old := time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		limits Retention
		start  uint64
	}{
		"held":         {Retention{MaxRecords: 1}, 0},
		"bytes":        {Retention{MaxRecords: 1, MaxHeldBytes: 100}, 10},
		"few bytes":    {Retention{MaxRecords: 1, MaxHeldBytes: 50}, 20},
		"age":          {Retention{MaxRecords: 1, MaxHeldAge: time.Minute}, 20},
		"young":        {Retention{MaxRecords: 1, MaxHeldAge: 2 * time.Hour}, 0},
		"no limit":     {Retention{MaxHeldBytes: 1, MaxHeldAge: 1}, 0},
		"nothing held": {Retention{MaxRecords: 1, Hold: HoldNothing}, 20},
	} {
		t.Run(name, func(t *testing.T) {
			log := trimLog{start: 0, next: 25, segs: []trimSeg{
				{base: 0, from: 0, end: 10, bytes: 100, last: old},
				{base: 10, from: 10, end: 20, bytes: 100, last: old},
				{base: 20, from: 20, end: 25, bytes: 50, last: old, active: true},
			}}
			holds := []Hold{{"slow", 3}}
			if c.limits.Hold != nil {
				var err error
				holds, _, err = c.limits.Hold()
				require.NoError(t, err)
			}
			d := trimPlanner{policy: &TrimPolicy{Retention: c.limits}, log: log, holds: holds, now: time.Now()}
			plan := d.plan()
			require.Equal(t, c.start, plan.NewStart)
			if c.start == 0 || c.limits.Hold != nil {
				require.Empty(t, plan.Lost)
				return
			}
			require.Equal(t, []Loss{{"slow", 3, c.start - 3}}, plan.Lost)
			require.Contains(t, plan.Segments[0].Reason, "is held by slow, which needs offset 3, but")
		})
	}
}

// Background retention logs once which group keeps it from dropping segments. Beyond MaxHeldBytes, it drops them with a
// warning.
func TestRetentionTellsWhoHolds(t *testing.T) {
	var told strings.Builder
	mem := trimFiles(t)
	consumed(t, mem, "p", map[string]uint64{"slow": 3})
	opts := &Options{FS: mem, SegmentRecords: 10, Retention: Retention{MaxRecords: 1}, Logger: slog.New(slog.NewTextHandler(&told, nil))}
	p := mustOpen(t, "p", opts)
	appendWhole(t, p, 25, 45) // The rolls start retention, and Close waits for it.
	require.NoError(t, p.Close())
	require.Equal(t, 1, strings.Count(told.String(), "retention keeps segments that are still needed"), "%s", told.String())
	require.Equal(t, []string{"0", "10", "20", "30", "40"}, basesOf(t, mem, ".jsonl"))

	opts.Retention.MaxHeldBytes = 1
	p = mustOpen(t, "p", opts)
	appendWhole(t, p, 45, 55)
	require.NoError(t, p.Close())
	require.Contains(t, told.String(), "retention dropped records that were still needed")
	require.Contains(t, told.String(), "by=slow")
	require.NotContains(t, basesOf(t, mem, ".jsonl"), "0")
}

func appendWhole(t testing.TB, p *Partition, from, to int) {
	t.Helper()
	for n := from; n < to; n++ {
		_, err := p.Append(fmt.Appendf(nil, `{"n":1%02d}`, n))
		require.NoError(t, err)
	}
}

// Open creates a log in a directory that so far holds only the files of groups.
func TestOpenBesideGroups(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	place := consumed(t, mem, "p", map[string]uint64{"early": 0})
	require.NoError(t, mem.Mkdir(place.Groups.Path(), 0o700))
	require.NoError(t, mem.Mkdir(place.Dead.Path(), 0o700))
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, p.Close())
	_, err := Open("p", &Options{FS: mem, Retention: Retention{MaxRecords: 1, MaxHeldBytes: -1}})
	require.ErrorIs(t, err, fs.ErrInvalid)
}

// If no group was ever registered, looking for holds takes a few stat calls and no lock.
func TestTrimWithoutGroupsLooksLittle(t *testing.T) {
	mem := trimFiles(t)
	fsys := vfstest.NewFault(mem, nil)
	p := mustOpen(t, "p", &Options{FS: fsys})
	before := len(fsys.Ops())
	_, release, err := p.trimmer.readHolds(nil, true)
	require.NoError(t, err)
	require.NoError(t, release())
	require.LessOrEqual(t, len(fsys.Ops())-before, 8)
	for _, op := range fsys.Ops()[before:] {
		require.True(t, op.Kind == vfstest.OpStat || op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, "topic.json"), "%v", op)
	}
	require.NoError(t, p.Close())
}
