package vfs

import (
	"io/fs"

	"golang.org/x/sys/windows"
)

// FreeBytes implements [Gauge].
func (o osFS) FreeBytes(dir string) (free uint64, _ error) {
	path, err := windows.UTF16PtrFromString(o.wd.join(dir))
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &free, nil, nil)
	}
	if err != nil {
		return 0, &fs.PathError{Op: "volume", Path: dir, Err: err}
	}
	return free, nil
}
