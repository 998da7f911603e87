package reader

import (
	"context"
	"errors"
	"io"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// HasBatch reports whether the log has the records that e describes, or else whether a trim has
// dropped any of them. An error means that they cannot be read.
func (l *privateLog) HasBatch(ctx context.Context, e batches.Entry) (found, trimmed bool, err error) {
	log := (*Log)(l)
	if err := log.reopenAt(e.First); err != nil {
		return false, false, err
	}
	r := log.View(ctx, ViewOptions{}).source.newReader(forPass)
	defer r.recycle()
	r.onMismatch = MismatchIgnore // other records of the same blocks do not matter
	sum := batches.NewSummer()
	for r.next, r.limit = e.First, e.Next(); r.next < e.Next(); {
		record, err := r.Next()
		if outside, ok := errors.AsType[*segment.RangeError](err); ok {
			return false, outside.Gone() > 0, nil
		} else if err == io.EOF {
			return false, false, nil
		} else if err != nil {
			return false, false, err
		}
		sum.Add(record.Data)
	}
	return sum.Sum() == e.Sum, false, nil
}
