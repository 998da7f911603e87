package vfs

import "golang.org/x/sys/unix"

// BirthTime returns the creation time of a file of the operating system, in Unix nanoseconds.
// It distinguishes two files that got the same inode number. It returns 0 if the time is unknown,
// or if the file at path in fsys does not have the inode number ino.
func BirthTime(fsys FS, path string, ino uint64) int64 {
	var info unix.Statx_t
	err := workDirOf(fsys).at(func(dir int) error { return unix.Statx(dir, path, 0, unix.STATX_BTIME|unix.STATX_INO, &info) })
	if err != nil || info.Mask&unix.STATX_BTIME == 0 || info.Ino != ino {
		return 0
	}
	return info.Btime.Sec*1e9 + int64(info.Btime.Nsec)
}
