package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// networkFS reports that the directory dir is on a network file system.
type networkFS struct {
	vfs.FS
	dir string
}

func (r networkFS) Network(dir string) (string, error) {
	if filepath.Clean(dir) == r.dir {
		return "nfs", nil
	}
	return "", nil
}

// Without AllowNetwork, Open refuses a log on a network file system before it creates any file.
func TestNetworkRefused(t *testing.T) {
	for _, name := range []string{"p", "p/", "p.jsonl"} {
		dir := t.TempDir()
		path := dir + string(filepath.Separator) + name
		opts := &Options{FS: networkFS{vfs.OS, dir}}
		_, err := Open(path, opts)
		require.ErrorIs(t, err, ErrNetwork)
		_, err = os.Lstat(path)
		require.ErrorIs(t, err, fs.ErrNotExist)

		p := mustOpen(t, path, &Options{FS: opts.FS, AllowNetwork: true})
		require.NoError(t, p.Close())
		if name != "p.jsonl" {
			opts.FS = networkFS{vfs.OS, filepath.Clean(path)}
		}
		_, err = Open(path, opts)
		require.ErrorIs(t, err, ErrNetwork)
	}
}

// Open refuses a file of a partition as a plain file, because that writer would bypass the partition's lock and durable
// watermark.
func TestSegmentIsNoPlainFile(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mustOpen(t, "p", &Options{FS: mem}).Close())
	for _, path := range []string{segment.PairAt("p", 0).Records, segment.PairAt("p", 9).Records, filepath.Join("p", filename.Partition)} {
		_, err := Open(path, &Options{FS: mem})
		require.ErrorContains(t, err, "is a file of a partition", path)
	}
	names, err := mem.List("p")
	require.NoError(t, err)
	require.Len(t, names, 4)
}

// Open refuses a directory that holds other files, so a mistyped path creates nothing there.
func TestForeignDirectory(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("photos", 0o700))
	require.NoError(t, vfs.ReplaceFile(mem, "photos/cat.png", []byte("x"), 0o600))
	_, err := Open("photos", &Options{FS: mem})
	require.ErrorIs(t, err, ErrNotLog)
	names, err := mem.List("photos")
	require.NoError(t, err)
	require.Equal(t, []string{"cat.png"}, names)
	_, err = mem.Stat("photos/cat.png.index")
	require.ErrorIs(t, err, fs.ErrNotExist)
}

const utf16Line = "\xff\xfe{\x00}\x00\n\x00"

func memWith(t *testing.T, files map[string]string) *vfstest.Mem {
	mem := vfstest.NewMem()
	for name, content := range files {
		require.NoError(t, vfs.ReplaceFile(mem, name, []byte(content), 0o600))
	}
	return mem
}

func requireOnly(t *testing.T, mem *vfstest.Mem, files map[string]string) {
	t.Helper()
	names, err := mem.List(".")
	require.NoError(t, err)
	require.Len(t, names, len(files))
	for name, content := range files {
		got, err := vfs.ReadFile(mem, name, 1<<24)
		require.NoError(t, err)
		require.Equal(t, content, string(got))
	}
}

func TestForeignFilesStayUnchanged(t *testing.T) {
	indexOfOne := strings.Repeat("\x00", 15) + "\x07"
	for _, c := range []struct{ format, content, index string }{
		{"gzip", "\x1f\x8b\x08\x00\x00", ""},
		{"xz", "\xfd7zXZ\x00\x00", indexOfOne[:8]},
		{"UTF-16", utf16Line, ""},
		{"UTF-16", utf16Line, indexOfOne},
		{"SQLite", "SQLite format 3\x00", ""},
		{"binary", "\x00\x00\x00\x18ftyp\n{\x02\x00", ""},
		{"CR", "{\"a\":1}\r{\"a\":2}\r", ""},
		{"values", `{"a":1}{"a":2}`, ""},
		{"values", "\x1e{}\n\x1e{}\n", ""},
		{"values", "{\n  \"a\": 1\n}\n", indexOfOne},
		{"values", `{"a":"` + strings.Repeat("x", 1<<20) + `"}{}`, ""},
		{"array", "[\n  {}\n]\n", ""},
		{"array", "[{},{}]\n", ""},
		{"array", "[]", ""},
		{"prefix", "web-1  | {}\n", ""},
		{"prefix", "Mar  2 08:00:00 host app: {}\n", ""},
		{"CRI", "2026-03-02T08:00:00Z stdout F {}\n", ""},
	} {
		t.Run(c.format, func(t *testing.T) {
			files := map[string]string{"f.json": c.content}
			if c.index != "" {
				files["f.json.index"] = c.index
			}
			mem := memWith(t, files)
			_, open := Open("f.json", &Options{FS: mem})
			require.Error(t, open) // or else the shared writer would wait for the lock
			_, shared := Open("f.json", &Options{FS: mem, Shared: true})
			_, repair := Repair(t.Context(), "f.json", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
			_, build := index.BuildFile(t.Context(), "f.json", "f.json.index", &index.Options{FS: mem})
			for _, err := range []error{open, shared, repair, build} {
				require.ErrorIs(t, err, ErrForeignFormat)
				require.ErrorContains(t, err, c.format)
			}
			requireOnly(t, mem, files)
		})
	}
}

// Earlier versions indexed any file and appended to it. An index alone does not make a file of another format
// acceptable, but a file to which records were already appended still opens.
func TestForeignFilesWithIndex(t *testing.T) {
	for _, content := range []string{"{\n \"a\": 1\n}\n", "{}{}{}", "{}\r{}\r{}\r", "[{},\n{}]", "\x1e{}\n", "{\"a\":[\n{},\n{}\n]}"} {
		entries := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(strings.IndexByte(content, '\n')+1))
		files := map[string]string{"f": content, "f.index": string(entries)}
		mem := memWith(t, files)
		_, err := Open("f", &Options{FS: mem})
		require.ErrorIs(t, err, ErrForeignFormat, "%q", content)
		_, err = Repair(t.Context(), "f", &Options{FS: mem}, RepairOptions{Execute: true, Renumber: true})
		require.ErrorIs(t, err, ErrForeignFormat, "%q", content)
		requireOnly(t, mem, files)

		for _, appended := range []string{"\n{}\n", "\n{}\n{\"a", "\n\x00\x00"} {
			files["f"] = content + appended
			p, err := Open("f", &Options{FS: memWith(t, files)})
			require.NoError(t, err, "%q", files["f"])
			require.NoError(t, p.Close())
		}
	}
}

func TestRepairKeepsClosedValue(t *testing.T) {
	for _, last := range []string{`{"a":"` + strings.Repeat("x", 2<<20) + `"}`, `{"a":NaN}`, `{"a":1} text`, `"text"`, `null`} {
		files := map[string]string{"f.jsonl": "{}\n" + last}
		mem := memWith(t, files)
		_, err := Repair(t.Context(), "f.jsonl", &Options{FS: mem, MaxRecordBytes: 100}, RepairOptions{Execute: true})
		require.NoError(t, err)
		requireOnly(t, mem, files)
	}
}

// Open must not mistake what a crash leaves of a plain file for another format. A crash can leave any prefix of the
// records, possibly followed by NUL bytes, and an index that is empty, zero-filled or ahead.
func TestOwnFilesAreNotForeign(t *testing.T) {
	for _, records := range []string{"[{},{}]\n", "{}{}\n{}{}\n", "{\n \"a\":1\n}\n", "w | {}\n", "a,b\n", "\x1e{}\n", "{}\r{}\n"} {
		zero := strings.Repeat("\x00", 8)
		first := zero[:7] + string(rune(strings.IndexByte(records, '\n')+1))
		for cut := range len(records) + 1 {
			for _, content := range []string{records[:cut], records[:cut] + strings.Repeat("\x00", len(records)-cut)} {
				for _, entries := range []string{zero, zero + zero, zero + first} {
					mem := memWith(t, map[string]string{"f": content, "f.index": entries})
					opts := &Options{FS: mem}
					if records[0] == '{' || records[0] == '\x1e' {
						opts.Validate = Frame // the only mode that stores these lines
					}
					p, err := Open("f", opts)
					require.NoError(t, err, "%q, index %q", content, entries)
					require.NoError(t, p.Close())
				}
			}
		}
	}
}

// TestOpenReportsEveryFailure fails each operation of Open once. The error must be returned
// or logged, even if Open can do without the result: it may be the first sign of a failing disk.
func TestOpenReportsEveryFailure(t *testing.T) {
	testplan.From(t, testplan.CI)
	key := newSignedLog(t).key
	for _, c := range []struct {
		name string
		opts Options
		tail string // is added to the active segment
	}{
		{name: "new"},
		{name: "new.jsonl"},
		{name: "clean"},
		{name: "clean.jsonl"},
		{name: "torn", tail: "{}\n{"},
		{name: "torn.jsonl", tail: "{}\n{"},
		{name: "0"}, // a partition of a topic
		{name: "rolled", opts: Options{SegmentRecords: 2}},
		{name: "shared", opts: Options{Shared: true}, tail: "{}\n"},
		{name: "audit", opts: Options{SigningKey: key}, tail: "{}\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			model := t.TempDir()
			if !strings.HasPrefix(c.name, "new") {
				p := mustOpen(t, filepath.Join(model, c.name), &c.opts)
				_, err := p.AppendBatch(bytes.Fields([]byte("1 2 3")))
				require.NoError(t, err)
				paths := p.Log().Info().Paths
				require.NoError(t, p.Close())
				f, err := os.OpenFile(paths[len(paths)-1], os.O_WRONLY|os.O_APPEND, 0)
				require.NoError(t, err)
				_, err = f.WriteString(c.tail)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
			if c.name == "0" {
				require.NoError(t, os.WriteFile(filepath.Join(model, "topic.json"), []byte(`{"format":1,"name":"t","partitions":1}`), 0o600))
			}
			for n := 1; ; n++ {
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(dir, os.DirFS(model)))
				var opened atomic.Bool
				var failed atomic.Pointer[vfstest.Op]
				var logged bytes.Buffer
				opts := c.opts
				opts.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
				opts.FS = vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
					if op.N != n || opened.Load() {
						return nil
					}
					failed.Store(&op)
					return syscall.EIO
				})
				var err error
				synctest.Test(t, func(t *testing.T) { // no background timer fires
					var p *Partition
					p, err = Open(filepath.Join(dir, c.name), &opts)
					opened.Store(true)
					if err == nil {
						require.NoError(t, p.Close())
					}
				})
				op := failed.Load()
				if op == nil {
					require.NoError(t, err)
					require.Greater(t, n, 10)
					return
				}
				// Files are synced before they are closed, so a failed close loses nothing.
				if op.Kind != vfstest.OpClose && !strings.Contains(fmt.Sprint(err, &logged), syscall.EIO.Error()) {
					t.Errorf("the failure of operation %d, %v %s, is not reported; Open returned %v", n, op.Kind, filepath.Base(op.Path), err)
				}
			}
		})
	}
}

// With any number of segments, opening a log lists its directory once, and makes few other file operations.
func TestOpenManySegments(t *testing.T) {
	testplan.From(t, testplan.CI)
	mem := vfstest.NewMem()
	const n = 10_000
	manySegments(t, mem, "p", n)
	for _, open := range []func(string, *Options) (*Partition, error){OpenReader, Open} {
		counted := vfstest.NewFault(mem, nil)
		p, err := open("p", &Options{FS: counted})
		require.NoError(t, err)
		kinds := map[vfstest.OpKind]int{}
		for _, op := range counted.Ops() {
			kinds[op.Kind]++
		}
		require.Equal(t, 1, kinds[vfstest.OpList])
		require.LessOrEqual(t, len(counted.Ops()), 62, "%v", kinds)
		require.LessOrEqual(t, kinds[vfstest.OpOpen]-kinds[vfstest.OpClose], 7, "few descriptors, and opens of missing files: %v", kinds)

		before := len(counted.Ops())
		for range 100 {
			_, next := p.Bounds()
			require.Equal(t, uint64(n), next)
		}
		for _, op := range counted.Ops()[before:] {
			require.NotEqual(t, vfstest.OpList, op.Kind, "asking where the log ends does not read the directory")
		}
		require.NoError(t, p.Close())
	}
}

// Open syncs the parent of a new log's directory, however the path is spelled. Otherwise a power loss could remove the
// directory with its acknowledged records.
func TestParentIsDurable(t *testing.T) {
	for _, path := range []string{"p", "p/", "p/.", "./p/", "p//", "p/../p"} {
		t.Run(path, func(t *testing.T) {
			mem := vfstest.NewMem()
			p := mustOpen(t, path, &Options{FS: mem})
			_, err := p.Append([]byte("1"))
			require.NoError(t, err)
			after := mem.Crash(vfstest.CrashConfig{})
			_ = p.Close()
			r := mustOpen(t, "p", &Options{FS: after, NoCreate: true})
			require.Equal(t, []string{"1"}, read(t, r, 0))
			require.NoError(t, r.Close())
		})
	}
}

// Open makes the name of a new plain file durable, even if another program created the file, and its index exists
// already.
func TestPlainNameIsDurable(t *testing.T) {
	for _, found := range []bool{false, true} {
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl.index", make([]byte, 8), 0o600))
		if found {
			f, err := mem.Open("f.jsonl", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		p := mustOpen(t, "f.jsonl", &Options{FS: mem})
		_, err := p.Append([]byte("1"))
		require.NoError(t, err)
		after := mem.Crash(vfstest.CrashConfig{})
		_ = p.Close()
		r, err := OpenReader("f.jsonl", &Options{FS: after})
		require.NoError(t, err)
		require.Equal(t, []string{"1"}, read(t, r, 0))
		require.NoError(t, r.Close())
	}
}

// Open makes a directory durable that another program has created. It does the same for the unsynced lines of a plain
// file.
func TestDurableNames(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("d", 0o700))
	p := mustOpen(t, "d", &Options{FS: mem})
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	after := mem.Crash(vfstest.CrashConfig{})
	_ = p.Close()
	r, err := Open("d", &Options{FS: after})
	require.NoError(t, err)
	require.Equal(t, []string{"1"}, read(t, r, 0))
	require.NoError(t, r.Close())

	mem = vfstest.NewMem()
	f, err := mem.Open("f.jsonl", os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o600)
	require.NoError(t, err)
	require.NoError(t, mem.SyncDir("."))
	_, err = f.Write([]byte("1\n2\n"))
	require.NoError(t, errors.Join(err, f.Close()))
	p = mustOpen(t, "f.jsonl", &Options{FS: mem})
	require.Equal(t, uint64(2), p.Durable())
	after = mem.Crash(vfstest.CrashConfig{})
	_ = p.Close()
	r, err = OpenReader("f.jsonl", &Options{FS: after})
	require.NoError(t, err)
	require.Equal(t, []string{"1", "2"}, read(t, r, 0))
	require.NoError(t, r.Close())
}

// Two processes in turn are killed while they create a log, which can leave every name visible but unsynced. The
// records that a third process acknowledges must still survive a power loss.
func TestNewLogKilledTwice(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, log := range []crashLog{dirLog, plainLog} {
		for first := 1; ; first++ {
			made := vfstest.NewMem()
			if openKilledAt(t, log, made, first) {
				require.Greater(t, first, 5, "it takes more to make a log")
				break
			}
			for second := 1; ; second++ {
				mem := made.Kill()
				if openKilledAt(t, log, mem, second) {
					break
				}
				require.Equal(t, []string{`{"n":0}`}, afterAppendAndPowerLoss(t, log, mem.Kill()), "%s: killed before change %d, then %d", log.path, first, second)
			}
		}
	}
}

// openKilledAt opens a log, and simulates a kill before the at-th change. It reports whether Open finished before that.
func openKilledAt(t *testing.T, log crashLog, mem *vfstest.Mem, at int) bool {
	point := &crashPoint{at: at}
	p, err := Open(log.path, log.options(vfstest.NewFault(mem, point.hook), SyncAlways))
	if err != nil {
		require.ErrorIs(t, err, vfstest.ErrCrashed)
		return false
	}
	_, crashed := point.state()
	point.halt()
	_ = p.Close() // the process is gone
	return !crashed
}

func afterAppendAndPowerLoss(t *testing.T, log crashLog, mem *vfstest.Mem) []string {
	p := mustOpen(t, log.path, log.options(mem, SyncAlways))
	_, err := p.Append([]byte(`{"n":0}`))
	require.NoError(t, err)
	after := mem.Crash(vfstest.CrashConfig{})
	require.Error(t, p.Close(), "the power is gone")
	p = mustOpen(t, log.path, log.options(after, SyncAlways))
	defer p.Close()
	return read(t, p, 0)
}

// The name of a log that was copied or renamed by hand is not synced. Open syncs it, so that a power loss cannot remove
// new records with it.
func TestCopiedDirectory(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "/was", dirLog.options(mem, SyncAlways))
	require.NoError(t, p.Close())
	require.NoError(t, mem.Rename("/was", dirLog.path))
	require.Equal(t, []string{`{"n":0}`}, afterAppendAndPowerLoss(t, dirLog, mem))
}

// An existing log opens even without permission to sync its parent directory. Without partition.json it does not,
// because nothing then shows that the log's name was ever synced.
func TestDirectoryAboveUnreadable(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, dirLog.path, dirLog.options(mem, SyncAlways))
	require.NoError(t, p.Close())
	fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSyncDir && filepath.Clean(op.Path) == filepath.FromSlash("/") {
			return fs.ErrPermission
		}
		return nil
	})
	p = mustOpen(t, dirLog.path, dirLog.options(fsys, SyncAlways))
	require.NoError(t, p.Close())
	require.NoError(t, mem.Remove("/p/partition.json"))
	_, err := Open(dirLog.path, dirLog.options(fsys, SyncAlways))
	require.ErrorIs(t, err, fs.ErrPermission, "nobody has been here who could")
}
