package archive

import (
	"context"
	"errors"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

// renewBytes is the size up to which the history and the tiles are renewed with every head. Larger
// ones are renewed once a day, which is the unit of a lifecycle rule.
const renewBytes = 256 << 10

const renewAdvice = "; if it has expired, the mirror stores it again"

// Original is the audit log that a [Writer] copies. If it lacks what is asked for, the error
// matches [merkle.ErrMismatch]. It is safe for concurrent use.
type Original interface {
	// History returns the text that c signs.
	History(c *merkle.Checkpoint) ([]byte, error)
	// Hashes is a [merkle.HashSource] whose results lead to a signed root.
	Hashes(level int, index int64, dst []byte) error
}

func today() string { return time.Now().UTC().Format(time.DateOnly) }

// Renew is [Writer.Renew] for the log or topic at loc. With always, an earlier renewal on this day does not count.
func Renew(ctx context.Context, loc store.Location, always bool) error {
	b := loc.Backend().(*backend)
	s, err := b.open(ctx, loc.Name(), b.head)
	if err != nil {
		return loc.Error("open", err)
	}
	w, err := b.newWriter(ctx, loc.Name(), s)
	if err != nil {
		return loc.Error("open", err)
	}
	if always {
		err = w.publish(ctx)
	} else {
		err = w.Renew(ctx)
	}
	if errors.Is(err, store.ErrConflict) { // another writer has just stored the head
		return nil
	}
	return loc.Error("write", err)
}

// Renew stores the head and the objects that all records share again, unless that was done today. A
// lifecycle rule then leaves them alone. All appended records must be published.
func (w *Writer) Renew(ctx context.Context) error {
	if w.published.Renewed == today() && w.published.fault == "" {
		return nil
	}
	return w.publish(ctx)
}

// renewShared stores again what later records need of an audit log. What is lost for good must not
// stop the copy, and a verification reports it.
// A renewal takes two requests and 64 KiB for each 524,288 records.
func (w *Writer) renewShared(ctx context.Context) error {
	due := w.next.Renewed != today()
	w.next.Renewed = today()
	c := w.next.signed()
	if c == nil {
		return nil
	}
	if err := w.renewEdge(ctx, c, c.Next()); err != nil {
		return err
	}
	if !due && int64(c.HistoryBytes)+c.Size/merkle.TileWidth*tlog.HashSize > renewBytes {
		return nil
	}
	for level := 1; level <= merkle.TopLevel(uint64(c.Size)); level++ {
		if err := w.filledParts(ctx, c).Renew(level, 0, c.Size>>(level*merkle.TileHeight)); err != nil && !unavailable(err) {
			return err
		}
	}
	if old := w.published.signed(); old == nil || old.HistoryHash != c.HistoryHash {
		return nil // Publish has just stored it
	}
	history, err := w.history(ctx, w.name, c)
	if unavailable(err) && w.Original != nil {
		history, err = w.Original.History(c)
	}
	if unavailable(err) {
		return nil
	} else if err != nil {
		return err
	}
	key, _ := historyOf(w.name, c)
	_, err = w.put(ctx, key, history, Condition{})
	return err
}

// renewEdge stores the leaves that precede the record at offset in its tile, unless they are lost.
func (w *Writer) renewEdge(ctx context.Context, c *merkle.Checkpoint, offset uint64) error {
	from, to := edgeOf(c, offset)
	if err := w.filledParts(ctx, c).Renew(0, from, to); !unavailable(err) {
		return err
	}
	return nil
}

// filledParts returns parts that take what they lack from the other objects, or from the original.
func (w *Writer) filledParts(ctx context.Context, c *merkle.Checkpoint) merkle.Parts {
	parts := w.parts(ctx, c.First, nil)
	parts.Fill = func(level int, index int64, dst []byte) error {
		err := w.StoredHashes(ctx, c.First)(level, index, dst)
		if unavailable(err) && w.Original != nil {
			return w.Original.Hashes(level, index, dst)
		}
		return err
	}
	return parts
}
