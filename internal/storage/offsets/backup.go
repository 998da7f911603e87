package offsets

import (
	"bytes"
	"errors"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

func (lockAndRename) settle(p Place) (err error) {
	fsys := p.inherit()
	lock, err := takeLock(fsys, p, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	s, err := load(fsys, p)
	if err != nil || s.data == nil {
		return err
	}
	settled, err := copied(fsys, p, s.data)
	if err != nil || settled {
		return err
	}
	return vfs.ReplaceFile(fsys, p.Prev(), s.data, 0)
}

// copied reports whether the previous version is a separate file that contains
// data. A hard link would be damaged together with the current version.
func copied(fsys vfs.FS, p Place, data []byte) (bool, error) {
	now, err := fsys.Lstat(p.File)
	if err != nil {
		return false, err
	}
	prev, err := fsys.Lstat(p.Prev())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || prev.Same(now) || prev.Size != int64(len(data)) {
		return false, err
	}
	old, err := vfs.ReadFile(fsys, p.Prev(), maxFileBytes)
	return bytes.Equal(old, data), err
}
