package reader

import (
	"context"
	"errors"
	"io"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// HasBatch reports whether the log has exactly the records of the batch that e describes. If not, trimmed
// reports whether a trim has dropped any of them. An error means that they cannot be read.
func (l *privateLog) HasBatch(ctx context.Context, e batches.Entry) (found, trimmed bool, err error) {
	log := (*Log)(l)
	if err := log.reopenAt(e.First); err != nil {
		return false, false, err
	}
	r := log.View(ctx, ViewOptions{}).source.newReader(forBackwardOrBrief)
	defer r.recycle()
	r.onMismatch = MismatchIgnore // Damage to other records of the same checksum blocks does not matter.
	sum := batches.NewSummer()
	for r.next, r.limit = e.First, e.Next(); r.next < e.Next(); {
		record, err := r.Next()
		if outside, ok := errors.AsType[*segment.RangeError](err); ok {
			return false, outside.Gone() > 0, nil
		}
		if err == io.EOF {
			return false, false, nil
		}
		if err != nil {
			return false, false, err
		}
		sum.Add(record.Data)
	}
	if sum.Sum() == e.Sum {
		return true, false, nil
	}
	// An erasure changes the sum. The batch still counts, or repeating it would bring the erased record back.
	erasures, err := l.Erasures()
	return erasures.Changes(e.First, e.Next()), false, err
}
