package partition

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

func TestMain(m *testing.M) {
	if os.Getenv("JLQ_HOLD") != "" {
		hold(os.Getenv("JLQ_HOLD"))
	}
	if os.Getenv("JLQ_STREAM") != "" {
		streamForever(os.Getenv("JLQ_STREAM"))
	}
	if os.Getenv("JLQ_APPEND") != "" {
		appendForever(os.Getenv("JLQ_APPEND"))
	}
	if os.Getenv("JLQ_SHARED") != "" {
		appendShared(os.Getenv("JLQ_SHARED"))
	}
	// Crash tests create thousands of small file systems. With the default settings, the garbage
	// collector runs after every 4 MiB, and takes a third of their time.
	debug.SetGCPercent(800)
	goleak.VerifyTestMain(m)
}

// anyT is what the tests of package testing and of rapid have in common.
type anyT interface {
	rapid.TB
	Cleanup(func())
}

var syncModes = []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered}

// concurrentCases samples one case of a concurrency test. The race detector gets
// all of them, because each case has its own synchronization.
func concurrentCases[T any](t *testing.T, cases []T) []T {
	if testplan.Race {
		return cases
	}
	return testplan.Sample(t, cases, 1, 1)
}

// mustOpen opens a log for writing. At the default level nothing is synced, unless opts names a file system.
func mustOpen(t anyT, path string, opts *Options) *Partition {
	t.Helper()
	o := *cmp.Or(opts, &Options{})
	o.FS = cmp.Or(o.FS, nosync.BelowCI())
	p, err := Open(path, &o)
	require.NoError(t, err)
	return p
}

// read returns the records from offset from on.
func read(t anyT, p *Partition, from uint64) []string {
	t.Helper()
	var out []string
	for rec, err := range p.Records(from) {
		require.NoError(t, err)
		require.Equal(t, from+uint64(len(out)), rec.Offset)
		out = append(out, string(rec.Data))
	}
	return out
}

func line(n int) []byte { return fmt.Appendf(nil, `{"n":%d}`, n) }

func appendOne(t testing.TB, p *Partition, n int) {
	t.Helper()
	offset, err := p.Append(line(n))
	require.NoError(t, err)
	require.Equal(t, uint64(n), offset)
}

// appendLines appends line(from) to line(to-1), one by one.
func appendLines(t testing.TB, p *Partition, from, to int) {
	t.Helper()
	for n := from; n < to; n++ {
		offset, err := p.Append(line(n))
		require.NoError(t, err)
		require.EqualValues(t, n, offset)
	}
}

func appendRecord(p *Partition) error {
	_, err := p.Append([]byte("1"))
	return err
}

// requireNumbered checks that the log holds line(0) to line(n-1), by scans in both directions and by Get.
func requireNumbered(t testing.TB, p *Partition, n int) {
	t.Helper()
	at := 0
	for rec, err := range p.Records(0) {
		require.NoError(t, err)
		require.Equal(t, uint64(at), rec.Offset)
		require.Equal(t, string(line(at)), string(rec.Data))
		at++
	}
	require.Equal(t, n, at)
	for rec, err := range p.Backward(uint64(n)) {
		require.NoError(t, err)
		at--
		require.Equal(t, uint64(at), rec.Offset)
		require.Equal(t, string(line(at)), string(rec.Data))
	}
	require.Zero(t, at)
	for i := range n {
		data, err := p.Get(uint64(i))
		require.NoError(t, err)
		require.Equal(t, string(line(i)), string(data))
	}
	start, next := p.Bounds()
	require.Zero(t, start)
	require.Equal(t, uint64(n), next)
}

// rollDisk returns an empty file system in memory, which a test can crash.
func rollDisk() *vfstest.Mem { return vfstest.NewMem() }

// bases returns the first offset of each segment of a partition.
func bases(t testing.TB, fsys vfs.FS, dir string) (out []uint64) {
	t.Helper()
	pairs, err := segment.LocalLog{Path: dir}.Segments(fsys).Pairs()
	require.NoError(t, err)
	for _, p := range pairs {
		out = append(out, p.Base)
	}
	return out
}

// basesOf returns the first offsets in the names of the files in "p" that have the extension ext.
func basesOf(t testing.TB, fsys vfs.FS, ext string) (found []string) {
	names, err := fsys.List("p")
	require.NoError(t, err)
	for _, name := range names {
		if base, ok := strings.CutSuffix(name, ext); ok {
			found = append(found, strings.TrimLeft(base[:len(base)-1], "0")+base[len(base)-1:])
		}
	}
	return found
}

func segmentsOf(t testing.TB, fsys vfs.FS) []segment.Pair {
	t.Helper()
	pairs, err := segment.LocalLog{Path: "p"}.Segments(fsys).Pairs()
	require.NoError(t, err)
	return pairs
}

// manySegments writes a log of n segments of one record each.
func manySegments(t testing.TB, fsys vfs.FS, dir string, n int) {
	t.Helper()
	require.NoError(t, fsys.Mkdir(dir, 0o700))
	var end int64
	for base := range n {
		line := fmt.Appendf(nil, "{\"n\":%d}\n", base)
		end = int64(len(line))
		pair := segment.PairAt(dir, uint64(base))
		writeNew(t, fsys, pair.Records, line)
		writeNew(t, fsys, pair.Index, index.AppendEntry(index.AppendEntry(nil, 0), end))
	}
	m := segment.Meta{Sync: "always", Validate: "strict", Batch: 16<<20 + 1, Synced: segment.Boundary{Base: uint64(n - 1), Position: end}}
	require.NoError(t, segment.WriteMeta(fsys, dir, m, 0o600))
	require.NoError(t, position.WriteID(fsys, dir, position.NewID(), 0o600))
}

func readFile(t testing.TB, elem ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	require.NoError(t, err)
	return string(data)
}

func writeFile(t testing.TB, path, content string) string {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func writeNew(t testing.TB, fsys vfs.FS, name string, data []byte) {
	f, err := fsys.Open(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, err = f.Write(data)
	}
	if err != nil || f.Close() != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func fileText(t *testing.T, fsys vfs.FS, name string) string {
	t.Helper()
	data, err := vfs.ReadFile(fsys, name, 1<<30)
	require.NoError(t, err)
	return string(data)
}

// saveInPlace rewrites a file as vim does with backupcopy=yes.
func saveInPlace(t *testing.T, fsys vfs.FS, name, text string) {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(0))
	_, err = f.WriteAt([]byte(text), 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// doBehind returns a view of mem that calls do once. It waits for an operation that satisfies after, and then calls do
// before the next one that satisfies when.
func doBehind(mem *vfstest.Mem, after, when func(op vfstest.Op) bool, do func(mem *vfstest.Mem)) *vfstest.Fault {
	armed, done := false, false
	return vfstest.NewFault(mem, func(op vfstest.Op) error {
		if armed && !done && when(op) {
			done = true
			do(mem)
		}
		armed = armed || after(op)
		return nil
	})
}

func opIs(kind vfstest.OpKind, path string) func(vfstest.Op) bool {
	return func(op vfstest.Op) bool { return op.Kind == kind && op.Path == path }
}

// A fixture shows the bytes of a log's files so that people can read them.
// In a records file ⏎ is a newline and the line breaks mean nothing, ␀ is a
// NUL and ␀×40 forty of them, ␍ a carriage return, ⟨bom⟩ a byte order mark and
// ⟨ff⟩ the byte 0xff. An index is its entries as numbers, 0×40 forty zeros,
// and +0000 two bytes behind the last whole entry.

const bomBytes = "\ufeff"

// showFile returns the content of a file in the readable notation of the fixtures.
func showFile(name, content string) string {
	if strings.HasSuffix(name, ".index") {
		return showIndex(content)
	}
	if strings.HasSuffix(name, ".json") {
		return strings.ReplaceAll(content, "\x00", "␀")
	}
	return showRecords(content)
}

func showRecords(content string) string {
	var b strings.Builder
	for i := 0; i < len(content); {
		rest := content[i:]
		if nuls := len(rest) - len(strings.TrimLeft(rest, "\x00")); nuls > 0 {
			b.WriteString("␀" + times(nuls))
			i += nuls
			continue
		}
		if strings.HasPrefix(rest, bomBytes) {
			b.WriteString("⟨bom⟩")
			i += len(bomBytes)
			continue
		}
		switch c := content[i]; {
		case c == '\n':
			b.WriteString("⏎\n")
		case c == '\r':
			b.WriteString("␍")
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, "⟨%02x⟩", c)
		default:
			b.WriteByte(c)
		}
		i++
	}
	return lineEnd(b.String())
}

func times(n int) string {
	if n == 1 {
		return ""
	}
	return fmt.Sprintf("×%d", n)
}

func lineEnd(s string) string {
	if s == "" || strings.HasSuffix(s, "\n") {
		return s
	}
	return s + "\n"
}

func showIndex(content string) string {
	var words []string
	whole := len(content) / index.EntrySize * index.EntrySize
	for i := 0; i < whole; {
		n := 1
		for i > 0 && i+(n+1)*8 <= whole && content[i:i+n*8+8] == strings.Repeat("\x00", n*8+8) {
			n++
		}
		words = append(words, fmt.Sprint(beUint64(content[i:]))+times(n))
		i += n * index.EntrySize
	}
	if whole < len(content) {
		words = append(words, fmt.Sprintf("+%x", content[whole:]))
	}
	return lineEnd(strings.Join(words, " "))
}

func beUint64(s string) (v uint64) {
	for i := range index.EntrySize {
		v = v<<8 | uint64(s[i])
	}
	return v
}

// parseFile is the inverse of showFile.
func parseFile(t testing.TB, name, shown string) string {
	if strings.HasSuffix(name, ".index") {
		return parseIndex(t, shown)
	}
	if strings.HasSuffix(name, ".json") {
		return strings.ReplaceAll(shown, "␀", "\x00")
	}
	return parseRecords(t, shown)
}

var (
	nulRun  = regexp.MustCompile(`␀×(\d+)`)
	hexByte = regexp.MustCompile(`⟨([0-9a-f]{2})⟩`)
	marks   = strings.NewReplacer("\n", "", "⏎", "\n", "␍", "\r", "␀", "\x00", "⟨bom⟩", bomBytes)
)

func parseRecords(t testing.TB, shown string) string {
	shown = nulRun.ReplaceAllStringFunc(shown, func(s string) string {
		n, err := strconv.Atoi(nulRun.FindStringSubmatch(s)[1])
		require.NoError(t, err)
		return strings.Repeat("␀", n)
	})
	return hexByte.ReplaceAllStringFunc(marks.Replace(shown), func(s string) string {
		v, err := strconv.ParseUint(hexByte.FindStringSubmatch(s)[1], 16, 8)
		require.NoError(t, err)
		return string([]byte{byte(v)})
	})
}

func parseIndex(t testing.TB, shown string) string {
	var b []byte
	for word := range strings.FieldsSeq(shown) {
		if rest, ok := strings.CutPrefix(word, "+"); ok {
			var partial []byte
			_, err := fmt.Sscanf(rest, "%x", &partial)
			require.NoError(t, err)
			b = append(b, partial...)
			continue
		}
		number, count, repeated := strings.Cut(word, "×")
		n := 1
		if repeated {
			var err error
			n, err = strconv.Atoi(count)
			require.NoError(t, err)
		}
		v, err := strconv.ParseUint(number, 10, 64)
		require.NoError(t, err)
		for range n {
			b = index.AppendEntry(b, int64(v))
		}
	}
	return string(b)
}

// The notation of the fixtures preserves every byte of a file.
func TestFixture(t *testing.T) {
	for name, content := range map[string]string{
		"a.jsonl": bomBytes + "{}\r\n\x00\n" + strings.Repeat("\x00", 40) + "é\xff\n\n{",
		"a.index": "\x00\x00\x00\x00\x00\x00\x00\x00" + strings.Repeat("\x00", 24) + "\x80\x00\x00\x00\x00\x00\x00\x01\x00\x07",
		"a.json":  "{\"format\":1}\n\x00",
		"b.index": "\x00",
		"b.jsonl": "",
	} {
		require.Equal(t, content, parseFile(t, name, showFile(name, content)), name)
	}
	require.Equal(t, "⟨bom⟩{}␍⏎\n␀⏎\n", showFile("x.jsonl", bomBytes+"{}\r\n\x00\n"))
	require.Equal(t, "0 8 0×3 +0007\n", showFile("x.index", parseFile(t, "x.index", "0 8 0×3 +0007\n")))
}

// readFixture reads a fixture and returns its files and its outcome, the
// sections whose names begin with "then ".
func readFixture(t testing.TB, name string) (about string, files, then map[string]string) {
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	files, then = map[string]string{}, map[string]string{}
	archive := txtar.Parse(data)
	for _, f := range archive.Files {
		if what, ok := strings.CutPrefix(f.Name, "then "); ok {
			then[what] = string(f.Data)
		} else {
			files[f.Name] = parseFile(t, f.Name, string(f.Data))
		}
	}
	return string(archive.Comment), files, then
}

// put writes the files of a fixture into the directory p.
func put(t testing.TB, fsys vfs.FS, files map[string]string) {
	require.NoError(t, fsys.Mkdir("p", 0o700))
	for name, content := range files {
		require.NoError(t, vfs.ReplaceFile(fsys, path.Join("p", name), []byte(content), 0o600))
	}
	require.NoError(t, fsys.SyncDir("."))
}

// taken returns the content of each file in the directory "p", by name.
func taken(t testing.TB, fsys vfs.FS) map[string]string {
	names, err := fsys.List("p")
	require.NoError(t, err)
	files := map[string]string{}
	for _, name := range names {
		data, err := vfs.ReadFile(fsys, path.Join("p", name), 1<<30)
		require.NoError(t, err)
		files[name] = string(data)
	}
	return files
}

// isReaderOp reports whether a reader may do op. It syncs the lines that a crash has left after the index.
func isReaderOp(op vfstest.Op) bool {
	return op.Kind == vfstest.OpOpen || op.Kind == vfstest.OpSync || !op.Kind.Changes() && op.Kind != vfstest.OpLock
}
