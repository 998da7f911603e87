package partition

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// machine compares a log with its model, which is the slice sent[:acked] of the session.
type machine struct{ *session }

// A log behaves like a slice under random appends, reads, reopenings in every sync mode, kills, power losses and manual
// edits.
func TestModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	checkOnFalseClock(t, func(rt *rapid.T) {
		open := trackOpened(rt)
		log := rapid.SampledFrom([]crashLog{dirLog, plainLog}).Draw(rt, "log")
		if log.plain {
			log.record = 1 << 20 // an edit makes lines of any length, and all of them stay
		}
		m := &machine{newSession(rt, open, log, drawMode(rt), 0)}
		rt.Repeat(map[string]func(*rapid.T){
			"append":    func(t *rapid.T) { m.append(1) },
			"batch":     func(t *rapid.T) { m.append(rapid.IntRange(0, 12).Draw(t, "n")) },
			"append at": func(t *rapid.T) { m.appendAt() },
			"refused":   m.refused,
			"get":       m.get,
			"records":   m.records,
			"range":     m.rangeOf,
			"backward":  m.backward,
			"follow":    m.follow,
			"sync":      func(t *rapid.T) { m.sync() },
			"wait":      func(t *rapid.T) { m.wait() },
			"reopen":    func(t *rapid.T) { m.reopen(drawMode(t)) },
			"kill":      func(t *rapid.T) { m.kill(drawMode(t)) },
			"power cut": m.powerCut,
			"edit":      m.edit,
			"":          m.check,
		})
		require.NoError(rt, open.close(m.p))
	})
}

func drawMode(t *rapid.T) SyncMode { return rapid.SampledFrom(syncModes).Draw(t, "sync") }

func (m *machine) want() []string { return m.sent[:m.acked] }

// check compares the bounds of the log with the model. It runs after every operation.
func (m *machine) check(t *rapid.T) {
	require.False(t, m.over)
	start, next := m.p.Bounds()
	require.Zero(t, start)
	require.Equal(t, uint64(m.acked), next)
	require.LessOrEqual(t, m.p.Durable(), next)
	require.GreaterOrEqual(t, int(m.p.Durable()), m.power)
}

func (m *machine) refused(t *rapid.T) {
	bad := rapid.SampledFrom([]string{"", "\n", "{", "nul", "{}\n{}", "\x00", `"` + "\xff" + `"`}).Draw(t, "bad")
	_, err := m.p.AppendBatch([][]byte{[]byte("{}"), []byte(bad)})
	_, refused := errors.AsType[*RecordError](err)
	require.True(t, refused, "%v", err)
}

func (m *machine) get(t *rapid.T) {
	at := rapid.IntRange(0, m.acked).Draw(t, "at")
	data, err := m.p.Get(uint64(at))
	if at == m.acked {
		_, out := errors.AsType[*RangeError](err)
		require.True(t, out, "%v", err)
		return
	}
	require.NoError(t, err)
	require.Equal(t, m.want()[at], string(data))
}

func (m *machine) records(t *rapid.T) {
	at := rapid.IntRange(0, m.acked).Draw(t, "from")
	requireLines(t, m.want()[at:], read(t, m.p, uint64(at)), m.what)
}

// rangeOf reads a random range, and stops the loop at its end.
func (m *machine) rangeOf(t *rapid.T) {
	at := rapid.IntRange(0, m.acked).Draw(t, "from")
	to := rapid.IntRange(at, m.acked).Draw(t, "to")
	var got []string
	for rec, err := range m.p.Records(uint64(at)) {
		if len(got) == to-at {
			break
		}
		require.NoError(t, err)
		got = append(got, string(rec.Data))
	}
	requireLines(t, m.want()[at:to], got, m.what)
}

func (m *machine) backward(t *rapid.T) {
	at := rapid.IntRange(0, m.acked).Draw(t, "before")
	var got []string
	for rec, err := range m.p.Backward(uint64(at)) {
		require.NoError(t, err)
		got = append(got, string(rec.Data))
	}
	slices.Reverse(got)
	requireLines(t, m.want()[:at], got, m.what)
}

var errEnough = errors.New("enough")

func (m *machine) follow(t *rapid.T) {
	at := rapid.IntRange(0, m.acked).Draw(t, "from")
	ctx, cancel := context.WithTimeoutCause(context.Background(), time.Second, errEnough)
	defer cancel()
	var got []string
	for rec, err := range m.p.Follow(ctx, uint64(at)) {
		if err != nil {
			require.ErrorIs(t, err, errEnough)
			break
		}
		got = append(got, string(rec.Data))
	}
	m.killed = m.acked // a second is over, so all is written
	requireLines(t, m.want()[at:], got, m.what)
}

func (m *machine) powerCut(t *rapid.T) {
	cfg := vfstest.CrashConfig{
		Data:  rapid.SampledFrom(dataLosses).Draw(t, "data"),
		Names: rapid.SampledFrom([]vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset}).Draw(t, "names"),
		Seed:  rapid.Uint64().Draw(t, "seed"),
	}
	m.end()
	m.resume(m.mem.Crash(cfg), m.owedAfterPowerLoss(), drawMode(t), 0)
}

// edit closes or kills the writer, changes the files at random, and checks how reads and the next Open handle that.
func (m *machine) edit(t *rapid.T) {
	if rapid.Bool().Draw(t, "closed") {
		require.NoError(t, m.opened.close(m.p))
	} else {
		after := m.mem.Kill()
		m.end()
		m.mem = after
	}
	old := m.triple(t)
	r, err := OpenReader(m.log.path, m.log.options(m.mem, SyncAlways))
	require.NoError(t, err)
	m.requireLinesOf(t, r, old.recs)
	name, change := drawEdit(t, m.log)
	now := change(t, old)
	m.put(t, old, now, rapid.Bool().Draw(t, "by rename"))
	m.requireLinesOf(t, r, old.recs, now.recs)
	require.NoError(t, r.Close())
	m.what = func() string { return name }
	m.openEdited(t, old, now)
}

// openEdited opens an edited log. If the edit has changed durable records, Open must fail or Verify must report it.
// After the durable records, recovery must keep the lines up to the first invalid one.
func (m *machine) openEdited(t *rapid.T, old, now triple) {
	promise := m.log.promise(t, old)
	touched := !strings.HasPrefix(now.recs, old.recs[:promise])
	noticed := m.problems(t) > 0 || differAt(old.recs, now.recs) < m.unchecked(t)
	was := readDisk(t, m.mem)
	p, err := m.opened.open(m.log, m.mem, drawMode(t))
	if err != nil {
		if !m.isForeign(err) {
			_, corrupt := errors.AsType[*CorruptError](err)
			require.True(t, corrupt, "%v", err)
			require.True(t, touched, "only what was never promised was edited: %v", err)
		}
		require.Equal(t, was, readDisk(t, m.mem), "refused, and nothing changed")
		m.undo(t, old)
		return
	}
	m.took(t, p, was)
	refused := m.readEdited(t)
	requireLines(t, strings.SplitAfter(m.log.personSees(t, now), "\n"), strings.SplitAfter(m.log.triple(t, m.mem).recs, "\n"), m.what)
	if refused || touched && !m.log.plain && !sameShape(old.recs[:promise], now.recs) {
		require.True(t, touched, "only what was never promised was edited, but a read fails")
		require.True(t, noticed, "what was promised is not as it was, and nothing tells")
		// Opening does not look that far back, but a later one may.
		require.NoError(t, m.opened.close(p))
		m.undo(t, old)
	}
}

// readEdited compares the records of an edited log with the model, and reports whether a read refuses some of them. An
// ordinary read must fail at the first block that does not match its checksum, or at the first NUL byte in a partition, and
// nowhere else.
func (m *machine) readEdited(t *rapid.T) (refused bool) {
	intact := uint64(m.acked)
	lenient := m.p.Log().View(context.Background(), reader.ViewOptions{OnMismatch: reader.MismatchWarn, Notify: func(n *reader.Notice) {
		if errors.Is(n.Err, segment.ErrChecksum) {
			intact = min(intact, n.From)
		}
	}})
	var got []string
	for rec, err := range lenient.Records(0) {
		require.NoError(t, err)
		got = append(got, string(rec.Data))
		if !m.log.plain && slices.Contains(rec.Data, 0) {
			intact = min(intact, rec.Offset)
		}
	}
	requireLines(t, m.want(), got, m.what)

	got = nil
	var failure error
	for rec, err := range m.p.Records(0) {
		failure = err
		if err == nil {
			got = append(got, string(rec.Data))
		}
	}
	refused = intact < uint64(m.acked)
	if refused {
		require.True(t, errors.Is(failure, segment.ErrChecksum) || errors.Is(failure, jsonl.ErrNUL), "%v", failure)
	} else {
		require.NoError(t, failure)
	}
	requireLines(t, m.want()[:intact], got, m.what)
	return refused
}

// isForeign reports whether err refuses a plain file for its format. An edit that joins
// the lines of a short file makes it concatenated JSON.
func (m *machine) isForeign(err error) bool {
	e, ok := errors.AsType[*foreign.Error](err)
	return ok && m.log.plain && e.Format.Kind == frame.Values
}

// unchecked returns the position up to which an unknown writer stored the records, so that they need not be JSON.
func (m *machine) unchecked(t *rapid.T) int64 {
	if m.log.plain {
		return 0
	}
	meta, _, err := segment.ReadMeta(m.mem, m.log.path)
	require.NoError(t, err)
	return meta.Unchecked.Position
}

// differAt returns the length of the common prefix of a and b.
func differAt(a, b string) int64 {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return int64(i)
		}
	}
	return int64(n)
}

// took checks the recovery of p, and makes its records the new state of the model.
func (m *machine) took(t *rapid.T, p *Partition, was disk) {
	lines := m.log.requireRecords(t, was, readDisk(t, m.mem), p.Recovery(), m.what)
	m.p, m.mode, m.point = p, p.opts.Sync, &crashPoint{}
	m.gen++
	m.sent, m.acked, m.power, m.killed = lines, len(lines), len(lines), len(lines)
}

// undo puts the files back and opens them.
func (m *machine) undo(t *rapid.T, old triple) {
	m.put(t, m.triple(t), old, true)
	was := readDisk(t, m.mem)
	p := m.opened.must(t, m.log, m.mem, drawMode(t), m.what)
	m.took(t, p, was)
	requireLines(t, m.want(), read(t, p, 0), m.what)
}

// problems returns the number of problems that Verify finds, without its notes.
func (m *machine) problems(t *rapid.T) (n int) {
	r, err := OpenReader(m.log.path, m.log.options(m.mem, SyncAlways))
	require.NoError(t, err)
	for problem, err := range r.Verify(context.Background()) {
		if !m.isForeign(err) {
			require.NoError(t, err)
		}
		if !problem.Note {
			n++
		}
	}
	require.NoError(t, r.Close())
	return n
}

// requireLinesOf checks that every record that any kind of read returns is a whole line of one of the texts in recs.
func (m *machine) requireLinesOf(t *rapid.T, r *Partition, recs ...string) {
	check := func(data []byte) {
		for _, file := range recs {
			line := "\n" + string(data)
			if strings.Contains("\n"+file, line+"\n") || m.log.plain && strings.HasSuffix("\n"+file, line) {
				return
			}
		}
		require.Fail(t, "not a line", "%q", data)
	}
	for rec, err := range r.Records(0) {
		if err != nil {
			break
		}
		check(rec.Data)
	}
	for offset := range uint64(m.acked + 2) {
		if data, err := r.Get(offset); err == nil {
			check(data)
		}
	}
	for rec, err := range r.Backward(uint64(m.acked)) {
		if err != nil {
			break
		}
		check(rec.Data)
	}
}

// triple is the content of a log's records file, index and partition.json.
type triple struct {
	recs, idx, meta string
	noIdx, noMeta   bool
}

func (l crashLog) triple(t anyT, fsys vfs.FS) triple {
	d := readDisk(t, fsys)
	idx, hasIdx := d[l.pair().Index]
	meta, hasMeta := d[l.metaPath()]
	return triple{recs: d[l.pair().Records], idx: idx, meta: meta, noIdx: !hasIdx, noMeta: !hasMeta}
}

func (m *machine) triple(t anyT) triple { return m.log.triple(t, m.mem) }

func (l crashLog) metaPath() string { return filepath.Join(l.path, filename.Partition) }

// put writes the files that differ between old and now, either in place or by a rename, as most editors do.
func (m *machine) put(t anyT, old, now triple, byRename bool) {
	write := func(name, old, now string, gone bool) {
		if gone {
			require.NoError(t, m.mem.Remove(name))
			return
		}
		if old == now {
			return
		}
		temp := name
		if byRename {
			temp = name + ".swp"
		}
		f, err := m.mem.Open(temp, os.O_RDWR|os.O_CREATE, 0o600)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte(now), 0)
		require.NoError(t, errors.Join(err, f.Truncate(int64(len(now))), f.Sync(), f.Close()))
		if byRename {
			require.NoError(t, m.mem.Rename(temp, name))
		}
	}
	write(m.log.pair().Records, old.recs, now.recs, false)
	write(m.log.pair().Index, old.idx, now.idx, now.noIdx && !old.noIdx)
	write(m.log.metaPath(), old.meta, now.meta, now.noMeta && !old.noMeta)
}

// handEdit changes files as a person, a tool or a broken disk does.
type handEdit struct {
	name string
	do   func(*rapid.T, triple) triple
}

func drawEdit(t *rapid.T, l crashLog) (string, func(*rapid.T, triple) triple) {
	edits := slices.Concat(recordEdits, indexEdits)
	if !l.plain {
		edits = append(edits, handEdit{"partition.json removed", func(_ *rapid.T, f triple) triple { f.meta, f.noMeta = "", true; return f }})
	}
	e := rapid.SampledFrom(edits).Draw(t, "edit")
	return e.name, e.do
}

// onRecords returns an edit that applies do to the records file.
func onRecords(do func(*rapid.T, string) string) func(*rapid.T, triple) triple {
	return func(t *rapid.T, f triple) triple { f.recs = do(t, f.recs); return f }
}

// onLine returns an edit that applies do to one random line, including its newline.
func onLine(do func(line string) string) func(*rapid.T, triple) triple {
	return onRecords(func(t *rapid.T, recs string) string {
		lines := strings.SplitAfter(recs, "\n")
		i := rapid.IntRange(0, len(lines)-1).Draw(t, "line")
		lines[i] = do(lines[i])
		return strings.Join(lines, "")
	})
}

func appended(tail string) func(*rapid.T, triple) triple {
	return onRecords(func(_ *rapid.T, recs string) string { return recs + tail })
}

var recordEdits = []handEdit{
	{"line added", appended("{\"by\":\"hand\"}\n")},
	{"line added without newline", appended(`{"by":"hand"}`)},
	{"line added that is no JSON", appended("by hand\n")},
	{"lines added around one that is none", appended("{}\n\x00\n{}\n")},
	{"torn tail", appended(`{"n":1`)},
	{"NUL tail", appended(strings.Repeat("\x00", 600))},
	{"line deleted", onLine(func(string) string { return "" })},
	{"line edited, equal length", onLine(func(line string) string { return strings.Replace(line, "gen", "neg", 1) })},
	{"line edited, shorter", onLine(func(line string) string { return strings.Replace(line, "pad", "p", 1) })},
	{"line edited, longer", onLine(func(line string) string { return strings.Replace(line, "pad", "padding", 1) })},
	{"line edited, no JSON any more", onLine(func(line string) string { return strings.Replace(line, "}", "]", 1) })},
	{"line split", onLine(func(line string) string { return strings.Replace(line, ",", "\n", 1) })},
	{"lines joined", onRecords(func(_ *rapid.T, recs string) string { return strings.Replace(recs, "\n", " ", 1) })},
	{"line inserted", onLine(func(line string) string { return "{\"by\":\"hand\"}\n" + line })},
	{"CRLF", onRecords(func(_ *rapid.T, recs string) string { return strings.ReplaceAll(recs, "\n", "\r\n") })},
	{"byte order mark", onRecords(func(_ *rapid.T, recs string) string { return "\xef\xbb\xbf" + recs })},
	{"last newline removed", onRecords(func(_ *rapid.T, recs string) string { return strings.TrimSuffix(recs, "\n") })},
	{"NUL hole", onRecords(func(t *rapid.T, recs string) string {
		from := rapid.IntRange(0, len(recs)).Draw(t, "from")
		to := rapid.IntRange(from, min(from+700, len(recs))).Draw(t, "to")
		return recs[:from] + strings.Repeat("\x00", to-from) + recs[to:]
	})},
	{"emptied", onRecords(func(*rapid.T, string) string { return "" })},
	{"cut", onRecords(func(t *rapid.T, recs string) string { return recs[:rapid.IntRange(0, len(recs)).Draw(t, "size")] })},
}

// onIndex returns an edit that applies do to the index.
func onIndex(do func(*rapid.T, string) string) func(*rapid.T, triple) triple {
	return func(t *rapid.T, f triple) triple { f.idx = do(t, f.idx); return f }
}

var indexEdits = []handEdit{
	{"index removed", func(_ *rapid.T, f triple) triple { f.idx, f.noIdx = "", true; return f }},
	{"index cut", onIndex(func(t *rapid.T, idx string) string { return idx[:rapid.IntRange(0, len(idx)).Draw(t, "size")] })},
	{"index with a zero tail", onIndex(func(t *rapid.T, idx string) string {
		return idx + strings.Repeat("\x00", index.EntrySize*rapid.IntRange(1, 80).Draw(t, "zeros"))
	})},
	{"index that ends in zeros", onIndex(func(t *rapid.T, idx string) string {
		zeros := rapid.IntRange(0, len(idx)).Draw(t, "zeros")
		return idx[:len(idx)-zeros] + strings.Repeat("\x00", zeros)
	})},
	{"index that ends in garbage", onIndex(func(t *rapid.T, idx string) string {
		return idx + string(rapid.SliceOfN(rapid.Byte(), 1, 100).Draw(t, "garbage"))
	})},
	{"index with another entry", onIndex(func(t *rapid.T, idx string) string {
		if len(idx) < index.EntrySize {
			return idx
		}
		b := []byte(idx)
		at := index.EntrySize * rapid.IntRange(0, len(idx)/index.EntrySize-1).Draw(t, "at")
		copy(b[at:], index.AppendEntry(nil, rapid.Int64Range(0, int64(len(idx)*100)).Draw(t, "entry")))
		return string(b)
	})},
	{"index of another file", onIndex(func(_ *rapid.T, idx string) string {
		// With more entries than before, recovery would rightly report lost records.
		return string(newlineIndex(strings.Repeat("12345\n", max(len(idx)/8-1, 0))))
	})},
}

// promise returns how many bytes of the records in f count as durable, so that recovery must not remove them.
func (l crashLog) promise(t anyT, f triple) int64 {
	if l.plain {
		return 0
	}
	return naivePromise(t, f.recs, f.idx, f.meta)
}

// sameShape reports whether an edit has kept the length of every line of old, and has left valid JSON. Only checksums
// can detect such an edit.
func sameShape(old, now string) bool {
	if len(now) < len(old) {
		return false
	}
	now = now[:len(old)]
	for i := range len(old) {
		if (old[i] == '\n') != (now[i] == '\n') {
			return false
		}
	}
	for line := range strings.Lines(now) {
		if jsonl.CheckStrict([]byte(strings.TrimSuffix(line, "\n")), crashBatch-1) != nil {
			return false
		}
	}
	return true
}

// personSees returns the records that a successful recovery must keep. In a plain file, those are all lines. In a
// partition, they are the durable records and the valid lines after them.
func (l crashLog) personSees(t anyT, f triple) string {
	if l.plain {
		if f.recs != "" && !strings.HasSuffix(f.recs, "\n") {
			return f.recs + "\n"
		}
		return f.recs
	}
	// The durable bytes may end inside a line, so start from the beginning of that line.
	kept := int64(strings.LastIndexByte(f.recs[:l.promise(t, f)], '\n') + 1)
	for line := range strings.Lines(f.recs[kept:]) {
		rec, whole := strings.CutSuffix(line, "\n")
		if !whole || strings.Contains(rec, "\x00") || !f.noMeta && jsonl.CheckStrict([]byte(rec), crashBatch-1) != nil {
			break
		}
		kept += int64(len(line))
	}
	return f.recs[:kept]
}
