package merkle

import (
	"crypto/sha256"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// CheckSigner returns nil if key can sign the partition in dir. It takes no lock and
// writes nothing. Its errors are those of [ReadCheckpoint] and [Load], and [ErrNoKey]
// if the partition is an audit log and key is nil.
func CheckSigner(fsys vfs.FS, dir string, key *Key) error {
	_, err := SignedPolicy(fsys, dir, key)
	return err
}

// SignedPolicy is like [CheckSigner], and also returns the log's signed rules for trimming and signing, or nil if it
// has none.
func SignedPolicy(fsys vfs.FS, dir string, key *Key) (*Policy, error) {
	c, err := ReadCheckpoint(fsys, dir)
	if err != nil {
		return nil, err
	}
	if key == nil {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoKey)
	}
	s, err := Load(fsys, dir, 0, key, c)
	if err != nil {
		return nil, err
	}
	return s.Policy(), nil
}

// Extends reports whether the tree and the history of c, the checkpoint of the partition in dir, continue those of old.
// start is the log's first offset. If it is past the end of old, the hashes of old's last records may have been trimmed,
// so old is compared only up to its last multiple of 256 records.
func Extends(fsys vfs.FS, dir string, c, old *Checkpoint, start uint64) (bool, error) {
	if c.Origin != old.Origin || c.Size < old.Size || c.HistoryBytes < old.HistoryBytes {
		return false, nil
	}
	if c.HistoryHash != old.HistoryHash {
		_, history, err := HistoryAt(store.Local(fsys, dir), c)
		if err != nil || sha256.Sum256(history[:min(len(history), old.HistoryBytes)]) != old.HistoryHash {
			return false, err
		}
	}
	size, want := old.Size, old.Root
	if start > old.Next() {
		size, want = old.Size-old.Size%TileWidth, old.TileRoot
	}
	if size == 0 {
		return true, nil
	}
	tree, err := OpenTree(fsys, dir, c)
	if err != nil {
		return false, err
	}
	root, err := tlog.TreeHash(size, tree)
	return root == want, err
}
