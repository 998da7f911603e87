package cluster

import (
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/store"
)

func (l *log) Now(ctx context.Context) (now time.Time, err error) {
	err = l.retry(ctx, func(ctx context.Context) error {
		info, err := l.info(ctx, l.stream, "")
		if err == nil {
			now = info.TimeStamp
		}
		return err
	})
	return now, err
}

func (l *log) StoredAt(ctx context.Context, offset uint64) (time.Time, error) {
	m, err := l.find(ctx, query{Sequence: offset + 1})
	return m.Time, err
}

func (l *log) Since(ctx context.Context, t time.Time) (uint64, error) {
	// The end is read first, because a record that arrives after the search may be newer than t.
	state, err := l.State(ctx)
	if err != nil {
		return 0, err
	}
	// The server compares nanoseconds since 1970, which overflow for much earlier times.
	if t.Unix() < 0 {
		return state.Start, nil
	}
	// Without a subject, the server would not pass over deleted messages.
	m, err := l.find(ctx, query{Since: t, NextOn: l.subject + ".*"})
	if err == store.ErrMissing {
		return state.Next, nil
	} else if err != nil {
		return 0, err
	}
	return min(m.Sequence-1, state.Next), nil
}

// find returns the message that q selects, or store.ErrMissing.
func (l *log) find(ctx context.Context, q query) (m message, err error) {
	err = l.retry(ctx, func(ctx context.Context) (err error) {
		m, err = l.get(ctx, l.stream, q)
		return err
	})
	if err == errNoMessage {
		err = store.ErrMissing
	}
	return m, err
}

// Trim drops the records below the offset before. It purges up to a sequence number, which is safe to repeat.
func (l *log) Trim(ctx context.Context, before uint64) error {
	return l.retry(ctx, func(ctx context.Context) error {
		// The server cannot make a purge conditional, so the stream's identity is checked directly before it.
		switch state, err := l.State(ctx); {
		case err != nil || before <= state.Start:
			return err
		case before > state.Next: // the server would skip the offsets up to before
			return fmt.Errorf("offset %d is past the end of the log at %d", before, state.Next)
		}
		return l.api(ctx, "STREAM.PURGE."+l.stream, map[string]uint64{"seq": before + 1}, &struct{}{})
	})
}
