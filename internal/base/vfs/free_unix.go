//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Space implements [Gauge].
func (o osFS) Space(dir string) (free, total uint64, _ error) {
	var st unix.Statfs_t
	err := retry(func() error { return unix.Statfs(o.wd.reach(dir), &st) })
	if err == nil && st.Blocks == 0 { // The file system reports no size, as a tmpfs without a limit does.
		err = errors.ErrUnsupported
	}
	if err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), nil
}
