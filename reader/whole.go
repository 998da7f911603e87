package reader

import (
	"context"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
)

// WholeEnd returns the end of a partition, or the start of the atomic batch that is being published there. The result
// of [Log.Bounds] can be inside such a batch, because the index grows by one page at a time.
func (l *privateLog) WholeEnd(ctx context.Context) (uint64, error) {
	_, end, err := (*Log)(l).Bounds(ctx)
	if err != nil {
		return 0, err
	}
	if remote, ok := l.Remote().(store.BatchLog); ok {
		end, err = remote.Boundary(ctx, end)
		return end, l.loc.Error("read", err)
	}
	if l.Remote() != nil {
		return end, nil
	}
	boundary, err := batches.Boundary(l.opts.FS, l.path, end)
	if err != nil || boundary <= end {
		return boundary, err
	}
	// A batch was completed after end was read, or else the journal is newer than the records, as in a copy.
	_, end, err = (*Log)(l).Bounds(ctx)
	return min(boundary, end), err
}
