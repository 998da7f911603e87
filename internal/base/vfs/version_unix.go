//go:build unix

package vfs

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// VersionOf returns the current state of the file at path.
func VersionOf(path string) (Version, error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil {
		return Version{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	return Version{uint64(info.Dev), info.Ino, info.Size, info.Ctim.Nano()}, nil
}
