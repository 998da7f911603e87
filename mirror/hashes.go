package mirror

import (
	"bytes"
	"context"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/merkle"
)

// hashParts passes the hashes of one level of a Merkle tree to put, at most [merkle.PartHashes] at
// a time. index is the position in that level of the first hash of the call.
type hashParts func(put func(index int64, hashes []byte) error) error

// parts returns the files in which the link must store the hashes of copied records, or nil if it stores none.
func (l *link) parts(c *merkle.Checkpoint) *merkle.Parts {
	if !l.hashing {
		return nil
	}
	return &merkle.Parts{Dir: l.to.Location, First: c.First}
}

// destinationTree returns the Merkle tree of those records of the destination that c, the source's checkpoint, covers.
// If the destination is empty, its start is first moved to the given offset. The result named first is the offset from
// which records were read and hashed. Stored hashes stand in for the earlier records.
func (l *link) destinationTree(ctx context.Context, c *merkle.Checkpoint, offset uint64) (tree *merkle.Frontier, first uint64, err error) {
	if old := l.signed; old != nil && offset > max(l.next, old.Next()) && old.Size >= merkle.TileWidth {
		// The destination skips ahead, so the source's hashes will replace its own. Check that they yield the root that
		// its checkpoint has for the full tiles, which are the complete groups of 256 records.
		tiles := merkle.Checkpoint{First: old.First, Size: old.Size - old.Size%merkle.TileWidth, Root: old.TileRoot}
		if tree, err := trimmedTree(l.from, c, tiles.Next()); err != nil {
			return nil, 0, err
		} else if !tree.Matches(&tiles) {
			return nil, 0, diverged(l.from, l.to, "the checkpoints sign different records below offset %d", tiles.Next())
		}
	}
	if err := l.skipTo(ctx, offset); err != nil {
		return nil, 0, err
	}
	first = l.start
	if l.signed != nil && l.signed.Next() >= l.start {
		if l.frontier != nil {
			tree = l.frontier.Clone()
		} else if tree, err = l.to.signedTree(l, c); err != nil {
			return nil, 0, err
		}
	}
	if tree != nil {
		first = tree.Next()
	}
	tree, err = l.hashRecords(ctx, l.to, first, min(l.next, c.Next()), l.signedErased, l.parts(c), func(offset uint64) (*merkle.Frontier, error) {
		if tree != nil && tree.Next() == offset {
			return tree, nil
		}
		return l.copyTrimmed(ctx, c, offset)
	})
	return tree, first, err
}

// startHashing makes the link store the hashes of the records that it copies. It first computes and stores any that
// are missing, because earlier releases stored only the hashes of trimmed records. If some cannot be recomputed, the
// copy continues without hashes.
func (l *link) startHashing(ctx context.Context) error {
	l.hashing = true
	signed := l.signed
	if signed == nil || l.next < signed.Next() {
		return nil
	}
	// Hashes are stored in order, so none is missing if the last ones yield the signed root.
	if err := merkle.CheckRoot(l.parts(signed).Read, l.to.String(), signed); !isDamage(err) {
		return err
	}
	c, err := l.source.checkpoint()
	if c == nil {
		return err // if the source is no audit log, the copy of the records reports that
	}
	source, err := l.from.hashes(c)
	if err != nil {
		return err
	}
	load := func(offset uint64) (*merkle.Frontier, error) {
		if tree, err := trimmedTree(l.to, signed, offset); !isDamage(err) {
			return tree, err
		}
		// The destination lacks valid hashes for the records that it has dropped. Check those of the source before
		// copying them, because they overwrite what may be the only intact hashes of earlier records.
		err := merkle.CheckTrim(source, l.from.String(), c, c.First, offset)
		if rest := -(offset - c.First) % merkle.TileWidth; isDamage(err) && rest > 0 && offset+rest <= signed.Next() {
			// The source has dropped those records too, but it keeps one hash for each full tile, a group of 256
			// records. So start at the next tile.
			offset += rest
			if err = merkle.CheckTrim(source, l.from.String(), c, c.First, offset); err == nil {
				l.Logger.Warn("the hashes of some dropped records are lost, so the copy cannot be restored until it is trimmed to this offset", "log", l.to.String(), "offset", offset)
			}
		}
		if err != nil {
			return nil, err
		}
		return l.copyTrimmed(ctx, c, offset)
	}
	var tree *merkle.Frontier
	erased, err := merkle.ErasedAt(l.to.Location, signed)
	if err == nil {
		tree, err = l.hashRecords(ctx, l.to, min(l.start, signed.Next()), signed.Next(), erased, l.parts(signed), load)
	}
	if err == nil && !tree.Matches(signed) {
		err = auditError(l.to, "the signed root does not match the records, or the hashes of trimmed ones")
	}
	if !isDamage(err) {
		return err
	}
	l.hashing = false
	l.Logger.Warn("cannot store the hashes of the copy, which a restore needs; mirror to a new destination", "log", l.to.String(), "error", err)
	return nil
}

// copyTrimmed gives the destination the hashes of the signed records below offset start, and
// returns their tree.
func (l *link) copyTrimmed(ctx context.Context, c *merkle.Checkpoint, start uint64) (*merkle.Frontier, error) {
	if start < c.First {
		return nil, diverged(l.from, l.to, "it starts at offset %d, but the source became an audit log that starts at %d", start, c.First)
	}
	source, err := l.from.hashes(c)
	if err != nil {
		return nil, err
	}
	stored, err := l.to.hashes(c)
	if err != nil {
		return nil, err
	}
	size, confirmed := int64(start-c.First), l.signed != nil && l.signed.Next() >= start
	buf := make([]byte, merkle.PartHashes*tlog.HashSize)
	for level := 0; size>>(level*merkle.TileHeight) > 0; level++ {
		first, end := int64(0), size>>(level*merkle.TileHeight)
		if level == 0 {
			first = end - end%merkle.TileWidth // each full group of 256 records needs only its one hash at level 1
		}
		if first == end {
			continue
		}
		// Skip a level of the tree whose hashes the destination already has. Hashes are stored in order, so it is
		// enough to look for the last one. But if no checkpoint of the destination covers those hashes yet, copy them
		// again, provided that the source still has them.
		last := buf[:tlog.HashSize]
		err := stored(level, end-1, last)
		complete := err == nil
		if complete && !confirmed {
			err = source(level, end-1, last)
			complete = err != nil
		}
		if err != nil && !isDamage(err) {
			return nil, err
		} else if complete {
			continue
		}
		err = l.to.storeHashes(c, level, first, func(put func(index int64, hashes []byte) error) error {
			for index := first; index < end; index += merkle.PartHashes {
				hashes := buf[:min(end-index, merkle.PartHashes)*tlog.HashSize]
				if err := context.Cause(ctx); err != nil {
					return err
				}
				if err := source(level, index, hashes); err != nil {
					return err
				}
				if err := put(index, hashes); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("cannot copy the hashes of the trimmed records below offset %d: %w", start, err)
		}
	}
	tree, err := trimmedTree(l.to, c, start)
	if isDamage(err) { // the hashes were just copied, so those of the source are damaged
		err = auditError(l.from, "the hashes of the trimmed records below offset %d are damaged", start)
	}
	return tree, err
}

// trimmedTree returns the Merkle tree of the records below offset start, from the hashes that the
// log at e stores. It checks that all levels of those hashes agree, so that a matching root
// confirms every level.
func trimmedTree(e endpoint, c *merkle.Checkpoint, start uint64) (*merkle.Frontier, error) {
	stored, err := e.hashes(c)
	if err != nil {
		return nil, err
	}
	tree, err := merkle.LoadFrontier(stored, c, start, 1)
	for level := 2; err == nil && level <= merkle.TopLevel(start-c.First); level++ {
		var other *merkle.Frontier
		if other, err = merkle.LoadFrontier(stored, c, start, level); err == nil && !bytes.Equal(other.Bytes(), tree.Bytes()) {
			err = auditError(e, "the hashes of the trimmed records below offset %d are damaged", start)
		}
	}
	return tree, err
}

// hashRecords reads the records [from, end) of the log at e, and returns the Merkle tree of all
// records below end. It stores their hashes in parts, unless that is nil.
//
// load returns the tree of the records below an offset; the tree may also include a few later records. It is called
// with the offset of the first record that is read, and again after any records that retention drops meanwhile.
func (j *job) hashRecords(ctx context.Context, e endpoint, from, end uint64, erased merkle.Erased, parts *merkle.Parts, load func(offset uint64) (*merkle.Frontier, error)) (*merkle.Frontier, error) {
	if from >= end {
		return load(end)
	}
	log, err := j.read(e, nil)
	if err != nil {
		return nil, err
	}
	defer log.Close() // it was only read
	var tree *merkle.Frontier
	progress := j.meter(end - from)
	for c := range log.scan(ctx, from, end) {
		if trimmed(c) {
			continue
		} else if c.err != nil {
			return nil, log.damaged(c.err)
		}
		progress(c.next-c.first, len(c.lines))
		if tree == nil || tree.Next() < c.first {
			if tree, err = load(c.first); err != nil {
				return nil, err
			}
		}
		c.cut(tree.Next())
		if parts == nil {
			tree.Add(c.lines, erased)
		} else if err := parts.Add(tree, c.lines, erased); err != nil {
			return nil, err
		}
	}
	if tree == nil || tree.Next() < end {
		return load(end)
	}
	return tree, nil
}
