package monitor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// outcome describes a run of the monitor.
type outcome struct {
	err    error
	kinds  []string // of the events
	passes int
	waited time.Duration // by the clock of synctest
}

// watch runs the monitor, and calls between after each of its passes, unless that is nil.
func (l *ledger) watch(fsys vfs.FS, between func()) (o outcome) {
	m := l.monitor(fsys, &o.kinds)
	afterVerify(&m, func() {
		o.passes++
		if between != nil {
			between()
		}
	})
	began := time.Now()
	o.err = m.Run(l.Context())
	o.waited = time.Since(began)
	return o
}

// beginRoll leaves the empty segment of a roll that has not finished.
func (l *ledger) beginRoll() {
	next := segment.PairAt(logDir, 1)
	store(l.T, l.opts.FS, next.Index, string(make([]byte, 8)))
	store(l.T, l.opts.FS, next.Records, "")
}

// beginErasure leaves a signed erasure of the first record, which has overwritten only the first byte.
func (l *ledger) beginErasure() {
	l.eraseFirst()
	pending, err := erasure.NewList(erasure.Entry{Time: time.Now(), Records: []erasure.Range{{From: 0, To: 1}}, Pending: true}).Encode()
	require.NoError(l, err)
	store(l.T, l.opts.FS, filepath.Join(logDir, filename.Erasures), string(pending))
	l.overwrite(` "n":1}`)
}

// overwrite writes text at the start of the first segment.
func (l *ledger) overwrite(text string) {
	f, err := l.opts.FS.Open(segment.PairAt(logDir, 0).Records, os.O_WRONLY, 0)
	require.NoError(l, err)
	_, err = f.WriteAt([]byte(text), 0)
	require.NoError(l, errors.Join(err, f.Close()))
}

// copyLog returns a copy of the log in fsys. Unlike a crash, it leaves the open files of fsys usable.
func copyLog(t *testing.T, fsys vfs.FS) *vfstest.Mem {
	copied := vfstest.NewMem()
	require.NoError(t, copied.Mkdir(logDir, 0o700))
	names, err := fsys.List(logDir)
	require.NoError(t, err)
	for _, name := range names {
		path := filepath.Join(logDir, name)
		store(t, copied, path, contentOf(t, fsys, path))
	}
	return copied
}

// The monitor starts at each file operation of a healthy job in turn, and the job finishes after its first pass.
func TestWorkInProgressIsNotReported(t *testing.T) {
	for name, job := range map[string]struct {
		run  func(*ledger)
		want []string
	}{
		"roll": {run: func(l *ledger) {
			l.opts.SegmentRecords = 1
			l.append()
		}},
		"erasure": {(*ledger).eraseFirst, []string{partition.KindErased}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, saved := newLedger(t), vfstest.NewMem()
				l.pass(saved)
				disk := l.opts.FS
				var states []*vfstest.Mem
				l.opts.FS = vfstest.NewFault(disk, func(op vfstest.Op) error {
					if op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpRename || op.Kind == vfstest.OpSync {
						states = append(states, copyLog(t, disk))
					}
					return nil
				})
				job.run(l)

				repeated := 0
				for step, state := range states {
					l.opts.FS = state
					files := saved.Crash(vfstest.CrashConfig{})
					o := l.watch(files, func() { l.opts.FS = disk })
					// This copy of the writer has stopped, so the verification itself has waited in vain for its signature.
					if slices.Contains(o.kinds, audit.KindUnsigned) {
						continue
					}
					require.NoError(t, o.err, "step %d: %v", step, o.kinds)
					require.Equal(t, job.want, append(o.kinds, l.pass(files)...), "step %d", step)
					repeated += o.passes - 1
				}
				require.NotZero(t, repeated)
			})
		})
	}
}

func TestLastingNoteIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		l.pass(mem)
		l.beginRoll()
		o := l.watch(mem, nil)
		require.NoError(t, o.err)
		require.Equal(t, []string{partition.KindSegment}, o.kinds)
		require.Equal(t, settleWait, o.waited)
		require.Equal(t, l.checkpoint(), contentOf(t, mem, savedPath))
		require.Equal(t, outcome{passes: 1}, l.watch(mem, nil))
	})
}

func TestLastingErasureFailsAndSavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		l.pass(mem)
		before := contentOf(t, mem, savedPath) + contentOf(t, mem, seenPath)
		l.beginErasure()
		o := l.watch(mem, nil)
		require.ErrorIs(t, o.err, ErrFailed)
		require.Subset(t, o.kinds, []string{audit.KindChanged, partition.KindErasure})
		require.Equal(t, settleWait, o.waited)
		require.Equal(t, before, contentOf(t, mem, savedPath)+contentOf(t, mem, seenPath))
	})
}

func TestOtherProblemsAreReportedAtOnce(t *testing.T) {
	for name, harm := range map[string]func(*ledger){
		"edit beside a roll": func(l *ledger) {
			l.beginRoll()
			l.overwrite(`{"n":7}`)
		},
		"edit beside an erasure": func(l *ledger) {
			l.append()
			l.beginErasure()
			l.overwrite("       \n" + `{"n":7}`)
		},
		"unsigned erasure": func(l *ledger) {
			signed := l.checkpoint()
			l.beginErasure()
			store(l.T, l.opts.FS, filepath.Join(logDir, filename.Checkpoint), signed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, mem := newLedger(t), vfstest.NewMem()
				harm(l)
				o := l.watch(mem, nil)
				require.ErrorIs(t, o.err, ErrFailed)
				require.Equal(t, 1, o.passes)

				// The advice to finish an erasure must not be given for one that nobody has signed.
				m := l.monitor(mem, nil)
				m.Deliver = func(events []Event) error {
					pending := slices.ContainsFunc(events, func(e Event) bool { return e.Unfinished && !e.Note })
					require.Equal(t, name == "edit beside an erasure", pending)
					return nil
				}
				require.ErrorIs(t, m.Run(t.Context()), ErrFailed)
			})
		})
	}
}

// A repeated pass is a whole verification: work in progress must not hide a rollback that follows it.
func TestEachPassComparesTheSavedCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		older := copyLog(t, l.opts.FS)
		latest := l.append()
		l.pass(mem)
		l.beginErasure()
		o := l.watch(mem, func() { l.opts.FS = older })
		require.ErrorIs(t, o.err, ErrFailed)
		require.Equal(t, []string{audit.KindRollback}, o.kinds)
		require.Equal(t, latest, contentOf(t, mem, savedPath))
	})
}

func TestOnlyTheLastPassSavesItsCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		l.beginRoll()
		o := l.watch(mem, sync.OnceFunc(func() { l.append() }))
		require.Equal(t, outcome{kinds: []string{KindCreated}, passes: 2, waited: firstPause}, o)
		require.Equal(t, l.checkpoint(), contentOf(t, mem, savedPath))
	})
}

func TestWaitCanBeCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		l.beginRoll()
		ctx, cancel := context.WithCancel(t.Context())
		m := l.monitor(mem, nil)
		afterVerify(&m, cancel)
		require.ErrorIs(t, m.Run(ctx), context.Canceled)
		require.Empty(t, contentOf(t, mem, savedPath))
	})
}
