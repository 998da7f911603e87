package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

var _ Reserver = (*osFile)(nil)

// Reserve implements [Reserver].
func (f *osFile) Reserve(position, n int64) error {
	err := f.control("write", func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, position, n) })
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
