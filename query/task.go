package query

import (
	"bytes"
	"context"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/reader"
)

// task holds the results of scanning consecutive blocks of one input. A worker fills it, and the
// query's goroutine then turns its entries into rows. Tasks are reused.
type task struct {
	run     *run
	in      *input
	data    []byte // the concatenated text of all entries
	used    int    // how much of data belongs to entries; the rest is for the next one
	entries []entry
	passed  int          // how many entries have become rows
	partial partial      // the summary of the matches, if the query is an aggregate
	format  Formatter    // formats the matches; nil until the caller provides a Formatter
	notes   filter.Notes // the data for the filter's warnings
	sieve   *sieve       // reads the keys of Query.Sort; created on first use
	values  *valueReader // reads the field of Query.Related; created on first use
	latest  *valueReader // reads the field of Query.Latest; created on first use
	runner  *jq.Runner   // runs Query.JQ; created on first use
	// jqEnded means that the worker has stopped running Query.JQ in this task. A later stage of the query runs it on the
	// remaining matches.
	jqEnded  bool
	patterns grep.Evidence // the data for the warnings about Query.Grep
	matches  uint64
	scanned  int64 // the number of bytes that were read
	err      error // the error that ended the read, after the last entry

	// backward is set if the blocks are added last first. The entries are then in that order too, and reached is the
	// first line of the block that was added last.
	backward bool
	reached  place
	placed   bool // the positions of the entries are those in the log's file

	// In a merge, key is the latest timestamp of the task so far, or the earliest in a backward scan.
	key     time.Time
	undated *undated // shared by the tasks of a scan; nil if it dates every line

	// block is the block that is being scanned, and rec is its current record. Offsets are computed on
	// demand by counting newlines: the line that holds block[counted] has the offset rec.ID.Offset.
	block   []byte
	counted int
	rec     Record
	valid   bool // the matches in block are valid JSON

	unchecked bool // the matches are not validated yet; reading their sort key or field does that

	// position is the byte at which block starts, or 0 if that is unknown. origins holds the names and times that line
	// prefixes or wrappers, such as Docker's, give to the remaining lines of block.
	position   int64
	origins    lineOrigins
	lineOrigin *jsonl.Origin // the element of origins from which rec.Origin was made, or nil
}

// entry is a row in compact form, whose text is in task.data. Fields without a comment mean the same
// as in a row.
type entry struct {
	kind          rowKind
	valid         bool
	sortKey       uint32 // the length of the sort key, which follows the record's text
	start, end    int    // where the entry's text is in task.data
	position      int64
	offset, count uint64
	jq            jqOutcome
	key           time.Time
	err           error
	lineOrigin    *jsonl.Origin // the name and time from a line prefix or a wrapper such as Docker's, or nil
}

// emit passes on the entries of t as rows, reusing out. It fails if the query is canceled, but does not report t.err.
func (t *task) emit(out *row, emit func(*row) error) error {
	t.begin(out)
	for t.next(out) {
		if err := emit(out); err != nil {
			return err
		}
	}
	return context.Cause(t.in.ctx)
}

// begin reports what the scan has noted, and prepares out for [task.next].
func (t *task) begin(out *row) {
	in := t.in
	in.run.notices.notify(Event{Kind: Scanned, Bytes: t.scanned})
	in.run.observe(in.member, &t.notes)
	if in.run.form.countOnly && t.full() {
		t.patterns.Missed = 0 // More matches would not change a count that has reached its limit.
	}
	in.run.observePatterns(in.member, t.patterns)
	*out = row{Record: Record{ID: in.id, Source: in.member}, partial: t.partial}
}

// next turns the next entry of t into the row out, and reports the warnings before it. It returns false after the last
// entry, or if the query is canceled.
func (t *task) next(out *row) bool {
	in := t.in
	for t.passed < len(t.entries) && in.ctx.Err() == nil {
		if t.passed > 0 && t.entries[t.passed-1].count > 0 {
			out.partial = nil // The summary covers the whole task, so only the first row with a count may carry it.
		}
		e := &t.entries[t.passed]
		t.passed++
		if w, ok := e.err.(warnings); ok {
			w.report(in)
			continue
		}
		out.Data, out.ID.Offset = t.data[e.start:e.end:e.end], e.offset
		if n := len(out.Data) - int(e.sortKey); e.sortKey > 0 {
			out.Data, out.sortKey = out.Data[:n:n], out.Data[n:]
		}
		out.kind, out.count, out.key, out.err = e.kind, e.count, e.key, e.err
		out.Origin, out.jq = originOf(e.lineOrigin, in.name), e.jq
		out.valid, out.Position = e.valid, -1
		if t.placed {
			out.Position = e.position
		}
		return true
	}
	return false
}

// reset empties t for a scan of the given input. It keeps the buffers and readers for reuse.
func (t *task) reset(in *input) {
	*t = task{run: in.run, in: in, backward: t.backward, undated: t.undated, sieve: t.sieve, values: t.values, latest: t.latest, runner: t.runner, data: t.data[:0], entries: t.entries[:0], partial: t.partial, format: t.format, rec: Record{ID: in.id, Position: -1, Source: in.member}}
	if t.partial != nil {
		t.partial.Reset()
	} else if t.run.bulk && t.run.form.newPartial != nil {
		t.partial = t.run.form.newPartial()
	}
	t.setOrigin(nil)
}

// setOrigin sets Record.Origin for the next records. lineOrigin is the name and time that a prefix of the line or a
// wrapper, such as Docker's, gives them. It is nil if they have neither.
func (t *task) setOrigin(lineOrigin *jsonl.Origin) {
	t.lineOrigin, t.rec.Origin = lineOrigin, originOf(lineOrigin, t.in.name)
	setOrigin(t.partial, &t.rec)
}

// seekOrigin sets t.rec.Origin, the name and time of a record's source, for the line that starts at t.block[start].
func (t *task) seekOrigin(start int) {
	if len(t.origins) > 0 || t.lineOrigin != nil {
		t.setOrigin(t.origins.at(t.position + int64(start)))
	}
}

// full reports whether t needs no more entries, because those that it has will end the query: they include an error that
// stops it, or as many matches as it asks for.
func (t *task) full() bool {
	r := t.run
	if r.merged || r.Follow || t.backward {
		return false // A merge or a follower may drop entries, and a backward scan needs the last ones of a block.
	}
	if r.OnBad == Fail && len(t.entries) > 0 && t.entries[len(t.entries)-1].err != nil {
		_, warns := t.entries[len(t.entries)-1].err.(warnings)
		return !warns
	}
	return t.matches >= r.first && r.Step <= 1 && r.Context == nil && r.JQ == nil && r.sorter == nil
}

// size returns about how many bytes the entries of t take.
func (t *task) size() int {
	const entryBytes = 128
	return len(t.data) + entryBytes*len(t.entries)
}

// addProgress adds an entry that only tells a merge what time the input has reached. The other inputs then proceed to
// that time before the next result, warning or error of this one.
func (t *task) addProgress() { t.push(entry{kind: excluded, offset: reader.UnknownOffset}) }

// addWarnings adds an entry that reports w, unless that is empty.
func (t *task) addWarnings(w warnings) {
	if len(w) > 0 {
		t.addProgress()
		t.push(entry{kind: excluded, err: w})
	}
}

// addChunk is add for a block whose position may be known.
func (t *task) addChunk(c chunk) {
	t.origins, t.position, t.placed = c.origins, max(c.position, 0), c.position >= 0
	t.add(c.Lines)
	t.reached = place{c.First, c.position}
}

// addLastLine adds an entry that is no result, for the last line of c, which t has scanned. A cursor thus moves past the
// records that do not match.
func (t *task) addLastLine(c chunk) {
	_, last := c.cut(bytes.LastIndexByte(c.Data[:len(c.Data)-1], '\n')+1, c.Count-1)
	rec := last.take()
	t.data = append(t.data, rec.Data...)
	t.push(entry{kind: excluded, offset: rec.Offset, position: rec.Position})
}

// add scans one block and adds its results to t. If the query has only a filter or only a grep, the filter or grep
// searches the block as a whole, which is much faster than visiting each line.
func (t *task) add(lines reader.Lines) {
	if t.full() {
		return // A summary must not include the records after an error.
	}
	if lines.Large != nil {
		t.push(entry{kind: excluded, offset: lines.First, err: oversized{*lines.Large}})
		return
	}
	r, block := t.run, terminated(lines.Data)
	t.block, t.counted, t.rec.ID.Offset = block, 0, lines.First
	t.valid, t.unchecked = lines.Valid || r.Filter != nil, false
	t.scanned += int64(len(block))
	// Look for records that are wrapped in another format, such as Docker's, in order to warn of them. Skip a block
	// that is scanned to fill the cache of counts (notes.Complete). If the check still needs lines, the query scans
	// that block again without the cache.
	if !t.notes.Complete {
		r.envelopes[t.rec.Source].stored(block)
	}
	if r.bulk && r.form.format != nil && t.format == nil {
		t.format = r.form.format()
	}
	before := t.matches
	defer func() { t.patterns.Add(r.examinePatterns(block, t.in.name, t.matches > before)) }()
	defer t.arrange(lines, len(t.entries), t.origins)
	// In a merge, any record can be the context of a match in another log.
	needsAll := r.Context != nil && (r.merged || r.bad.skipsFiller)
	grepsBlock := !needsAll && r.Grep != nil && r.Grep.and == nil && !r.bad.skipsFiller
	onlyGrep := grepsBlock && r.Filter == nil
	onlyFilter := r.latest == nil && r.Filter != nil && r.Grep == nil && !needsAll && (len(t.origins) == 0 || !r.Filter.usesOrigin())
	table, isTable := t.partial.(*tally.Table)

	switch {
	case r.bulk && r.everyRecord():
		t.addLines(0, len(block), match)
	case onlyFilter && r.Filter.compiled.OnlyValidates() && isTable && r.relation == nil:
		t.countLines(table, lines.Valid)
	case onlyFilter && r.Filter.compiled.OnlyValidates() && (r.sorter != nil || r.relation != nil || r.form.keyReader != nil && r.bulk):
		t.unchecked = !lines.Valid
		for start := 0; start < len(block) && !t.full(); {
			end := start + bytes.IndexByte(block[start:], '\n')
			t.addLine(start, end, match, nil)
			start = end + 1
		}
	case onlyGrep && r.bulk && r.form.dropsLines() && !t.omitsAny(block):
		t.addBulk(r.Grep.matcher.Count(block))
	case onlyGrep:
		previous := 0
		for start, end := range r.Grep.matcher.Runs(block) {
			t.addCandidates(previous, start)
			t.addLines(start, end, match)
			if t.full() {
				return
			}
			previous = end
		}
		t.addCandidates(previous, len(block))
	case grepsBlock && r.validatesOnlyMatches():
		for start, end := range r.Grep.matcher.Runs(block) {
			t.addEachLine(lines, start, end)
		}
	case onlyFilter:
		previous := 0
		r.Filter.from(Origin{Name: t.in.name}).scan(block, lines.Valid, &t.notes, func(start, end int, err error) bool {
			kind := match
			if err != nil && r.Context != nil {
				kind = candidate
			} else if err != nil {
				kind = excluded
			}
			t.addCandidates(previous, start)
			t.addLine(start, end, kind, err)
			previous = end + 1
			return !t.full()
		})
		if !t.full() {
			t.addCandidates(previous, len(block))
		}
	default:
		t.addEachLine(lines, 0, len(block))
	}
}

// countLines adds the whole block to table, which validates each line as it finds the fields.
func (t *task) countLines(table *tally.Table, valid bool) {
	n := 0
	for start := 0; start < len(t.block); {
		end := start + bytes.IndexByte(t.block[start:], '\n')
		t.seekOrigin(start)
		if err := table.AddLine(t.block[start:end:end], valid); err == nil {
			n++
		} else {
			t.addBulk(n)
			n = 0
			t.addLine(start, end, excluded, err)
			if t.full() {
				break
			}
		}
		start = end + 1
	}
	t.addBulk(n)
	table.Flush()
}

// addEachLine classifies the lines of t.block[from:to] one at a time. With Query.Latest, that must be the whole block.
func (t *task) addEachLine(lines reader.Lines, from, to int) {
	r, block := t.run, t.block
	var kept survivors
	if r.latest != nil {
		kept = r.latest.from(&t.rec)
		lines.Valid = lines.Valid || r.form.countOnly // The first pass of Latest has validated the lines.
		if t.latest == nil {
			t.latest = r.latest.serial.fork()
		}
	}
	for start, offset := from, lines.First; start < to && !t.full(); offset++ {
		end := start + bytes.IndexByte(block[start:], '\n')
		line := block[start:end:end]
		t.seekOrigin(start)
		if r.latest == nil || kept.keeps(offset, line, t.rec.Origin, t.latest) {
			if kind, err := r.classify(line, t.rec.Origin, lines.Valid, &t.notes); kind != excluded || err != nil {
				t.addLine(start, end, kind, err)
			}
		}
		start = end + 1
	}
}

// addCandidates adds those of the unmatched lines in block[start:end] that are close enough to either end to be shown
// around a match (Query.Context). One entry, whose kind is omitted, stands for the lines between them.
func (t *task) addCandidates(start, end int) {
	size := t.run.Context
	if size == nil {
		return
	}
	if t.run.Reverse {
		size = &Context{Before: size.After, After: size.Before}
	}
	head, tail := start, end
	for n := size.After; n > 0 && head < end; {
		next := head + bytes.IndexByte(t.block[head:], '\n') + 1
		if !t.run.omits(t.block[head : next-1]) {
			n--
		}
		head = next
	}
	for n := size.Before; n > 0 && tail > head; {
		previous := bytes.LastIndexByte(t.block[:tail-1], '\n') + 1
		if !t.run.omits(t.block[previous : tail-1]) {
			n--
		}
		tail = previous
	}
	t.addLines(start, head, candidate)
	if head < tail && (t.run.blank != omitEveryBlank || !jsonl.IsBlank(t.block[head:tail])) {
		t.push(entry{kind: omitted})
	}
	t.addLines(tail, end, candidate)
}

var newline = []byte{'\n'}

// addLines adds the whole lines block[start:end].
func (t *task) addLines(start, end int, kind rowKind) {
	if r := t.run; r.bulk && r.form.format == nil && t.partial == nil && !t.omitsAny(t.block[start:end]) {
		if !r.form.dropsLines() {
			t.data = append(t.data, t.block[start:end]...)
		}
		t.addBulk(bytes.Count(t.block[start:end], newline))
		return
	}
	for start < end {
		n := bytes.IndexByte(t.block[start:], '\n')
		t.addLine(start, start+n, kind, nil)
		start += n + 1
	}
}

// omitsAny reports whether lines, a part of the block, has a blank line that the query omits.
func (t *task) omitsAny(lines []byte) bool {
	return t.run.blank == omitEveryBlank && !t.valid && jsonl.CountBlank(lines) > 0
}

// maxTaskText bounds the memory of a task, because a format can make a record many times longer. Once
// a task holds this many bytes, it leaves the formatting of further records to the query's goroutine.
const maxTaskText = 4 << 20

// addLine adds the line block[start:end], which excludes its newline, as a row of the given kind. err is why the
// line is invalid, or nil. If the query allows it, a match is instead added to a bulk row, which stands for many
// matches.
func (t *task) addLine(start, end int, kind rowKind, err error) {
	r := t.run
	if r.omits(t.block[start:end]) {
		return
	}
	bulk := r.bulk && kind == match
	if (!bulk || r.form.format != nil || r.form.keyReader != nil || t.unchecked) && t.rec.ID.Offset != reader.UnknownOffset {
		if between := t.block[t.counted:start]; len(between) == 1 {
			t.rec.ID.Offset++ // Usually only the newline of the previous line lies between.
		} else {
			t.rec.ID.Offset += uint64(bytes.Count(between, newline))
		}
		t.counted = end
	}
	t.rec.Data = t.block[start:end:end]
	if t.placed {
		t.rec.Position = t.position + int64(start)
	}
	t.seekOrigin(start)
	if r.form.prints && r.bulk && len(t.data) > maxTaskText/16 && cap(t.data) < maxTaskText {
		// Allocate the full buffer at once. Growing it step by step would leave garbage of several times its final size.
		t.data = append(make([]byte, 0, maxTaskText*5/4), t.data...)
	}
	valid := t.valid && kind == match
	if kind == match && r.relation != nil {
		var related bool
		if related, err = r.relates(&t.values, &t.rec, !t.unchecked); err != nil {
			kind, bulk = excluded, false
		} else if !related {
			return
		}
	}
	var sortKey []byte
	if kind == match && r.sorter != nil {
		if sortKey, err = r.sorter.keyOf(&t.sieve, &t.rec, !t.unchecked); err != nil {
			kind = excluded
		} else if sortKey == nil {
			return
		}
	}
	var outcome jqOutcome
	switch {
	case !bulk, r.form.dropsLines():
	case r.form.keyReader != nil:
		if t.latest == nil {
			t.latest = r.form.keyReader.fork()
		}
		t.data, err = r.appendEntryOf(t.data, &t.rec, t.latest)
		if err != nil {
			kind, bulk, valid = excluded, false, false
		}
	case t.partial != nil:
		t.partial.Add(t.rec.Data)
	case r.JQ != nil:
		bulk, outcome.err = t.addResults()
		if bulk {
			return
		}
	case r.form.format == nil:
		t.data = appendLine(t.data, &t.rec)
	case t.format == nil || len(t.data) > maxTaskText:
		bulk = false
	default:
		var text []byte
		if text, bulk = t.format(t.data, &t.rec, valid); bulk {
			t.data = text
		}
	}
	if bulk {
		t.addBulk(1)
		return
	}
	t.data = append(append(t.data, t.rec.Data...), sortKey...)
	t.push(entry{kind: kind, valid: valid, sortKey: uint32(len(sortKey)), offset: t.rec.ID.Offset, position: t.position + int64(start), err: err, lineOrigin: t.lineOrigin, jq: outcome})
	if kind == match {
		t.matches++
	}
}

// addBulk adds n matches to the last entry if that is a bulk row, which stands for many matches. Otherwise it
// starts one. Any text for them must already be in t.data.
func (t *task) addBulk(n int) {
	t.matches += uint64(n)
	if last := len(t.entries) - 1; last >= 0 && t.entries[last].count > 0 {
		t.entries[last].count += uint64(n)
		t.entries[last].end, t.used = len(t.data), len(t.data)
	} else if n > 0 {
		t.push(entry{count: uint64(n)})
	}
}

func (t *task) push(e entry) {
	e.start, e.end, e.key = t.used, len(t.data), t.key
	t.used = e.end
	t.entries = append(t.entries, e)
}
