package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

const reasonCold = "objects are in an archival storage class, which is not damage; restore them from cold storage"

// explainCold adds the records of e to an error about a cold object. It returns other errors unchanged.
func explainCold(err error, e *entry) error {
	if !errors.Is(err, store.ErrCold) {
		return err
	}
	return fmt.Errorf("records %d to %d need a cold object, which is not damage: %w", e.From, e.To-1, err)
}

// adviseResume adds to an error about the cold record at offset where the cold objects end. It bisects,
// because they can be very many. It returns other errors unchanged.
func (l *log) adviseResume(ctx context.Context, cause error, offset uint64) error {
	if !errors.Is(cause, store.ErrCold) {
		return cause
	}
	h := l.latest.Load()
	low, high := max(offset, h.Start), h.Next
	for low < high {
		e, p, err := l.probeAt(ctx, h, low+(high-low)/2, true)
		switch {
		case err != nil:
			return cause
		case p == present:
			high = e.From
		default:
			low = e.To
		}
	}
	if high == h.Next {
		return cause
	}
	return fmt.Errorf("%w; reading can resume at offset %d", cause, high)
}

// unavailable reports whether err is about what the bucket holds, so that another attempt would not help.
func unavailable(err error) bool {
	return errors.Is(err, store.ErrCold) || errors.Is(err, merkle.ErrMismatch) || asDamage(err) != nil
}

// trimCommand returns a command line in quotes. flags is empty, or ends with a space.
func (l *log) trimCommand(flags string) string {
	return "'jlq trim " + flags + "--execute " + human.ShellQuote(l.address+"/"+l.name) + "'"
}

// lost describes the fault that the read f has found in the object at key, which the records of e need.
func (l *log) lost(key string, e *entry, f fetched) *store.Damage {
	d := l.faulty(key, e.From, e.To, f)
	if d.Missing && e.From <= l.latest.Load().Start {
		d.Advice = "if the oldest objects have expired, record the new start with " + l.trimCommand("")
	}
	return d
}

// presence tells what a lifecycle rule has done to an object.
type presence int

const (
	present presence = iota
	missing
	cold
)

// probe examines the object of e that has an extension; for a page, that of its first records. With
// versions, an earlier version stands in for a missing one.
func (l *log) probe(ctx context.Context, e *entry, ext string, versions bool) (_ presence, err error) {
	key, part := e.key(l.name, ext), Part{Length: 1}
	if versions {
		var f fetched
		if f, err = l.fetch(ctx, key, part, func(Object) string { return "" }); err == nil && !f.intact {
			return missing, nil
		}
	} else {
		_, err = l.objects.Get(ctx, key, part)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return missing, nil
	case errors.Is(err, store.ErrCold):
		return cold, nil
	}
	return present, err
}

// probeAt examines the records object that holds offset. If a page above it is cold or damaged, the
// results describe that page.
func (l *log) probeAt(ctx context.Context, h *head, offset uint64, versions bool) (*entry, presence, error) {
	e, err := l.find(ctx, h.Entries, offset)
	switch {
	case errors.Is(err, store.ErrCold):
		return e, cold, nil
	case asDamage(err) != nil:
		return e, missing, nil
	case err != nil:
		return e, present, err
	}
	p, err := l.probe(ctx, e, filename.CompressedExt, versions)
	return e, p, err
}

// openLog opens the log at loc, whose backend has [store.Archival].
func openLog(ctx context.Context, loc store.Location) (*log, error) {
	l, err := loc.OpenLog(ctx)
	if err != nil {
		return nil, err
	}
	return l.(*log), nil
}

// OldestExpired is like [store.Archive.Expired] for the log at loc. It makes only one request, so the
// result names no records.
func OldestExpired(ctx context.Context, loc store.Location) (*store.Damage, error) {
	l, err := openLog(ctx, loc)
	if err != nil {
		return nil, err
	}
	d, err := l.oldestExpired(ctx, l.latest.Load(), false)
	return d, loc.Error("read", err)
}

func (l *log) oldestExpired(ctx context.Context, h *head, versions bool) (*store.Damage, error) {
	if h.Start == h.Next {
		return nil, nil
	}
	e := &entry{From: h.Start, To: h.Start}
	if p, err := l.probe(ctx, e, filename.CompressedExt, versions); p != missing {
		return nil, err
	}
	return l.lost(e.key(l.name, filename.CompressedExt), e, absent), nil
}

func (l *log) Expired(ctx context.Context) (*store.Damage, error) {
	s, err := l.refresh(ctx)
	if err != nil {
		return nil, err
	}
	return l.expired(ctx, s.head)
}

// expired describes the records of h before the first object that has a current version, or returns
// nil. It lists the objects, because the pages that name them may be cold or lost.
func (l *log) expired(ctx context.Context, h *head) (*store.Damage, error) {
	d, err := l.oldestExpired(ctx, h, false)
	if d == nil {
		return nil, err
	}
	end := h.Next
	err = l.objects.List(ctx, l.name, func(name string) error {
		if file := filename.Classify(name); file.Kind == filename.Compressed && file.Base >= h.Start {
			end = min(end, file.Base)
		}
		return nil
	})
	if err != nil || end == h.Start {
		return nil, err
	}
	d.Records = end - h.Start
	if end == h.Next {
		return d, nil
	}
	e, p, err := l.probeAt(ctx, h, end, false)
	if err != nil {
		return nil, err
	}
	if e.Level > 0 && e.From < end { // a trim must shorten that page
		origin := "a replica"
		if p == cold {
			origin = "cold storage"
		}
		d.Advice = fmt.Sprintf("a trim to offset %d needs the catalog page %s/%s, so first restore that from %s; or also give up records %d to %d for good with %s",
			end, l.address, e.pageKey(l.name), origin, end, e.To-1, l.trimCommand(fmt.Sprintf("--before %d ", e.To)))
	}
	return d, nil
}

func (l *log) Missing(ctx context.Context, offset uint64) (*store.Damage, error) {
	h := l.latest.Load()
	if offset < h.Start || offset >= h.Next {
		return nil, nil
	} else if offset == h.Start {
		return l.oldestExpired(ctx, h, true)
	}
	e, p, err := l.probeAt(ctx, h, offset, true)
	if p == missing {
		return l.lost(l.name, e, absent), nil
	} else if err != nil || e.Level == 0 {
		return nil, err
	}
	d, err := l.expired(ctx, h) // the page is cold
	if d == nil || offset >= d.Offset+d.Records {
		return nil, err
	}
	return d, nil
}

// edgeOf returns the numbers of the leaves that precede the record at offset in its tile.
func edgeOf(c *merkle.Checkpoint, offset uint64) (from, to int64) {
	to = int64(max(offset, c.First) - c.First)
	return to - to%merkle.TileWidth, to
}

// readEdge returns those leaves.
func (l *log) readEdge(ctx context.Context, h *head, c *merkle.Checkpoint, offset uint64) ([]byte, error) {
	from, to := edgeOf(c, offset)
	leaves := make([]byte, (to-from)*tlog.HashSize)
	return leaves, l.hashes(ctx, h, l.parts(ctx, c.First, h))(0, from, leaves)
}

// verifiableFrom returns the first object boundary from offset on whose edge can be read, or the end of
// the log. Only the objects of releases up to 0.3.0 lack an edge of their own.
func (l *log) verifiableFrom(ctx context.Context, h *head, offset uint64) (uint64, error) {
	for c := h.signed(); c != nil && offset < min(c.Next(), h.Next); {
		if _, err := l.readEdge(ctx, h, c, offset); !unavailable(err) {
			return offset, err
		}
		tile, _ := edgeOf(c, offset)
		e, err := l.find(ctx, h.Entries, min(c.First+uint64(tile)+merkle.TileWidth, h.Next)-1)
		if err != nil {
			return 0, err
		}
		offset = e.To
	}
	return offset, nil
}

// Recent returns the offset from which the records [from, to) of the log at loc are in at most the
// given number of objects, none of which has expired or is cold.
func Recent(ctx context.Context, loc store.Location, from, to uint64, objects int) (uint64, error) {
	l, err := openLog(ctx, loc)
	if err != nil {
		return 0, err
	}
	h := l.latest.Load()
	for ; objects > 0 && max(from, h.Start) < to && to <= h.Next; objects-- {
		e, p, err := l.probeAt(ctx, h, to-1, false)
		if err != nil || p == cold {
			return to, loc.Error("read", err)
		}
		if p == missing {
			// If an older object remains, this one did not expire. The caller's read reports it.
			// Otherwise few objects are left, so the listing is short.
			if d, err := l.expired(ctx, h); err != nil || d != nil && d.Offset+d.Records >= to {
				return to, loc.Error("read", err)
			}
		}
		to = e.From
	}
	return max(from, to), nil
}
