package reader

import (
	"fmt"

	"example.com/jlq/internal/record/jsonl"
)

// withinLimit ends the block before its first oversized record. checkLength has already checked
// any record that is larger than a block.
func (r *fileCursor) withinLimit(offset uint64) error {
	limit := r.files.recordLimit()
	if limit >= blockBytes {
		return nil
	}
	for i := range r.block.n {
		length := r.block.positions[i+1] - 1 - r.block.positions[i]
		if length <= limit {
			continue
		}
		r.block.n = i
		if i == 0 {
			return r.checkLimit(r.lease.seg.Path(), offset, r.block.positions[0], length)
		}
		return nil
	}
	return nil
}

// checkLength validates the entries of a record that does not fit in a block, or whose entries do
// not increase, before memory is allocated for it.
func (r *fileCursor) checkLength(seg *openSegment, offset uint64, start, end int64) error {
	size, err := seg.size()
	switch {
	case err != nil:
		return err
	case end <= start || start < 0:
		return r.markDamaged(seg.corrupt(offset, start, 0, mismatch("the record's index entries do not increase")))
	case end > size && r.log.live == nil:
		return r.markDamaged(seg.corrupt(offset, start, end, mismatch("the records file ends at %d", size)))
	}
	return r.checkLimit(seg.Path(), offset, start, end-start-1)
}

// checkLimit returns an error if length exceeds the limit. It first rereads partition.json,
// because a later writer may have a higher limit.
func (r *fileCursor) checkLimit(path string, offset uint64, start, length int64) error {
	if length <= r.files.recordLimit() {
		return nil
	}
	ly, err := r.files.reload()
	if err != nil || length <= ly.limit {
		return err
	}
	r.bad = badRange{set: true, oversized: true, records: 1, start: start, end: start + length + 1}
	return tooLarge(path, offset, start, ly.limit)
}

func tooLarge(path string, offset uint64, start, limit int64) error {
	if offset == UnknownOffset {
		return fmt.Errorf("%s: record at position %d: %w: more than %d bytes", path, start, jsonl.ErrTooLarge, limit)
	}
	if start < 0 {
		return fmt.Errorf("%s: record at offset %d: %w: more than %d bytes", path, offset, jsonl.ErrTooLarge, limit)
	}
	return fmt.Errorf("%s: record at offset %d, position %d: %w: more than %d bytes", path, offset, start, jsonl.ErrTooLarge, limit)
}
