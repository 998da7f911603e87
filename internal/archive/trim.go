package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

func (l *log) Extents(ctx context.Context) (extents []store.Extent, err error) {
	s, err := l.refresh(ctx)
	if err != nil {
		return nil, err
	}
	for e, err := range l.walk(ctx, s.Entries, s.Start, s.Next, nil) {
		if err != nil && !unavailable(err) {
			return nil, err
		}
		extents = append(extents, store.Extent{From: e.From, To: e.To, Bytes: e.Bytes, Stored: e.Stored, Time: e.Time})
	}
	return extents, nil
}

// Trim leaves a log like one that was first copied from offset before on, so every release reads it.
func (l *log) Trim(ctx context.Context, before uint64) (err error) {
	const attempts = 10
	for range attempts {
		if err = l.tryTrim(ctx, before); !errors.Is(err, store.ErrConflict) {
			break
		}
	}
	return err
}

func (l *log) tryTrim(ctx context.Context, before uint64) error {
	s, err := l.open(ctx, l.name, l.currentHead)
	switch {
	case err != nil:
		return err
	case s.ID != l.latest.Load().ID:
		return segment.ErrRecreated
	case before <= s.Start:
		return nil
	case before > s.Next:
		return &segment.RangeError{Offset: before, Start: s.Start, Next: s.Next}
	}
	if err := l.saveEdge(ctx, s.head, before); err != nil {
		return err
	}
	trimmed := *s.head
	trimmed.Start = before
	trimmed.Renewed = "" // the next mirror replaces any shared object that has expired too
	trimmed.Entries, err = l.entriesFrom(ctx, s.Entries, before)
	if err != nil {
		return err
	}
	_, err = l.putHead(ctx, l.name, &trimmed, s.current)
	return err
}

// saveEdge stores the leaves that an audit log needs once it starts at offset start.
func (l *log) saveEdge(ctx context.Context, h *head, start uint64) error {
	c := h.signed()
	if c == nil {
		return nil
	}
	parts := l.parts(ctx, c.First, nil)
	from, to := edgeOf(c, start)
	leaves, err := l.readEdge(ctx, h, c, start)
	if err == nil {
		return parts.Write(0, from, leaves)
	} else if !unavailable(err) {
		return err
	}
	if err := parts.Read(0, to-1, leaves[:tlog.HashSize]); errors.Is(err, store.ErrCold) {
		return nil // the edge is only as cold as the records that need it
	} else if !errors.Is(err, merkle.ErrMismatch) {
		return err
	}
	later, err := l.verifiableFrom(ctx, h, start)
	if err != nil {
		return err
	}
	remedy := fmt.Sprintf("run the mirror until it has copied record %d, and trim again", c.First+uint64(from)+merkle.TileWidth-1)
	if later > start {
		remedy = "drop more records with " + l.trimCommand(fmt.Sprintf("--before %d ", later))
	}
	return &merkle.MismatchError{Reason: fmt.Sprintf("nothing was dropped: record %d cannot be verified without earlier hashes, which have expired or are cold; %s", start, remedy)}
}

// entriesFrom returns the entries from offset start on. It stores a shorter copy of each page that spans it.
func (l *log) entriesFrom(ctx context.Context, entries []entry, start uint64) ([]entry, error) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.To <= start })
	if len(entries) == 0 || entries[0].From == start {
		return entries, nil
	}
	if entries[0].Level == 0 {
		return nil, fmt.Errorf("no object begins at offset %d", start)
	}
	beneath, err := l.page(ctx, &entries[0])
	if err != nil {
		return nil, err
	}
	if beneath, err = l.entriesFrom(ctx, beneath, start); err != nil {
		return nil, err
	}
	entries[0], err = l.putPage(ctx, beneath)
	return entries, err
}
