package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// Check fails if the log was deleted or replaced. It lets w continue after a trim or a renewal by
// another writer, which would otherwise cause a conflict.
func (w *Writer) Check(ctx context.Context) error {
	s, err := w.refresh(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the copy was deleted or has expired; the next attempt starts a new one with the records that the source still has", err)
	} else if err != nil {
		return err
	}
	if err := w.checkDeleted(ctx, s); err != nil {
		return err
	}
	if s.Next == w.next.Next && s.Checkpoint == w.next.Checkpoint && s.LogID == w.next.LogID {
		w.published, w.next = s, *s.head
	}
	return nil
}

// checkDeleted fails if both the head and the oldest records remain only as earlier versions.
func (l *log) checkDeleted(ctx context.Context, s *stored) error {
	if !s.current.Absent {
		return nil
	}
	if d, err := l.oldestExpired(ctx, s.head, false); d == nil {
		return err
	}
	return l.damage(headKey(l.name), 0, 0, "the log was deleted or has expired, and only earlier versions of its objects remain; "+
		"make those current again, mirror to a new prefix, or continue without their records after "+l.trimCommand(""))
}
