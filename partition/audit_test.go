package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
)

// signedLog is a log in memory with its signing key.
type signedLog struct {
	*testing.T
	fs  vfs.FS
	key *SigningKey
}

const signedDir = "/signed"

func newSignedLog(t *testing.T) *signedLog {
	private, _, err := merkle.GenerateKey("test")
	require.NoError(t, err)
	key, err := merkle.ParseKey(private)
	require.NoError(t, err)
	return &signedLog{t, vfstest.NewMem(), key}
}

func (l *signedLog) open(opts Options) *Partition {
	l.Helper()
	opts.FS = l.fs
	p, err := Open(signedDir, &opts)
	require.NoError(l, err)
	return p
}

func (l *signedLog) append(p *Partition, n int) {
	l.Helper()
	_, next := p.Bounds()
	var batch [][]byte
	for i := range uint64(n) {
		batch = append(batch, fmt.Appendf(nil, `{"n":%d}`, next+i))
	}
	_, err := p.AppendBatch(batch)
	require.NoError(l, err)
}

// fill appends n records with a writer of its own.
func (l *signedLog) fill(opts Options, n int) {
	l.Helper()
	p := l.open(opts)
	l.append(p, n)
	require.NoError(l, p.Close())
}

func (l *signedLog) read(name string) string {
	data, err := vfs.ReadFile(l.fs, filepath.Join(signedDir, name), 1<<20)
	require.NoError(l, err)
	return string(data)
}

// write overwrites a file in place.
func (l *signedLog) write(name, data string) {
	f, err := l.fs.Open(filepath.Join(signedDir, name), os.O_RDWR, 0)
	require.NoError(l, err)
	_, err = f.WriteAt([]byte(data), 0)
	require.NoError(l, errors.Join(err, f.Truncate(int64(len(data))), f.Close()))
}

func (l *signedLog) remove(names ...string) {
	for _, name := range names {
		require.NoError(l, l.fs.Remove(filepath.Join(signedDir, name)))
	}
}

// requireSigned checks that the checkpoint ends at next and proves the retained records.
func (l *signedLog) requireSigned(next uint64) *merkle.Checkpoint {
	l.Helper()
	c, err := merkle.ReadCheckpoint(l.fs, signedDir)
	require.NoError(l, err)
	require.NoError(l, c.Verify(l.key.Public()))
	require.Equal(l, next, c.Next())
	tree, err := merkle.OpenTree(l.fs, signedDir, c)
	require.NoError(l, err)
	p, err := OpenReader(signedDir, &Options{FS: l.fs})
	require.NoError(l, err)
	for r, err := range p.Log().Range(Earliest, next) {
		require.NoError(l, err)
		leaf := int64(r.Offset - c.First)
		proof, err := tlog.ProveRecord(c.Size, leaf, tree)
		require.NoError(l, err)
		require.NoError(l, tlog.CheckRecord(proof, c.Size, c.Root, leaf, tlog.RecordHash(r.Data)), "record %d", r.Offset)
	}
	require.NoError(l, p.Close())
	return c
}

const firstStem = "00000000000000000000"

func TestAuditSignsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSignedLog(t)
		p := l.open(Options{SigningKey: l.key})
		wait := func() error { time.Sleep(time.Second); return nil }
		for i, sign := range []func() error{wait, p.Roll, p.Sync, wait, p.Close} {
			l.append(p, 1)
			require.NoError(t, sign())
			l.requireSigned(uint64(i + 1))
		}
		require.ErrorIs(t, p.RotateKey(newSignedLog(t).key), fs.ErrClosed)
	})
}

func TestAuditSignsWhatWasAppended(t *testing.T) {
	l := newSignedLog(t)
	p := l.open(Options{SigningKey: l.key})
	l.append(p, 1)
	l.write(firstStem+".jsonl", `{"n":7}`+"\n")
	require.NoError(t, p.Close())
	l.write(firstStem+".jsonl", `{"n":0}`+"\n")
	l.requireSigned(1)
}

func TestAuditRefusesOpen(t *testing.T) {
	reindexed := func(l *signedLog, lines string) {
		l.write(firstStem+".jsonl", lines)
		l.remove(firstStem+".index", firstStem+".crc", filename.Partition)
	}
	for name, tc := range map[string]struct {
		change func(*signedLog, *Options)
		want   error
	}{
		"other key":          {func(l *signedLog, o *Options) { o.SigningKey = newSignedLog(t).key }, ErrWrongKey},
		"weak sync":          {func(l *signedLog, o *Options) { o.Sync = SyncOS }, fs.ErrInvalid},
		"weak sync, no key":  {func(l *signedLog, o *Options) { o.Sync, o.SigningKey = SyncInterval, nil }, fs.ErrInvalid},
		"no checkpoint":      {func(l *signedLog, o *Options) { l.remove(filename.Checkpoint) }, ErrAuditMismatch},
		"no mark either":     {func(l *signedLog, o *Options) { l.remove(filename.Checkpoint, filename.Partition) }, ErrNotAudit},
		"no hashes":          {func(l *signedLog, o *Options) { l.remove(firstStem + ".hashes") }, ErrAuditMismatch},
		"other hashes":       {func(l *signedLog, o *Options) { l.write(firstStem+".hashes", strings.Repeat("x", 96)) }, ErrAuditMismatch},
		"other history":      {func(l *signedLog, o *Options) { l.write(filename.History, " "+l.read(filename.History)) }, ErrAuditMismatch},
		"changed checkpoint": {func(l *signedLog, o *Options) { l.write(filename.Checkpoint, "x"+l.read(filename.Checkpoint)) }, ErrAuditMismatch},
		"truncation":         {func(l *signedLog, o *Options) { reindexed(l, l.read(firstStem + ".jsonl")[:16]) }, ErrAuditMismatch},
		"insertion":          {func(l *signedLog, o *Options) { reindexed(l, "{}\n"+l.read(firstStem+".jsonl")) }, ErrAuditMismatch},
	} {
		t.Run(name, func(t *testing.T) {
			l := newSignedLog(t)
			opts := Options{FS: l.fs, SigningKey: l.key}
			l.fill(opts, 3)
			tc.change(l, &opts)
			_, err := Open(signedDir, &opts)
			require.ErrorIs(t, err, tc.want)
		})
	}
}

func TestAuditAdoptsAfterKeylessTrim(t *testing.T) {
	l := newSignedLog(t)
	l.fill(Options{SigningKey: l.key}, 3)
	l.write(firstStem+".jsonl", l.read(firstStem+".jsonl")+"{}\n{}\n")
	l.remove(filename.Partition)

	p := l.open(Options{})
	_, err := p.Append([]byte("{}"))
	require.ErrorIs(t, err, ErrNoKey)
	_, err = p.AppendBatch(nil)
	require.ErrorIs(t, err, ErrNoKey)
	require.NoError(t, p.Roll())
	plan, err := p.ApplyTrim(TrimPolicy{Before: 5, Force: true})
	require.NoError(t, err)
	require.False(t, plan.Done)
	require.Contains(t, plan.Segments[0].Reason, "unsigned")
	require.NoError(t, p.Close())

	p = l.open(Options{SigningKey: l.key})
	require.Contains(t, p.Recovery().Lines()[0], "unsigned records 3 to 4")
	l.append(p, 1)
	require.NoError(t, p.Close())
	c := l.requireSigned(6)
	require.Equal(t, merkle.Adopted{Records: 2, From: 3, To: 5}, c.Adopted)
	events, err := merkle.ReadHistory(l.fs, signedDir, c)
	require.NoError(t, err)
	require.Equal(t, []merkle.Event{{Time: events[1].Time, Kind: merkle.EventAdopt, From: 3, To: 5, Change: merkle.ChangeAfterClose}}, events[1:])
}

func TestAuditSurvivesTrims(t *testing.T) {
	testplan.From(t, testplan.CI)
	l := newSignedLog(t)
	trim := func(before uint64) {
		p := l.open(Options{})
		require.NoError(t, errors.Join(p.Trim(before), p.Close()))
	}
	l.fill(Options{SegmentRecords: 64}, 600)
	trim(64)
	require.NoError(t, private.Of(&Options{FS: l.fs, SigningKey: l.key}).InitAudit(t.Context(), signedDir, merkle.Member{}))
	for _, before := range []uint64{128, 256, 320, 448, 600} {
		trim(before)
		require.EqualValues(t, 64, l.requireSigned(600).First)
	}
	l.fill(Options{SigningKey: l.key}, 300)
	l.requireSigned(900)
	names, err := l.fs.List(signedDir)
	require.NoError(t, err)
	const stem = "00000000000000000600"
	require.Equal(t, []string{"00000000000000000000.checkpoint", stem + ".crc", stem + ".hashes", stem + ".index", stem + ".jsonl",
		"audit.checkpoint", "audit.edge-576", "audit.history", "audit.tiles1", "partition.json", "partition.json.id"}, names)
}

func TestAuditConcurrentWriters(t *testing.T) {
	testplan.Concurrent(t)
	for _, shared := range []bool{false, true} {
		l := newSignedLog(t)
		opts := Options{SigningKey: l.key, Shared: shared, LockWait: -1, SegmentRecords: 50, Retention: Retention{MaxRecords: 100}}
		writers := []*Partition{l.open(opts)}
		if shared {
			writers = append(writers, l.open(opts))
		}
		var appending sync.WaitGroup
		errs := make([]error, 4)
		for i := range errs {
			appending.Go(func() {
				for n := range 80 {
					_, err := writers[i%len(writers)].Append(fmt.Appendf(nil, "[%d,%d]", i, n))
					errs[i] = errors.Join(errs[i], err)
				}
			})
		}
		appending.Wait()
		require.NoError(t, errors.Join(errs...))
		for _, p := range writers {
			require.NoError(t, p.Close())
		}
		require.Zero(t, l.requireSigned(320).Adopted)
	}
}

func TestAuditStopsOutdatedSharedWriters(t *testing.T) {
	l := newSignedLog(t)
	refuses := func(p *Partition, want error) {
		t.Helper()
		for range 2 {
			_, err := p.Append([]byte("{}"))
			require.ErrorIs(t, err, want)
		}
		require.NoError(t, p.Close())
	}
	keyless := l.open(Options{Shared: true})
	l.append(keyless, 1)
	opts := Options{FS: l.fs, SigningKey: l.key, Shared: true}
	require.NoError(t, private.Of(&opts).InitAudit(t.Context(), signedDir, merkle.Member{}))
	refuses(keyless, ErrNoKey)

	old, p := l.open(opts), l.open(opts)
	l.key = newSignedLog(t).key
	require.NoError(t, p.RotateKey(l.key))
	handover := l.requireSigned(1)
	require.NoError(t, handover.Verify(opts.SigningKey.Public()))
	refuses(old, ErrWrongKey)

	l.append(p, 1)
	l.requireSigned(2)
	l.write(filename.Checkpoint, string(handover.Note))
	refuses(p, ErrAuditMismatch)
}

func TestAuditStopsIfCheckpointIsReplaced(t *testing.T) {
	l, other := newSignedLog(t), newSignedLog(t)
	other.fill(Options{SigningKey: l.key}, 1)
	p := l.open(Options{SigningKey: l.key})
	l.append(p, 1)
	require.NoError(t, p.Sync())
	l.write(filename.Checkpoint, other.read(filename.Checkpoint))
	l.append(p, 1)
	require.ErrorIs(t, p.Close(), ErrAuditMismatch)
	require.Equal(t, other.read(filename.Checkpoint), l.read(filename.Checkpoint))
}

func TestAuditSigningFails(t *testing.T) {
	for _, kind := range []vfstest.OpKind{vfstest.OpWriteAt, vfstest.OpSync} {
		l := newSignedLog(t)
		var full atomic.Bool
		l.fs = vfstest.NewFault(l.fs, func(op vfstest.Op) error {
			if full.Load() && op.Kind == kind && strings.HasSuffix(op.Path, ".hashes") {
				return syscall.ENOSPC
			}
			return nil
		})
		p := l.open(Options{SigningKey: l.key})
		full.Store(true)
		l.append(p, 2)
		require.ErrorIs(t, p.Sync(), syscall.ENOSPC)
		_, err := p.Append([]byte("{}"))
		require.ErrorIs(t, err, syscall.ENOSPC)
		full.Store(false)
		if kind == vfstest.OpSync { // never retried
			require.ErrorIs(t, p.Close(), ErrPoisoned)
			p = l.open(Options{SigningKey: l.key})
		}
		l.append(p, 1)
		require.NoError(t, p.Close())
		require.Equal(t, kind == vfstest.OpSync, l.requireSigned(3).Adopted.Records == 2)
	}
}

func TestAuditRefusesStartAfterCheckpoint(t *testing.T) {
	l := newSignedLog(t)
	opts := Options{FS: l.fs, SigningKey: l.key}
	p := l.open(opts)
	empty := l.read(filename.Checkpoint)
	l.append(p, 3)
	require.NoError(t, errors.Join(p.Trim(3), p.Close()))
	l.write(filename.Checkpoint, empty)
	_, err := Open(signedDir, &opts)
	require.ErrorIs(t, err, ErrAuditMismatch)
}

// A shared writer that is open while the log is rolled back and signed again refuses to append. A writer that opens the
// log afterwards cannot detect that.
func TestAuditSharedWriterRefusesAFork(t *testing.T) {
	for _, changed := range []string{"trimmed record", "history"} {
		t.Run(changed, func(t *testing.T) {
			l := newSignedLog(t)
			opts := Options{SigningKey: l.key, Shared: true}
			l.fill(opts, 0)
			empty := l.read(filename.Checkpoint)
			l.fill(opts, 300)
			if changed == "history" {
				l.write(filename.Checkpoint, empty) // p adopts 300 records, and other 301
			}
			p := l.open(opts)

			l.write(filename.Checkpoint, empty)
			lines, start := l.read(firstStem+".jsonl")+"{}\n", uint64(0)
			if changed == "trimmed record" {
				lines, start = strings.Replace(lines, "0", "7", 1), 301
			}
			l.write(firstStem+".jsonl", lines)
			other := l.open(opts)
			require.NoError(t, errors.Join(other.Trim(start), other.Close()))

			_, err := p.Append([]byte("{}"))
			require.ErrorIs(t, err, ErrAuditMismatch)
			require.NoError(t, p.Close())
		})
	}
}

func TestAuditSharedWriterContinuesAfterTrim(t *testing.T) {
	l := newSignedLog(t)
	opts := Options{SigningKey: l.key, Shared: true}
	p, other := l.open(opts), l.open(opts)
	for _, n := range []int{1, 300, 211, 600, 1} {
		l.append(other, n)
		_, next := other.Bounds()
		require.NoError(t, other.Trim(next))
		l.append(p, 1)
	}
	require.NoError(t, errors.Join(p.Close(), other.Close()))
	l.requireSigned(1118)
}

func TestAuditSharedSyncSignsOrFails(t *testing.T) {
	l := newSignedLog(t)
	var full atomic.Bool
	l.fs = vfstest.NewFault(l.fs, func(op vfstest.Op) error {
		if full.Load() && op.Kind == vfstest.OpWriteAt && strings.HasSuffix(op.Path, ".hashes") {
			return syscall.ENOSPC
		}
		return nil
	})
	p := l.open(Options{SigningKey: l.key, Shared: true})
	full.Store(true)
	l.append(p, 2)
	require.ErrorIs(t, p.Sync(), syscall.ENOSPC)
	full.Store(false)
	require.NoError(t, p.Sync())
	l.requireSigned(2)
	require.NoError(t, p.Close())
}

func TestRotateKeyErrors(t *testing.T) {
	l := newSignedLog(t)
	p := mustOpen(t, signedDir, &Options{FS: l.fs})
	require.ErrorIs(t, p.RotateKey(l.key), ErrNotAudit)
	require.NoError(t, p.Close())
	require.NoError(t, private.Of(&Options{FS: l.fs, SigningKey: l.key}).InitAudit(t.Context(), signedDir, merkle.Member{}))
	p = mustOpen(t, signedDir, &Options{FS: l.fs})
	require.ErrorIs(t, p.RotateKey(l.key), ErrNoKey)
	require.ErrorIs(t, p.RotateKey(nil), fs.ErrInvalid)
	require.NoError(t, p.Close())
}
