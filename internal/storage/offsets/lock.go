package offsets

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// lockWait limits the wait for the lock, which is normally held for milliseconds.
const lockWait = 10 * time.Second

// takeLock locks the offsets file, and waits for up to lockWait.
func takeLock(fsys vfs.FS, p Paths, perm fs.FileMode) (vfs.Lock, error) {
	end := time.Now().Add(lockWait)
	for pause := time.Millisecond; ; pause = min(2*pause, 16*time.Millisecond) {
		l, err := TryLock(fsys, p.Lock, perm)
		if !errors.Is(err, vfs.ErrLocked) {
			return l, err
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("waited %v: %w; this lock is normally held for milliseconds, so that process is suspended or hung; resume or terminate it", lockWait, err)
		}
		time.Sleep(pause)
	}
}

// TryLock locks path, and creates it if necessary. A file that is removed meanwhile counts
// as locked, because another process may lock its replacement.
func TryLock(fsys vfs.FS, path string, perm fs.FileMode) (vfs.Lock, error) {
	l, err := fsys.Lock(path)
	if errors.Is(err, fs.ErrNotExist) {
		// Create the lock file. It need not be durable, because a power loss ends every lock.
		var f vfs.File
		if f, err = fsys.Open(path, os.O_RDWR|os.O_CREATE, perm); err != nil {
			return nil, err
		}
		if err := f.Close(); err != nil {
			return nil, err
		}
		if l, err = fsys.Lock(path); errors.Is(err, fs.ErrNotExist) {
			err = &vfs.LockedError{Path: path}
		}
	}
	if err != nil {
		return nil, err
	}
	now, err := fsys.Stat(path)
	if err == nil && now.Same(l.Info()) {
		return l, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	err = errors.Join(err, l.Close())
	if err != nil {
		return nil, err
	}
	return nil, &vfs.LockedError{Path: path}
}
