package partition

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

var unindexedFiles = segment.PairAt("/p", 0)

// crashedWithUnindexed returns a disk after a power loss that followed five acknowledged appends, and those records. The
// index had last been synced after the second, and loss says what became of its later entries.
func crashedWithUnindexed(t *testing.T, loss vfstest.DataLoss) (*vfstest.Mem, []string) {
	mem := vfstest.NewMem()
	first, err := Open("/p", &Options{FS: mem})
	require.NoError(t, err)
	appendLines(t, first, 0, 2)
	require.NoError(t, first.Close())
	appendLines(t, openWriterOn(t, mem), 2, 5)
	var records []string
	for n := range 5 {
		records = append(records, string(line(n)))
	}
	return mem.Crash(vfstest.CrashConfig{Data: loss}), records
}

// openWriterOn opens the log for writing until the test ends.
func openWriterOn(t *testing.T, fsys vfs.FS) *Partition {
	p := mustOpen(t, "/p", &Options{FS: fsys})
	t.Cleanup(func() { _ = p.Close() }) // Some tests write behind its back, which Close reports.
	return p
}

func openReaderOn(t *testing.T, opts *Options) *Partition {
	p, err := OpenReader("/p", opts)
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Close() }) // The disk may have crashed by then.
	return p
}

// appendUnsynced adds text to the records file, as a writer does before its sync.
func appendUnsynced(t *testing.T, fsys vfs.FS, text string) {
	f, err := fsys.Open(unindexedFiles.Records, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write([]byte(text))
	require.NoError(t, errors.Join(err, f.Close()))
}

func TestUnindexedAreRead(t *testing.T) {
	for _, loss := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataZeroed} {
		for _, torn := range []string{"", `{"n":`, "not JSON\n{}\n", "\x00\x00\n{}\n"} {
			mem, want := crashedWithUnindexed(t, loss)
			appendUnsynced(t, mem, torn)
			fsys := vfstest.NewFault(mem, func(vfstest.Op) error { return nil })
			r := openReaderOn(t, &Options{FS: fsys, Notify: func(n *reader.Notice) { t.Error(n) }})
			last, err := r.Log().Get(4)
			require.NoError(t, err)
			require.Equal(t, want[4], string(last))
			require.Equal(t, want, read(t, r, 0))
			for _, op := range fsys.Ops() {
				require.True(t, isReaderOp(op), "a reader did %v", op)
			}
			require.Equal(t, 1, fsys.Syncs())

			// The open reader goes on through the recovery.
			appendOne(t, openWriterOn(t, mem), 5)
			require.Equal(t, append(want, string(line(5))), read(t, r, 0))
		}
	}
}

func TestUnindexedSurviveOnceRead(t *testing.T) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	appendUnsynced(t, mem, "{}\n")
	want = append(want, "{}")
	require.Equal(t, want, read(t, openReaderOn(t, &Options{FS: mem}), 0))
	require.Equal(t, want, read(t, openWriterOn(t, mem.Crash(vfstest.CrashConfig{})), 0))
}

func TestUnindexedOfRunningWriter(t *testing.T) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	early := openReaderOn(t, &Options{FS: mem})
	require.Equal(t, want, read(t, early, 0))
	lock, err := mem.Lock("/p")
	require.NoError(t, err)
	lock.Claim()
	appendUnsynced(t, mem, "{}\n")
	late := openReaderOn(t, &Options{FS: mem})
	require.Equal(t, want[:2], read(t, late, 0))
	require.Equal(t, want, read(t, early, 0), "records that were read do not vanish")
	require.NoError(t, lock.Close())
	require.Equal(t, append(want, "{}"), read(t, late, 0))
}

// A writer starts just before each file operation of a reader in turn. It must succeed, and the reader must not take
// the line that it writes in place of the torn tail for a record.
func TestUnindexedBesideStartingWriter(t *testing.T) {
	for at, reached := 0, true; reached; at++ {
		mem, want := crashedWithUnindexed(t, vfstest.DataLost)
		appendUnsynced(t, mem, `{"torn":"tail`)
		ops := 0
		reached = false
		fsys := vfstest.NewFault(mem, func(vfstest.Op) error {
			if ops == at {
				reached = true
				openWriterOn(t, mem)
				appendUnsynced(t, mem, "{}\n"+strings.Repeat("x", 20))
			}
			ops++
			return nil
		})
		r, err := OpenReader("/p", &Options{FS: fsys})
		require.NoError(t, err)
		require.Equal(t, want, read(t, r, 0), at)
		require.NoError(t, r.Close())
	}
}

// A writer starts just before each file operation of a reader in turn, and pauses before each of its own changes in turn.
// The reader must get every acknowledged record, wherever the recovery stands.
func TestUnindexedDuringRecovery(t *testing.T) {
	t.Parallel()
	for _, crash := range []crashKind{indexBehind, indexEmpty, sharedWriterDied} {
		for start, started := 0, true; started; start += testplan.Count(16, 8, 1) {
			for pause, paused := 0, true; paused; pause++ {
				started, paused = readDuringRecovery(t, crash, start, pause)
			}
		}
	}
}

type crashKind string

const (
	indexBehind      crashKind = "the index is behind"
	indexEmpty       crashKind = "the index is empty"   // recovery replaces it
	sharedWriterDied crashKind = "a shared writer died" // another one is open, and recovers the log for its next append
)

// readDuringRecovery reports whether the reader has reached its operation start, and the writer its change pause.
func readDuringRecovery(t *testing.T, crash crashKind, start, pause int) (started, paused bool) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	if crash == indexEmpty {
		saveInPlace(t, mem, unindexedFiles.Index, "")
	}
	shared := crash == sharedWriterDied
	var left atomic.Int64 // the changes before the pause
	left.Store(math.MaxInt64)
	stopped, resume := make(chan bool, 2), make(chan struct{})
	writerFS := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if (op.Kind.Changes() || op.Kind == vfstest.OpLock) && left.Add(-1) == -1 {
			stopped <- true
			<-resume
		}
		return nil
	})
	var w *Partition
	recoverLog := func() (err error) {
		w, err = Open("/p", &Options{FS: writerFS, Shared: shared})
		return err
	}
	if shared {
		require.NoError(t, recoverLog())
		appendUnsynced(t, mem, "{}\n")
		want = append(want, "{}")
		recoverLog = func() error {
			if _, conflict := errors.AsType[*ConflictError](w.AppendAt(0, line(0))); !conflict {
				return errors.New("the append has no conflict")
			}
			return nil
		}
	}
	appendUnsynced(t, mem, `{"torn":"tail`)
	left.Store(int64(pause))

	recovered := make(chan error, 1)
	ops := 0
	readerFS := vfstest.NewFault(mem, func(vfstest.Op) error {
		if ops == start {
			go func() {
				recovered <- recoverLog()
				stopped <- false
			}()
			started, paused = true, <-stopped
		}
		ops++
		return nil
	})
	r, err := OpenReader("/p", &Options{FS: readerFS, Notify: func(n *reader.Notice) { t.Error(n) }})
	require.NoError(t, err)
	require.Equal(t, want, read(t, r, 0), "%s, operation %d, change %d", crash, start, pause)
	require.NoError(t, r.Close())
	close(resume)
	if started {
		require.NoError(t, <-recovered)
	}
	left.Store(math.MaxInt64)
	if w != nil {
		require.NoError(t, w.Close())
	}
	return started, paused
}

// A reader gets no line that a writer has yet to sync, even if that writer holds the lock for only one batch.
func TestUnindexedOfUnfinishedAppend(t *testing.T) {
	for _, shared := range []bool{false, true} {
		mem, want := crashedWithUnindexed(t, vfstest.DataLost)
		var appending atomic.Bool
		var got []string
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == unindexedFiles.Records && appending.Swap(false) {
				got = read(t, openReaderOn(t, &Options{FS: mem}), 0)
			}
			return nil
		})
		w := mustOpen(t, "/p", &Options{FS: fsys, Shared: shared})
		appending.Store(true)
		appendOne(t, w, 5)
		require.NoError(t, w.Close())
		require.Equal(t, want, got, "shared: %t", shared)
	}
}

func TestUnindexedCannotBeSynced(t *testing.T) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync {
			return syscall.EIO
		}
		return nil
	})
	var notices []*reader.Notice
	r := openReaderOn(t, &Options{FS: fsys, Notify: func(n *reader.Notice) { notices = append(notices, n) }})
	require.Equal(t, want[:2], read(t, r, 0))
	require.NotEmpty(t, notices)
	require.Equal(t, notice.LinesUnindexed, notices[0].Code)
	require.ErrorIs(t, notices[0], syscall.EIO)
	require.Equal(t, 1, fsys.Syncs(), "a failed sync is not retried")
}

// The records file changes during each sync of a reader. The reader neither searches forever, nor retries a failed sync.
func TestUnindexedKeepChanging(t *testing.T) {
	for _, syncErr := range []error{nil, syscall.EIO} {
		mem, _ := crashedWithUnindexed(t, vfstest.DataLost)
		changed := time.Now()
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind != vfstest.OpSync {
				return nil
			}
			// The time is set, because the clock of Windows may not advance between two writes.
			changed = changed.Add(time.Second)
			f, err := mem.Open(unindexedFiles.Records, os.O_RDWR, 0)
			require.NoError(t, err)
			require.NoError(t, errors.Join(f.SyncModTime(changed), f.Close()))
			return syncErr
		})
		_, next, err := openReaderOn(t, &Options{FS: fsys}).Log().Bounds(t.Context())
		if syncErr == nil {
			require.ErrorContains(t, err, "keep changing")
		} else {
			require.NoError(t, err)
			require.EqualValues(t, 2, next)
		}
	}
}

// An inserted line pushes the last record beyond the index, and all entries still fit if the lines have equal lengths.
func TestUnindexedAfterInsertedLine(t *testing.T) {
	for _, n := range []int{5, 200} { // The second log has several checksum blocks.
		mem := vfstest.NewMem()
		w := openWriterOn(t, mem)
		var batch [][]byte
		for i := range n {
			batch = append(batch, fmt.Appendf(nil, `"%01000d"`, i))
		}
		_, err := w.AppendBatch(batch)
		require.NoError(t, errors.Join(err, w.Close()))
		edited := string(batch[0]) + "\n" + fileText(t, mem, unindexedFiles.Records)
		saveInPlace(t, mem, unindexedFiles.Records, edited)

		var notices []*reader.Notice
		log := openReaderOn(t, &Options{FS: mem, Notify: func(n *reader.Notice) { notices = append(notices, n) }}).Log()
		_, next, err := log.Bounds(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, n, next)
		require.ErrorIs(t, log.CheckEnd(), segment.ErrChecksum)
		require.Empty(t, notices, "a notice would also fail a query that stops early")

		require.NoError(t, log.View(t.Context(), reader.ViewOptions{OnMismatch: reader.MismatchWarn}).CheckEnd())
		require.NotEmpty(t, notices)
		require.Equal(t, notice.LinesUnindexed, notices[0].Code)
		require.ErrorIs(t, notices[0], segment.ErrChecksum)
		require.ErrorContains(t, notices[0], "--accept-edits")
	}
}

// A copy of a growing log can have the index of one moment, the records of a later one, and the checksums of a third.
func TestUnindexedWithNewerChecksums(t *testing.T) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	later, _ := crashedWithUnindexed(t, vfstest.DataLost)
	w := openWriterOn(t, later)
	appendOne(t, w, 5)
	require.NoError(t, w.Close())
	require.NoError(t, vfs.ReplaceFile(mem, unindexedFiles.Checksums(), []byte(fileText(t, later, unindexedFiles.Checksums())), 0o600))
	require.Equal(t, want, read(t, openReaderOn(t, &Options{FS: mem, Notify: func(n *reader.Notice) { t.Error(n) }}), 0))
}

func TestUnindexedAfterFailedRoll(t *testing.T) {
	mem, want := crashedWithUnindexed(t, vfstest.DataLost)
	leftover := segment.PairAt("/p", 2)
	writeNew(t, mem, leftover.Index, nil)
	writeNew(t, mem, leftover.Records, nil)
	require.Equal(t, want, read(t, openReaderOn(t, &Options{FS: mem}), 0))
}

// The power fails before each file operation of an atomic append in turn. A reader gets what recovery then keeps.
func TestUnindexedAtomicBatch(t *testing.T) {
	var batch [][]byte
	for n := range 8 {
		batch = append(batch, fmt.Appendf(nil, `{"n":%d,"pad":%q}`, n, strings.Repeat("x", 300)))
	}
	var sizes []int
	for at, done := 0, false; !done; at++ {
		for seed := range uint64(4) {
			mem, _ := crashedWithUnindexed(t, vfstest.DataKept)
			var left atomic.Int64 // the changes before the crash
			left.Store(math.MaxInt64)
			w := openWriterOn(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind.Changes() && left.Add(-1) < 0 {
					return vfstest.ErrCrashed
				}
				return nil
			}))
			left.Store(int64(at))
			_, err := w.AppendAtomic(batch, nil)
			done = err == nil
			after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataTorn, Names: vfstest.NamesKept, Seed: seed})
			got := read(t, openReaderOn(t, &Options{FS: after}), 0)
			require.Equal(t, read(t, openWriterOn(t, after), 0), got, "change %d, seed %d", at, seed)
			sizes = append(sizes, len(got))
		}
	}
	slices.Sort(sizes)
	require.Equal(t, []int{5, 5 + len(batch)}, slices.Compact(sizes))
}
