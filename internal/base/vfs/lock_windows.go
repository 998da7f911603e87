package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	"example.com/jlq/internal/base/filename"
)

// lockByte is the locked byte, far beyond the end of any file. Windows locks are mandatory, so
// locking real content would block readers.
var lockByte = windows.Overlapped{OffsetHigh: 1 << 30}

// osLock holds a lock through its own handle. Windows cannot lock a directory, so a file named
// "lock" inside it is locked instead.
type osLock struct {
	f    *osFile
	info Info
}

func (o osFS) Lock(name string) (Lock, error) {
	info, err := o.Stat(name)
	if err != nil {
		return nil, withOp(err, "lock")
	}
	path, flag := name, os.O_RDONLY
	if info.Mode.IsDir() {
		path, flag = filepath.Join(name, filename.DirLock), os.O_RDWR|os.O_CREATE
	}
	file, err := urlFS{osFS{wd: o.wd}}.Open(path, flag, 0o600)
	if err != nil {
		return nil, withOp(err, "lock")
	}
	f := file.(*osFile)
	if !info.Mode.IsDir() {
		info, err = f.Stat()
	}
	if err == nil {
		err = f.control("lock", func(h windows.Handle) error {
			at := lockByte
			return windows.LockFileEx(h, windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &at)
		})
	}
	if err != nil {
		f.Close()
		if errors.Is(err, windows.ERROR_LOCK_VIOLATION) || errors.Is(err, windows.ERROR_IO_PENDING) {
			err = &LockedError{Path: name}
		}
		return nil, err
	}
	return &osLock{f, info}, nil
}

// Claimed reads the locked byte, which fails while another handle holds its lock.
func (o osFS) Claimed(dir string) (bool, error) {
	file, err := urlFS{osFS{wd: o.wd}}.Open(filepath.Join(dir, filename.DirLock), os.O_RDONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, withOp(err, "test lock")
	}
	_, err = file.ReadAt(make([]byte, 1), int64(lockByte.OffsetHigh)<<32)
	locked := errors.Is(err, windows.ERROR_LOCK_VIOLATION)
	if locked || err == io.EOF {
		err = nil
	}
	return locked, errors.Join(err, file.Close())
}

func (l *osLock) Info() Info { return l.info }

// Claim does nothing, because every holder counts as claimed.
func (l *osLock) Claim() {}

// Close unlocks explicitly, because Windows may delay the release of a closed handle's locks.
func (l *osLock) Close() error {
	err := l.f.control("unlock", func(h windows.Handle) error {
		at := lockByte
		return windows.UnlockFileEx(h, 0, 1, 0, &at)
	})
	return errors.Join(err, l.f.Close())
}
