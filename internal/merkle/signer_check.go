package merkle

import (
	"fmt"

	"example.com/jlq/internal/vfs"
)

// CheckSigner returns nil if key can sign the partition in dir. It takes no lock and
// writes nothing. Its errors are those of [ReadCheckpoint] and [Load], and [ErrNoKey]
// if the partition is an audit log and key is nil.
func CheckSigner(fsys vfs.FS, dir string, key *Key) error {
	c, err := ReadCheckpoint(fsys, dir)
	if err != nil {
		return err
	}
	if key == nil {
		return fmt.Errorf("%s: %w", dir, ErrNoKey)
	}
	_, err = Load(fsys, dir, 0, key, c)
	return err
}
