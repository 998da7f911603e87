// Package vfs abstracts the file system. All storage code uses [FS] and [File],
// so that tests can simulate crashes, full disks and I/O errors.
//
// [OS] is the real file system, and package vfstest has the test implementations.
// [Mapper], [Networker], [Gauge], [Director], [Protector] and [Labeler] are optional interfaces.
// [Replace] replaces a small file atomically. [Like] gives new files the owner,
// group and mode of their log. A [Fence] keeps [OS] from following symbolic links.
// [Anchor] lets relative names outlast a change of the working directory.
package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// FS is a file system. It is safe for concurrent use. Errors are of type
// [*fs.PathError] (or wrap one) and name the path.
type FS interface {
	// Open opens a regular file or, with [os.O_RDONLY], a directory. For a FIFO, socket or device
	// it returns [ErrNotRegular] without blocking. flag and perm are those of [os.OpenFile], but
	// the umask does not apply. A file that root creates belongs to the owner of its directory.
	// Symbolic links are followed, except within a [Fence], but no file is created through one.
	Open(name string, flag int, perm fs.FileMode) (File, error)

	// Mkdir creates one directory. The umask does not apply to perm.
	Mkdir(name string, perm fs.FileMode) error

	// Remove unlinks a file or an empty directory. A directory is empty if List returns no names.
	Remove(name string) error

	// Rename replaces newname by oldname, atomically. On Windows, it replaces an open
	// file only if both names are in one directory.
	Rename(oldname, newname string) error

	// Link creates newname as a hard link to oldname.
	Link(oldname, newname string) error

	// Stat describes a file, following symbolic links.
	Stat(name string) (Info, error)

	// Lstat describes name itself, not what a symbolic link points to.
	Lstat(name string) (Info, error)

	// List returns the names in a directory, sorted. [OS] omits the files that a desktop leaves, such
	// as .DS_Store, so that no caller takes them for a log or for a user's data.
	List(dir string) ([]string, error)

	// SyncDir makes the completed creations, renames and removals in a directory durable.
	SyncDir(dir string) error

	// Lock takes the exclusive advisory lock of an existing file or directory without waiting. If
	// the lock is held, even by this process, the error is a [*LockedError]. The kernel releases
	// the lock when the process exits.
	Lock(name string) (Lock, error)

	// Claimed reports whether any process on this machine holds the lock of a directory, and has called [Lock.Claim]. A
	// holder that cannot show the difference counts too, such as any holder outside Linux, or a flock(1) that /proc/locks
	// lists. Claimed takes no lock itself, so it cannot make a concurrent Lock fail.
	Claimed(dir string) (bool, error)
}

// File is an open file. ReadAt, WriteAt and Sync are safe for concurrent use; the other methods are
// not. After Close, errors match [fs.ErrClosed].
type File interface {
	// ReadAt implements [io.ReaderAt].
	ReadAt(p []byte, off int64) (int, error)

	// WriteAt implements [io.WriterAt]. It fails on a file opened with O_APPEND.
	WriteAt(p []byte, off int64) (int, error)

	// Write appends p, in one system call if the kernel accepts all of it. It fails unless the file
	// was opened with O_APPEND.
	Write(p []byte) (int, error)

	// Truncate sets the size of the file.
	Truncate(size int64) error

	// Sync makes the file's content and size durable, but not its directory entry. It uses
	// fdatasync on Linux and a full fsync elsewhere. On Windows the file must be open for writing.
	Sync() error

	// SyncModTime sets the modification time of a file that is open for writing
	// and has not been renamed. It then makes the time and the bytes durable.
	SyncModTime(t time.Time) error

	// Stat describes the open file, even if it has been renamed or replaced.
	Stat() (Info, error)

	// Name is the path that the file was opened with.
	Name() string

	// Close closes the file; a second call returns [fs.ErrClosed].
	Close() error
}

// SyncStarter is a [File] that can start the work of a later Sync.
type SyncStarter interface {
	// StartSync starts to write the file's changes to the disk, and does not wait for that. It makes nothing durable.
	// If one of those writes fails later, the next Sync reports it.
	StartSync() error
}

// Info describes a file. Two Infos with the same Dev and Ino describe the
// same file as long as one of its handles is open.
type Info struct {
	Size    int64
	Mode    fs.FileMode
	ModTime time.Time
	Dev     uint64
	Ino     uint64
	Links   uint64 // number of hard links; 1 if unknown

	UID, GID int // owner and group; 0 on file systems without them

	// ChangeTime is like ModTime, but cannot be set back. On Windows it equals ModTime.
	ChangeTime time.Time
}

// Same reports whether i and j describe the same file.
func (i Info) Same(j Info) bool { return i.Dev == j.Dev && i.Ino == j.Ino }

// Unchanged reports whether i and j describe the same file with the same size and modification time.
func (i Info) Unchanged(j Info) bool {
	return i.Same(j) && i.Size == j.Size && i.ModTime.Equal(j.ModTime)
}

// Lock is a lock that is held until Close.
type Lock interface {
	// Info describes the locked file, so that the caller can detect its replacement.
	Info() Info
	// Claim makes [FS.Claimed] report the lock of a directory, until Close. It does nothing for a file.
	Claim()
	// Close releases the lock.
	Close() error
}

// Mapper is a file system that can map files into memory.
type Mapper interface {
	// Map maps the whole of the named file, read-only, at its present size.
	Map(name string) (Mapping, error)
}

// Mapping is a read-only view of a file. Its length is fixed when it is mapped. It is safe for
// concurrent use. The garbage collector unmaps it, so it cannot be unmapped during a read.
type Mapping interface {
	// ReadAt copies into p. It returns [ErrMapFault] for bytes that were truncated after the file
	// was mapped. Truncated bytes on the file's new last page may read as NUL instead.
	ReadAt(p []byte, off int64) (int, error)
	// Copy is like ReadAt, but panics on a missing page. It lets a caller make several reads under
	// one [Guard].
	Copy(p []byte, off int64) (int, error)
	// At is like Copy for one byte. 0 ≤ off < Len.
	At(off int64) byte
	// Len is the number of bytes mapped.
	Len() int64
	// Info describes the mapped file.
	Info() Info
}

// Networker is a file system that can detect network mounts.
type Networker interface {
	// Network returns the type of the network file system that holds dir, such as "nfs" or "cifs".
	// It returns "" for a local directory.
	Network(dir string) (string, error)
}

var (
	// ErrNotRegular is returned for a file that is neither regular nor a directory.
	ErrNotRegular = errors.New("not a regular file")

	// ErrLocked is matched by every [*LockedError].
	ErrLocked = errors.New("locked by another writer")

	// ErrMapFault is returned for mapped bytes that have been truncated.
	ErrMapFault = errors.New("file was truncated while mapped")
)

// LockedError reports which process holds a lock.
type LockedError struct {
	Path string
	PID  int // 0 if unknown
}

// Error implements error.
func (e *LockedError) Error() string {
	switch e.PID {
	case 0:
		return fmt.Sprintf("lock %s: %v", e.Path, ErrLocked)
	case os.Getpid():
		return fmt.Sprintf("lock %s: %v, in this process", e.Path, ErrLocked)
	}
	return fmt.Sprintf("lock %s: %v (process %d)", e.Path, ErrLocked, e.PID)
}

// Is reports whether target is [ErrLocked].
func (e *LockedError) Is(target error) bool { return target == ErrLocked }
