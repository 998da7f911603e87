package query

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// This file runs the search by time for Query.Times, and reports what makes its result doubtful.

// selectTimes sets in.spans to the records in Query.Times. The caller then keeps those within wanted.
func (in *input) selectTimes(wanted reader.Span) (err error) {
	in.notes.Wanted = timesearch.Span(wanted)
	in.spans, err = in.between()
	if err != nil {
		return err
	}
	if in.run.Follow {
		in.timeSpans = slices.Clone(in.spans)
	}
	in.reportExpired()
	return nil
}

// appendTimed appends to parts each run of consecutive lines that are within Query.Times. text holds all lines of a file,
// each with its newline. ok is false if none has a time, or if a time is in doubt, which only a search of a log reports.
func (r *run) appendTimed(parts []chunk, text []byte) (_ []chunk, ok bool) {
	times, field := &r.Times, r.timeField()
	inTime, adjacent := times.Since.IsZero(), false // A line without a time goes with the one before it.
	var offset uint64
	var position int
	for line := range bytes.Lines(text) {
		record := line[:len(line)-1]
		t, timed, rivaled := (*jsonl.Origin)(nil).ReadTime(record, field)
		switch timesearch.KindOf(record, field, t, timed, rivaled).Within(record, field, t, times.Since, times.Until) {
		case timesearch.Day, timesearch.Rivaled, timesearch.Number, timesearch.Unused:
			return parts, false
		}
		if timed {
			inTime, ok = times.Holds(t), true
		}
		if inTime && !adjacent {
			parts = append(parts, chunk{Lines: reader.Lines{First: offset}, position: int64(position)})
		}
		offset, position, adjacent = offset+1, position+len(line), inTime
		if inTime {
			part := &parts[len(parts)-1]
			part.Data, part.Count = text[part.position:position], part.Count+1
		}
	}
	return parts, ok
}

// lastInTimes returns n if the query reads only the last n records in Query.Times, or else 0. A range with an end is left
// out, because it usually lies further back.
func (r *run) lastInTimes() uint64 {
	onlyLast := r.Take.kind == takeLast && !r.searchesLast() && r.Context == nil && r.Step <= 1 && r.sorter == nil && !r.rereads()
	if onlyLast && r.wholeRange() && r.Times.Until.IsZero() && !r.Follow && r.Cursor == nil && !r.Reverse {
		return r.Take.n
	}
	return 0
}

// reportExpired warns if a trim has removed the whole time range, because that ends before the first retained record.
// A range that reaches the retained records gets no warning, because its start may just mean "everything". in.spans
// must hold all records in the range.
func (in *input) reportExpired() {
	times := in.run.Times
	// If the bounds cannot be loaded, the read reports the cause.
	if times.Until.IsZero() || in.source.plain || in.run.Range.HasOffset() || in.loadBounds() != nil || in.start == 0 {
		return
	}
	// Lines before the first timestamp count as older than any time, so they may be in the range.
	if n := len(in.spans); n > 1 || n == 1 && (in.spans[0].From > in.start || !times.Since.IsZero()) {
		return
	}
	for rec, err := range in.log.View(in.ctx, peekOptions()).Range(in.start, in.next) {
		if err != nil {
			return // The search has reported any damage.
		}
		first, ok := jsonl.Time(rec.Data, in.run.timeField())
		if ok && !first.Before(times.Until) {
			in.warn(notice.RecordsTrimmed, fmt.Errorf("%s: the time range ends before the first retained record, of %s; the %s before it were trimmed",
				in.path, first.In(times.Until.Location()).Format(time.RFC3339Nano), human.Count(in.start, "record")))
		}
		if ok {
			return
		}
	}
}

// A search by time is slow once it has taken this long and read this many bytes. Tests lower both.
var (
	slowSearch            = time.Second
	slowSearchBytes int64 = 256 << 20
)

// searchProgress returns the callback that reports the progress of a search by time. If that of a plain file is slow, it
// also says, without waiting for the end, how to avoid the scan.
func (in *input) searchProgress() func(bytes int64) {
	var begun time.Time
	var total int64
	advised := false
	return func(bytes int64) {
		r := in.run
		r.notices.notify(Event{Kind: Scanned, Bytes: bytes})
		if total == 0 {
			begun = time.Now()
		}
		total += bytes
		slow := total >= slowSearchBytes && time.Since(begun) >= slowSearch
		wantsScan := r.Times.Scan || r.NoSearchIndex
		indexable := private.Of(in.log).Local().Plain && in.source.path == in.log.Path() // A temporary copy is not.
		if advised || !slow || wantsScan || !indexable {
			return
		}
		advised = true
		command := "jlq index --search "
		if !jsonl.IsDefaultField(r.timeField()) {
			command += jsonl.TimeFlags(r.timeField()) + " "
		}
		cause := fmt.Errorf("%s: the search by time is reading every record", in.path)
		in.warn(notice.TimeScanned, &notice.Preventable{Err: cause, Command: command + human.ShellPath(in.path)})
	}
}

// doubt describes the doubtful times that the query has met in this input.
func (in *input) doubt() timesearch.Doubt {
	if in.sequential() {
		return in.window.doubt()
	}
	return in.notes.Doubt
}

// reportUntimed warns of each input that has no timestamps. It fails instead if no input has any, unless the query
// skips bad records.
func (r *run) reportUntimed(inputs []*input) error {
	timed := func(in *input) bool {
		if in.unopened() { // A small file without timestamps gets a log.
			return in.source.small.Info.Size > 0
		}
		return in.noTime == nil && (in.next > 0 || !in.known && !in.sequential() && in.fileSize() > 0)
	}
	for _, in := range inputs {
		if in.noTime == nil {
			continue
		}
		if r.OnBad != Skip && !slices.ContainsFunc(inputs, timed) {
			return in.noTime
		}
		switch {
		case in.sequential() && in.window.started && in.window.inTime: // A pipe cannot be read ahead, so the result may be wrong.
			in.warn(notice.TimeUnreadable, notice.Errorf("%w; its records were included, as older than any time", in.noTime))
		case in.source.topic != nil:
			in.warnOfNoTime("skipping this partition")
		default:
			in.warnOfNoTime("skipping this log")
		}
	}
	return nil
}

// warnOfNoTime reports in.noTime and its outcome. That is a gap if the log has times that cannot be read.
func (in *input) warnOfNoTime(outcome string) {
	in.warn(in.doubt().Code(), notice.Errorf("%w; %s", in.noTime, outcome))
}

// reportTimes warns once for each log or topic in which doubtful times could change the answer.
func (n *notifier) reportTimes(q *Query, inputs []*input) {
	doubts := make([]timesearch.Doubt, len(n.source.sources()))
	for _, in := range inputs {
		// A following query has not read a sequential input yet. A log without any timestamps gets a warning of its own.
		if in.sequential() && q.Follow || in.noTime != nil {
			continue
		}
		d, sum := in.doubt(), &doubts[in.member]
		if d.Outweighs(*sum) {
			sum.Matters, sum.Kind, sum.Example = true, d.Kind, d.Example
		}
		sum.Rivaled += d.Rivaled
		sum.Records, sum.Of, sum.Sampled = sum.Records+d.Records, sum.Of+d.Of, sum.Sampled || d.Sampled
	}
	for i, d := range doubts {
		code := d.Code()
		if !d.Matters && n.mergeDoubts != nil {
			d = n.mergeDoubts[i] // It affects only the order, so it is no gap.
		}
		if d.Matters && n.firstTimeWarning(i, code) {
			n.warn(code, n.source.sources()[i].path, "%w", d.Describe(n.timeField))
		}
	}
}

// harmlessTime reports whether the doubtful time of a line cannot change the result, because Filter or Grep rejects the
// line anyway. lineOrigin may be nil. It is safe for concurrent use.
func (r *run) harmlessTime(kind timesearch.Kind, line []byte, lineOrigin *jsonl.Origin) bool {
	// The timestamp of a rejected record can still decide where a range starts or ends, and the order of a merge.
	places := r.Range.From.Kind == AtTime || r.Range.To.Kind == AtTime || r.Cursor != nil || r.merged
	switch {
	case r.Context != nil, places && kind <= timesearch.Number:
		return false
	case r.Filter == nil || r.Filter.compiled.UsesSource(): // The line alone does not show its source().
		return !r.Grep.selects(line)
	}
	ok, err := r.Filter.compiled.From(jsonl.Origin(originOf(lineOrigin, ""))).Match(line)
	return err == nil && !ok || !r.Grep.selects(line)
}

// timeWarning identifies a warning about timestamps. member is the index of its Source among those of the query.
type timeWarning struct {
	member int
	code   notice.Code
}

// firstTimeWarning reports whether a Source has had no warning about its timestamps with this code yet, and notes that
// one is being sent now. member is the index of that Source among those of the query.
func (n *notifier) firstTimeWarning(member int, code notice.Code) bool {
	_, repeated := n.timesReported.LoadOrStore(timeWarning{member, code}, true)
	return !repeated
}

// warnOfDoubtfulTime warns that the timestamp in line cannot be relied on, unless that is harmless. kind says why. It is
// for a log that may never end, where the warning cannot wait for the end of the query. member is the index of the
// log's Source among those of the query. lineOrigin may be nil.
func (r *run) warnOfDoubtfulTime(member int, kind timesearch.Kind, line []byte, lineOrigin *jsonl.Origin) {
	d, n := timesearch.Doubt{Matters: true, Kind: kind, Example: line}, r.notices
	if !r.harmlessTime(kind, line, lineOrigin) && n.firstTimeWarning(member, d.Code()) {
		n.warn(d.Code(), n.source.sources()[member].path, "%w", d.Describe(n.timeField))
	}
}

// continuesTimes reports whether a line without a time is within Query.Times, if it is the first that a follower reads
// from a log. It goes with the stored record before it.
func (r *run) continuesTimes(log logKey, offset uint64) bool {
	i := slices.IndexFunc(r.inputs, func(in *input) bool { return log == logKey{in.member, in.id.Partition} })
	if i < 0 || r.inputs[i].sequential() || r.lastInRange {
		return true // The log is new, or the line was already selected.
	}
	return slices.ContainsFunc(r.inputs[i].timeSpans, func(s reader.Span) bool { return s.From <= offset && offset <= s.To })
}
