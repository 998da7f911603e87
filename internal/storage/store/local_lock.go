package store

import (
	"errors"
	"io/fs"
)

func (b local) Lock(name string, perm fs.FileMode, data []byte) (Lock, error) {
	return nil, &fs.PathError{Op: "lock", Path: name, Err: errors.ErrUnsupported}
}
