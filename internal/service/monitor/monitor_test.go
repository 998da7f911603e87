package monitor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

const (
	logDir    = "ledger"
	savedPath = "saved"
	seenPath  = "saved.seen"
)

// ledger is an audit log in memory. The monitor's files are on another file system, as if on another host.
type ledger struct {
	*testing.T
	opts partition.Options
}

func newLedger(t *testing.T) *ledger {
	key, err := audit.GenerateKey("example.com/test", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	l := &ledger{t, partition.Options{FS: vfstest.NewMem(), SigningKey: key}}
	l.append()
	return l
}

// append adds a record, and returns the checkpoint that signs it.
func (l *ledger) append() string {
	p, err := partition.Open(logDir, &l.opts)
	require.NoError(l, err)
	_, err = p.Append([]byte(`{"n":1}`))
	require.NoError(l, err)
	require.NoError(l, p.Close())
	return l.checkpoint()
}

func (l *ledger) checkpoint() string {
	c, err := merkle.ReadCheckpoint(l.opts.FS, logDir)
	require.NoError(l, err)
	return string(c.Note)
}

func (l *ledger) eraseFirst() {
	_, err := private.Of(&l.opts).Erase(l.Context(), logDir, erasure.Entry{Time: time.Now(), Records: []erasure.Range{{From: 0, To: 1}}})
	require.NoError(l, err)
}

// monitor returns a monitor that keeps its files in fsys, and adds the kind of each event to kinds.
func (l *ledger) monitor(fsys vfs.FS, kinds *[]string) Monitor {
	return Monitor{
		FS:   fsys,
		File: savedPath,
		Verify: func(opts *audit.VerifyOptions) (audit.Report, error) {
			opts.FS, opts.PublicKeys = l.opts.FS, []*audit.PublicKey{l.opts.SigningKey.Public()}
			report, err := audit.Verify(l.Context(), logDir, opts)
			if report.Err() != nil {
				err = nil
			}
			return report, err
		},
		Deliver: func(events []Event) error {
			*kinds = append(*kinds, kindsOf(events)...)
			return nil
		},
	}
}

// pass requires a run to succeed, and returns the kinds of its events.
func (l *ledger) pass(fsys vfs.FS) (kinds []string) {
	l.Helper()
	require.NoError(l, l.monitor(fsys, &kinds).Run(l.Context()))
	return kinds
}

func kindsOf(events []Event) (kinds []string) {
	for _, e := range events {
		kinds = append(kinds, e.Kind)
	}
	return kinds
}

// contentOf returns "" for a missing file.
func contentOf(t *testing.T, fsys vfs.FS, path string) string {
	text, err := vfs.ReadFile(fsys, path, 1<<20)
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return string(text)
}

func store(t *testing.T, fsys vfs.FS, path, text string) {
	require.NoError(t, vfs.ReplaceFile(fsys, path, []byte(text), 0o600))
}

// afterVerify makes m call do between its verification and the steps that follow.
func afterVerify(m *Monitor, do func()) {
	verify := m.Verify
	m.Verify = func(opts *audit.VerifyOptions) (audit.Report, error) {
		defer do()
		return verify(opts)
	}
}

func TestSavesTheCheckpointThatWasVerified(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	verified := l.checkpoint()
	m := l.monitor(mem, new([]string))
	afterVerify(&m, func() { l.append() })
	require.NoError(t, m.Run(t.Context()))
	require.Equal(t, verified, contentOf(t, mem, savedPath))

	for range 2 {
		require.Empty(t, l.pass(mem))
		require.Equal(t, verified+l.checkpoint(), contentOf(t, mem, savedPath))
	}
}

func TestKeepsWhatAnotherProgramAdds(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	first := l.checkpoint()
	store(t, mem, savedPath, first)
	second := l.append()
	m := l.monitor(mem, new([]string))
	var third string
	afterVerify(&m, func() {
		third = l.append()
		f, err := mem.Open(savedPath, os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		_, err = f.Write([]byte(third))
		require.NoError(t, errors.Join(err, f.Close()))
	})
	require.NoError(t, m.Run(t.Context()))
	require.Equal(t, first+third+second, contentOf(t, mem, savedPath))
	require.Empty(t, l.pass(mem))
}

func TestFileRemovedDuringTheRunIsNotCreated(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	l.pass(mem)
	m := l.monitor(mem, new([]string))
	afterVerify(&m, func() { require.NoError(t, mem.Remove(savedPath)) })
	require.ErrorIs(t, m.Run(t.Context()), fs.ErrNotExist)
	require.Empty(t, contentOf(t, mem, savedPath))
}

func TestFileWithoutALastNewline(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	first := l.checkpoint()
	store(t, mem, savedPath, first[:len(first)-1])
	second := l.append()
	require.Empty(t, l.pass(mem))
	require.Equal(t, first+second, contentOf(t, mem, savedPath))
}

func TestFileInUTF16GetsNoSecondEncoding(t *testing.T) {
	for _, appendOnly := range []bool{false, true} {
		l, fsys := newLedger(t), vfstest.NewMem()
		first := l.checkpoint()
		wide, err := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune("\ufeff"+first)))
		require.NoError(t, err)
		store(t, fsys, savedPath, string(wide))
		require.NoError(t, fsys.SetAppendOnly(savedPath, appendOnly))
		second := l.append()
		err = l.monitor(fsys, new([]string)).Run(t.Context())
		if appendOnly {
			require.ErrorIs(t, err, charset.ErrUnsupported)
			require.Equal(t, string(wide), contentOf(t, fsys, savedPath))
		} else {
			require.NoError(t, err)
			require.Equal(t, first+second, contentOf(t, fsys, savedPath))
		}
	}
}

func TestFailedOutputLosesNoReport(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	l.eraseFirst()
	m := l.monitor(mem, nil)
	m.Deliver = func([]Event) error { return fs.ErrClosed }
	require.ErrorIs(t, m.Run(t.Context()), fs.ErrClosed)
	require.Equal(t, []string{KindCreated, partition.KindErased}, l.pass(mem))
	require.Empty(t, l.pass(mem))
}

// The writer may not have synced the checkpoint that the monitor reads. A power loss would then look like a rollback.
func TestSavedCheckpointSurvivesPowerLossOfTheLog(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	disk := l.opts.FS.(*vfstest.Mem)
	path, older := filepath.Join(logDir, "audit.checkpoint"), l.checkpoint()
	store(t, disk, path+".next", l.append())
	store(t, disk, path, older)
	require.NoError(t, disk.Rename(path+".next", path))
	l.pass(mem)
	l.opts.FS = disk.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
	require.Equal(t, contentOf(t, mem, savedPath), l.checkpoint())
}

func TestRunsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, mem := newLedger(t), vfstest.NewMem()
		l.eraseFirst()
		var first, second []string
		slow, resume := l.monitor(mem, &first), make(chan struct{})
		afterVerify(&slow, func() { <-resume })
		done := make(chan error)
		go func() { done <- slow.Run(t.Context()) }()
		synctest.Wait()

		next := l.monitor(mem, &second)
		require.ErrorIs(t, next.Run(t.Context()), vfs.ErrLocked)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, next.Run(canceled), context.Canceled)

		go func() { done <- next.Run(t.Context()) }()
		synctest.Wait()
		close(resume)
		require.NoError(t, errors.Join(<-done, <-done))
		require.Equal(t, []string{KindCreated, partition.KindErased}, first)
		require.Empty(t, second)
		require.Equal(t, l.checkpoint(), contentOf(t, mem, savedPath))
	})
}

// interrupted runs test for each operation of a run that has a checkpoint and an erasure to save: once in the first
// run, and once in a later one. test gets a source of fresh copies of the monitor's files, the checkpoint
// file's content, and the operation's number.
func interrupted(t *testing.T, test func(l *ledger, files func() *vfstest.Mem, before string, step int)) {
	testplan.From(t, testplan.CI)
	for _, firstRun := range []bool{true, false} {
		t.Run(fmt.Sprint("first=", firstRun), func(t *testing.T) {
			l, earlier := newLedger(t), vfstest.NewMem()
			if !firstRun {
				l.pass(earlier)
			}
			l.eraseFirst()
			files := func() *vfstest.Mem { return earlier.Crash(vfstest.CrashConfig{}) }
			count := vfstest.NewFault(files(), nil)
			l.pass(count)
			for step := 1; step <= len(count.Ops())+1; step++ {
				test(l, files, contentOf(t, files(), savedPath), step)
			}
		})
	}
}

// requireRecovers checks the files that an interrupted run has left, and the next runs. delivered has the events of
// that run.
func (l *ledger) requireRecovers(fsys vfs.FS, before string, delivered []string, runErr error, step int) {
	after := before + l.checkpoint()
	saved := contentOf(l.T, fsys, savedPath)
	require.Contains(l, []string{before, after}, saved, "step %d", step)
	next := l.pass(fsys)
	if runErr == nil {
		require.Equal(l, after, saved, "step %d", step)
		require.Empty(l, next, "step %d", step)
	}
	all := append(next, delivered...)
	require.Contains(l, all, partition.KindErased, "step %d", step)
	require.NotContains(l, all, KindSeen, "step %d", step)
	if before == "" {
		require.Contains(l, all, KindCreated, "step %d", step)
	}
	require.Equal(l, after, contentOf(l.T, fsys, savedPath), "step %d", step)
	require.Empty(l, l.pass(fsys), "step %d", step)
}

func powerLosses() []vfstest.CrashConfig {
	losses := []vfstest.CrashConfig{
		{Data: vfstest.DataLost, Names: vfstest.NamesLost},
		{Data: vfstest.DataLost, Names: vfstest.NamesKept},
		{Data: vfstest.DataZeroed, Names: vfstest.NamesKept},
		{Data: vfstest.DataKept, Names: vfstest.NamesKept},
	}
	for seed := range uint64(4) {
		losses = append(losses, vfstest.CrashConfig{Data: vfstest.DataTorn, Names: vfstest.NamesSubset, Seed: seed})
	}
	return losses
}

func TestCrashMonitor(t *testing.T) {
	interrupted(t, func(l *ledger, files func() *vfstest.Mem, before string, step int) {
		mem := files()
		var delivered []string
		err := l.monitor(vfstest.NewFault(mem, vfstest.CrashAt(step)), &delivered).Run(t.Context())
		for _, loss := range powerLosses() {
			l.requireRecovers(mem.Crash(loss), before, delivered, err, step)
		}
	})
}

// A killed run can leave a checkpoint file whose name is not durable. The next run finds nothing to add to it.
func TestPowerLossAfterAKilledRun(t *testing.T) {
	interrupted(t, func(l *ledger, files func() *vfstest.Mem, before string, step int) {
		mem := files()
		var delivered []string
		_ = l.monitor(vfstest.NewFault(mem, vfstest.CrashAt(step)), &delivered).Run(t.Context()) // Most steps fail it.
		mem = mem.Kill()
		renamed := false
		untilSeenIsRenamed := func(op vfstest.Op) error {
			if renamed {
				return vfstest.ErrCrashed
			}
			renamed = op.Kind == vfstest.OpRename && op.To == seenPath
			return nil
		}
		_ = l.monitor(vfstest.NewFault(mem, untilSeenIsRenamed), &delivered).Run(t.Context())
		lost := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
		require.Equal(l, before+l.checkpoint(), contentOf(l.T, lost, savedPath), "step %d", step)
	})
}

func TestFaultMonitor(t *testing.T) {
	interrupted(t, func(l *ledger, files func() *vfstest.Mem, before string, step int) {
		mem := files()
		failOnce := func(op vfstest.Op) error {
			switch {
			case op.N != step:
				return nil
			case op.Kind == vfstest.OpWrite:
				return vfstest.ShortWrite{N: op.Size / 2, Err: fs.ErrPermission}
			}
			return fs.ErrPermission
		}
		var delivered []string
		err := l.monitor(vfstest.NewFault(mem, failOnce), &delivered).Run(t.Context())
		l.requireRecovers(mem, before, delivered, err, step)
	})
}

func TestMountedFileHasARemedy(t *testing.T) {
	l, mem := newLedger(t), vfstest.NewMem()
	l.pass(mem)
	l.append()
	mounted := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename && op.To == savedPath {
			return syscall.EBUSY
		}
		return nil
	})
	require.ErrorContains(t, l.monitor(mounted, new([]string)).Run(t.Context()), "mount the directory that holds saved")
}

func TestAppendOnlyFileGetsCheckpoints(t *testing.T) {
	l, fsys := newLedger(t), vfstest.NewMem()
	first := l.checkpoint()
	l.pass(fsys)
	require.NoError(t, fsys.SetAppendOnly(savedPath, true))
	second := l.append()
	require.Empty(t, l.pass(fsys))
	require.Equal(t, first+second, contentOf(t, fsys.Crash(vfstest.CrashConfig{}), savedPath))
}
