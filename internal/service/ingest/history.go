package ingest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// ErrKeyBusy means that another process stored records with the key of an [Appender].
var ErrKeyBusy = errors.New("another append has used the same idempotency key since this one began; repeat this one when no other is running")

// history is what earlier appends with the same idempotency key have stored. The log keeps an entry for each
// of their batches, with a digest of the input up to that batch. The new input is compared with those digests.
type history struct {
	entries []batches.Entry // the entries of all partitions, ordered by where they end in the input
	shares  []share         // the state of each partition, by number; a log that is not a topic has one

	checks   []batches.Entry // the entries whose digest has not been compared yet
	verified uint64          // how many leading records are known to equal the earlier input
	horizon  uint64          // how many leading records must equal the earlier input
	final    bool            // the earlier input ended after horizon records, so this one must too

	repeats uint64 // how many records of this input were found in the log already
	lost    bool   // the log has lost a record of this input that an earlier append stored
}

// share is one partition's part of an append that is atomic or has an idempotency key. Each entry in its fields
// describes a batch that an earlier append with that key stored. The entry's From and To are the range of record
// numbers, in the input, that the batch covers.
type share struct {
	spans  []span // the entries that the input has not reached yet, ordered by From
	open   []span // the entries that cover the partition's next record, newest first
	intact uint64 // the highest To among the entries whose records the log still has
	// refilled is the highest To among the entries that overlap an earlier entry. A retry creates such an entry when it
	// stores records again that the log had lost.
	refilled uint64
	last     batches.Entry // the key's newest entry; the next write fails if another process has added a newer one

	skipped bool // the partition's previous record was stored already, and so was skipped
	warned  bool // the warning that lost records were stored again has been given

	records [][]byte // the records of the write that is being prepared
	slots   []int    // for each element of records, its index in sequence.held
}

// span is a batch that an earlier append with the same idempotency key stored, and how far the repeated input
// has advanced through it.
type span struct {
	batches.Entry
	used uint32 // how many of the batch's records the input has passed
}

// recall loads what earlier appends with the idempotency key have stored, and chooses how records are assigned to
// partitions. If lookup is false, it assumes that the key is new, and flush fails with [batches.ErrStale] if it is not.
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
	s.entries, s.shares = slices.Concat(entries...), make([]share, count)
	if err := s.chooseLayout(t, count, s.entries); err != nil {
		return err
	}
	for i, entries := range entries {
		share, reached := &s.shares[i], uint64(0)
		for _, e := range entries {
			if !e.Lost {
				share.intact = max(share.intact, e.To)
			}
			if e.From < reached {
				share.refilled = max(share.refilled, e.To)
			}
			reached = max(reached, e.To)
			share.spans = append(share.spans, span{Entry: e})
		}
		share.last = batches.Last(entries)
		slices.SortFunc(share.spans, func(a, b span) int { return cmp.Compare(a.From, b.From) })
	}
	slices.SortFunc(s.entries, func(a, b batches.Entry) int { return cmp.Compare(a.To, b.To) })
	s.checks = s.entries
	for _, e := range s.checks {
		if !e.Lost { // the input need not match a batch that the log has lost
			s.horizon, s.final = e.To, s.final || e.Final
		}
	}
	return nil
}

// compare fails if the input, up to and including record s.count, is known to differ from the earlier input
// with the same idempotency key.
func (s *sequence) compare() error {
	if s.final && s.count == s.horizon {
		return s.reused("the earlier input had only %s", human.Count(s.horizon, "record"))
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

// reused returns the error for an input that differs from the earlier one with its idempotency key. The error says
// which records the key has stored, because sending the input under a new key would store them again.
func (s *sequence) reused(format string, args ...any) error {
	count, first, next := uint64(0), uint64(math.MaxUint64), uint64(0)
	for _, e := range s.entries {
		if !e.Lost {
			count += uint64(e.Count)
			first, next = min(first, e.First), max(next, e.Next())
		}
	}
	stored := human.Count(s.horizon, "record")
	switch {
	case s.spread() && count < s.horizon:
		stored = fmt.Sprintf("between %d and %s", count, stored)
	case s.spread():
	case count != s.horizon: // some entries are forgotten or lost
		stored += fmt.Sprintf(" up to offset %d", next-1)
	case count == 1:
		stored += fmt.Sprintf(" at offset %d", first)
	default:
		stored += fmt.Sprintf(" between offsets %d and %d", first, next-1)
	}
	return s.fail(fmt.Errorf("%w: %s; the key has stored %s, so use a new key only for records that are not stored yet",
		partition.ErrKeyReused, fmt.Sprintf(format, args...), stored))
}

// find marks record s.count as repeated if the log has it from an earlier attempt.
//
// If a partition remembers only the batches that replaced lost records, nothing shows how far the first attempt got. A
// retry can then store later records of the input a second time.
func (s *sequence) find(t target, record *slot, data, source []byte) (err error) {
	share := &s.shares[record.partition]
	for ; len(share.spans) > 0 && share.spans[0].From <= s.count; share.spans = share.spans[1:] {
		share.open = append(share.open, share.spans[0])
		slices.SortFunc(share.open, func(a, b span) int { return cmp.Compare(b.First, a.First) })
	}
	share.open = slices.DeleteFunc(share.open, func(e span) bool { return e.used == e.Count || e.To <= s.count })

	// If no remembered batch covers the record, it is new unless later records are stored. In that case either the log
	// has forgotten its batch, or the input differs, which a later comparison of digests shows.
	found := len(share.open) == 0 && s.count < share.intact
	changed := len(share.open) == 0 && len(share.spans) > 0
	record.offset = UnknownOffset
	for i := range share.open {
		span := &share.open[i]
		span.used++
		if found || span.used > span.Count-span.Cut {
			continue
		}
		record.offset = span.First + uint64(span.used-1)
		replaced := i > 0 // a newer batch covers the record too, so a retry found it missing from this one
		changed = span.Lost || replaced
		found = !changed
		if changed && !s.Atomic {
			// A retry that stored later lost records again must have found this one in the log.
			seen := !replaced && s.count < share.refilled
			if found, err = survives(t, record, data, source, seen); err != nil {
				return fmt.Errorf("cannot check the records that the idempotency key stored: %w", err)
			}
		}
	}
	record.stored, record.repeated, record.again = found, found, changed && !found
	record.afterGap, share.skipped = share.skipped, found
	if found {
		s.repeats++
	} else if changed || len(share.open) > 0 {
		s.lost = true
	}
	return nil
}

// survives reports whether a record of a partly lost batch is still at record.offset. If that offset has been trimmed,
// it returns seen, which says that an earlier retry found the record there.
func survives(t target, record *slot, data, source []byte, seen bool) (bool, error) {
	var stored []byte
	var erased bool
	offset := record.offset
	err := t.with(int(record.partition), true, func(p *partition.Partition) (err error) {
		// A changed block is expected here, and the comparison below shows whether this record is affected.
		log := private.Of(p.Log()).WithNotices(reader.MismatchWarn, nil)
		stored, err = private.Of(log).Line(nil, offset)
		if err != nil || bytes.Equal(stored, data) {
			return err
		}
		// A record that was erased or masked must not be stored again.
		list, err := private.Of(p.Log()).Erasures()
		erased = list.Changes(offset, offset+1)
		return err
	})
	if outside, ok := errors.AsType[*partition.RangeError](err); ok {
		return outside.Gone() > 0 && seen, nil
	}
	// A record that differs from its source begins with an added member, such as the current time, that varies between
	// attempts. Only its length and the members of the source are compared.
	varies := !bytes.Equal(data, source) && len(source) > 1
	return erased || bytes.Equal(stored, data) || varies && len(stored) == len(data) && bytes.HasSuffix(stored, source[1:]), err
}
