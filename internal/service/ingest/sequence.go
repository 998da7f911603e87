package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// maxHeldBytes limits the memory in which a retry holds records while it compares its input with the earlier one. Above
// the limit, it stores the missing records that have been compared so far, without waiting for the rest.
var maxHeldBytes = 64 << 20

// ErrSpread reports an atomic append to several partitions.
var ErrSpread = fmt.Errorf("%w: they go to several partitions of the topic", partition.ErrNotAtomic)

// sequence is one attempt to store an input that is atomic or has an idempotency key. It identifies the valid records by
// their number in the input, because each attempt may divide them into different batches. A partition stores the records
// that are routed to it in order. After an interrupted attempt it therefore lacks only the last of them, and any that it
// has since lost.
//
// A record passes through the methods add, flush and release. It is held in memory until the input is known to be the
// same as in the earlier attempts, or until an atomic input ends. Any error ends the attempt.
type sequence struct {
	Routing
	to      *Destination
	key     batches.Key
	needIDs bool
	layout
	history

	count  uint64         // the number of records added so far
	digest batches.Digest // the digest of those records
	size   int64          // their total size in bytes, including newlines

	held    []slot // the last of those records, whose outcome has not been reported to the caller yet
	copied  int    // the data of held[:copied] has been copied out of the caller's memory
	missing int    // the bytes of the lines in held that no earlier attempt stored
	lines   []byte // the lines of an atomic input before its last batch, kept until the input ends
}

// slot is a record of an atomic or idempotent append whose outcome has not been reported yet. In an atomic
// append, one slot stands for count consecutive records in the same state, and has no data or digest.
type slot struct {
	data   []byte         // the record; nil if an earlier attempt stored it
	digest batches.Digest // the digest of the input up to and including this record
	offset uint64         // the record's offset once it is stored, or UnknownOffset if the log has forgotten that
	count  uint32
	slotState
}

// slotState is the outcome of one record of an append that may repeat an earlier attempt.
type slotState struct {
	partition int32
	stored    bool
	repeated  bool // an earlier attempt stored the record, and the log still has it
	again     bool // the log lost the record after an earlier attempt stored it, so readers may get it twice
	afterGap  bool // the partition's previous record was already stored and is skipped, so this one starts a new batch
	keyless   bool // the record has no key, and was assigned a partition round-robin
}

const slotBytes = 56

// offsetAt returns the offset of record i among the consecutive records that r stands for.
func (r *slot) offsetAt(i uint32) uint64 {
	if r.offset == UnknownOffset {
		return UnknownOffset
	}
	return r.offset + uint64(i)
}

// add takes the next records of the input, which must be valid. It assigns each to a partition, checks whether an
// earlier attempt stored it, and holds it for flush.
func (s *sequence) add(t target, b *Batch) error {
	if !s.Atomic {
		s.held = slices.Grow(s.held, len(b.Records))
	}
	for i, data := range b.Records {
		source := data
		if b.Sources != nil && b.Sources[i] != nil && s.IdempotencyKey != "" {
			source = b.Sources[i]
		}
		s.digest = s.digest.Add(source)
		s.size += int64(len(data)) + 1
		s.held = append(s.held, slot{count: 1})
		record := &s.held[len(s.held)-1]
		if s.spread() {
			key := b.partitionKey(i, source)
			record.partition, record.keyless = int32(s.route(key, s.count)), key == nil
		}
		if s.Atomic && s.count > 0 {
			if s.size > batches.MaxBytes {
				return s.fail(batches.ErrTooLarge)
			}
			if first := &s.held[0]; len(s.targets) > 1 && (first.partition != record.partition || first.keyless || record.keyless) {
				return s.fail(ErrSpread)
			}
		}
		if len(s.entries) > 0 {
			if err := s.compare(); err != nil {
				return err
			}
			if err := s.find(t, record, data, source); err != nil {
				return err
			}
		}
		s.count++
		if s.Atomic {
			s.holdAtomic(data, b.more)
			continue
		}
		record.digest = s.digest
		if !record.repeated {
			record.data = data
			s.missing += len(data) + 1
		}
	}
	return nil
}

// flush stores the held records that need not wait any longer, and returns how many slots of s.held the caller must
// pass to release. b is the latest batch.
//
// A streamed input is stored before its end is known, so none of its batches is marked as final. That is intended,
// because the stream may have ended only because its producer died.
func (s *sequence) flush(t target, b *Batch, total *Result) (n int, err error) {
	base, end := s.count-uint64(len(s.held)), !b.more
	full := s.missing+len(s.held)*slotBytes > maxHeldBytes
	switch {
	case end && s.count < s.horizon:
		return 0, s.reused("the earlier input had at least %s, and this one has %d", human.Count(s.horizon, "record"), s.count)
	case s.Atomic && !end:
		return 0, nil
	case s.Atomic:
		return len(s.held), s.flushAtomic(t, b.Records, total)
	case s.count >= s.horizon, full && s.missing == 0 && !s.needIDs:
		n = len(s.held)
	case full || s.missing == 0:
		n = int(max(s.verified, base) - base)
	}
	// If the log has forgotten a record's batch, the record is normally reported only after the input has been compared
	// with a remembered batch. Any number of records can precede that comparison, so the memory limit ends the wait,
	// after about a million records.
	if n == 0 && full && s.missing == 0 && slices.ContainsFunc(s.held, func(r slot) bool { return r.offset == UnknownOffset }) {
		for i := range s.held {
			s.held[i].offset = UnknownOffset
		}
		n = len(s.held)
	}

	var active []int
	for i := range s.held[:n] {
		if record := &s.held[i]; !record.stored {
			share := &s.shares[record.partition]
			if len(share.records) == 0 {
				active = append(active, int(record.partition))
				share.records = slices.Grow(share.records, n/len(s.shares))
				share.slots = slices.Grow(share.slots, n/len(s.shares))
			}
			share.records, share.slots = append(share.records, record.data), append(share.slots, i)
			s.missing -= len(record.data) + 1
		}
	}
	unknown, err := eachPartition(t, active, false, func(i int, p *partition.Partition) error {
		return s.storeShare(p, &s.shares[i], base, n, end)
	})
	total.Unknown = total.Unknown || unknown
	return n, err
}

// storeShare stores the records of held[:n] that go to the partition p, in as many batches as necessary. base is the
// number of held[0] in the input, and end says that the input has ended.
func (s *sequence) storeShare(p *partition.Partition, share *share, base uint64, n int, end bool) error {
	records, slots := share.records, share.slots
	share.records, share.slots = records[:0], slots[:0]
	// run counts the leading records with no already stored record between them. Only those can form one batch.
	run := 0
	for len(records) > 0 {
		for run == 0 || run < len(slots) && !s.held[slots[run]].afterGap {
			run++
		}
		fit, to := private.Of(p).FitAtomic(records[:run]), n
		if fit < len(records) {
			to = slots[fit]
		}
		in := batches.Input{From: base + uint64(slots[0]), To: base + uint64(to), Digest: s.held[to-1].digest, Final: end && to == n}
		if err := s.request(p, share, in, records[:fit], slots[:fit]); err != nil {
			return err
		}
		records, slots, run = records[fit:], slots[fit:], run-fit
	}
	return nil
}

// request stores records as one atomic batch, and marks them as stored. slots holds their indexes in s.held.
func (s *sequence) request(p *partition.Partition, share *share, in batches.Input, records [][]byte, slots []int) error {
	r := batches.Request{Records: records, After: share.last}
	if in.From == 0 && s.repeats == 0 {
		r.Expect = s.Expect
	}
	if s.IdempotencyKey != "" {
		in.Key, in.Layout = s.key, s.code
		r.Input = in
	}
	entry, err := private.Of(p).StoreAtomic(r)
	if err != nil {
		return err
	}
	share.last = entry
	offset := entry.First
	for _, i := range slots {
		record := &s.held[i]
		record.offset, record.stored = offset, true
		offset += uint64(record.count)
		if record.again && !share.warned {
			private.Of(p).WarnStoredAgain(entry)
			share.warned = true
		}
	}
	return nil
}

// release removes held[:n], adds their IDs to b.IDs and their counts to total, and returns how many of their records
// are stored. It copies the records that are still held, because the caller may reuse their memory.
func (s *sequence) release(n int, b *Batch, total *Result) (stored int) {
	if s.spread() && total.PerPartition == nil {
		total.PerPartition = map[int]uint64{}
	}
	for i := range s.held[:n] {
		record, id := &s.held[i], s.id
		count := uint64(record.count)
		switch {
		case !record.stored:
			id = NotStored
		case s.spread():
			id.Partition = int(record.partition)
			total.PerPartition[id.Partition] += count
			if record.keyless && s.Key != "" {
				total.Keyless += count
			}
		default:
			if stored == 0 && total.Stored == 0 {
				total.First = record.offset
			}
			total.Next = record.offsetAt(record.count)
		}
		if record.stored {
			stored += int(count)
		}
		if record.stored && record.again {
			total.Again += count
		}
		if record.repeated {
			total.Repeated += count
		}
		if !b.NoIDs && (record.stored || s.spread()) {
			b.IDs = slices.Grow(b.IDs, int(count))
			for k := range record.count {
				if record.stored {
					id.Offset = record.offsetAt(k)
				}
				b.IDs = append(b.IDs, id)
			}
		}
	}

	fresh, size := s.held[max(n, s.copied):], 0
	for i := range fresh {
		size += len(fresh[i].data)
	}
	buf := make([]byte, 0, size)
	for i := range fresh {
		buf = append(buf, fresh[i].data...)
		fresh[i].data = buf[len(buf)-len(fresh[i].data):]
	}
	s.held = slices.Delete(s.held, 0, n)
	s.copied = len(s.held)
	return stored
}

func (s *sequence) fail(err error) error { return s.to.loc.Error("append", err) }

// eachPartition calls f concurrently for each of the numbered partitions of t. hidden permits partitions that are
// hidden from producers. unknown reports that a failed call may have stored records.
func eachPartition(t target, numbers []int, hidden bool, f func(int, *partition.Partition) error) (unknown bool, err error) {
	errs := make([]error, len(numbers))
	var wg sync.WaitGroup
	for k, i := range numbers {
		call := func() {
			errs[k] = t.with(i, hidden, func(p *partition.Partition) error { return f(i, p) })
		}
		if k < len(numbers)-1 {
			wg.Go(call)
		} else {
			call()
		}
	}
	wg.Wait()
	var stale error // ErrStale makes the caller try again, so any other error takes precedence
	for k, err := range errs {
		if batch, ok := errors.AsType[*partition.BatchError](err); ok {
			unknown, errs[k] = unknown || batch.Unknown, batch.Err
		} else if errors.Is(err, batches.ErrStale) {
			stale, errs[k] = err, nil
		}
	}
	return unknown, cmp.Or(errors.Join(errs...), stale)
}

// appendSequence is [target.append] for a batch that is atomic or has an idempotency key.
func (d *Destination) appendSequence(ctx context.Context, t target, b *Batch, total *Result) (stored int, err error) {
	// The records are validated here and not by the log, because add must not include an invalid one in the
	// count and digest.
	if valid := b.valid || d.loc.Can(store.Segments) && private.Of(&d.opts.Log).Valid(b.Records); !valid {
		if err := d.CheckRecords(b.Records); err != nil {
			return 0, err
		}
	}
	// A single partition checks the idempotency key as it stores a batch, so a whole input is first tried without a
	// lookup. In a topic, any other partition could have the key.
	_, spread := t.(*topicTarget)
	for lookup := spread || b.more || len(b.Records) == 0; ; lookup = true {
		s := b.sequence
		if s == nil {
			s = &sequence{Routing: b.Routing, to: d, key: batches.NewKey(b.IdempotencyKey), needIDs: !b.NoIDs && !b.noOffsets}
			if err := s.recall(ctx, t, lookup && b.IdempotencyKey != ""); err != nil {
				return 0, err
			}
		}
		if b.more {
			b.sequence = s
		}
		if err := s.add(t, b); err != nil {
			return 0, err
		}
		n, err := s.flush(t, b, total)
		switch {
		case errors.Is(err, batches.ErrStale) && b.sequence == nil:
			continue // b is the whole input, so it can be compared from its start
		case errors.Is(err, batches.ErrStale):
			err = s.fail(ErrKeyBusy)
		case err == nil && s.count == 0 && b.Expect != nil:
			return t.append(ctx, b, total)
		}
		return s.release(n, b, total), err
	}
}

// lockKey waits until no other call uses an idempotency key. Otherwise two different inputs could
// each take some partitions of a topic.
func (d *Destination) lockKey(ctx context.Context, key string) (unlock func(), err error) {
	done := make(chan struct{})
	for {
		other, busy := d.keys.LoadOrStore(key, done)
		if !busy {
			return func() {
				d.keys.Delete(key)
				close(done)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
