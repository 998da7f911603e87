package skipindex

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/words"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const testBlockBytes = 240 // ten of the lines below

func lines(from, to int) (data []byte) {
	for i := from; i < to; i++ {
		data = fmt.Appendf(data, `{"id":"r%04d","k":"ab"}`+"\n", i)
	}
	return data
}

func openLog(t testing.TB, path string) *reader.Log {
	log, err := reader.Open(path, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	return log
}

func update(t testing.TB, path string, opts Options) Report {
	opts.BlockBytes = testBlockBytes
	report, err := Update(context.Background(), openLog(t, path), &opts)
	require.NoError(t, err)
	return report
}

// indexedFile returns a file of n lines that has a search index.
func indexedFile(t testing.TB, n int) string {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, lines(0, n), 0o644))
	update(t, path, Options{})
	return path
}

func appendTo(t testing.TB, path string, data []byte) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write(data)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func lookUp(t testing.TB, path, word string) *Index {
	x, err := Load(context.Background(), openLog(t, path), Lookup{Within: reader.Span{To: noNext}, Need: words.Template(word)})
	require.NoError(t, err)
	return x
}

// candidates returns the first offsets of the blocks that may have a word.
func candidates(x *Index) (offsets []uint64) {
	for _, b := range x.Blocks {
		if !b.Lacks {
			offsets = append(offsets, b.From)
		}
	}
	return offsets
}

func TestUpdateExtends(t *testing.T) {
	path := indexedFile(t, 25)
	require.Equal(t, []uint64{10}, candidates(lookUp(t, path, "R0017")))
	require.Zero(t, update(t, path, Options{}).Added)

	appendTo(t, path, bytes.TrimSuffix(lines(25, 40), []byte("\n")))
	require.EqualValues(t, 10, update(t, path, Options{WholeBlocks: true}).Added)
	report := update(t, path, Options{})
	info, err := os.Stat(path + filename.SearchExt)
	require.NoError(t, err)
	require.Equal(t, Report{Blocks: 5, Records: 39, Added: 4, Bytes: info.Size(), Covered: 39 * 24}, report, "the unterminated line is left out")
	require.Equal(t, []uint64{35}, candidates(lookUp(t, path, "r0038")))

	require.NoError(t, Remove(openLog(t, path)))
	require.False(t, Exists(openLog(t, path)))
}

// TestCrash covers the crash table in the package comment.
func TestCrash(t *testing.T) {
	const path = "/app.jsonl"
	ctx := context.Background()
	write := func(fsys vfs.FS, truncate bool, data []byte) {
		f, err := fsys.Open(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		require.NoError(t, err)
		if truncate {
			require.NoError(t, f.Truncate(0))
		}
		_, err = f.Write(data)
		require.NoError(t, errors.Join(err, f.Sync(), f.Close(), fsys.SyncDir("/")))
	}
	run := func(logFS, fsys vfs.FS) (Report, error) {
		log, err := reader.Open(path, &reader.Options{FS: logFS})
		require.NoError(t, err)
		defer log.Close()
		return Update(ctx, log, &Options{FS: fsys, BlockBytes: testBlockBytes, Workers: 1})
	}
	for _, name := range []string{"create", "extend", "rebuild"} {
		t.Run(name, func(t *testing.T) {
			for step, done := 1, false; !done; step++ {
				mem := vfstest.NewMem()
				if name != "create" {
					write(mem, false, lines(100, 125))
					_, err := run(mem, mem)
					require.NoError(t, errors.Join(err, mem.SyncDir("/")))
				}
				write(mem, name == "rebuild", lines(0, 30))
				_, err := run(mem, vfstest.NewFault(mem, vfstest.CrashAt(step)))
				done = err == nil
				for loss := vfstest.DataLost; loss <= vfstest.DataSubset; loss++ {
					after := mem.Crash(vfstest.CrashConfig{Data: loss, Names: vfstest.NamesSubset, Seed: uint64(step)})
					r := recordsFile{segment.PlainPair(path), segment.LocalLog{Path: path, Plain: true}.Segments(after), noNext}
					_ = r.read(func(s *opened) error { // the sidecar may be missing or rejected, but not wrong
						require.NoError(t, s.verify(ctx, true), "step %d, loss %d", step, loss)
						return nil
					})
					report, err := run(after, after)
					if err != nil && loss == vfstest.DataGarbage {
						require.ErrorContains(t, err, "not a search index")
						continue
					}
					require.NoError(t, err, "step %d, loss %d", step, loss)
					info, err := after.Stat(path)
					require.NoError(t, err)
					require.Equal(t, info.Size, report.Covered)
					require.NoError(t, r.read(func(s *opened) error { return s.verify(ctx, true) }))
				}
			}
		})
	}
}

func TestConcurrentUpdates(t *testing.T) {
	path := indexedFile(t, 5)
	require.NoError(t, os.WriteFile(path, lines(1000, 1500), 0o644))
	var added atomic.Uint64
	var all sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		log := openLog(t, path)
		all.Go(func() {
			var report Report
			report, errs[i] = Update(t.Context(), log, &Options{BlockBytes: testBlockBytes})
			added.Add(report.Added)
		})
	}
	all.Wait()
	require.NoError(t, errors.Join(errs...))
	require.EqualValues(t, 500, added.Load())
	require.Empty(t, check(t, path).Wrong)
}

func TestShortBlocksAreMerged(t *testing.T) {
	path := indexedFile(t, 1)
	var report Report
	for n := 1; report.Rebuilt == ""; n++ {
		require.Less(t, n, 200)
		appendTo(t, path, lines(n, n+1))
		report = update(t, path, Options{})
	}
	require.EqualValues(t, (report.Records+9)/10, report.Blocks)
}

func TestLongLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	long := func(n int) string { return `"` + strings.Repeat("x", n-2) + "\"\n" }
	require.NoError(t, os.WriteFile(path, []byte("1\n"+long(2<<20)+long(maxBlockBytes+5)+"2\n"), 0o644))
	_, err := Update(t.Context(), openLog(t, path), nil)
	require.NoError(t, err)
	var got []string
	for _, b := range lookUp(t, path, "y").Blocks {
		got = append(got, fmt.Sprint(b.From, b.To, b.Longest, b.Flags&Opaque != 0))
	}
	require.Equal(t, []string{"0 1 1 false", "1 2 2097152 false", "2 3 4194309 true", "3 4 1 false"}, got)
	require.Empty(t, check(t, path).Wrong)
}

func TestSizeIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	var data []byte
	for i := range 50_000 {
		data = fmt.Appendf(data, "[%d]\n", i)
	}
	require.NoError(t, os.WriteFile(path, data, 0o644))
	report, err := Update(t.Context(), openLog(t, path), nil)
	require.NoError(t, err)
	require.Less(t, report.Bytes, report.Covered/20)
}

func TestPermissionsFollowTheRecords(t *testing.T) {
	testplan.NeedUnix(t, "Windows has no permission bits")
	path := indexedFile(t, 5)
	require.NoError(t, os.Chmod(path, 0o400))
	require.Contains(t, update(t, path, Options{}).Rebuilt, "permissions")
	info, err := os.Stat(path + filename.SearchExt)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
}

func TestOtherFileIsKept(t *testing.T) {
	path := indexedFile(t, 5)
	require.NoError(t, os.WriteFile(path+filename.SearchExt, []byte("my notes\n"), 0o644))
	_, err := Update(t.Context(), openLog(t, path), nil)
	require.ErrorContains(t, err, "not a search index")
	require.ErrorContains(t, Remove(openLog(t, path)), "not a search index")
	data, err := os.ReadFile(path + filename.SearchExt)
	require.NoError(t, err)
	require.Equal(t, "my notes\n", string(data))
}
