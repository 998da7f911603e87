package segment

import (
	"errors"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// Locks holds the locks of a writer, which exclude other writers by whatever path they open the log. The lock on the
// directory excludes writers that open the partition. Those on the files exclude writers that open a segment as a plain
// file or through another path.
type Locks struct {
	held []heldLock
}

type heldLock struct {
	name string
	lock vfs.Lock
}

// Take adds a lock without waiting. It fails if name no longer refers to the locked file:
// between the open and the lock, a directory can be renamed or a file replaced by an editor.
func (l *Locks) Take(fsys vfs.FS, name string) error {
	err := l.TakeUnclaimed(fsys, name)
	if err == nil {
		l.held[len(l.held)-1].lock.Claim()
	}
	return err
}

// TakeUnclaimed is like [Locks.Take] for the directory of a partition that may need recovery. Until [Locks.Claim], readers
// still read the lines after the index that recovery keeps, so the caller must not append.
func (l *Locks) TakeUnclaimed(fsys vfs.FS, name string) error {
	lock, err := fsys.Lock(name)
	if err != nil {
		return err
	}
	now, err := fsys.Stat(name)
	if err == nil && !now.Same(lock.Info()) {
		err = &fs.PathError{Op: "lock", Path: name, Err: ErrReplaced}
	}
	if err != nil {
		return errors.Join(err, lock.Close())
	}
	l.held = append(l.held, heldLock{name, lock})
	return nil
}

// Claim tells readers to leave the lines after the index to the holder of the locks, which may roll them back.
func (l *Locks) Claim() {
	for _, h := range l.held {
		h.lock.Claim()
	}
}

// Holds reports whether info describes one of the locked files.
func (l *Locks) Holds(info vfs.Info) bool {
	return slices.ContainsFunc(l.held, func(h heldLock) bool { return h.lock.Info().Same(info) })
}

// Unlock releases the lock that was taken under name, if any.
func (l *Locks) Unlock(name string) error {
	i := slices.IndexFunc(l.held, func(h heldLock) bool { return h.name == name })
	if i < 0 {
		return nil
	}
	lock := l.held[i].lock
	l.held = slices.Delete(l.held, i, i+1)
	return lock.Close()
}

// UnlockRecords releases the locks on the records of a segment, so that a [Rewrite] can take them. The lock on a file
// that was compressed again is held under its temporary name.
func (l *Locks) UnlockRecords(p Pair) error {
	return errors.Join(l.Unlock(p.Records), l.Unlock(p.Compressed()), l.Unlock(p.temp()))
}

// Release releases all locks in reverse order.
func (l *Locks) Release() error {
	var errs []error
	for i := len(l.held) - 1; i >= 0; i-- {
		errs = append(errs, l.held[i].lock.Close())
	}
	l.held = nil
	return errors.Join(errs...)
}
