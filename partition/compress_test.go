package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// oneSealed returns a durable log "p" with 10 sealed and 5 active records.
func oneSealed(t *testing.T, compressed bool) *vfstest.Mem {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 10, Compress: compressed})
	_, err := p.AppendBatch(someLines(0, 15))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	return mem
}

// copyOf returns an independent copy of mem, which can then only be copied again.
func copyOf(mem *vfstest.Mem) *vfstest.Mem {
	return mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
}

func mustConvert(t *testing.T, fsys vfs.FS, undo bool) CompressReport {
	t.Helper()
	r, err := Compress(t.Context(), "p", &Options{FS: fsys}, CompressOptions{Undo: undo})
	require.NoError(t, err)
	return r
}

// firstCopies returns the extensions of the files that hold the records of segment 0.
func firstCopies(t *testing.T, fsys vfs.FS) string {
	var found []string
	for _, name := range slices.Sorted(maps.Keys(taken(t, fsys))) {
		if ext, ok := strings.CutPrefix(name, "00000000000000000000."); ok && ext != "index" && ext != "crc" {
			found = append(found, ext)
		}
	}
	return strings.Join(found, " ")
}

func TestCompressRealFiles(t *testing.T) {
	dir, sample := filepath.Join(t.TempDir(), "p"), strings.Repeat(readFile(t, "../testdata/sample/shop.jsonl"), 2)
	p := mustOpen(t, dir, nil)
	_, err := p.ReadFrom(strings.NewReader(sample))
	require.NoError(t, err)
	require.NoError(t, p.Roll())
	require.NoError(t, p.Close())
	pair, old := segment.PairAt(dir, 0), time.Unix(1e9, 123456789)
	require.NoError(t, os.Chtimes(pair.Records, old, old))
	require.NoError(t, os.Chmod(pair.Records, 0o440))
	if os.Geteuid() == 0 {
		require.NoError(t, os.Chown(pair.Records, 1234, 5678))
	}
	attributes := func(name string) []any {
		info, err := vfs.OS.Stat(name)
		require.NoError(t, err)
		return []any{info.Mode, info.ModTime.UnixNano(), info.UID, info.GID}
	}
	want := attributes(pair.Records)

	var shown int64
	r, err := Compress(t.Context(), dir, &Options{Progress: func(done, total int64) {
		require.GreaterOrEqual(t, done, shown)
		require.EqualValues(t, len(sample), total)
		shown = done
	}}, CompressOptions{})
	require.NoError(t, err)
	require.Equal(t, CompressReport{Segments: 1, Bytes: shown, CompressedBytes: int64(len(readFile(t, pair.Compressed())))}, r)
	require.Greater(t, r.Bytes, 8*r.CompressedBytes)
	require.Equal(t, want, attributes(pair.Compressed()))
	require.NoFileExists(t, pair.Records)

	for _, tool := range [][]string{{"zstdcat"}, {"zstdgrep", "^{"}} {
		t.Run(tool[0], func(t *testing.T) {
			if _, err := exec.LookPath(tool[0]); err != nil {
				t.Skip(err)
			}
			out, err := exec.Command(tool[0], append(tool[1:], pair.Compressed())...).Output()
			require.NoError(t, err)
			require.True(t, string(out) == sample)
		})
	}

	undone, err := Compress(t.Context(), dir, nil, CompressOptions{Undo: true})
	require.NoError(t, err)
	require.Equal(t, r, undone)
	require.True(t, readFile(t, pair.Records) == sample)
	require.Equal(t, want, attributes(pair.Records))
	require.NoFileExists(t, pair.Compressed())
}

func TestCompressSkipsDamage(t *testing.T) {
	plain, zst := firstPair.Records, firstPair.Compressed()
	text := fileText(t, oneSealed(t, false), plain)
	for name, c := range map[string]struct {
		compressed, undo      bool
		file, content, reason string
	}{
		"valid edit":          {false, false, plain, strings.Replace(text, "3", "4", 1), "checksum mismatch"},
		"truncated":           {false, false, plain, text[:16], "record"},
		"partial plain copy":  {true, false, plain, text[:16], "differ"},
		"undo, partial copy":  {true, true, plain, text[:16], "differ"},
		"undo, longer copy":   {true, true, plain, text + "1\n", "differ"},
		"foreign copy":        {false, false, zst, "junk", "differ"},
		"undo, no seek table": {true, true, zst, "junk", "seek table"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := oneSealed(t, c.compressed)
			require.NoError(t, vfs.ReplaceFile(mem, c.file, []byte(c.content), 0o600))
			before := taken(t, mem)
			r := mustConvert(t, mem, c.undo)
			require.Len(t, r.Skipped, 1)
			require.True(t, r.Skipped[0].Damaged)
			require.Contains(t, r.Skipped[0].Reason, c.reason)
			require.Equal(t, before, taken(t, mem))
		})
	}
}

// Compress converts only the segments that partition.json shows to be sealed, because recovery may write to any other.
func TestCompressOnlySealed(t *testing.T) {
	mem := oneSealed(t, true)
	meta, _, err := segment.ReadMeta(mem, "p")
	require.NoError(t, err)
	require.NoError(t, mem.Remove("p/partition.json"))
	require.Equal(t, 1, mustConvert(t, mem, true).Segments)
	_, err = Compress(t.Context(), "p", &Options{FS: mem}, CompressOptions{})
	require.ErrorContains(t, err, "partition.json is missing")

	meta.Synced = segment.Boundary{}
	require.NoError(t, segment.WriteMeta(mem, "p", meta, 0))
	require.Zero(t, mustConvert(t, mem, false))
	require.Equal(t, "jsonl", firstCopies(t, mem))
}

func TestCompressWaitsForLockedSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := oneSealed(t, false)
		repair, err := mem.Lock(firstPair.Records)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		var logged bytes.Buffer
		_, err = Compress(ctx, "p", &Options{FS: mem, Logger: slog.New(slog.NewTextHandler(&logged, nil))}, CompressOptions{})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, logged.String(), "waiting for a locked segment")

		time.AfterFunc(time.Second, func() { require.NoError(t, repair.Close()) })
		require.Equal(t, 1, mustConvert(t, mem, false).Segments)
	})
}

func TestCompressInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, stalled := oneSealed(t, false), make(chan struct{})
		saveInPlace(t, mem, firstPair.Records, "damage\n")
		var free atomic.Bool
		var logged bytes.Buffer
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind != vfstest.OpWriteAt || !strings.HasSuffix(op.Path, "0.tmp") || free.Load() {
				return nil
			}
			<-stalled
			return syscall.ENOSPC
		})
		p := mustOpen(t, "p", &Options{FS: fsys, SegmentRecords: 10, Compress: true, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		appendLines(t, p, 15, 25)
		synctest.Wait()
		appendLines(t, p, 25, 35)          // while the conversion is stuck
		_, err := p.PlanTrim(TrimPolicy{}) // caches the sizes
		require.NoError(t, err)
		close(stalled)
		time.Sleep(3 * retryRetention)
		synctest.Wait()
		require.Contains(t, p.Stats().String(), "skipped 1: cannot convert segment 10")
		require.Equal(t, 1, strings.Count(logged.String(), "free enough space"))

		free.Store(true)
		time.Sleep(2 * retryRetention)
		stats := p.Stats().Compression
		require.Empty(t, stats.Error)
		require.EqualValues(t, 2, stats.Segments)

		// Retention counts uncompressed bytes.
		plan, err := p.ApplyTrim(TrimPolicy{Retention: Retention{MaxBytes: 15*9 + 1}})
		require.NoError(t, err)
		require.EqualValues(t, 10, plan.NewStart)
		require.Equal(t, stats.Bytes, plan.Segments[1].Bytes+plan.Segments[2].Bytes)
		require.Equal(t, stats.CompressedBytes, plan.Segments[1].CompressedBytes+plan.Segments[2].CompressedBytes)
		require.NoError(t, p.Close())
		require.Empty(t, p.Stats().Compression.Skipped)
		require.Equal(t, 1, strings.Count(logged.String(), "stays uncompressed"))
	})
}

// Retention keeps running during a backlog, and Close finishes the backlog.
func TestCompressBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		slow := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if strings.HasSuffix(op.To, ".zst") {
				time.Sleep(time.Minute)
			}
			return nil
		})
		p := mustOpen(t, "p", &Options{FS: slow, SegmentRecords: 1, Compress: true, Retention: Retention{MaxRecords: 7}})
		appendLines(t, p, 0, 7)
		time.Sleep(90 * time.Second)
		appendLines(t, p, 7, 8)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, p.Stats().Start)
		require.NoError(t, p.Close())
		require.Equal(t, CompressReport{Unchanged: 6}, mustConvert(t, mem, false))
	})
}

func TestCompressRefusesPlainFile(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem(), Compress: true}
	_, err := Open("a.jsonl", opts)
	require.ErrorIs(t, err, ErrNoSegments)
	_, err = Compress(t.Context(), "a.jsonl", opts, CompressOptions{})
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestCompressSegmentThatHoldsStart(t *testing.T) {
	mem, meta := oneSealed(t, true), "p/"+filename.Partition
	text := strings.Replace(fileText(t, mem, meta), `"start":0`, `"start":3`, 1)
	require.NoError(t, vfs.ReplaceFile(mem, meta, []byte(text), 0))
	for _, undo := range []bool{true, false} {
		require.Equal(t, 1, mustConvert(t, mem, undo).Segments)
	}
}

// While other partitions use every compressor, retention continues and Close releases the lock.
func TestCompressWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(old chan struct{}) { compressorSlots = old }(compressorSlots)
		compressorSlots = make(chan struct{}, 1)
		compressorSlots <- struct{}{}
		mem := vfstest.NewMem()
		p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 1, Compress: true, Retention: Retention{MaxRecords: 3}})
		synctest.Wait()
		appendLines(t, p, 0, 7)
		time.Sleep(2 * compressRound)
		synctest.Wait()
		require.EqualValues(t, 4, p.Stats().Start)

		closed := make(chan error)
		go func() { closed <- p.Close() }()
		synctest.Wait()
		require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
		<-compressorSlots
		require.NoError(t, <-closed)
		require.Equal(t, CompressReport{Unchanged: 2}, mustConvert(t, mem, false))
	})
}

// Close interrupts a conversion, and repeats it after it has released the lock.
func TestCloseInterruptsCompression(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, step := vfstest.NewMem(), make(chan struct{})
		slow := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if strings.HasSuffix(op.Path, "0000.tmp") && op.Kind == vfstest.OpOpen || strings.HasSuffix(op.To, ".zst") {
				<-step
			}
			return nil
		})
		var logged strings.Builder
		p := mustOpen(t, "p", &Options{FS: slow, SegmentRecords: 1, Compress: true, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		appendLines(t, p, 0, 2)
		synctest.Wait()
		closed := make(chan error)
		go func() { closed <- p.Close() }()
		synctest.Wait()
		step <- struct{}{}
		synctest.Wait()
		require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
		close(step)
		require.NoError(t, <-closed)
		require.Equal(t, CompressReport{Unchanged: 1}, mustConvert(t, mem, false))
		require.Empty(t, logged.String())
	})
}

// changingBefore returns a view of fsys that calls change before the n-th operation of a kind on path, counted from 1.
func changingBefore(fsys vfs.FS, n int, kind vfstest.OpKind, path string, change func()) vfs.FS {
	return vfstest.NewFault(fsys, func(op vfstest.Op) error {
		if op.Kind == kind && op.Path == path {
			n--
			if n == 0 {
				change()
			}
		}
		return nil
	})
}

// A conversion stops if partition.json no longer lists its segment as sealed, because recovery may then write to it.
func TestCompressKeepsSegmentThatIsNoLongerSealed(t *testing.T) {
	path := "p/" + filename.Partition
	for _, change := range []func(vfs.FS) error{
		func(fsys vfs.FS) error { return fsys.Remove(path) },
		func(fsys vfs.FS) error {
			return vfs.ReplaceFile(fsys, path, []byte(`{"format":1,"sync":"always","validate":"strict","synced":{"base":0,"position":0}}`), 0o600)
		},
	} {
		mem := oneSealed(t, false)
		fsys := changingBefore(mem, 1, vfstest.OpLock, firstPair.Records, func() { require.NoError(t, change(mem)) })
		_, err := Compress(t.Context(), "p", &Options{FS: fsys}, CompressOptions{})
		require.ErrorContains(t, err, "no longer lists the segment as sealed")
		require.Equal(t, "jsonl", firstCopies(t, mem))
	}
}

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

// A conversion ends by renaming its temporary file. If a trim removed that file only after the records, the rename could
// come in between, and bring the segment back.
func TestTrimRemovesTempOfConversionFirst(t *testing.T) {
	mem := oneSealed(t, false)
	fsys := vfstest.NewFault(mem, nil)
	p := mustOpen(t, "p", &Options{FS: fsys})
	temp := strings.TrimSuffix(firstPair.Records, ".jsonl") + ".tmp"
	require.NoError(t, vfs.ReplaceFile(mem, temp, []byte("half"), 0o600))
	require.NoError(t, errors.Join(p.Trim(10), p.Close()))
	removal := func(path string) int {
		return slices.IndexFunc(fsys.Ops(), func(op vfstest.Op) bool { return op.Kind == vfstest.OpRemove && op.Path == path })
	}
	require.Positive(t, removal(temp))
	require.Less(t, removal(temp), removal(firstPair.Records))
}

// The trim of an older release does not know compressed files. A conversion that it overtakes must remove its own
// result.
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

// Compress syncs the directory before it renames a file. Otherwise a power loss could undo the roll that sealed the
// segment, because a writer renames partition.json before it syncs the directory.
func TestCompressSyncsRollFirst(t *testing.T) {
	counted := vfstest.NewFault(oneSealed(t, false), nil)
	mustConvert(t, counted, false)
	first := func(kind vfstest.OpKind) int {
		return slices.IndexFunc(counted.Ops(), func(op vfstest.Op) bool { return op.Kind == kind })
	}
	require.Less(t, first(vfstest.OpSyncDir), first(vfstest.OpRename))
}
