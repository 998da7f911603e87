package query

import (
	"bytes"
	"fmt"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// window applies Range and Times record by record, to an input that cannot be searched: a stream, or a
// log that is not in time order. Such an input is called sequential.
type window struct {
	in       *input
	from, to Bound
	times    reader.TimeRange
	timed    bool // a record's timestamp can affect the result
	// sampled reports whether the record at offset is in the sample that a [Fraction] selects. It is nil if the query
	// takes no such sample.
	sampled func(offset uint64) bool

	started, ended bool   // from and to, respectively, have been reached
	inTime         bool   // the latest timestamp satisfies times
	sawTime        bool   // some record had a timestamp
	example        []byte // a record that explains why no timestamp was found

	earliest, latest time.Time // of the timestamps so far, if sawTime is set

	tally     *timesearch.Tally // counts the records whose missing or doubtful time could change the result
	exhausted bool              // the input was read to its end
}

func newWindow(in *input) *window {
	r := in.run
	w := &window{in: in, from: r.Range.From, to: r.Range.To, times: r.Times, inTime: r.Times.Since.IsZero()}
	w.timed = r.timed() || w.from.Kind == AtTime || w.to.Kind == AtTime
	w.started, w.ended = w.from.Kind == AtStart, w.to.Kind == AtStart
	w.tally = timesearch.NewTally(w.side(time.Time{}), w.times.Since, w.times.Until, w.from.Time, w.to.Time)
	w.tally.Harmless = r.harmlessTime
	return w
}

// side divides time into intervals at the query's time bounds, and returns the number of the interval that holds t.
func (w *window) side(t time.Time) int {
	side := (*timesearch.Range)(&w.times).Side(t)
	if w.from.Kind == AtTime && !t.Before(w.from.Time) {
		side++
	}
	if w.to.Kind == AtTime && !t.Before(w.to.Time) {
		side++
	}
	return side
}

// count adds a record to w.tally. t is its time if timed is set, and rivaled says that another
// timestamp in the record disagrees. If the input may never end, count warns of an unusable time at
// once.
func (w *window) count(line []byte, t time.Time, timed, rivaled bool) {
	r, kind := w.in.run, timesearch.KindOf(line, w.times.Field, t, timed, rivaled)
	kind = kind.Within(line, w.times.Field, t, w.times.Since, w.times.Until, w.from.Time, w.to.Time)
	w.tally.Add(kind, w.side(t), line)
	if (kind == timesearch.Unused || kind == timesearch.Day || rivaled) && (r.Follow || w.in.pipe() && !r.form.summarizes()) && !r.harmlessTime(kind, line) {
		r.notices.warnOfUnusedTime(w.in.member, kind, line)
	}
}

// doubt describes the records so far that have no usable time.
func (w *window) doubt() timesearch.Doubt {
	d := w.tally.Doubt()
	d.Sampled = !w.exhausted || len(w.in.skipped) > 0
	return d
}

// keeps reports whether the next record of the input is within the range. line is empty if the record
// is oversized.
func (w *window) keeps(offset uint64, line []byte, lineOrigin *jsonl.Origin) bool {
	if w.timed {
		t, ok, rivaled := lineOrigin.ReadTime(line, w.times.Field)
		w.count(line, t, ok, rivaled)
		if ok {
			if !w.sawTime || t.Before(w.earliest) {
				w.earliest = t
			}
			if !w.sawTime || t.After(w.latest) {
				w.latest = t
			}
			w.sawTime, w.inTime = true, w.times.Holds(t)
			w.started, w.ended = w.reached(w.from, w.started, t), w.reached(w.to, w.ended, t)
		} else if !w.sawTime && !bytes.HasPrefix(w.example, []byte{'{'}) {
			w.example = append(w.example[:0], line...)
		}
	}
	w.started = w.started || w.from.Kind == AtOffset && offset >= w.from.N
	w.ended = w.ended || w.to.Kind == AtOffset && offset >= w.to.N
	return w.started && !w.ended && w.inTime && (w.sampled == nil || w.sampled(offset))
}

// reached reports whether the input has reached the time bound b, now that it has a record at time t. The argument
// earlier is true if a previous record had reached b. If so, and t is before b, reached warns once that the log is out
// of order.
func (w *window) reached(b Bound, earlier bool, t time.Time) bool {
	if b.Kind == AtTime && earlier && t.Before(b.Time) && !w.in.disordered {
		w.in.disordered = true
		w.in.warn(notice.TimeUnordered, fmt.Errorf("%s: the log is not in time order", w.in.path))
	}
	return earlier || b.Kind == AtTime && !t.Before(b.Time)
}

// done reports whether reading can stop. If the range ends at a time, reading normally continues to
// find out whether the log is out of order. It stops if that is already known, or if reading on could
// block.
func (w *window) done() bool {
	if w.to.Kind == AtTime {
		return w.ended && (w.in.disordered || w.in.pipe() && !w.times.Scan)
	}
	return w.ended || w.to.Kind == AtOffset && w.in.next >= w.to.N
}

// appendSelected appends to parts each run of consecutive lines of c that are within the query's range.
func (w *window) appendSelected(parts []chunk, c chunk) []chunk {
	all := w.started && w.to.Kind == AtEnd && !w.timed && w.sampled == nil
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
			for lines, err := range read(in, in.blockLog().Blocks, in.log.BlocksAt) {
				if !yield(chunk{Lines: lines}, err) {
					return
				}
			}
		}
	}
	var parts []chunk
	for c, err := range chunks {
		if err != nil {
			yield(nil, err)
			return
		}
		in.run.notices.notify(Event{Kind: Scanned, Bytes: int64(len(c.Data))})
		in.next = c.First + uint64(max(c.Count, 1))
		parts = w.appendSelected(parts[:0], c)
		for _, part := range parts {
			in.examineOriginals(part)
		}
		if !yield(parts, nil) || w.done() {
			return
		}
	}
	w.exhausted = true
	if observe := in.run.frontEnd.streamTimes; observe != nil && w.sawTime {
		observe(w.earliest, w.latest)
	}
	if len(in.skipped) == 0 || in.skipped[len(in.skipped)-1].To < in.next {
		w.tally.Reach(w.side(timesearch.Never))
	}
	if w.timed && !w.sawTime && in.next > 0 && !in.run.Follow {
		in.noTime = notice.Errorf("%s: %w: %w", in.path, reader.ErrNoTime, jsonl.ExplainNoTime(w.example, w.times.Field).Err())
	}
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
