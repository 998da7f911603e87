package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// ID returns the ID of the log that is now at l's path, which may have replaced the one that was opened. A plain file
// has none.
func (l *privateLog) ID(ctx context.Context) (position.ID, error) { return l.source.id(ctx) }

// PositionAt returns a position (an offset with the log's ID and a check of the preceding record) that a caller can save,
// to continue later at offset. The offset may be the end of the log.
func (l *privateLog) PositionAt(ctx context.Context, offset uint64) (at position.Position, err error) {
	at.Log, err = l.ID(ctx)
	if err != nil {
		return at, err
	}
	at.Offset = offset
	at.Check, err = l.CheckBefore(offset)
	return at, err
}

// Resume compares a saved position with the log. The result says that a read can continue there, or else what has happened
// to the log. An error means that the log could not be examined.
func (l *privateLog) Resume(ctx context.Context, saved position.Position) (position.Result, error) {
	log := (*Log)(l)
	if err := log.reopenAt(math.MaxInt64); err != nil {
		return position.Result{}, err
	}
	start, next, err := log.Bounds(ctx)
	// A missing segment after the saved position is no error here; the read that reaches it reports it.
	if err != nil && (!isMissingSegment(err) || saved.Offset > next) {
		return position.Result{}, err
	}
	now := position.State{Start: start, Next: next}
	if start < saved.Offset && saved.Offset <= next {
		now.Check, err = l.CheckBefore(saved.Offset)
		if err != nil {
			return position.Result{}, err
		}
	}
	now.Log, err = l.ID(ctx)
	if err != nil {
		return position.Result{}, err
	}
	result, err := l.Compare(saved, now)
	if err != nil {
		return position.Result{}, err
	}
	if result.Verdict == position.Truncated && saved.Offset > next {
		// The records may still exist, because a power loss can leave durable lines without index entries. If those
		// lines may reach the saved offset, ask for a repair instead of reporting a truncation.
		if lines, size, err := log.Behind(); err != nil || next+lines >= saved.Offset || size == BehindLimit {
			behind := fmt.Errorf("%s: %w", l.loc, mismatch("a crash left the records from offset %d on without index entries", next))
			return position.Result{}, cmp.Or(err, notice.Advise(behind, notice.Remedyf("run 'jlq repair' on the log, or start its writer")))
		}
	}
	return result, nil
}

// Compare is [position.Position.Resume] for a caller that has read the log's state itself. It sets now.Erased, and reads
// the list of erasures for that only if now.Check does not confirm the position.
func (l *privateLog) Compare(saved position.Position, now position.State) (position.Result, error) {
	inLog := now.Start < saved.Offset && saved.Offset <= now.Next
	if inLog && (now.Check == "" || saved.Check != "" && saved.Check != now.Check) {
		list, err := l.Erasures()
		if err != nil {
			return position.Result{}, err
		}
		now.Erased = list.Changes(saved.Offset-1, saved.Offset)
	}
	return saved.Resume(now), nil
}

// Confirm returns a [*position.Error] if the log was replaced, restored or edited since the position was saved.
func (l *privateLog) Confirm(ctx context.Context, saved position.Position) error {
	result, err := l.Resume(ctx, saved)
	return cmp.Or(err, result.Err((*Log)(l).displayName()))
}

// CheckBefore returns the [position.Check] of the record before an offset, read from the files that are now at the
// log's path. It returns "" if that record is absent or damaged, or if a repair or an erasure has left a blank line.
// An erasure can change the result, so compare it with a saved one only through [privateLog.Compare].
func (l *privateLog) CheckBefore(offset uint64) (string, error) {
	record, err := (*Log)(l).recordBefore([]byte{}, offset, math.MaxInt)
	if record == nil {
		return "", err
	}
	return l.CheckOf(record), nil
}

// CheckOf returns the [position.Check] of one of the log's records, or "" if the record is a blank line that a repair
// or an erasure has left.
func (l *privateLog) CheckOf(record []byte) string {
	check := checkOfStored(record)
	if check == "" && l.Local().Plain { // In a plain file, a blank line is a record like any other.
		return position.Check(record)
	}
	return check
}

// checkOfStored returns the [position.Check] of a partition's record. It returns "" if the record is nil or
// blank, or has a NUL byte, because no writer stores such a record.
func checkOfStored(record []byte) string {
	if len(bytes.TrimLeft(record, " ")) == 0 || bytes.IndexByte(record, 0) >= 0 {
		return ""
	}
	return position.Check(record)
}

// recordBefore reads up to limit bytes of the record before an offset into dst[:0]. It returns
// nil if that record is absent or damaged.
func (l *Log) recordBefore(dst []byte, offset uint64, limit int) ([]byte, error) {
	if offset == 0 {
		return nil, nil
	}
	if err := l.reopenAt(offset - 1); err != nil {
		return nil, err
	}
	r := l.source.newReader(forLookup)
	defer r.recycle()
	r.onMismatch = MismatchIgnore // Damage to other records of the same checksum block does not matter.
	err := r.loadOne(offset - 1)
	_, absent := errors.AsType[*segment.RangeError](err)
	_, damaged := errors.AsType[*segment.CorruptError](err)
	switch {
	case absent, damaged, isMissingSegment(err), errors.Is(err, segment.ErrIndexMismatch), errors.Is(err, jsonl.ErrTooLarge):
		return nil, nil
	case err != nil:
		return nil, err
	}
	record := r.block.data(0)
	return append(dst[:0], record[:min(len(record), limit)]...), nil
}

// reopenAt makes the next read of an offset use the files that are now at the log's path, in case the open ones were
// replaced.
func (l *Log) reopenAt(offset uint64) error {
	partition, ok := l.externalPartition()
	if !ok {
		return nil
	}
	s, _ := partition.layout.Load().find(offset)
	if s == nil {
		return nil
	}
	gone, err := partition.unlinked(s)
	if err != nil {
		return err
	}
	if gone {
		return partition.refresh()
	}
	if seg, err := partition.acquireFresh(s); err == nil { // An error is ignored, because the next read reports it.
		seg.release()
	}
	return nil
}

func (l *fileSource) id(context.Context) (position.ID, error) {
	if l.isPlain {
		return "", nil
	}
	return position.VisibleID(l.opts.FS, l.path)
}
