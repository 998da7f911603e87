package query

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// logProgress is the progress of a cursor in a partition or a topic.
type logProgress struct {
	run        *run
	at         position.Set // where each partition continues; includes those hidden by topic.Hide, which may be unhidden later
	start, end position.Set // where the query started, and where each partition ended at that time

	// pending has, for each partition, a copy of the last delivered record if the field at has not been advanced past it.
	// Advancing hashes the record, so it is deferred until a cursor is needed.
	pending map[int]*Record
}

// resumeLog checks a cursor, and sets Query.Spans to the records after it.
func (r *run) resumeLog(saved Cursor) (_ progress, err error) {
	s, p := r.source, &logProgress{run: r, end: position.Set{}, pending: map[int]*Record{}}
	inputs, err := s.Inputs()
	if err != nil {
		return nil, err
	}
	if saved.text == "" {
		p.at, err = r.startPositions()
	} else {
		p.at, err = position.ParseSet(saved.text)
	}
	if err != nil {
		return nil, err
	}
	for n := range p.at {
		if s.topic == nil && n != s.log.ID.Partition || s.topic != nil && n >= s.topic.Meta().Partitions {
			return nil, fmt.Errorf("%s: %w: it includes a partition %d", s.path, position.ErrDiverged, n)
		}
		if s.topic != nil && slices.Contains(s.topic.Meta().Deleted, n) {
			r.notices.warn(notice.RecordsMissed, topic.PartitionPath(s.path, n), "the partition was deleted, with any records from offset %d on", p.at[n].Offset)
			delete(p.at, n)
		}
	}
	r.Spans = map[int]reader.Span{}
	for _, in := range inputs {
		n, log := in.ID.Partition, private.Of(in.Log)
		from := p.at[n] // A partition that was added after the cursor was saved is read from offset 0.
		result, err := log.Resume(r.ctx, from)
		if err != nil {
			return nil, err
		}
		if err := result.Err(in.Path); err != nil {
			return nil, err
		}
		switch now, doubt := result.Now, result.Doubt(in.Path); {
		case saved.text == "":
		case result.Verdict == position.Trimmed:
			r.notices.notifyTrimmed(in.Path, in.ID, &partition.RangeError{Offset: from.Offset, Start: now.Start, Next: now.Next})
		case doubt != nil:
			r.notices.notify(warning(doubt))
		}
		p.at[n] = result.At()
		p.end[n], err = log.PositionAt(r.ctx, result.Now.Next)
		if err != nil {
			return nil, err
		}
		r.Spans[n] = reader.Span{From: p.at[n].Offset, To: result.Now.Next}
	}
	p.start = maps.Clone(p.at)
	return p, nil
}

// startPositions returns the offset in each partition at which a query with the zero Cursor starts. Query.Range or
// Last determines those offsets.
func (r *run) startPositions() (position.Set, error) {
	q, start := r.Query, position.Set{}
	if r.Take.kind == takeLast {
		q.Range.From = Bound{Kind: AtEnd}
	}
	spans, err := r.source.Spans(r.ctx, &q)
	if err != nil && !r.acceptsNoTime(err) {
		return nil, err
	}
	for n, span := range spans {
		if from := r.Range.From; from.Kind == AtOffset && from.N > span.To {
			return nil, r.beyondEnd(r.source.path, from.N, span.To)
		}
		start[n] = position.Position{Offset: span.From}
	}
	if r.Take.kind != takeLast {
		return start, nil
	}
	first, err := r.firstOffsets(r.source, r.Query)
	for log, offset := range first {
		start[log.partition] = position.Position{Offset: offset}
	}
	return start, err
}

// confirmPeriod is how long a scan delivers a partition's records before it checks again that the
// partition was not replaced. A scan that was delayed could otherwise continue in the replacement's
// segments.
const confirmPeriod = 100 * time.Millisecond

// scan reads the records up to the end that the log had when the query began.
func (p *logProgress) scan(emit func(*row) error) error {
	r, began := p.run, time.Now()
	confirmed := map[int]time.Duration{} // the time of the last check of each partition, counted from began
	confirm := func(in *input) error {
		err := private.Of(in.log).Confirm(r.ctx, p.end[in.id.Partition])
		confirmed[in.id.Partition] = time.Since(began)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The log was moved, and its open files remain valid.
		}
		return err
	}
	err := r.tracker.track(r.bad.screen(r.forward))(func(row *row) error {
		if n := row.ID.Partition; time.Since(began)-confirmed[n] > confirmPeriod {
			i := slices.IndexFunc(r.inputs, func(in *input) bool { return in.id.Partition == n })
			if err := confirm(r.inputs[i]); err != nil {
				return err
			}
		}
		return emit(row)
	})

	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	for _, in := range r.inputs {
		changed := confirm(in)
		if errors.Is(changed, position.ErrDiverged) {
			// The log was replaced during the scan, so some delivered records may be from the new log. Undo all progress.
			p.at = p.start
			clear(p.pending)
			return changed
		}
		if changed != nil && ignoreDone(err) == nil {
			err = changed
		}
	}
	if err != nil {
		return err
	}
	if err := p.settle(); err != nil {
		return err
	}
	// Advance to the end of the scan, so that the next query does not read the records after the last match again.
	for _, in := range r.inputs {
		// If p.at is already at the end, keep it. It has the hash of the last record, which p.end may lack.
		if n := in.id.Partition; p.end[n].Offset > p.at[n].Offset {
			p.at[n] = p.end[n]
		}
	}
	return nil
}

func (p *logProgress) pass(rec *Record) error {
	last := p.pending[rec.ID.Partition]
	if last == nil {
		last = new(Record)
		p.pending[rec.ID.Partition] = last
	}
	last.ID, last.Data = rec.ID, append(last.Data[:0], rec.Data...)
	if len(last.Data) > maxPendingBytes && len(p.pending) > 1 {
		return p.settle()
	}
	return nil
}

// maxPendingBytes bounds the memory for a topic of many partitions: at most one pending record is larger.
const maxPendingBytes = 16 << 10

// settle advances p.at past the pending records.
func (p *logProgress) settle() error {
	for _, last := range p.pending {
		if err := p.advance(p.at, last); err != nil {
			return err
		}
	}
	clear(p.pending)
	return nil
}

// advance moves the entry of rec's partition in set past rec.
func (p *logProgress) advance(set position.Set, rec *Record) error {
	n := rec.ID.Partition
	at, known := set[n]
	if !known { // The partition was added during the query.
		added, err := p.run.source.topic.Partition(n)
		if err == nil {
			at.Log, err = private.Of(added.Log()).ID(context.WithoutCancel(p.run.ctx))
		}
		if err != nil {
			return err
		}
	}
	set[n] = position.Position{Log: at.Log, Offset: rec.ID.Offset + 1, Check: position.Check(rec.Data)}
	return nil
}

func (p *logProgress) cursor(next *Record) (Cursor, error) {
	if err := p.settle(); err != nil {
		return Cursor{}, err
	}
	at := p.at
	if next != nil {
		at = maps.Clone(at)
		if err := p.advance(at, next); err != nil {
			return Cursor{}, err
		}
	}
	return Cursor{at.String()}, nil
}

func (p *logProgress) describeStart() string {
	var parts []string
	for _, n := range slices.Sorted(maps.Keys(p.start)) {
		part := fmt.Sprintf("offset %d", p.start[n].Offset)
		if p.run.source.topic != nil {
			part += fmt.Sprintf(" of partition %d", n)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

func (*logProgress) close() {}
