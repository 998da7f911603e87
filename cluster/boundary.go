package cluster

import (
	"context"
	"errors"
	"strconv"

	"example.com/jlq/internal/storage/store"
)

var _ store.BatchLog = (*log)(nil)

// Boundary implements [store.BatchLog]. The state of a stream counts the messages of a batch one by one as the server
// stores them, whereas a request for a message waits until the server has stored them all.
func (l *log) Boundary(ctx context.Context, end uint64) (uint64, error) {
	if end == 0 {
		return 0, nil
	}
	last, err := l.find(ctx, query{Sequence: end})
	if errors.Is(err, store.ErrMissing) {
		return end, nil
	} else if err != nil {
		return 0, err
	}
	stored, err := strconv.ParseUint(last.header(batchSequenceHeader), 10, 64)
	inBatch := err == nil && stored <= end && last.header(batchCommitHeader) == ""
	if !inBatch {
		return end, nil
	}
	// If the log still ends here, a storage limit has split the batch, and waiting would not complete it.
	state, err := l.State(ctx)
	if err != nil || state.Next == end {
		return end, err
	}
	return end - stored, nil
}
