package store

import (
	"errors"
	"io/fs"
	"math"
	"os"

	"example.com/jlq/internal/base/vfs"
)

// local is the backend for the files of this machine. Its names are paths.
type local struct{ fs vfs.FS }

func (local) Capabilities() Capability {
	return Segments | Positions | Signing | Retention | Verification
}

func (local) MaxBytes(string) int { return math.MaxInt }

func (b local) Stat(name string) (Info, error) {
	info, err := b.fs.Stat(name)
	return Info{Dir: info.Mode.IsDir(), Size: info.Size, ModTime: info.ModTime, Version: info.Ino}, err
}

func (b local) Read(name string, limit int64) ([]byte, error) { return vfs.ReadFile(b.fs, name, limit) }

func (b local) List(dir string) ([]string, error) { return b.fs.List(dir) }

// Update atomically replaces a local file with the result of change, which it calls once. It takes no lock: the caller
// must already hold the lock that guards the file, which also guards other files. The new version keeps the owner,
// group and mode of the old one.
func (b local) Update(name string, perm fs.FileMode, change func(old []byte) ([]byte, error)) error {
	old, err := vfs.ReadFile(b.fs, name, math.MaxInt32)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	data, err := change(old)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.Like(b.fs), name, data, perm)
}

// OpenLimit returns how many local files this process may have open, or 0 if that is unknown.
func OpenLimit() int { return vfs.OpenLimit() }

// OpenFile opens a local file for reading. Unlike [os.Open], it honors a [Fence], and lets an application on
// Windows rotate the file while it is open.
func OpenFile(path string) (*os.File, error) { return vfs.OpenOS(path) }

// Absolute returns a path that names the same local file from any working directory, if there is one.
func Absolute(path string) string { return vfs.Absolute(path) }

// NoSpace reports whether err means that a disk, a quota or the storage of a cluster is full.
func NoSpace(err error) bool { return vfs.NoSpace(err) }

// Shortage reports whether err means a lack of space or of file descriptors.
func Shortage(err error) bool { return vfs.Shortage(err) }

// FileWorkers returns how many goroutines should open local files at once, which is at least 1.
func FileWorkers() int { return vfs.Workers() }

// Stamp tells whether a local file has changed.
type Stamp = vfs.Stamp

// These are results of [vfs.Stamp.Compare].
const (
	Replaced  = vfs.Replaced
	Grown     = vfs.Grown
	Unchanged = vfs.Unchanged
)

// StampOf returns the stamp of a local file. It does not follow a symbolic link.
func StampOf(path string) (Stamp, error) {
	info, err := vfs.OS.Lstat(path)
	return info.Stamp(), err
}

// Fence is a set of local paths within which no symbolic link is followed.
type Fence = vfs.Fence

// ErrLink is matched by the error for a symbolic link within a [Fence].
var ErrLink = vfs.ErrLink
