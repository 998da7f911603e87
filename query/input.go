package query

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// input is one log of a running query and the part of it to read.
type input struct {
	resolver
	run *run
	log *reader.Log // for reading; resolver.log is for searching
	id  topic.ID

	// The part to read is ascending spans of offsets or, in a large unindexed file,
	// ascending ranges of bytes. At most one of the two is set.
	spans      []reader.Span
	byteRanges []reader.Stretch
}

// openInputs gives the query its own view of each log.
func (r *run) openInputs() error {
	logs, err := r.source.Inputs()
	for _, l := range logs {
		in := &input{run: r, id: l.ID}
		opts := reader.ViewOptions{RejectNUL: true, Checksums: r.Filter != nil}
		if r.OnBad == Skip {
			opts.Skip = in.skipDamage
		} else if r.OnBad == Report && r.parses() {
			opts.SkipLarge = in.skipDamage
		}
		in.log = l.Log.View(r.ctx, opts)
		in.resolver = resolver{ctx: r.ctx, log: in.log, times: r.Times}
		if r.source.topic != nil {
			in.resolver.log = l.Log.View(r.ctx, reader.ViewOptions{RejectNUL: true, Skip: searchPastDamage})
		}
		r.inputs = append(r.inputs, in)
	}
	return err
}

// skipDamage reports the part of a damaged run that is not before the range.
func (in *input) skipDamage(d reader.Damage) error {
	if len(in.spans) > 0 && d.Records > 0 && d.Offset < in.spans[0].From {
		before := in.spans[0].From - d.Offset
		if before >= d.Records {
			return nil
		}
		d.Offset, d.Records, d.End = d.Offset+before, d.Records-before, 0
	}
	return in.run.skipDamage(in.id, d)
}

func (in *input) indexed() bool { return !in.run.source.plain || in.log.Info().HasIndex }

// need is what an access path must know about the range before it reads.
type need uint8

const (
	needStart   need = iota // the range may extend beyond the log
	needEnd                 // the range lies within the log
	needOffsets             // the range lies within the log and is given as spans
)

// resolve finds the part of each input that Range and Times select.
func (r *run) resolve(n need) error {
	if r.source.topic == nil {
		return r.inputs[0].resolve(n)
	}
	var untimed []Event
	anyTimed := false
	for _, in := range r.inputs {
		// Fix the end of every partition before reading the first.
		err := cmp.Or(in.loadBounds(), in.resolve(needOffsets))
		if errors.Is(err, reader.ErrNoTime) {
			untimed = append(untimed, Event{Kind: Warning, ID: in.id, Err: err})
		} else if err != nil {
			return fmt.Errorf("partition %d: %w", in.id.Partition, err)
		} else if in.next > 0 {
			anyTimed = true
		}
	}
	for _, e := range untimed {
		if !anyTimed {
			return e.Err
		}
		e.Err = fmt.Errorf("%w; skipping this partition", e.Err)
		r.notify(e)
	}
	return nil
}

func (in *input) resolve(n need) (err error) {
	r, from, to := in.run, in.run.Range.From, in.run.Range.To

	if n != needOffsets && r.OptionalOffsets && r.source.plain && to.Kind == AtEnd {
		switch uncounted, err := in.log.Uncounted(); {
		case err != nil:
			return err
		case !uncounted:
		case r.timed() && from.Kind == AtStart:
			in.byteRanges, err = in.log.BetweenPositions(in.ctx, &r.Times)
			return err
		case r.timed(), r.countOnly && !r.matches():
		case from.Kind == BeforeEnd:
			return cmp.Or(in.selectAll(), in.keepLast(from.N))
		case from.Kind == AtStart && (r.Reverse || r.Take.kind == takeLast):
			return in.selectAll()
		}
	}

	span := reader.Span{To: unlimited}
	if from.Kind != AtStart {
		if span.From, err = in.offset(from); err != nil {
			return err
		}
	}
	if to.Kind != AtEnd {
		if span.To, err = in.offset(to); err != nil {
			return err
		}
	}
	// If the bounds cannot be loaded, the read reports the cause.
	if from.Kind == AtOffset && to.Kind == AtOffset && from.N < to.N && !r.source.plain && in.loadBounds() == nil && to.N <= in.start {
		gone := &partition.RangeError{Offset: from.N, Start: in.start, Next: in.next}
		r.notify(Event{Kind: Warning, ID: in.id, Err: fmt.Errorf("%s: %w", in.log.Path(), gone)})
	}
	switch {
	case r.timed():
		in.spans, err = in.resolver.log.Between(in.ctx, &r.Times)
	case n == needStart:
		in.spans = []reader.Span{span}
	default:
		err = in.loadBounds()
		in.spans = []reader.Span{{From: in.start, To: in.next}}
	}
	in.clip(span)
	return err
}

// selectAll selects the log up to its current end, by bytes if that saves counting lines.
func (in *input) selectAll() error {
	uncounted, err := in.log.Uncounted()
	if uncounted && in.run.OptionalOffsets {
		if files := in.log.Info().Segments; len(files) > 0 && files[0].Bytes > 0 {
			in.byteRanges = []reader.Stretch{{To: files[0].Bytes}}
			return nil
		}
	}
	err = cmp.Or(err, in.loadBounds())
	in.spans = []reader.Span{{From: in.start, To: in.next}}
	return err
}

// checkRetained fails if a trim has removed the start of a span other than the first.
// The reader would clamp the span and leave a hole in the results.
func (in *input) checkRetained(s reader.Span) error {
	if in.run.source.plain || s.From == in.spans[0].From {
		return nil
	}
	start, next, err := in.log.Bounds(in.ctx)
	if err == nil && start > s.From {
		return &partition.RangeError{Offset: s.From, Start: start, Next: next}
	}
	return err
}

// readSpans returns the spans to read. A merge also reads the records between the
// spans, so that a time range keeps the order that its records have in the whole topic.
func (in *input) readSpans() []reader.Span {
	if n := len(in.spans); n > 1 && in.run.merged {
		return []reader.Span{{From: in.spans[0].From, To: in.spans[n-1].To}}
	}
	return in.spans
}

// betweenSpans reports whether readSpans added an offset.
func (in *input) betweenSpans(offset uint64) bool {
	i := sort.Search(len(in.spans)-1, func(i int) bool { return in.spans[i].To > offset })
	return i > 0 && offset < in.spans[i].From
}

// clip removes everything outside a span from in.spans.
func (in *input) clip(to reader.Span) {
	for i, s := range in.spans {
		in.spans[i] = reader.Span{From: max(s.From, to.From), To: min(s.To, to.To)}
	}
	in.spans = slices.DeleteFunc(in.spans, func(s reader.Span) bool { return s.From >= s.To })
}

// keepLast reduces the part to read to its last n records.
func (in *input) keepLast(n uint64) (err error) {
	if in.byteRanges != nil {
		in.byteRanges, err = in.log.LastAt(in.byteRanges, n)
	}
	for _, s := range slices.Backward(in.spans) {
		if s.To-s.From >= n {
			in.clip(reader.Span{From: s.To - n, To: unlimited})
			break
		}
		n -= s.To - s.From
	}
	return err
}

// size returns the number of records in the spans of all inputs.
func (r *run) size() (n uint64) {
	for _, in := range r.inputs {
		for _, s := range in.spans {
			n += s.To - s.From
		}
	}
	return n
}
