package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

// partHashes is the number of hashes in one file on a cluster. They take 64 KiB, which is
// far below the default max_payload.
const partHashes = 2048

// checkpoint returns the checkpoint of a log, or nil if it is not an audit log.
func (l *link) checkpoint(path string) (*merkle.Checkpoint, error) {
	if !remote.IsURL(path) {
		if info, err := l.fs.Stat(path); err == nil && !info.Mode.IsDir() {
			return nil, nil
		}
	}
	c, err := merkle.CheckpointAt(store.Resolve(l.fs, path))
	return c, ignore(err, merkle.ErrNotAudit)
}

// sourceCheckpoint returns the checkpoint and the history of the source, and checks that
// they continue those of the destination. It returns nil if the destination has that
// checkpoint and its records, or if neither is an audit log.
func (l *link) sourceCheckpoint() (c *merkle.Checkpoint, history []byte, err error) {
	old := l.signed
	switch c, err = l.checkpoint(l.from); {
	case err != nil, c == nil && old == nil:
		return nil, nil, err
	case c == nil:
		return nil, nil, diverged(l.from, l.to, "it is an audit log, but the source is not")
	case old != nil && bytes.Equal(c.Note, old.Note) && l.next >= c.Next():
		return nil, nil, nil
	}
	if history, err = merkle.HistoryText(store.Resolve(l.fs, l.from), c); err != nil || old == nil {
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

// copyCheckpoint stores c, after the records that it covers. tree is their tree.
func (l *link) copyCheckpoint(ctx context.Context, c *merkle.Checkpoint, history []byte, tree *merkle.Frontier) (err error) {
	if l.local != nil {
		if err = private.Of(l.local).CopyCheckpoint(ctx, c, history); errors.Is(err, merkle.ErrMismatch) {
			err = fmt.Errorf("%w; the checkpoint was not copied; run 'jlq verify' on both logs", err)
		}
	} else {
		if l.signed == nil || l.signed.HistoryHash != c.HistoryHash {
			err = remote.Update(remote.Join(l.to, filename.History), func(old []byte) ([]byte, error) {
				if bytes.HasPrefix(old, history) {
					return old, nil // another mirror may have stored a checkpoint that needs the rest
				}
				return history, nil
			})
		}
		if err == nil {
			err = remote.Update(remote.Join(l.to, filename.Checkpoint), func(old []byte) ([]byte, error) {
				if !bytes.Equal(old, c.Note) && !bytes.Equal(old, cmp.Or(l.signed, &merkle.Checkpoint{}).Note) {
					return nil, diverged(l.from, l.to, "another writer replaced its checkpoint")
				}
				return c.Note, nil
			})
		}
		if err == nil && c.Size > 0 {
			err = remote.Update(remote.Join(l.to, filename.Frontier), func([]byte) ([]byte, error) { return tree.Bytes(), nil })
		}
	}
	if err == nil {
		l.signed, l.frontier = c, tree
	}
	return err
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
	source, err := l.hashes(l.from, c)
	if err != nil {
		return err
	}
	stored, err := l.hashes(l.to, c)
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
		parts := func(put func(index int64, hashes []byte) error) error {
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
		}
		if l.cluster != nil {
			err = parts(func(index int64, hashes []byte) error {
				name, _ := partName(c, level, index)
				return remote.Update(remote.Join(l.to, name), func([]byte) ([]byte, error) { return hashes, nil })
			})
		} else {
			name := fmt.Sprint(filename.TilesPrefix, level)
			if level == 0 {
				name, _ = partName(c, level, first)
			}
			like := vfs.Like(l.fs, filepath.Join(l.to, filename.Partition))
			err = vfs.Replace(like, filepath.Join(l.to, name), 0, func(w io.Writer) error {
				return parts(func(_ int64, hashes []byte) error {
					_, err := w.Write(hashes)
					return err
				})
			})
		}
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

// hashes returns the stored hashes of the log at path. On a cluster, one read must stay
// within one file.
func (l *link) hashes(path string, c *merkle.Checkpoint) (merkle.HashSource, error) {
	if !remote.IsURL(path) {
		tree, err := merkle.OpenTree(l.fs, path, c)
		return tree.Read, err
	}
	return func(level int, index int64, dst []byte) error {
		name, position := partName(c, level, index)
		data, err := vfs.ReadFile(l.fs, remote.Join(path, name), partHashes*tlog.HashSize)
		if err := ignore(err, fs.ErrNotExist); err != nil {
			return err
		}
		if int64(len(data)) < position+int64(len(dst)) {
			return &merkle.MismatchError{Path: remote.Join(path, name), Reason: "the file is missing or too short; records were removed from the stream"}
		}
		copy(dst, data[position:])
		return nil
	}, nil
}
