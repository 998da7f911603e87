package query

import (
	"bytes"
	"context"
	"errors"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// window applies Range and Times record by record, to an input that cannot be searched: a stream, or a
// log in which the time range is scattered. Such an input is called sequential.
type window struct {
	in       *input
	from, to Bound
	times    reader.TimeRange
	// sampled reports whether the record at offset is in the sample that a [Fraction] selects. It is nil if the query
	// takes no such sample.
	sampled func(offset uint64) bool

	started, ended bool   // from and to, respectively, have been reached
	inTime         bool   // the latest timestamp satisfies times
	sawTime        bool   // some record had a timestamp
	example        []byte // a record that explains why no timestamp was found

	earliest, latest time.Time // of the timestamps so far, if sawTime is set

	tally     *timesearch.Tally // counts the records whose doubtful time could change the result
	origin    *jsonl.Origin     // that of the record that is being counted, or nil
	exhausted bool              // the input was read to its end
}

func newWindow(in *input) *window {
	r := in.run
	w := &window{in: in, from: r.Range.From, to: r.Range.To, times: r.Times, inTime: r.Times.Since.IsZero()}
	w.started, w.ended = w.from.Kind == AtStart, w.to.Kind == AtStart
	w.tally = timesearch.NewTally(w.times.Since, w.times.Until)
	w.tally.Harmless = func(kind timesearch.Kind, line []byte) bool { return r.harmlessTime(kind, line, w.origin) }
	return w
}

// count adds a record to w.tally. t is its time if timed is set, and rivaled says that another
// timestamp in the record disagrees. If the input may never end, count warns of an unusable time at
// once.
func (w *window) count(line []byte, t time.Time, timed, rivaled bool) {
	r := w.in.run
	field := r.timeField()
	kind := timesearch.KindOf(line, field, t, timed, rivaled).Within(line, field, t, w.times.Since, w.times.Until)
	w.tally.Add(kind, line)
	if (kind == timesearch.Unused || kind == timesearch.Day || rivaled) && (r.Follow || w.in.pipe() && !r.form.summarizes()) {
		r.warnOfDoubtfulTime(w.in.member, kind, line, w.origin)
	}
}

// doubt describes the records so far whose time is in doubt.
func (w *window) doubt() timesearch.Doubt {
	d := w.tally.Doubt()
	d.Sampled = !w.exhausted || len(w.in.skipped) > 0
	return d
}

// keeps reports whether the next record of the input is within the range. line is empty if the record
// is oversized.
func (w *window) keeps(offset uint64, line []byte, lineOrigin *jsonl.Origin) bool {
	if w.in.run.timed() {
		t, ok, rivaled := lineOrigin.ReadTime(line, w.in.run.timeField())
		w.origin = lineOrigin
		w.count(line, t, ok, rivaled)
		if ok {
			if !w.sawTime || t.Before(w.earliest) {
				w.earliest = t
			}
			if !w.sawTime || t.After(w.latest) {
				w.latest = t
			}
			w.sawTime, w.inTime = true, w.times.Holds(t)
		} else if !w.sawTime && !bytes.HasPrefix(w.example, []byte{'{'}) {
			w.example = append(w.example[:0], line...)
		}
	}
	w.started = w.started || w.from.Kind == AtOffset && offset >= w.from.N
	w.ended = w.ended || w.to.Kind == AtOffset && offset >= w.to.N
	return w.started && !w.ended && w.inTime && (w.sampled == nil || w.sampled(offset))
}

// done reports whether reading can stop.
func (w *window) done() bool {
	return w.ended || w.to.Kind == AtOffset && w.in.next >= w.to.N
}

// appendSelected appends to parts each run of consecutive lines of c that are within the query's range.
func (w *window) appendSelected(parts []chunk, c chunk) []chunk {
	all := w.started && w.to.Kind == AtEnd && !w.in.run.timed() && w.sampled == nil
	if all || c.Large != nil && w.keeps(c.First, nil, c.origins.at(c.position)) {
		return append(parts, c)
	}
	offset, start, adjacent := c.First, 0, false
	for line := range bytes.Lines(c.Data) {
		keep := w.keeps(offset, bytes.TrimSuffix(line, newline), c.origins.at(c.position+int64(start)))
		if keep && !adjacent {
			parts = append(parts, chunk{Lines: reader.Lines{First: offset, Data: c.Data[start:start], Valid: c.Valid}, position: c.position + int64(start), origins: c.origins})
		}
		if keep {
			part := &parts[len(parts)-1]
			part.Data, part.Count = part.Data[:len(part.Data)+len(line)], part.Count+1
		}
		offset, start, adjacent = offset+1, start+len(line), keep
	}
	return parts
}

// selectedParts yields, for each chunk of an input that is tested record by record, the runs of lines within the range.
func (in *input) selectedParts(yield func([]chunk, error) bool) {
	chunks, w := in.decoded, in.window
	if !in.source.streamed {
		chunks = func(yield func(chunk, error) bool) { // These chunks have no positions.
			for lines, err := range in.read(in.blockLog().Blocks, in.log.BlocksAt) {
				if !yield(chunk{Lines: lines}, err) {
					return
				}
			}
		}
	}
	// Lines before the first timestamp are results only if one follows. A file can be read ahead to find out.
	r := in.run
	canLookAhead := r.timed() && in.source.streamed && !in.pipe() && !r.Follow
	var parts []chunk
	for c, err := range chunks {
		if err != nil {
			yield(nil, err)
			return
		}
		r.notices.notify(Event{Kind: Scanned, Bytes: int64(len(c.Data))})
		in.next = c.First + uint64(max(c.Count, 1))
		parts = w.appendSelected(parts[:0], c)
		if canLookAhead && len(parts) > 0 && !w.sawTime {
			canLookAhead = false
			if in.lacksTimes() {
				parts, w.inTime = parts[:0], false
			}
		}
		for _, part := range parts {
			in.examineOriginals(part)
		}
		if !yield(parts, nil) || w.done() {
			return
		}
	}
	w.finish()
}

// lacksTimes decodes a streamed file from its start, and reports whether it ends without any timestamp. Malformed
// data ends it too. The query's own read reports that, and any other error.
func (in *input) lacksTimes() bool {
	ctx, stop := context.WithCancel(in.run.ctx)
	defer stop()
	field := in.run.timeField()
	d := in.newDecoder(ctx)
	d.deliver = func(c chunk) {
		for c.Count > 0 && ctx.Err() == nil {
			rec := c.take()
			if _, timed, _ := c.origins.at(rec.Position).ReadTime(rec.Data, field); timed {
				stop()
			}
		}
	}
	err := d.decode(nil)
	return ctx.Err() == nil && (err == nil || errors.Is(err, ErrMalformed))
}

// finish notes that the input has ended, and whether it lacks timestamps.
func (w *window) finish() {
	in := w.in
	w.exhausted = true
	if observe := in.run.frontEnd.streamTimes; observe != nil && w.sawTime {
		observe(w.earliest, w.latest)
	}
	if in.run.timed() && !w.sawTime && in.next > 0 && !in.run.Follow {
		if d := w.doubt(); d.Unreadable() {
			w.example = d.Example
		}
		in.noTime = timesearch.NoTimeError(in.path, w.example, w.in.run.timeField())
	}
}

// awaitsTime reports whether in is a stream whose rest decides if the query fails for lack of timestamps.
func (in *input) awaitsTime() bool {
	r, w := in.run, in.window
	mayFail := r.timed() && r.OnBad != Skip && !r.Follow && r.Cursor == nil && r.frontEnd.logEnded == nil
	return mayFail && in.decoder != nil && w != nil && !w.sawTime && !w.exhausted
}

// readToFirstTimes reads on in each stream that a limit or an offset has stopped before any timestamp. Lines before the
// first timestamp count as older than any time, so they are valid results only if one follows.
func (r *run) readToFirstTimes() error {
	limited := r.Take.kind == takeFirst && r.results.matched >= r.Take.n
	for _, in := range r.inputs {
		if !in.awaitsTime() || !limited && !in.window.done() {
			continue
		}
		for c, err := range in.decoded {
			if err != nil {
				return in.readError(err)
			}
			r.notices.notify(Event{Kind: Scanned, Bytes: int64(len(c.Data))})
			in.window.appendSelected(nil, c)
			if in.window.sawTime {
				break
			}
		}
		if !in.window.sawTime {
			in.window.finish()
		}
	}
	return nil
}

// sequentialTasks scans an input that is tested record by record. It yields a task for each chunk, so that no
// result waits for more input.
func (in *input) sequentialTasks(yield func(*task) bool) {
	var t task
	for parts, err := range in.selectedParts {
		t.reset(in)
		for _, part := range parts {
			t.origins, t.position = part.origins, part.position
			t.add(part.Lines)
		}
		if in.run.merged {
			t.addProgress()
		}
		t.scanned, t.err = 0, err // scanned is 0 because selectedParts has already reported these bytes.
		if !yield(&t) {
			return
		}
	}
}

// sequentialRecords yields the records within the range, for an input that is tested record by record.
func (in *input) sequentialRecords(yield func(reader.Record, error) bool) {
	for parts, err := range in.selectedParts {
		for i := 0; i < len(parts) && err == nil; i++ {
			part := &parts[i]
			if part.Large != nil {
				err = in.skipDamage(*part.Large)
			}
			in.origins = part.origins
			for part.Count > 0 {
				if !yield(part.take(), nil) {
					return
				}
			}
		}
		if err != nil {
			yield(reader.Record{}, err)
			return
		}
	}
}
