//go:build !linux

package vfs

// BirthTime returns 0, because only Linux is asked for the creation time of a file.
func BirthTime(fsys FS, path string, ino uint64) int64 { return 0 }
