package cluster

import (
	"context"

	"example.com/jlq/internal/storage/store"
)

// Skip advances the next offset of an empty log. It purges beyond the last sequence number, which
// makes the server continue from there.
func (l *log) Skip(ctx context.Context, from, to uint64) error {
	return l.retry(ctx, func(ctx context.Context) error {
		// The server cannot make a purge conditional, so the stream is checked directly before it.
		switch state, err := l.State(ctx); {
		case err != nil:
			return err
		case state.Start == to && state.Next == to: // an earlier attempt succeeded, but its reply was lost
			return nil
		case state.Start != from || state.Next != from:
			return store.ErrConflict
		}
		return l.api(ctx, "STREAM.PURGE."+l.stream, map[string]uint64{"seq": to + 1}, &struct{}{})
	})
}
