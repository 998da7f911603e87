package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// Local locks are kernel locks, which end with their process. Their files and directories hold no durable
// state, so they are never synced. Other releases of jlq may use the same files at the same time, so the
// locking steps must not change.

const (
	lockDepth = 3 // the number of parent directories that Lock creates if they are missing
	// lockAttempts limits how often Lock tries. It retries because another process may remove those parent directories
	// while they are empty.
	lockAttempts = 8
	lockTimeout  = 10 * time.Second
	lockPoll     = 2 * time.Millisecond
)

var errReplaced = errors.New("was replaced while it was being locked")

// fileLock is a kernel lock on a file or directory.
type fileLock struct {
	fs        vfs.FS
	lock      vfs.Lock
	locked    string // the path of the file or directory that is locked
	name      string // the path of the file that describes the holder
	perm      fs.FileMode
	data      []byte
	published bool // Close must remove the file at name
	noSpace   bool // the last call of Publish met a full disk
}

func (b local) Lock(name string, kind LockKind, perm fs.FileMode, data []byte) (_ Lock, err error) {
	l := &fileLock{fs: b.fs, locked: name, name: name, perm: perm, data: data}
	take := l.takeFile
	if kind == Claim {
		l.locked, take = filepath.Dir(name), l.takeExisting
	}
	for range lockAttempts {
		if err = Mkdirs(l.fs, filepath.Dir(name), perm, lockDepth); err == nil {
			err = take()
		}
		if kind == Presence || !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	switch {
	case errors.Is(err, vfs.ErrLocked), errors.Is(err, errReplaced):
		return nil, fmt.Errorf("%w: %w", fs.ErrExist, err)
	case err != nil:
		return nil, err
	}
	return l, nil
}

// Mkdirs creates dir and up to depth-1 levels of its parents, if they are missing, for files with the permission perm.
func Mkdirs(fsys vfs.FS, dir string, perm fs.FileMode, depth int) error {
	if depth > 1 {
		if err := Mkdirs(fsys, filepath.Dir(dir), perm, depth-1); err != nil {
			return err
		}
	}
	if err := fsys.Mkdir(dir, DirMode(perm)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// DirMode returns the permission of a directory for files with the permission perm. Zero stays zero, which
// means that the permission is inherited from the log.
func DirMode(perm fs.FileMode) fs.FileMode {
	if perm == 0 {
		return 0
	}
	return vfs.DirPerm(perm) | 0o300
}

// takeExisting locks the file or directory at l.locked. It fails if that path was removed or replaced
// meanwhile, because another process could then lock the replacement.
func (l *fileLock) takeExisting() (err error) {
	l.lock, err = l.fs.Lock(l.locked)
	if err != nil {
		return err
	}
	if err := l.check(); err != nil {
		return errors.Join(err, l.lock.Close())
	}
	return nil
}

// takeFile creates and locks the file l.name. It locks the file under a temporary name and then renames it, so that
// other processes find l.name unlocked only if its holder has died.
func (l *fileLock) takeFile() (err error) {
	temp := l.name + filename.NewExt
	f, err := l.create(temp)
	if err != nil {
		return err
	}
	_, err = f.Write(append(l.data, '\n'))
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, l.fs.Remove(temp))
	}
	l.lock, err = l.fs.Lock(temp)
	if err != nil {
		return err
	}
	if err = l.fs.Rename(temp, l.name); err != nil {
		return errors.Join(err, l.lock.Close())
	}
	l.published = true
	return nil
}

func (l *fileLock) create(name string) (vfs.File, error) {
	return l.fs.Open(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, l.perm)
}

// check returns an error unless l.locked still denotes what was locked.
func (l *fileLock) check() error {
	now, err := l.fs.Lstat(l.locked)
	if err != nil {
		return err
	}
	if !now.Same(l.lock.Info()) {
		return &fs.PathError{Op: "lock", Path: l.locked, Err: errReplaced}
	}
	return nil
}

func (*fileLock) Expires() bool  { return false }
func (*fileLock) Held() bool     { return true }
func (l *fileLock) Intact() bool { return l.check() == nil }

func (l *fileLock) Publish() (err error) {
	if l.published && !(l.noSpace && l.Intact()) {
		return nil
	}
	l.published = true
	defer func() { l.noSpace = vfs.NoSpace(err) }()
	if err := l.remove(); err != nil { // An earlier holder that crashed may have left its file.
		return err
	}
	f, err := l.create(l.name)
	if err != nil {
		return err
	}
	_, err = f.Write(l.data)
	return errors.Join(err, f.Close())
}

// Close removes the file that describes the holder before it unlocks, so that the file never describes a process that
// has released the lock. If the locked directory was replaced, Close leaves the file, which then belongs to the next
// holder.
func (l *fileLock) Close() (err error) {
	if l.published && (l.locked == l.name || l.Intact()) {
		err = l.remove()
	}
	return errors.Join(err, l.lock.Close())
}

func (l *fileLock) remove() error {
	if err := l.fs.Remove(l.name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (b local) Present(name string, reap bool) (bool, error) {
	l := &fileLock{fs: b.fs, locked: name, name: name, published: reap}
	switch err := l.takeExisting(); {
	case err == nil:
		return false, l.Close()
	case errors.Is(err, vfs.ErrLocked):
		return !strings.HasSuffix(name, filename.NewExt), nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, errReplaced):
		return false, nil
	default:
		return false, err
	}
}

// UpdateShared is like [Location.Update] for a file that several processes update. The
// local backend holds a lock file meanwhile, and waits up to ten seconds for it.
func (l Location) UpdateShared(perm fs.FileMode, change func(old []byte) ([]byte, error)) error {
	b, ok := l.backend.(local)
	if !ok {
		return l.Update(perm, change)
	}
	// The lock file is never removed, so all processes lock the same file.
	lock := &fileLock{fs: b.fs, locked: l.name + filename.LockExt}
	f, err := b.fs.Open(lock.locked, os.O_RDWR|os.O_CREATE, perm)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	err = lock.takeExisting()
	for waited := lockPoll; errors.Is(err, vfs.ErrLocked) && waited <= lockTimeout; waited += lockPoll {
		time.Sleep(lockPoll)
		err = lock.takeExisting()
	}
	if err != nil {
		return err
	}
	return errors.Join(l.Update(perm, change), lock.Close())
}
