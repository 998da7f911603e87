package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// conversionStep is one file operation in the conversion of a oneSealed log.
type conversionStep struct {
	vfstest.Op
	undo  bool
	mem   *vfstest.Mem
	plain string // the records of segment 0
}

// eachConversionStep runs test for the operations of both directions. Below level full, it
// omits those that only read.
func eachConversionStep(t *testing.T, test func(*testing.T, conversionStep)) {
	plain := fileText(t, oneSealed(t, false), firstPair.Records)
	for _, undo := range []bool{false, true} {
		start := oneSealed(t, undo)
		counted := vfstest.NewFault(copyOf(start), nil)
		require.Equal(t, 1, mustConvert(t, counted, undo).Segments)
		for _, op := range counted.Ops() {
			if testplan.Runs(testplan.Full) || op.Kind.Changes() && (op.Kind != vfstest.OpOpen || strings.HasSuffix(op.Path, ".tmp")) {
				t.Run(fmt.Sprintf("undo=%v/%d-%v", undo, op.N, op.Kind), func(t *testing.T) {
					test(t, conversionStep{op, undo, copyOf(start), plain})
				})
			}
		}
	}
}

// run converts the log, and calls hook before the step.
func (s conversionStep) run(ctx context.Context, hook func() error) (CompressReport, error) {
	return Compress(ctx, "p", &Options{FS: vfstest.NewFault(s.mem, func(op vfstest.Op) error {
		if op.N == s.N {
			return hook()
		}
		return nil
	})}, CompressOptions{Undo: s.undo})
}

// requireIntact checks that the log is whole, and that Undo leaves only the original.
func (s conversionStep) requireIntact(t *testing.T, fsys vfs.FS) {
	t.Helper()
	p, err := OpenReader("p", &Options{FS: fsys})
	require.NoError(t, err)
	require.Len(t, read(t, p, 0), 15)
	require.NoError(t, p.Close())
	require.Empty(t, mustConvert(t, fsys, true).Skipped)
	require.Equal(t, "jsonl", firstCopies(t, fsys))
	require.Equal(t, s.plain, fileText(t, fsys, firstPair.Records))
}

func TestCompressCrash(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		if !s.Kind.Changes() {
			return // the same states as before the next step
		}
		var killed *vfstest.Mem
		_, err := s.run(t.Context(), func() error { killed = s.mem.Kill(); return nil })
		require.ErrorIs(t, err, vfstest.ErrCrashed)
		require.Empty(t, mustConvert(t, killed, false).Skipped)
		require.Equal(t, "jsonl.zst", firstCopies(t, killed))
		s.requireIntact(t, killed)

		seen := map[string]bool{}
		for seed := range uint64(36) {
			after := s.mem.Crash(vfstest.CrashConfig{Data: dataLosses[int(seed)%len(dataLosses)], Names: vfstest.NamesSubset, Seed: seed})
			if state := fmt.Sprint(taken(t, after)); !seen[state] {
				seen[state] = true
				s.requireIntact(t, after)
			}
		}
	})
}

func TestCompressIOError(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		r, err := s.run(t.Context(), func() error { return vfstest.ShortWrite{N: 3, Err: syscall.EIO} })
		require.Empty(t, r.Skipped, "an I/O error is not damage")
		// Closing a file that was only read, or sizing it for Progress, may fail unnoticed.
		if r.Segments == 0 || s.Kind.Changes() && s.Kind != vfstest.OpOpen {
			require.ErrorIs(t, err, syscall.EIO)
		}
		require.NotContains(t, firstCopies(t, s.mem), "tmp")
		s.requireIntact(t, s.mem)
	})
}

func TestCompressCanceled(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if r, err := s.run(ctx, func() error { cancel(); return nil }); r.Segments == 0 || s.Kind == vfstest.OpWriteAt {
			require.ErrorIs(t, err, context.Canceled)
		}
		require.NotContains(t, firstCopies(t, s.mem), " ", "one file remains")
		s.requireIntact(t, s.mem)
	})
}

func TestCompressDuringTrim(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		r, err := s.run(t.Context(), func() error {
			p := mustOpen(t, "p", &Options{FS: s.mem})
			require.NoError(t, errors.Join(p.Trim(10), p.Close()))
			require.Empty(t, firstCopies(t, s.mem), "a crash now would leave this behind")
			return nil
		})
		require.NoError(t, err)
		require.Empty(t, r.Skipped)
		require.Empty(t, firstCopies(t, s.mem))
	})
}

// The trim of an earlier version removes only the files that it knows.
func TestCompressDuringOldTrim(t *testing.T) {
	mem := oneSealed(t, false)
	mustConvert(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename {
			meta, _, err := segment.ReadMeta(mem, "p")
			meta.Start = 10
			require.NoError(t, errors.Join(err, segment.WriteMeta(mem, "p", meta, 0), mem.Remove(firstPair.Records)))
		}
		return nil
	}), false)
	require.Empty(t, firstCopies(t, mem))
}

func TestCompressDuringCompress(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		r, err := s.run(t.Context(), func() error {
			other := &target{opts: (&Options{FS: s.mem}).withDefaults(), local: segment.LocalLog{Path: "p"}}
			require.NoError(t, other.segments().RemoveInterrupted())
			for _, undo := range []bool{!s.undo, s.undo} {
				if err := convert(t.Context(), other, firstPair, undo, func(int64) {}, new(CompressReport)); err != nil {
					require.ErrorIs(t, err, ErrLocked)
				}
			}
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, 1, r.Segments+r.Unchanged)
		s.requireIntact(t, s.mem)
	})
}

func TestCompressDuringEdit(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		if s.undo || s.Kind == vfstest.OpRemove {
			return // no system call removes a file only if it is unchanged
		}
		edited := strings.Replace(s.plain, "3", "4", 1)
		_, err := s.run(t.Context(), func() error { return vfs.ReplaceFile(s.mem, firstPair.Records, []byte(edited), 0o600) })
		require.NoError(t, err)
		require.Equal(t, edited, fileText(t, s.mem, firstPair.Records))
	})
}

func TestCompressReadsBack(t *testing.T) {
	eachConversionStep(t, func(t *testing.T, s conversionStep) {
		if s.Kind == vfstest.OpSync {
			_, err := s.run(t.Context(), func() error { overwrite(t, s.mem, s.Path, 20, "?"); return nil })
			require.ErrorContains(t, err, "does not read back")
			s.requireIntact(t, s.mem)
		}
	})
}

// A writer renames partition.json before it syncs the directory.
func TestCompressSyncsRollFirst(t *testing.T) {
	counted := vfstest.NewFault(oneSealed(t, false), nil)
	mustConvert(t, counted, false)
	first := func(kind vfstest.OpKind) int {
		return slices.IndexFunc(counted.Ops(), func(op vfstest.Op) bool { return op.Kind == kind })
	}
	require.Less(t, first(vfstest.OpSyncDir), first(vfstest.OpRename))
}
