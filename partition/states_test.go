package partition

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// Each fixture in testdata/states has the files that a crash or an edit has left, and these expected results:
//
//	then read          the records that a reader gets, without changing any file
//	then verify        the problems that Verify finds
//	then open          what Open reports, or why it refuses the log
//	then FILE          the content of each file that Open has changed
//	then verify again  the problems that remain, if any
//
// A second Open must report nothing, and the next append must get the next offset. -update records the results.
func TestStates(t *testing.T) {
	names, err := filepath.Glob(filepath.Join("testdata", "states", "*.txtar"))
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txtar"), func(t *testing.T) {
			about, files, want := readFixture(t, name)
			var got map[string]string
			synctest.Test(t, func(t *testing.T) { got = outcome(t, files) }) // verify waits, for a writer that may be at work
			if *update {
				writeFixture(t, name, about, files, got)
				return
			}
			for what, text := range got {
				got[what] = strings.ReplaceAll(text, filepath.FromSlash("p/"), "p/")
			}
			require.NotEmpty(t, about, "a fixture says what happened and what is promised")
			require.Equal(t, want, got)
		})
	}
}

func writeFixture(t *testing.T, name, about string, files, got map[string]string) {
	archive := &txtar.Archive{Comment: []byte(about)}
	add := func(name, content string) {
		archive.Files = append(archive.Files, txtar.File{Name: name, Data: []byte(content)})
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		add(file, showFile(file, files[file]))
	}
	for _, what := range []string{"read", "verify", "open"} {
		add("then "+what, got[what])
		delete(got, what)
	}
	for _, what := range slices.Sorted(maps.Keys(got)) {
		add("then "+what, got[what])
	}
	require.NoError(t, os.WriteFile(name, txtar.Format(archive), 0o644))
}

// logOf returns the path of a fixture's log. That is the plain file app.jsonl if the fixture has one, and otherwise the
// partition.
func logOf(files map[string]string) string {
	if _, plain := files["app.jsonl"]; plain {
		return "p/app.jsonl"
	}
	return "p"
}

// outcome reads, verifies, opens and appends to the log of a fixture, and returns the results by the names of their
// sections.
func outcome(t *testing.T, files map[string]string) map[string]string {
	fsys, log := vfstest.NewMem(), logOf(files)
	put(t, fsys, files)
	got := map[string]string{}
	got["read"] = readState(t, fsys, log)
	got["verify"] = verifyState(t, fsys, log)
	require.Equal(t, files, taken(t, fsys), "reading changes nothing")

	report, err := openState(fsys, log)
	got["open"] = report
	if err != nil {
		require.Equal(t, files, taken(t, fsys), "a log that is refused is not changed")
		again, err := openState(fsys, log)
		require.Error(t, err)
		require.Equal(t, report, again, "no lock is left")
		return got
	}
	after := taken(t, fsys)
	again, err := openState(fsys, log)
	require.NoError(t, err)
	require.Equal(t, after, taken(t, fsys), "a second opening changes nothing")
	require.Equal(t, lastLine(report), again, "a second opening reports nothing")
	for name, content := range files {
		if _, stays := after[name]; !stays {
			got[name] = gone(t, files, name, content)
		}
	}
	if log == "p" {
		require.True(t, storedID(t, fsys).Valid(), "a writer gives the log an ID")
		delete(after, filename.ID) // it is random
	}
	for name, content := range after {
		// The second verification checks the checksum file.
		if before, ok := files[name]; (!ok || before != content) && filename.Classify(name).Kind != filename.Checksums {
			got[name] = showFile(name, content)
		}
	}
	appendState(t, fsys, log, report)
	if found := verifyState(t, fsys, log); found != "" {
		got["verify again"] = found
	}
	return got
}

// gone returns a fixture's text for a file that Open has removed. It checks that the file was empty of records, or
// before the start of the log.
func gone(t *testing.T, files map[string]string, name, content string) string {
	file := filename.Classify(name)
	require.True(t, file.IsSegment(), "%s goes away", name)
	var meta segment.Meta
	if strings.Trim(content, "\x00") != "" {
		require.NoError(t, json.Unmarshal([]byte(files[filename.Partition]), &meta))
		require.Less(t, file.Base, meta.Start, "%s goes away", name)
	}
	return "removed\n"
}

// readState describes the bounds and records of a log up to the first error, and checks that reading changes nothing.
func readState(t *testing.T, fsys vfs.FS, log string) string {
	counted := vfstest.NewFault(fsys, nil)
	p, err := OpenReader(log, &Options{FS: counted, OnMismatch: reader.MismatchWarn})
	if err != nil {
		return fmt.Sprintf("refused: %v\n", err)
	}
	var b strings.Builder
	start, next := p.Bounds()
	fmt.Fprintf(&b, "bounds %d to %d\n", start, next)
	for rec, err := range p.Records(start) {
		if err != nil {
			fmt.Fprintf(&b, "error: %v\n", err)
			break
		}
		fmt.Fprintf(&b, "%d %s", rec.Offset, lineEnd(showRecords(string(rec.Data))))
	}
	require.NoError(t, p.Close())
	for _, op := range counted.Ops() {
		require.True(t, isReaderOp(op), "reading does %v", op)
	}
	return b.String()
}

// verifyState describes the problems that Verify finds. It omits their messages, whose wording may change.
func verifyState(t *testing.T, fsys vfs.FS, log string) string {
	p, err := OpenReader(log, &Options{FS: fsys})
	if err != nil {
		return fmt.Sprintf("refused: %v\n", err)
	}
	defer func() { require.NoError(t, p.Close()) }()
	var b strings.Builder
	for found, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		require.NotEmpty(t, found.Reason)
		fmt.Fprintf(&b, "%s: offset %d, %d records, position %d, %d bytes", found.Kind, found.Offset, found.Records, found.Position, found.Length)
		if found.Note {
			b.WriteString(" (a note)")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// openState opens and closes the log, and returns what that reported.
func openState(fsys vfs.FS, log string) (string, error) {
	p, err := Open(log, &Options{FS: fsys})
	if err != nil {
		return fmt.Sprintf("refused: %v\n", err), err
	}
	_, next := p.Bounds()
	lines := append(p.Recovery().Lines(), fmt.Sprintf("the next offset is %d\n", next))
	return strings.Join(lines, "\n"), p.Close()
}

func lastLine(report string) string {
	lines := strings.SplitAfter(strings.TrimSuffix(report, "\n"), "\n")
	return lines[len(lines)-1] + "\n"
}

// appendState checks that an append gets the next offset that report names, and leaves the readable records unchanged.
func appendState(t *testing.T, fsys vfs.FS, log, report string) {
	p, err := Open(log, &Options{FS: fsys, OnMismatch: reader.MismatchWarn})
	require.NoError(t, err)
	whole := allThere(t, p)
	var before []string
	if whole {
		before = records(t, p)
	}
	offset, err := p.Append([]byte(`"appended"`))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("the next offset is %d\n", offset), lastLine(report))
	if whole {
		require.Equal(t, append(before, `"appended"`), records(t, p))
	}
	data, err := p.Get(offset)
	require.NoError(t, err)
	require.Equal(t, `"appended"`, string(data))
	require.NoError(t, p.Close())
}

// allThere reports whether every record is readable. A log can accept appends although a sealed segment is damaged or
// missing.
func allThere(t *testing.T, p *Partition) bool {
	start, _ := p.Bounds()
	for _, err := range p.Records(start) {
		if err == nil {
			continue
		}
		_, away := errors.AsType[*SegmentAwayError](err)
		require.True(t, away || errors.Is(err, ErrIndexMismatch) || segment.Undecodable(err) != nil, "%v", err)
		return false
	}
	return true
}

// records returns all records of the log, and checks their offsets against its bounds.
func records(t *testing.T, p *Partition) []string {
	start, next := p.Bounds()
	out := read(t, p, start)
	require.Len(t, out, int(next-start))
	_, err := p.Reader(next).Next()
	require.True(t, errors.Is(err, io.EOF), "%v", err)
	return out
}

// Open either refuses a damaged log unchanged, or recovers it without losing durable records. Unlike FuzzOpen, this
// test draws nearly valid files: good lines among damaged ones, a few wrong index entries, and any durable watermark.
func TestOpenAnything(t *testing.T) {
	checkOnFalseClock(t, func(rt *rapid.T) {
		recs := drawRecords(rt)
		idx := drawIndex(rt, recs)
		meta := ""
		if rapid.IntRange(0, 9).Draw(rt, "partition.json") > 0 {
			meta = drawMeta(rt, recs)
		}
		rt.Logf("records %q\nindex %x\n%s", recs, idx, meta)
		open := trackOpened(rt)
		requireOpens(rt, open, dirLog, recs, idx, meta)
		requireOpens(rt, open, plainLog, recs, idx, "")
	})
}

// checkOnFalseClock runs rapid.Check on a fake clock, so that waiting takes no time.
func checkOnFalseClock(t *testing.T, property func(*rapid.T)) {
	synctest.Test(t, func(t *testing.T) { rapid.Check(noDeadline{t}, property) })
}

// noDeadline hides the deadline of a test from rapid, because it refers to the real clock.
type noDeadline struct{ rapid.TB }

func drawRecords(t *rapid.T) string {
	lines := rapid.SliceOfN(rapid.SampledFrom([]string{
		"{}\n", "[1]\n", `{"n":7}` + "\n", `"` + strings.Repeat("x", 100) + `"` + "\n", // good
		"\n", "{\n", "\x00\n", "\x00\x00\x00\x00\x00\x00\x00\x00", "[2", "\r\n", "\xef\xbb\xbf{}\n", "\xff\n", // not
	}), 0, 12).Draw(t, "lines")
	good := rapid.IntRange(0, len(lines)).Draw(t, "good")
	for i := range good {
		lines[i] = `{"n":1}` + "\n"
	}
	return strings.Join(lines, "")
}

func drawIndex(t *rapid.T, recs string) string {
	var entries []uint64
	for idx := newlineIndex(recs); len(idx) > 0; idx = idx[index.EntrySize:] {
		entries = append(entries, entryAt(idx))
	}
	right := slices.Clone(entries)
	for range rapid.IntRange(0, 4).Draw(t, "changes") {
		i := rapid.IntRange(0, len(entries)).Draw(t, "at")
		e := rapid.OneOf(
			rapid.Just(uint64(0)), rapid.SampledFrom(right), rapid.Uint64(),
			rapid.Uint64Range(0, uint64(len(recs)+10)),
		).Draw(t, "entry")
		switch {
		case i == len(entries), rapid.Bool().Draw(t, "insert"):
			entries = slices.Insert(entries, i, e)
		case rapid.Bool().Draw(t, "delete"):
			entries = slices.Delete(entries, i, i+1)
		default:
			entries[i] = e
		}
	}
	var idx []byte
	for _, e := range entries {
		idx = index.AppendEntry(idx, int64(e))
	}
	if rapid.IntRange(0, 3).Draw(t, "cut") == 0 {
		idx = idx[:rapid.IntRange(0, len(idx)).Draw(t, "size")]
	}
	return string(idx)
}

func drawMeta(t *rapid.T, recs string) string {
	m := segment.Meta{
		Format: 1, Sync: rapid.SampledFrom(segment.SyncNames[:]).Draw(t, "sync"),
		Validate: rapid.SampledFrom(segment.ValidateNames[:]).Draw(t, "validate"),
		Batch:    rapid.Int64Range(1, 200).Draw(t, "batch"),
	}
	m.Synced.Position = rapid.Int64Range(0, int64(len(recs)+1)).Draw(t, "synced")
	if end := strings.LastIndexByte(recs[:min(int(m.Synced.Position), len(recs))], '\n'); rapid.IntRange(0, 4).Draw(t, "anywhere") > 0 {
		m.Synced.Position = int64(end + 1)
	}
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// put returns a file system with a log whose files have the given content. An empty meta omits partition.json.
func (l crashLog) put(t anyT, recs, idx, meta string) *vfstest.Mem {
	fsys := vfstest.NewMem()
	write := func(name, content string) {
		f, err := fsys.Open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte(content), 0)
		require.NoError(t, errors.Join(err, f.Close()))
	}
	if !l.plain {
		require.NoError(t, fsys.Mkdir(l.path, 0o700))
		if meta != "" {
			write(path.Join(l.path, filename.Partition), meta)
		}
	}
	write(l.pair().Records, recs)
	write(l.pair().Index, idx)
	return fsys
}

// FuzzOpen passes arbitrary bytes as the records, the index and partition.json. Open must either refuse the log and
// change nothing, or keep the durable records, quarantine what it removes, and correct the index. A second Open must
// find nothing to do. Reads and Verify must not panic, and every record must be a whole line.
func FuzzOpen(f *testing.F) {
	const three = "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n"
	always := `{"format":1,"sync":"always","validate":"strict","batch":64,"start":0,"synced":{"base":0,"position":8}}`
	weak := strings.Replace(always, "always", "os", 1)
	idx := string(newlineIndex(three))
	f.Add(three, idx, always)
	f.Add(three, idx, "")
	f.Add(three+`{"n":`, idx, weak)
	f.Add(three+"\x00\x00\x00\n{}\n", idx, always)
	f.Add(three[:10]+"\x00\x00"+three[12:], idx, always)
	f.Add(three[:10]+"\x00\x00"+three[12:], idx, weak)
	f.Add(three, idx[:21], weak)
	f.Add(three, idx[:16]+strings.Repeat("\x00", 24), always)
	f.Add(three, idx[:16]+strings.Repeat("\xfe", 24), always)
	f.Add(three, idx[8:]+idx[:8], always)
	f.Add(three[:7], idx, weak)
	f.Add("", "", strings.Replace(weak, `"position":8`, `"position":0`, 1))
	f.Fuzz(func(t *testing.T, recs, idx, meta string) {
		// On a false clock, because Verify gives a writer time to catch up.
		synctest.Test(t, func(t *testing.T) { requireOpens(t, trackOpened(t), dirLog, recs, idx, meta) })
	})
}

// FuzzOpenPlain opens arbitrary bytes as a plain file and its index. Open must keep every byte of that file.
func FuzzOpenPlain(f *testing.F) {
	const lines = "\xef\xbb\xbf{}\r\n\n[1]\n\x00\n"
	f.Add(lines, string(newlineIndex(lines)))
	f.Add(lines+"[2", string(newlineIndex(lines))[:17])
	f.Add(lines, "")
	f.Add("", "\x00\x00\x00\x00\x00\x00\x00\x00")
	f.Add("x", strings.Repeat("\x01", 40))
	f.Add("\x00\x18\x00", strings.Repeat("\x01", 40))
	f.Fuzz(func(t *testing.T, recs, idx string) {
		// Open terminates the last line. If only that byte makes the file resemble another
		// format, the refusal comes after it was written.
		if format := detect(t, recs+"\n"); !strings.HasSuffix(recs, "\n") && !format.Plain() && format != detect(t, recs) {
			return
		}
		synctest.Test(t, func(t *testing.T) { requireOpens(t, trackOpened(t), plainLog, recs, idx, "") })
	})
}

func detect(t *testing.T, text string) frame.Format {
	format, err := frame.Detect(strings.NewReader(text), int64(len(text)))
	require.NoError(t, err)
	return format
}

func requireOpens(t anyT, open *opened, l crashLog, recs, idx, meta string) {
	fsys := l.put(t, recs, idx, meta)
	l.requireReadsLines(t, fsys, recs)
	l.verify(t, fsys)
	was := readDisk(t, fsys)
	p, err := open.open(l, fsys, SyncAlways)
	if err != nil {
		requireRefusal(t, err)
		require.Equal(t, was, readDisk(t, fsys), "refused: %v", err)
		return
	}
	now := readDisk(t, fsys)
	kept := now[l.pair().Records]
	what := func() string { return "" }
	if l.plain {
		l.requirePlainReport(t, recs, kept, p.Recovery(), what)
	} else {
		l.requireTorn(t, was, now, p.Recovery(), what)
		require.GreaterOrEqual(t, int64(len(kept)), naivePromise(t, recs, idx, meta))
	}
	require.Equal(t, newlineIndex(kept), []byte(now[l.pair().Index]))
	l.requireReadsLines(t, fsys, kept)
	l.verify(t, fsys)
	require.NoError(t, open.close(p))
	l.requireIdempotent(t, fsys)
}

// requireRefusal checks that err is one of the errors that describe what is wrong with a log's files.
func requireRefusal(t anyT, err error) {
	_, corrupt := errors.AsType[*CorruptError](err)
	_, away := errors.AsType[*SegmentAwayError](err)
	require.True(t, corrupt || away || errors.Is(err, ErrNewerFormat) || errors.Is(err, ErrForeignFormat), "%v", err)
}

func (l crashLog) requireIdempotent(t anyT, fsys vfs.FS) {
	closed := readDisk(t, fsys)
	p := mustOpen(t, l.path, l.options(fsys, SyncAlways))
	require.Equal(t, RecoveryReport{}, p.Recovery())
	require.NoError(t, p.Close())
	require.Equal(t, closed, readDisk(t, fsys))
}

// naivePromise returns how many bytes of the records count as durable. Those are the bytes up to the durable watermark.
// With SyncAlways, they also include the records of the valid prefix of the index, and all bytes before the last batch.
func naivePromise(t anyT, recs, idx, text string) int64 {
	if text == "" {
		return 0
	}
	var m segment.Meta
	require.NoError(t, json.Unmarshal([]byte(text), &m))
	promise := uint64(m.Synced.Position)
	if m.Sync != "always" {
		return int64(promise)
	}
	if m.Batch > 0 && int64(len(recs)) > m.Batch {
		promise = max(promise, uint64(int64(len(recs))-m.Batch))
	}
	last := uint64(0)
	for i := 0; len(idx) >= index.EntrySize; i++ {
		entry := entryAt([]byte(idx))
		idx = idx[index.EntrySize:]
		if i > 0 && entry <= last || i == 0 && entry != 0 || entry > uint64(len(recs)) || entry > 0 && recs[entry-1] != '\n' {
			break
		}
		last = entry
	}
	return int64(max(promise, last))
}

func entryAt(idx []byte) uint64 { return binary.BigEndian.Uint64(idx) }

// requireReadsLines checks that every record that any kind of read returns is a whole line of recs. Reads may also
// fail, or return nothing.
func (l crashLog) requireReadsLines(t anyT, fsys vfs.FS, recs string) {
	r, err := OpenReader(l.path, &Options{FS: fsys})
	if err != nil {
		return
	}
	defer r.Close()
	check := func(data []byte) {
		if !l.plain && strings.Contains(recs, "\x00"+string(data)+"\n") {
			return // A crash that zeroed the previous record may have zeroed its newline too.
		}
		line := "\n" + string(data)
		if l.plain && strings.HasSuffix("\n"+recs, line) {
			return // the last one may have no newline
		}
		require.Contains(t, "\n"+recs, line+"\n", "%q is not a line", data)
	}
	count := uint64(0)
	for rec, err := range r.Records(0) {
		if err != nil {
			break
		}
		check(rec.Data)
		count++
	}
	for rec, err := range r.Backward(count) {
		if err != nil {
			break
		}
		check(rec.Data)
	}
	for offset := range min(count, 50) + 3 {
		if data, err := r.Get(offset); err == nil {
			check(data)
		}
	}
}

// verify checks that Verify neither panics nor fails with an unexpected error. It ignores the problems that are found.
func (l crashLog) verify(t anyT, fsys vfs.FS) {
	r, err := OpenReader(l.path, &Options{FS: fsys})
	if err != nil {
		requireRefusal(t, err)
		return
	}
	for _, err := range r.Verify(context.Background()) {
		if err != nil {
			requireRefusal(t, err)
		}
	}
	require.NoError(t, r.Close())
}
