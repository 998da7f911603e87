package ingest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

var (
	// ErrKeyBusy means that another process stored records with the key of an [Appender].
	ErrKeyBusy = errors.New("another append is using the same idempotency key; repeat this one after it has ended")
	// ErrForgotten means that a repeat cannot report the IDs of its first records.
	ErrForgotten = errors.New("the log no longer knows the offsets of the first records that the idempotency key stored")
)

// history is what the earlier attempts of a sequence have stored.
type history struct {
	known  bool    // the key has entries
	shares []share // by partition; a single log has one

	checks   []batches.Entry // those whose digest is not compared yet, ordered by To
	verified uint64          // the leading records that are known to equal the earlier input
	horizon  uint64          // the leading records that must equal it
	final    bool            // the input must end at horizon
}

// share is the state of a sequence in one partition.
type share struct {
	spans []span        // those that the input has not passed
	last  batches.Entry // the condition of the next request

	records [][]byte // those of the current flush
	slots   []int    // their indexes in sequence.held
}

// span is an entry without the records that a later one has stored again.
type span struct {
	batches.Entry
	end  uint64 // replaces To
	used uint64 // its records that the input has passed
}

// recall sets the history and the layout. Without lookup it assumes that the key is new, and flush
// fails with [batches.ErrStale] if it is not.
func (s *sequence) recall(ctx context.Context, t target, lookup bool) (err error) {
	numbers, count := t.numbers()
	entries := make([][]batches.Entry, count)
	if lookup {
		_, err := eachPartition(t, numbers, true, func(i int, p *partition.Partition) (err error) {
			entries[i], err = private.Of(p).Entries(ctx, s.key)
			return err
		})
		if err != nil {
			return err
		}
	}
	all := slices.Concat(entries...)
	if err := s.chooseLayout(t, count, all); err != nil {
		return err
	}
	s.known, s.shares = len(all) > 0, make([]share, count)
	for i, entries := range entries {
		share := &s.shares[i]
		share.last = batches.Last(entries)
		end := share.last.To
		for _, e := range slices.Backward(entries) {
			if e.From >= end {
				continue
			}
			share.spans = append(share.spans, span{Entry: e, end: min(e.To, end)})
			if e.To <= end {
				s.checks = append(s.checks, e)
			}
			end = e.From
		}
		slices.Reverse(share.spans)
	}
	slices.SortFunc(s.checks, func(a, b batches.Entry) int { return cmp.Compare(a.To, b.To) })
	for _, e := range s.checks {
		if !e.Lost { // a key does not stand for records that the log has lost
			s.horizon, s.final = e.To, s.final || e.Final
		}
	}
	return nil
}

// compare checks the input against the earlier one, up to and including record s.count.
func (s *sequence) compare() error {
	if s.final && s.count == s.horizon {
		return s.reused("the earlier input had only %s", segment.Plural(s.horizon, "record"))
	}
	for ; len(s.checks) > 0 && s.checks[0].To == s.count+1; s.checks = s.checks[1:] {
		if e := &s.checks[0]; e.Digest == s.digest {
			s.verified = e.To
		} else if !e.Lost {
			return s.reused("the input differs from the earlier one at or before its record %d", e.To)
		}
	}
	return nil
}

// find marks record s.count as repeated if an earlier attempt has stored it.
func (s *sequence) find(t target, record *slot, data, source []byte) error {
	share := &s.shares[record.partition]
	for len(share.spans) > 0 && share.spans[0].end <= s.count {
		share.spans = share.spans[1:]
	}
	if len(share.spans) == 0 {
		return nil
	}
	span := &share.spans[0]
	if s.count < span.From && s.count >= s.horizon {
		share.spans = nil // only lost entries follow, so nothing shows that it was stored
		return nil
	} else if s.count < span.From {
		// Its entry is forgotten, or this is other input, which a comparison will show.
		record.stored, record.repeated, record.forgotten = true, true, true
		return nil
	}
	record.offset = span.First + span.used
	span.used++
	found, replaced := !span.Lost, span.end < span.To
	if span.Lost && (!s.Atomic || replaced) { // an atomic batch is stored again as a whole
		err := t.with(int(record.partition), true, func(p *partition.Partition) error {
			stored, err := p.Get(record.offset)
			if outside, ok := errors.AsType[*partition.RangeError](err); ok {
				found = replaced && outside.Gone() > 0 // the attempt that replaced the rest has seen it
				return nil
			}
			// A member that varies precedes those of the source.
			varies := !bytes.Equal(data, source) && len(source) > 1
			found = bytes.Equal(stored, data) || varies && len(stored) == len(data) && bytes.HasSuffix(stored, source[1:])
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot check the records that the idempotency key stored: %w", err)
		}
	}
	if !found {
		share.spans = nil // all later records follow it again, which keeps their order
	}
	record.stored, record.repeated = found, found
	return nil
}
