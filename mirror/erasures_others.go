package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"

	"example.com/jlq/internal/storage/erasure"
)

const (
	neighbors    = 128     // how many records on each side of an erasure are compared
	maxDisplaced = 1 << 16 // how many of the compared records that differ are remembered by their hash
)

// otherRecords returns the offsets in list at which the destination has another record than the one that the source
// erased, as after an edit of either log. Such a record would still differ from the source's after the erasure, or the
// source has it at a nearby offset. Erasing it would destroy the wrong bytes, and could leave the right ones.
func (l *link) otherRecords(ctx context.Context, list *erasure.List) (*erasure.List, error) {
	if list == nil {
		return nil, nil
	}
	dest, err := l.read(l.to, nil)
	if err != nil {
		return nil, err
	}
	defer dest.Close() // it was only read
	start, next, err := dest.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	erased, err := l.bothErasures(dest)
	if err != nil {
		return nil, err
	}
	erased = erasure.Union(erased, list)
	_, end, err := l.source.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	var others, moved erasure.Entry
	for _, r := range spans(list.Clip(start, next)) {
		// Only records at offsets where the logs differ count as displaced, because a log may well repeat a record.
		displaced := map[[sha256.Size]byte]bool{}
		from := r.From - min(neighbors, r.From-start)
		to := max(r.To, min(r.To+neighbors, next, end))
		for a, b := range l.scanBoth(ctx, dest, from, to) {
			err := errors.Join(l.source.damaged(a.err), l.damagedCopy(b.err))
			if trimmed(a) || trimmed(b) || err != nil && !list.Changes(a.first, a.next) {
				continue
			}
			if err != nil {
				return nil, err
			}
			a.lines, b.lines = erasedIn(erased, a.first, a.next, a.lines), erasedIn(erased, b.first, b.next, b.lines)
			for offset := range differences(a, b) {
				if list.Changes(offset, offset+1) {
					others.Add(offset)
				} else if len(displaced) < maxDisplaced {
					a.cut(offset)
					displaced[lineHash(a.cut(offset+1))] = true
				}
			}
		}
		if len(displaced) == 0 {
			continue
		}
		for c := range dest.scan(ctx, r.From, r.To) {
			if trimmed(c) || !list.Changes(c.first, c.next) {
				continue
			}
			if c.err != nil {
				return nil, l.damagedCopy(c.err)
			}
			for offset := c.first; offset < c.next; offset++ {
				line := c.cut(offset + 1)
				if list.Changes(offset, offset+1) && (displaced[lineHash(line)] || len(displaced) == maxDisplaced) {
					moved.Add(offset)
				}
			}
		}
	}
	return erasure.NewList(others, moved), nil
}

func lineHash(line []byte) [sha256.Size]byte { return sha256.Sum256(bytes.TrimSuffix(line, newline)) }
