package vfs

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// searchOnly opens a directory for finding names in it.
const searchOnly = unix.O_RDONLY

// Sync uses F_FULLFSYNC, because a plain fsync leaves the data in the disk's cache.
func (f *osFile) Sync() error { return f.File.Sync() }

// lockHolder returns 0, because macOS has no table of flocks.
func lockHolder(Info) int { return 0 }

func (o osFS) Network(dir string) (string, error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(o.wd.reach(dir), &st) }); err != nil {
		return "", &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if st.Flags&unix.MNT_LOCAL != 0 {
		return "", nil
	}
	return unix.ByteSliceToString(st.Fstypename[:]), nil
}
