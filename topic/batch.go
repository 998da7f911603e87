package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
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
	return fmt.Sprintf("%v (%d of %s stored)", e.Err, e.Stored(), human.Count(len(e.IDs), "record"))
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
	pending := make([]int, len(records)) // indexes into records
	for i := range pending {
		pending[i] = i
	}
	for len(pending) > 0 {
		var err error
		if pending, err = b.round(pending); err != nil {
			return nil, &BatchError{b.ids, b.unknown, err}
		}
	}
	return b.ids, nil
}

// batch is one call of AppendBatch.
type batch struct {
	t       *Topic
	records []Keyed
	ids     []ID
	checked bool
	unknown bool
}

// subBatch is the records of a batch that go to one partition.
type subBatch struct {
	partition int
	records   []int // indexes into the records of the whole batch
	retry     bool  // the partition no longer accepts appends and stored nothing, so the records need another partition
	unknown   bool  // more records may have been stored than are known
	err       error
}

// round stores the records with the given indexes, and returns those to retry.
func (b *batch) round(records []int) (pending []int, err error) {
	v := b.t.current.Load()
	if err := b.t.checkAppendable(v); err != nil {
		return nil, err
	}
	subs := b.split(v, records)
	if len(subs) == 1 {
		b.store(v, subs[0])
		return b.outcome(subs)
	}
	if err := b.check(); err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, s := range subs {
		wg.Go(func() { b.store(v, s) })
	}
	wg.Wait()
	return b.outcome(subs)
}

func (b *batch) outcome(subs []*subBatch) (pending []int, err error) {
	var errs []error
	for _, s := range subs {
		if s.retry {
			pending = append(pending, s.records...)
		}
		b.unknown = b.unknown || s.unknown
		errs = append(errs, s.err)
	}
	slices.Sort(pending)
	return pending, errors.Join(errs...)
}

// check validates all records before any is stored, because each partition validates only
// its own.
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

// split groups the records by partition.
func (b *batch) split(v *view, records []int) (subs []*subBatch) {
	byPartition := map[int]*subBatch{}
	for _, r := range records {
		i := b.t.route(v, b.records[r].Key)
		s := byPartition[i]
		if s == nil {
			s = &subBatch{partition: i}
			byPartition[i], subs = s, append(subs, s)
		}
		s.records = append(s.records, r)
	}
	return subs
}

// store appends s, and sets the IDs of the records that were stored.
func (b *batch) store(v *view, s *subBatch) {
	data := make([][]byte, len(s.records))
	for k, r := range s.records {
		data[k] = b.records[r].Data
	}
	defer b.t.acquire(s.partition)()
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
		s.retry, s.err = b.t.afterFailure(v, s.partition, err)
		switch {
		case s.retry && (stored > 0 || s.unknown):
			s.retry, s.err = false, err // a retry could store duplicates
		case s.retry:
			s.err = nil
		}
	}
}
