package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/merkle"
)

// partHashes is the number of hashes in one file on a cluster. They take 64 KiB, which is
// far below the default max_payload.
const partHashes = 2048

// hashParts passes one level of hashes to put, at most partHashes at a time. index is the
// number of the first.
type hashParts func(put func(index int64, hashes []byte) error) error

// sourceCheckpoint returns the checkpoint and the history of the source, and checks that
// they continue those of the destination. It returns nil if the destination has that
// checkpoint and its records, or if neither is an audit log.
func (l *link) sourceCheckpoint() (c *merkle.Checkpoint, history []byte, err error) {
	old := l.signed
	switch c, err = l.from.checkpoint(); {
	case err != nil, c == nil && old == nil:
		return nil, nil, err
	case c == nil:
		return nil, nil, diverged(l.from, l.to, "it is an audit log, but the source is not")
	case old != nil && bytes.Equal(c.Note, old.Note) && l.next >= c.Next():
		return nil, nil, nil
	}
	if history, err = merkle.HistoryText(l.from.Location, c); err != nil || old == nil {
		return c, history, err
	}
	switch {
	case c.Origin != old.Origin || c.First != old.First:
		err = diverged(l.from, l.to, "it is the audit log %s, but the source is %s", old.Origin, c.Origin)
	case c.Size < old.Size:
		err = diverged(l.from, l.to, "its checkpoint ends at offset %d, but that of the source ends at %d", old.Next(), c.Next())
	case c.Size == old.Size && c.Root != old.Root:
		err = diverged(l.from, l.to, "the checkpoints sign different records below offset %d", c.Next())
	case sha256.Sum256(history[:min(len(history), old.HistoryBytes)]) != old.HistoryHash:
		err = diverged(l.from, l.to, "its history has an adoption or a key rotation that the source lacks")
	}
	return c, history, err
}

// copyTrimmed copies the hashes of the signed records below the start of the destination.
// It runs before the records are copied, because a later trim of the source removes some.
func (l *link) copyTrimmed(ctx context.Context, c *merkle.Checkpoint) error {
	if l.start < c.First {
		return diverged(l.from, l.to, "it starts at offset %d, but the source became an audit log that starts at %d", l.start, c.First)
	}
	size := int64(l.start - c.First)
	if size == 0 {
		return nil
	}
	source, err := l.from.hashes(c)
	if err != nil {
		return err
	}
	stored, err := l.to.hashes(c)
	if err != nil {
		return err
	}
	buf := make([]byte, partHashes*tlog.HashSize)
	for level := 0; size>>(level*merkle.TileHeight) > 0; level++ {
		first, end := int64(0), size>>(level*merkle.TileHeight)
		if level == 0 {
			first = end - end%merkle.TileWidth // the level above stands in for the full tiles
		}
		// Files are stored whole and in order, so the last hash shows that a level is complete.
		// Until a checkpoint confirms them, they are copied again if the source still has them.
		last := buf[:tlog.HashSize]
		if first == end || l.next > l.start && stored(level, end-1, last) == nil && (l.signed != nil || source(level, end-1, last) != nil) {
			continue
		}
		err := l.to.storeHashes(c, level, first, func(put func(index int64, hashes []byte) error) error {
			for index := first; index < end; index += partHashes {
				hashes := buf[:min(end-index, partHashes)*tlog.HashSize]
				if err := cmp.Or(context.Cause(ctx), source(level, index, hashes)); err != nil {
					return err
				}
				if err := put(index, hashes); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot copy the hashes of the trimmed records below offset %d: %w", l.start, err)
		}
	}
	return nil
}

// partName returns the file on a cluster that holds a hash, and the hash's position in it.
func partName(c *merkle.Checkpoint, level int, index int64) (name string, position int64) {
	if level == 0 {
		within := index % merkle.TileWidth
		return fmt.Sprint(filename.EdgePrefix, c.First+uint64(index-within)), within * tlog.HashSize
	}
	return fmt.Sprintf("%s%d.%d", filename.TilesPrefix, level, index/partHashes), index % partHashes * tlog.HashSize
}
