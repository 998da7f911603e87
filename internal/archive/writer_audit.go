package archive

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/seekable"
)

// Publish makes the appended records visible together with c, which signs them. history is the
// text that c signs. If the stored records do not lead to its root, the error matches [merkle.ErrMismatch].
func (w *Writer) Publish(ctx context.Context, c *merkle.Checkpoint, history []byte) error {
	if err := w.hashStored(ctx, c); err != nil {
		return err
	}
	if !w.tree.Matches(c) {
		return &merkle.MismatchError{Path: w.address + "/" + w.name, Reason: fmt.Sprintf("the records below offset %d do not match the checkpoint of their source", c.Next())}
	}
	if old := w.published.signed(); old == nil || old.HistoryHash != c.HistoryHash {
		key, _ := historyOf(w.name, c)
		if _, err := w.put(ctx, key, history, Condition{}); err != nil {
			return err
		}
	}
	w.next.Checkpoint, w.next.Frontier = string(c.Note), w.tree.Bytes()
	return w.publish(ctx)
}

// SignedTree returns the tree of the published checkpoint, or nil if there is none.
func (w *Writer) SignedTree() *merkle.Frontier {
	if c := w.published.signed(); c != nil {
		return merkle.ParseFrontier(w.published.Frontier, c)
	}
	return nil
}

// StoredHashes returns the hashes that are stored, published or not. Leaf 0 has the offset first.
func (w *Writer) StoredHashes(ctx context.Context, first uint64) merkle.HashSource {
	return w.hashes(ctx, &w.next, w.parts(ctx, first, nil))
}

// StoreHashes stores hashes of a level from number index on. They are of records before the start
// of the log, whose leaf 0 has the offset first.
func (w *Writer) StoreHashes(ctx context.Context, first uint64, level int, index int64, hashes []byte) error {
	return w.lostPart(w.parts(ctx, first, nil).Write(level, index, hashes), level)
}

// hashStored gives hashes to the stored records that c signs. Those that were copied before they
// were signed have none.
func (w *Writer) hashStored(ctx context.Context, c *merkle.Checkpoint) (err error) {
	if w.tree == nil {
		w.tree = w.SignedTree()
	}
	if w.tree == nil || w.tree.Next() < w.next.Start {
		start := w.next.Start
		w.tree, err = merkle.LoadFrontier(w.StoredHashes(ctx, c.First), c, start, merkle.TopLevel(start-c.First))
		if err != nil {
			return err
		}
	}
	for e, err := range w.walk(ctx, w.next.Entries, w.tree.Next(), c.Next(), nil) {
		if err != nil || w.tree.Next() == c.Next() {
			return err
		}
		key := e.key(w.name, filename.CompressedExt)
		f, err := w.fetchWhole(ctx, key, e.digest)
		if err != nil {
			return err
		}
		lines, err := seekable.Decode(nil, f.Data, int(e.Bytes))
		if !f.intact || err != nil {
			f.fault = cmp.Or(f.fault, reasonChanged)
			return w.lost(key, e, f)
		}
		if _, err := w.hash(ctx, c, e, lines); err != nil {
			return err
		}
	}
	return nil
}

// hash stores the leaves of the object e, and returns their digest. It extends the tree by those that c signs.
func (w *Writer) hash(ctx context.Context, c *merkle.Checkpoint, e *entry, lines []byte) (digest, error) {
	leaves := make([]byte, 0, (e.To-e.From)*tlog.HashSize)
	for line := range bytes.Lines(lines) {
		leaf := w.Erased.Hash(e.From+uint64(len(leaves)/tlog.HashSize), line[:len(line)-1])
		leaves = append(leaves, leaf[:]...)
	}
	if _, err := w.put(ctx, e.key(w.name, filename.HashesExt), leaves, Condition{}); err != nil {
		return digest{}, err
	}
	w.cache.put(leavesKey(e.SHA256), leaves, len(leaves)) // for the next edge
	if err := w.renewEdge(ctx, c, e.From); err != nil {
		return digest{}, err
	}
	signed := leaves[(w.tree.Next()-e.From)*tlog.HashSize : (min(e.To, c.Next())-e.From)*tlog.HashSize]
	return digestOf(leaves), w.lostPart(w.filledParts(ctx, c).AddAbove(w.tree, signed), 1)
}
