package partition

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

func TestRoundTrip(t *testing.T) {
	for _, sync := range []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered} {
		for _, name := range []string{"orders", "orders.jsonl"} {
			t.Run(sync.String()+" "+name, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), name)
				p := mustOpen(t, path, &Options{Sync: sync, FS: vfs.OS})
				require.True(t, p.Recovery().Created)
				_, err := p.Append([]byte(`{"n":0}`))
				require.NoError(t, err)
				offset, err := p.AppendValue(map[string]any{"n": 1})
				require.NoError(t, err)
				require.Equal(t, uint64(1), offset)
				require.NoError(t, p.AppendAt(2, []byte(`{"n":2}`)))
				require.Equal(t, []string{`{"n":0}`, `{"n":1}`, `{"n":2}`}, read(t, p, 0))
				data, err := p.Get(1)
				require.NoError(t, err)
				require.Equal(t, `{"n":1}`, string(data))
				require.NoError(t, p.Sync())
				require.Equal(t, uint64(3), p.Durable())
				require.NoError(t, p.Close())
				require.ErrorIs(t, p.Close(), fs.ErrClosed)

				p = mustOpen(t, path, &Options{FS: vfs.OS})
				require.Equal(t, RecoveryReport{}, p.Recovery())
				start, next := p.Bounds()
				require.Equal(t, []uint64{0, 3}, []uint64{start, next})
				require.NoError(t, p.Close())

				p, err = OpenReader(path, nil)
				require.NoError(t, err)
				require.Equal(t, []string{`{"n":1}`, `{"n":2}`}, read(t, p, 1))
				var back []string
				for rec, err := range p.Backward(2) {
					require.NoError(t, err)
					back = append(back, string(rec.Data))
				}
				require.Equal(t, []string{`{"n":1}`, `{"n":0}`}, back)
				_, err = p.Get(3)
				out, ok := errors.AsType[*RangeError](err)
				require.True(t, ok, "%v", err)
				require.Equal(t, RangeError{Offset: 3, Start: 0, Next: 3}, *out)
				_, err = p.Append([]byte("{}"))
				require.ErrorIs(t, err, ErrReadOnly)
				_, err = p.ReadFrom(strings.NewReader("{}\n"))
				require.ErrorIs(t, err, ErrReadOnly)
				require.NoError(t, p.Close())
				require.Empty(t, problems(t, path))
			})
		}
	}
}

// The files of a partition are byte for byte those that docs/reference/format.md and the README describe.
func TestFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "orders")
	p := mustOpen(t, dir, nil)
	_, err := p.AppendBatch([][]byte{[]byte(`{"n":0}`), []byte(`{"n":10}`)})
	require.NoError(t, err)
	require.NoError(t, p.Close())
	require.Equal(t, "{\"n\":0}\n{\"n\":10}\n", readFile(t, dir, "00000000000000000000.jsonl"))
	require.Equal(t, "\x00\x00\x00\x00\x00\x00\x00\x00"+"\x00\x00\x00\x00\x00\x00\x00\x08"+"\x00\x00\x00\x00\x00\x00\x00\x11",
		readFile(t, dir, "00000000000000000000.index"))
	require.Equal(t, `{"format":1,"sync":"always","validate":"strict","batch":16777217,"start":0,"synced":{"base":0,"position":17}}`+"\n",
		readFile(t, dir, "partition.json"))
	testplan.NeedUnix(t, "Windows has no permission bits")
	for _, name := range []string{"", "partition.json", "00000000000000000000.jsonl", "00000000000000000000.index"} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Zero(t, info.Mode().Perm()&0o077, name)
	}
}

// Reading, verifying and inspecting a log change no file, whatever state the log is in.
func TestReaderWritesNothing(t *testing.T) { synctest.Test(t, readerWritesNothing) }

func readerWritesNothing(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.AppendBatch([][]byte{[]byte("1"), []byte("2")})
	require.NoError(t, err)
	require.NoError(t, p.Close())
	pair := segment.PairAt("p", 0)
	f, err := mem.Open(pair.Records, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = f.Write([]byte("3\n{torn"))
	require.NoError(t, err)
	require.NoError(t, f.Close())

	counted := vfstest.NewFault(mem, nil)
	p, err = OpenReader("p", &Options{FS: counted})
	require.NoError(t, err)
	require.Equal(t, []string{"1", "2", "3"}, read(t, p, 0))
	for _, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
	}
	p.Stats()
	require.NoError(t, p.Close())
	for _, op := range counted.Ops() {
		require.True(t, isReaderOp(op), "%v", op)
	}
}

// Every line of a plain file is a record, and recovery changes none. It only adds a missing last newline.
func TestPlainFile(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string
		records       int
		report        func(r RecoveryReport) bool
	}{
		"plain":      {"{}\n[]\n", "{}\n[]\n9\n", 3, func(r RecoveryReport) bool { return r == RecoveryReport{} }},
		"empty":      {"", "9\n", 1, func(r RecoveryReport) bool { return r == RecoveryReport{} }},
		"no newline": {"{}\n[]", "{}\n[]\n9\n", 3, func(r RecoveryReport) bool { return r.NewlineAdded && !r.IncompleteTail }},
		"torn":       {"{}\n[", "{}\n[\n9\n", 3, func(r RecoveryReport) bool { return r.NewlineAdded && r.IncompleteTail }},
		"blank":      {"{}\n\n\r\n[]\n", "{}\n\n\r\n[]\n9\n", 5, func(r RecoveryReport) bool { return r == RecoveryReport{} }},
		"no json":    {"hello\n", "hello\n9\n", 2, func(r RecoveryReport) bool { return r == RecoveryReport{} }},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, filepath.Join(t.TempDir(), "app.log"), c.before)
			p := mustOpen(t, path, nil)
			require.True(t, c.report(p.Recovery()), "%+v", p.Recovery())
			offset, err := p.Append([]byte("9"))
			require.NoError(t, err)
			require.Equal(t, uint64(c.records-1), offset)
			require.Len(t, read(t, p, 0), c.records)
			require.NoError(t, p.Close())
			require.Equal(t, c.after, readFile(t, path))
			require.Equal(t, uint64(c.records), index.Count(int64(len(readFile(t, path+".index")))))
		})
	}
}

// Open builds the missing index of a plain file, extends one that is behind, and replaces a wrong one by a rename.
func TestPlainFileIndex(t *testing.T) {
	const content = "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n"
	path := writeFile(t, filepath.Join(t.TempDir(), "app.jsonl"), content)
	reopen := func() RecoveryReport {
		p := mustOpen(t, path, nil)
		require.NoError(t, p.Close())
		return p.Recovery()
	}
	reopen()
	good := readFile(t, path+".index")
	require.Len(t, good, 32)

	writeFile(t, path+".index", good[:16])
	r := reopen()
	require.Equal(t, []uint64{1, 2}, []uint64{r.AdoptedFrom, r.Adopted})
	require.Equal(t, good, readFile(t, path+".index"))

	before, err := vfs.OS.Stat(path + ".index")
	require.NoError(t, err)
	writeFile(t, path+".index", strings.Repeat("\x01\x02", 16))
	r = reopen()
	require.True(t, r.IndexRebuilt)
	after, err := vfs.OS.Stat(path + ".index")
	require.NoError(t, err)
	require.False(t, before.Same(after))
	require.Equal(t, good, readFile(t, path+".index"))
}

// The records file and index of the two-file emulator can be read and appended to without conversion.
func TestAmbarPair(t *testing.T) {
	dir := t.TempDir()
	path := writeFile(t, filepath.Join(dir, "x.records"), "lorem ipsum\nmpsfn!jqtvn\n")
	var idx []byte
	for _, at := range []int64{0, 12, 24} {
		idx = index.AppendEntry(idx, at)
	}
	writeFile(t, filepath.Join(dir, "x.index"), string(idx))

	p, err := OpenReader(path, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"lorem ipsum", "mpsfn!jqtvn"}, read(t, p, 0))
	require.NoError(t, p.Close())

	p = mustOpen(t, path, &Options{Validate: Frame})
	_, err = p.Append([]byte("nqtgo\"kruwo"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	require.Equal(t, string(index.AppendEntry(idx, 36)), readFile(t, dir, "x.index"))
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, names, 2)
}

// A follower in the writer's process gets each record as it is appended, and ends with the cause of its context.
func TestFollow(t *testing.T) {
	p := mustOpen(t, filepath.Join(t.TempDir(), "p"), &Options{Sync: SyncOS})
	got := make(chan string)
	ctx, cancel := context.WithCancelCause(t.Context())
	go func() {
		defer close(got)
		for rec, err := range p.Follow(ctx, 0) {
			if err != nil {
				got <- err.Error()
				return
			}
			got <- string(rec.Data)
		}
	}()
	for _, want := range []string{"1", "2", "3"} {
		_, err := p.Append([]byte(want))
		require.NoError(t, err)
		require.Equal(t, want, <-got)
	}
	cancel(errors.New("enough"))
	require.Equal(t, "enough", <-got)
	<-got
	require.NoError(t, p.Close())
}

// A follower that shares only the files with the writer gets every record.
func TestFollowAnotherProcess(t *testing.T) {
	for _, name := range []string{"p", "p.jsonl"} {
		path := filepath.Join(t.TempDir(), name)
		p := mustOpen(t, path, nil)
		r, err := OpenReader(path, &Options{Poll: 10 * time.Millisecond})
		require.NoError(t, err)
		go func() {
			for _, rec := range []string{"1", "2", "3"} {
				if _, err := p.Append([]byte(rec)); err != nil {
					panic(err)
				}
			}
		}()
		var got []string
		for rec, err := range r.Follow(t.Context(), 0) {
			require.NoError(t, err)
			if got = append(got, string(rec.Data)); len(got) == 3 {
				break
			}
		}
		require.Equal(t, []string{"1", "2", "3"}, got)
		require.NoError(t, errors.Join(r.Close(), p.Close()))
	}
}

func TestReaderWriteTo(t *testing.T) {
	p := mustOpen(t, filepath.Join(t.TempDir(), "p"), &Options{Sync: SyncOS})
	_, err := p.AppendBatch([][]byte{[]byte("1"), []byte("22"), []byte("333")})
	require.NoError(t, err)
	var b strings.Builder
	n, err := p.Reader(1).WriteTo(&b)
	require.NoError(t, err)
	require.Equal(t, "22\n333\n", b.String())
	require.Equal(t, int64(7), n)
	r := p.Reader(3)
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
	_, err = p.Append([]byte("4"))
	require.NoError(t, err)
	rec, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, "4", string(rec.Data))
	require.NoError(t, p.Close())
}

// If a partition is closed while many goroutines use it, none panics or hangs, and their calls fail with errors that
// say so.
func TestTogether(t *testing.T) {
	testplan.Concurrent(t)
	for _, mode := range []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered} {
		t.Run(mode.String(), func(t *testing.T) {
			p := mustOpen(t, filepath.Join(t.TempDir(), "p"), &Options{Sync: mode})
			_, err := p.Append([]byte("0"))
			require.NoError(t, err)
			var wg sync.WaitGroup
			for g := range 8 {
				wg.Go(func() { useUntilClosed(t, p, g) })
			}
			require.Eventually(t, func() bool { _, next := p.Bounds(); return next > 200 }, time.Minute, time.Millisecond)
			require.NoError(t, p.Close())
			wg.Wait()
			require.Empty(t, problems(t, p.Path()))
		})
	}
}

func useUntilClosed(t *testing.T, p *Partition, g int) {
	var err error
	for n := 0; err == nil; n++ {
		switch g {
		case 0, 1:
			_, err = p.Append(fmt.Appendf(nil, "%d", n))
		case 2:
			_, err = p.AppendBatch([][]byte{[]byte("1"), []byte("2")})
		case 3:
			_, next := p.Bounds()
			if err = p.AppendAt(next, []byte("3")); isConflict(err) {
				err = nil
			}
		case 4:
			_, next := p.Bounds()
			_, err = p.Get(next / 2)
		case 5:
			for _, e := range p.Records(0) {
				err = errors.Join(err, e)
			}
		case 6:
			for _, e := range p.Follow(t.Context(), 0) {
				err = errors.Join(err, e)
			}
		case 7:
			err = p.Sync()
			p.Stats()
		}
	}
	if !errors.Is(err, fs.ErrClosed) {
		t.Errorf("use %d: %v", g, err)
	}
}

func isConflict(err error) bool {
	_, is := errors.AsType[*ConflictError](err)
	return is
}

// Saving the durable watermark keeps the start offset in partition.json, and a larger batch limit of an earlier writer.
func TestSaverKeeps(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("p", 0o700))
	pair := segment.PairAt("p", 7)
	require.NoError(t, vfs.ReplaceFile(mem, pair.Records, nil, 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, pair.Index, make([]byte, 8), 0o600))
	meta := segment.Meta{Sync: "always", Validate: "strict", Batch: 1 << 30, Start: 7, Synced: segment.Boundary{Base: 7}}
	require.NoError(t, segment.WriteMeta(mem, "p", meta, 0o600))

	p := mustOpen(t, "p", &Options{FS: mem})
	offset, err := p.Append([]byte("1"))
	require.NoError(t, err)
	require.Equal(t, uint64(7), offset)
	require.NoError(t, p.Close())
	now, _, err := segment.ReadMeta(mem, "p")
	require.NoError(t, err)
	require.Equal(t, segment.Boundary{Base: 7, Position: 2}, now.Synced)
	require.Equal(t, uint64(7), now.Start)
	require.Equal(t, int64(1<<30), now.Batch)
}

// contendedLog is a store.Log to which another writer adds one record after each append.
type contendedLog struct {
	store.Log
	next     uint64
	appended func()
}

func (l *contendedLog) Append(_ *uint64, records [][]byte) (uint64, int, error) {
	first := l.next
	l.next += uint64(len(records)) + 1
	l.appended()
	return first, len(records), nil
}

func TestAppendRunsStopsBetweenParts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log, p := &contendedLog{next: 7}, &Partition{}
	log.appended = func() {
		if log.next > 2*store.MaxBatch {
			cancel()
		}
	}
	p.appender = &storeAppender{log: log, closed: &p.closed}

	var runs []run
	data := slices.Repeat([][]byte{[]byte("1")}, 3*store.MaxBatch)
	err := private.Of(p).AppendRuns(ctx, nil, data, func(first uint64, n int) { runs = append(runs, run{first, n}) })
	require.Equal(t, &BatchError{First: 7, Stored: 2 * store.MaxBatch, Err: context.Canceled}, err)
	require.Equal(t, []run{{7, store.MaxBatch}, {8 + store.MaxBatch, store.MaxBatch}}, runs)
	require.EqualValues(t, 8+2*store.MaxBatch, p.Durable())
}

func TestCopyCheckpointRefusesPlainFile(t *testing.T) {
	p, err := Open(filepath.Join(t.TempDir(), "app.jsonl"), nil)
	require.NoError(t, err)
	require.ErrorIs(t, private.Of(p).CopyCheckpoint(t.Context(), &merkle.Checkpoint{}, nil), ErrNoSegments)
	require.NoError(t, p.Close())
}

var update = flag.Bool("update", false, "rewrite the golden files of the current format")

// golden holds the records of the golden logs. It must never change, because every version must open the logs of all
// earlier ones.
var golden = []string{
	`{"n":0}`, `[1,"zwei",3.0]`, `"three"`, `18446744073709551615`,
	`{"text":"line\nbreak, \u0000, \ud800, naïve, 🐢"}`, `{"a":1,"a":2}`, ` { "spaced" : true } `, `null`,
}

// lorem holds the records of the golden log in the format of the two-file emulator.
var lorem = []string{"lorem ipsum", "mpsfn!jqtvn", `nqtgo"kruwo`}

// Every later version must read the stored logs of format 1, and append to a copy of each without any recovery.
func TestGolden(t *testing.T) {
	root := filepath.Join("..", "testdata", "v1")
	if *update {
		writeGolden(t, root)
	}
	for name, c := range map[string]struct {
		want []string
		opts *Options
	}{
		"partition":       {golden, nil},
		"weak":            {golden, &Options{Sync: SyncOS, Validate: Frame}},
		"bare.jsonl":      {golden, nil},
		"pair.records":    {lorem, &Options{Validate: Frame}},
		"unindexed.jsonl": {golden, nil},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(root, name)
			r, err := OpenReader(path, c.opts)
			require.NoError(t, err)
			require.Equal(t, c.want, read(t, r, 0))
			for problem, err := range r.Verify(t.Context()) {
				require.NoError(t, err)
				require.True(t, problem.Note, "%+v", problem)
			}
			require.NoError(t, r.Close())

			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(root)))
			p := mustOpen(t, filepath.Join(dir, name), c.opts)
			require.Equal(t, RecoveryReport{}, p.Recovery())
			offset, err := p.Append([]byte(`"one more"`))
			require.NoError(t, err)
			require.Equal(t, uint64(len(c.want)), offset)
			require.NoError(t, p.Close())
		})
	}
}

func writeGolden(t *testing.T, root string) {
	require.NoError(t, os.RemoveAll(root))
	require.NoError(t, os.MkdirAll(root, 0o755))
	fill(t, filepath.Join(root, "partition"), nil, golden)
	fill(t, filepath.Join(root, "weak"), &Options{Sync: SyncOS, Validate: Frame}, golden)
	fill(t, filepath.Join(root, "bare.jsonl"), nil, golden)
	fill(t, filepath.Join(root, "pair.records"), &Options{Validate: Frame}, lorem)
	fill(t, filepath.Join(root, "unindexed.jsonl"), nil, golden)
	require.NoError(t, os.Remove(filepath.Join(root, "unindexed.jsonl.index")))
}

func fill(t *testing.T, path string, opts *Options, records []string) {
	p := mustOpen(t, path, opts)
	for _, rec := range records {
		_, err := p.Append([]byte(rec))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}
