//go:build linux || darwin

package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// osLock holds a flock through its own descriptor, so only Close or the exit of the process
// releases it. Closing another descriptor of the file does not.
type osLock struct {
	f    *osFile
	info Info
}

func (o osFS) Lock(name string) (Lock, error) {
	file, err := o.wd.openExisting(name, os.O_RDONLY)
	if err != nil {
		return nil, withOp(err, "lock")
	}
	f := file.(*osFile)
	info := f.opened
	if info.Mode.IsDir() {
		err = showUnclaimed(f)
	}
	if err == nil {
		err = f.control("lock", func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	}
	if err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = &LockedError{Path: name, PID: lockHolder(info)}
		}
		return nil, err
	}
	return &osLock{f, info}, nil
}

func (o osFS) Claimed(dir string) (bool, error) {
	file, err := o.wd.openExisting(dir, os.O_RDONLY)
	if err != nil {
		return false, withOp(err, "test lock")
	}
	claimed, err := isClaimed(file.(*osFile))
	return claimed, errors.Join(err, file.Close())
}

// hasRecordLock reports whether fcntl finds a lock on f at or after the byte from.
func hasRecordLock(f *osFile, from int64) (bool, error) {
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: from}
	err := f.control("test lock", func(fd int) error { return unix.FcntlFlock(uintptr(fd), unix.F_GETLK, &lock) })
	return err == nil && lock.Type != unix.F_UNLCK, err
}

func (l *osLock) Info() Info { return l.info }

func (l *osLock) Claim() {
	if l.info.Mode.IsDir() {
		showClaimed(l.f)
	}
}

// Close unlocks explicitly. A forked child has a copy of every descriptor until it calls exec, and
// that copy would keep the lock held.
func (l *osLock) Close() error {
	unlocked := l.f.control("unlock", func(fd int) error { return unix.Flock(fd, unix.LOCK_UN) })
	if l.info.Mode.IsDir() {
		showNothing(l.f)
	}
	return errors.Join(unlocked, l.f.Close())
}
