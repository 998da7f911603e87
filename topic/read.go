package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/merge"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Record is a record of a topic. Data is valid until the next iteration, as for
// [partition.Record]. Position refers to a records file of the record's partition.
type Record struct {
	partition.Record
	ID ID
}

// Clone returns a copy of r that owns its Data.
func (r Record) Clone() Record {
	r.Record = r.Record.Clone()
	return r
}

// Span is a half-open range of offsets of one partition.
type Span struct{ From, To uint64 }

// ReadOptions selects the records of a topic and their order. A nil or zero value
// reads all partitions that are visible to consumers, merged by time.
type ReadOptions struct {
	// ByPartition reads the partitions one after another, in numerical order.
	ByPartition bool

	// TimeField names the timestamp field. If it is empty, the field is detected in each
	// record.
	TimeField string

	// TimeFormat gives the layout of the timestamps. The zero value detects it.
	TimeFormat reader.TimeFormat

	// Backward reads the last record first.
	Backward bool

	// Dropped is called by Follow when records were trimmed before they were read.
	// Follow then continues after them. If Dropped is nil, Follow fails instead.
	// Records does likewise for a partition that is trimmed before its turn, but fails only at its end.
	Dropped func(partition int, gone *partition.RangeError)

	// Skip, if set, replaces the partitions' own Skip option for this read. It is
	// called for each run of unreadable records, on the goroutine that iterates.
	// Reading continues after the run unless Skip returns an error.
	Skip func(partition int, d partition.Damage) error

	// OnMismatch and Notify, if set, replace the partitions' own options for this read.
	// Follow may call Notify from several goroutines at once.
	OnMismatch reader.MismatchPolicy
	Notify     func(partition int, n *reader.Notice)

	// spans maps each partition to read to a range of offsets. Offsets that the
	// partition does not hold are ignored. Nil selects all records of all
	// partitions that are visible to consumers.
	spans map[int]Span
}

// view applies OnMismatch and Notify to the log of partition i.
func (o *ReadOptions) view(i int, log *reader.Log) *reader.Log {
	var notify func(*reader.Notice)
	if o.Notify != nil {
		notify = func(n *reader.Notice) { o.Notify(i, n) }
	}
	return private.Of(log).WithNotices(o.OnMismatch, notify)
}

func (o *ReadOptions) orDefault() ReadOptions {
	if o == nil {
		return ReadOptions{}
	}
	return *o
}

// errStopped signals that the caller has left its loop.
var errStopped = errors.New("iteration stopped")

// Records yields the records of several partitions, up to their high watermarks at
// the start of the iteration. The sequence can be reused. It ends after an error, which
// is a [*partition.RangeError] if a trim overtakes the read of a partition. A trim before
// a partition's turn causes only a notice.
//
// The merge by time always takes the partition whose next record is the oldest; ties
// go to the lowest partition. Each partition keeps its own order: a record without a
// timestamp directly follows its predecessor, and an out-of-order record is not moved
// forward. Each partition uses one block of memory (256 KiB, or its largest record).
func (t *Topic) Records(opts *ReadOptions) iter.Seq2[Record, error] {
	o := opts.orDefault()
	return func(yield func(Record, error) bool) {
		if err := t.scan(o, yield); err != nil && err != errStopped {
			yield(Record{}, err)
		}
	}
}

func (t *Topic) scan(o ReadOptions, yield func(Record, error) bool) error {
	spans, err := t.spans(context.Background(), o.spans)
	if err != nil {
		return err
	}
	type input struct {
		partition int
		log       *reader.Log
		from      uint64
		records   *reader.Pull
		head      partition.Record
	}
	var inputs []*input
	for _, i := range slices.Sorted(maps.Keys(spans)) {
		p, err := t.Partition(i)
		if err != nil {
			return err
		}
		log, s := o.view(i, p.Log()), spans[i]
		if o.Skip != nil {
			log = skipping(log, func(d partition.Damage) error { return o.Skip(i, d) })
		}
		in := &input{partition: i, log: log, from: s.From, head: partition.Record{Offset: s.To}}
		if o.Backward {
			in.records = log.PullBackward(s.To)
		} else {
			in.records = log.Pull(s.From, s.To)
		}
		defer in.records.Close()
		inputs = append(inputs, in)
	}

	// A backward read stops at the start of its span without reading further.
	exhausted := func(in *input) bool { return o.Backward && in.head.Offset <= in.from }
	name := t.Meta().Name
	// drain yields the rest of an input without parsing timestamps, and returns io.EOF.
	drain := func(in *input) error {
		if exhausted(in) {
			return io.EOF
		}
		for rec, err := range in.records.Records() {
			switch {
			case err != nil:
				return t.explain(in.partition, err)
			case rec.Offset < in.from:
				return io.EOF
			case !yield(Record{rec, ID{name, in.partition, rec.Offset}}, nil):
				return errStopped
			case rec.Offset == in.from && o.Backward:
				return io.EOF
			}
		}
		return io.EOF
	}
	if o.ByPartition {
		if o.Backward {
			slices.Reverse(inputs)
		}
		var lost error
		for k, in := range inputs {
			// A reader ignores the records that were trimmed before it began, which may be long after the iteration did.
			if s := spans[in.partition]; k > 0 && s.From < s.To {
				if gone := trimmedFrom(in.log, s); gone != nil && o.Dropped != nil {
					o.Dropped(in.partition, gone)
				} else if gone != nil && lost == nil {
					lost = t.explain(in.partition, gone)
				}
			}
			if err := drain(in); err != io.EOF {
				return err
			}
		}
		return lost
	}

	advance := func(k int, at *time.Time) (err error) {
		in := inputs[k]
		if at == nil || exhausted(in) {
			return drain(in)
		}
		in.head, err = in.records.Next()
		switch {
		case err == io.EOF, err == nil && in.head.Offset < in.from:
			return io.EOF
		case err != nil:
			return t.explain(in.partition, err)
		}
		if stamp, ok := jsonl.Time(in.head.Data, jsonl.TimeField{Name: o.TimeField, Format: o.TimeFormat}); ok {
			*at = stamp
		}
		return nil
	}
	return merge.ByTime(len(inputs), o.Backward, advance, func(k int) error {
		if in := inputs[k]; !yield(Record{in.head, ID{name, in.partition, in.head.Offset}}, nil) {
			return errStopped
		}
		return nil
	})
}

// trimmedFrom returns an error if log no longer has the start of s. It ignores a failure to load the bounds, because
// the read that follows reports the cause.
func trimmedFrom(log *reader.Log, s Span) *partition.RangeError {
	start, next, err := log.Bounds(context.Background())
	if err != nil || start <= s.From {
		return nil
	}
	return &partition.RangeError{Offset: s.From, Start: start, Next: next}
}

// skipping returns a view of log that behaves as if skip were partition.Options.Skip.
func skipping(log *reader.Log, skip func(partition.Damage) error) *reader.Log {
	return log.View(context.Background(), reader.ViewOptions{Skip: skip, RejectNUL: true})
}

// spans clamps the requested spans to the current bounds of their partitions.
func (t *Topic) spans(ctx context.Context, asked map[int]Span) (map[int]Span, error) {
	if err := t.Refresh(); err != nil {
		return nil, err
	}
	if asked == nil {
		asked = map[int]Span{}
		m := t.Meta()
		for _, i := range m.Consumed() {
			asked[i] = Span{0, math.MaxUint64}
		}
	}
	out := make(map[int]Span, len(asked))
	for i, s := range asked {
		p, err := t.Partition(i)
		if err != nil {
			return nil, err
		}
		start, next, err := p.Log().Bounds(ctx)
		if err != nil {
			return nil, t.explain(i, err)
		}
		if s.To > next {
			// Include the records that are lost at the end, so that the read reports them.
			err := p.Log().CheckEnd()
			if lost, ok := errors.AsType[*partition.CorruptError](err); ok && lost.Records > 0 {
				next += lost.Records
			} else if err != nil {
				return nil, t.explain(i, err)
			}
		}
		if s.From == reader.Earliest {
			s.From = start
		}
		to := max(start, min(s.To, next))
		out[i] = Span{min(max(s.From, start), to), to}
	}
	return out, nil
}

// explain replaces a read error with its cause if the partition or the topic was
// deleted or hidden during the read.
func (t *Topic) explain(i int, err error) error {
	refreshed := t.Refresh()
	v := t.current.Load()
	if v.gone != nil {
		return v.gone
	}
	switch {
	case refreshed == nil && !v.meta.Has(i):
		return needPartition(v.meta, t.dir, i)
	case errors.Is(err, fs.ErrClosed) && v.meta.Has(i) && hiddenFromAll(v.meta, i):
		return fmt.Errorf("%s: partition %d was closed because it is hidden from producers and consumers: %w", t.dir, i, err)
	}
	return err
}
