package vfs

import (
	"io/fs"

	"golang.org/x/sys/windows"
)

// Space implements [Gauge].
func (o osFS) Space(dir string) (free, total uint64, _ error) {
	path, err := windows.UTF16PtrFromString(o.wd.join(dir))
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &free, &total, nil)
	}
	if err != nil {
		return 0, 0, &fs.PathError{Op: "volume", Path: dir, Err: err}
	}
	return free, total, nil
}
