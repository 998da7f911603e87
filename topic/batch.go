package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// Keyed is a record with its partitioning key.
type Keyed struct {
	Key  []byte // nil selects round-robin distribution
	Data []byte // the record
}

// BatchError reports which records a failed [Topic.AppendBatch] stored.
type BatchError struct {
	IDs     []ID  // one per record; the zero ID if the record is not known to be stored
	Unknown bool  // more may have been stored; reopen the topic to find out
	Err     error // the cause
}

// Stored returns the number of records known to be stored.
func (e *BatchError) Stored() (n int) {
	for _, id := range e.IDs {
		if id != (ID{}) {
			n++
		}
	}
	return n
}

// Error implements error.
func (e *BatchError) Error() string {
	return fmt.Sprintf("%v (%d of %s stored)", e.Err, e.Stored(), segment.Plural(uint64(len(e.IDs)), "record"))
}

// Unwrap returns e.Err.
func (e *BatchError) Unwrap() error { return e.Err }

// AppendBatch stores records like [Topic.Append] and returns their IDs in the same
// order. It writes one batch per partition, concurrently. Any error is a
// [*BatchError].
//
// If a record is invalid, nothing is stored. With Options.Partition.Compact, only
// the batch for that record's partition is rejected.
func (t *Topic) AppendBatch(records []Keyed) ([]ID, error) {
	b := &batch{t: t, records: records, ids: make([]ID, len(records))}
	left := make([]int, len(records)) // the records that are to be stored
	for i := range left {
		left[i] = i
	}
	for len(left) > 0 {
		var err error
		if left, err = b.round(left); err != nil {
			return nil, &BatchError{b.ids, b.unknown, err}
		}
	}
	return b.ids, nil
}

// batch is one AppendBatch.
type batch struct {
	t       *Topic
	records []Keyed
	ids     []ID
	checked bool
	unknown bool
}

// share is what one partition gets.
type share struct {
	partition int
	records   []int
	again     bool // it has gone: they are placed again
	unknown   bool
	err       error
}

// round stores records and returns those that have to be placed again.
func (b *batch) round(records []int) (left []int, err error) {
	v := b.t.now.Load()
	if err := b.t.takes(v); err != nil {
		return nil, err
	}
	shares := b.divide(v, records)
	if len(shares) == 1 {
		b.store(v, shares[0])
		return b.outcome(shares)
	}
	if err := b.check(); err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, s := range shares {
		wg.Go(func() { b.store(v, s) })
	}
	wg.Wait()
	return b.outcome(shares)
}

func (b *batch) outcome(shares []*share) (left []int, err error) {
	var errs []error
	for _, s := range shares {
		if s.again {
			left = append(left, s.records...)
		}
		b.unknown = b.unknown || s.unknown
		errs = append(errs, s.err)
	}
	slices.Sort(left)
	return left, errors.Join(errs...)
}

// check finds what would be refused before anything is stored in several
// partitions, which check for themselves only.
func (b *batch) check() error {
	opts := &b.t.opts.Partition
	if b.checked || opts.Compact {
		return nil
	}
	b.checked = true
	maxBytes := b.t.dir.MaxBytes()
	for i := range b.records {
		if err := private.Of(opts).Check(b.records[i].Data, maxBytes); err != nil {
			return &partition.RecordError{Index: i, Err: err}
		}
	}
	return nil
}

// divide places the records.
func (b *batch) divide(v *view, records []int) (shares []*share) {
	byPartition := map[int]*share{}
	for _, r := range records {
		i := b.t.place(v, b.records[r].Key)
		s := byPartition[i]
		if s == nil {
			s = &share{partition: i}
			byPartition[i], shares = s, append(shares, s)
		}
		s.records = append(s.records, r)
	}
	return shares
}

// store stores a share and notes the IDs of what is stored.
func (b *batch) store(v *view, s *share) {
	data := make([][]byte, len(s.records))
	for k, r := range s.records {
		data[k] = b.records[r].Data
	}
	defer b.t.using(s.partition)()
	p, err := b.t.writer(s.partition)
	stored := 0
	if err == nil {
		err = private.Of(p).AppendRuns(context.Background(), nil, data, func(first uint64, n int) {
			for k, r := range s.records[stored : stored+n] {
				b.ids[r] = ID{v.meta.Name, s.partition, first + uint64(k)}
			}
			stored += n
		})
	}
	if part, ok := errors.AsType[*partition.BatchError](err); ok {
		s.unknown, err = part.Unknown, part.Err
	}
	if refused, ok := errors.AsType[*partition.RecordError](err); ok {
		err = &partition.RecordError{Index: s.records[refused.Index], Err: refused.Err}
	}
	if err != nil {
		s.again, s.err = b.t.failed(v, s.partition, err)
		switch {
		case s.again && (stored > 0 || s.unknown):
			s.again, s.err = false, err // some may be stored, and would be twice
		case s.again:
			s.err = nil
		}
	}
}
