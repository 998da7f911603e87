package vfs

import (
	"bytes"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// showLock sets or clears a shared record lock beside the flock of a directory. Linux cannot test a flock without taking
// it, and /proc/locks omits the processes of other containers, but fcntl can test this lock from anywhere.
func showLock(dir *osFile, kind int16) {
	// The flock alone excludes other writers, so a file system without record locks must not fail.
	_ = dir.control("lock", func(fd int) error {
		return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind})
	})
}

// isLocked reports whether a process holds the flock of dir. It also consults /proc/locks, because a holder need not
// have set the record lock: it may be flock(1) or an earlier release.
func isLocked(dir *osFile) (bool, error) {
	if locked, err := hasRecordLock(dir); locked || err != nil {
		return locked, err
	}
	info, err := dir.Stat()
	return err == nil && lockHolder(info) != 0, err
}

// lockHolder finds the process that holds the flock of a file in /proc/locks,
// whose lines read
//
//	1: FLOCK  ADVISORY  WRITE 4711 08:02:131074 0 EOF
//
// with the device in hexadecimal. It returns 0 if that table and stat number devices differently
// (btrfs, overlayfs). Matching on the inode alone could name an unrelated process.
func lockHolder(info Info) int {
	table, err := os.ReadFile("/proc/locks")
	if err != nil {
		return 0
	}
	return flockHolder(table, info)
}

// flockHolder is lockHolder on the text of /proc/locks.
func flockHolder(table []byte, info Info) int {
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(info.Dev), unix.Minor(info.Dev), info.Ino)
	for line := range bytes.Lines(table) {
		// This also skips waiting processes, which have "->" in the second field.
		f := bytes.Fields(line)
		if len(f) < 6 || string(f[1]) != "FLOCK" || string(f[5]) != file {
			continue
		}
		if pid, err := strconv.Atoi(string(f[4])); err == nil && pid > 0 {
			return pid
		}
	}
	return 0
}
