package store

import (
	"errors"
	"io/fs"
	"math"

	"example.com/jlq/internal/base/vfs"
)

// Update requires the caller to exclude other writers.
func (b local) Update(name string, perm fs.FileMode, change func(old []byte) ([]byte, error)) error {
	old, err := vfs.ReadFile(b.fs, name, math.MaxInt32)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	data, err := change(old)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(b.fs, name, data, perm)
}
