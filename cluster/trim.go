package cluster

import (
	"context"
	"time"
)

func (l *log) Since(ctx context.Context, t time.Time) (uint64, error) {
	// The end is read first, because the records that arrive meanwhile are not older than t.
	state, err := l.State(ctx)
	if err != nil {
		return 0, err
	}
	var m message
	err = l.retry(ctx, func(ctx context.Context) (err error) {
		m, err = l.get(ctx, l.stream, query{Since: t, NextOn: l.subject + ".*"})
		return err
	})
	if err == errNoMessage {
		return state.Next, nil
	} else if err != nil {
		return 0, err
	}
	return min(m.Sequence-1, state.Next), nil
}

func (l *log) Trim(ctx context.Context, before uint64) error {
	if before == 0 {
		return nil // the server would take the sequence number 1 for "all"
	}
	return l.retry(ctx, func(ctx context.Context) error {
		// A purge has no condition, so the stream's identity is checked directly before it.
		if _, err := l.State(ctx); err != nil {
			return err
		}
		return l.api(ctx, "STREAM.PURGE."+l.stream, map[string]uint64{"seq": before + 1}, &struct{}{})
	})
}
