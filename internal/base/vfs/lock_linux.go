package vfs

import (
	"bytes"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Linux cannot test a flock without taking it, and /proc/locks omits the processes of other containers. The holder of a
// directory therefore also sets a shared record lock, which fcntl can test from anywhere. It covers the first
// unclaimedBytes until the lock is claimed, and then all bytes.
const unclaimedBytes = 1

// showUnclaimed precedes the exclusive flock, which would count as claimed without a record lock. It takes a shared flock
// first, which fails while there is a holder, because readers would take the record lock for that holder's.
func showUnclaimed(dir *osFile) error {
	err := dir.control("lock", func(fd int) error { return unix.Flock(fd, unix.LOCK_SH|unix.LOCK_NB) })
	if err == nil {
		// The flock alone excludes other writers, so a file system without record locks must not fail.
		_ = setRecordLock(dir, unix.F_RDLCK, unclaimedBytes)
	}
	return err
}

func showNothing(dir *osFile) { _ = setRecordLock(dir, unix.F_UNLCK, 0) }

func showClaimed(dir *osFile) {
	if setRecordLock(dir, unix.F_RDLCK, 0) != nil {
		showNothing(dir) // A bare flock counts as claimed.
	}
}

// setRecordLock sets or clears the lock of the first n bytes of dir, or of all if n is 0.
func setRecordLock(dir *osFile, kind int16, n int64) error {
	return dir.control("lock", func(fd int) error {
		return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Len: n})
	})
}

// isClaimed also consults /proc/locks, because a holder need not set a record lock: it may be flock(1) or an earlier release.
func isClaimed(dir *osFile) (bool, error) {
	if claimed, err := hasRecordLock(dir, unclaimedBytes); claimed || err != nil {
		return claimed, err
	}
	if shown, err := hasRecordLock(dir, 0); shown || err != nil {
		return false, err
	}
	info, err := dir.Stat()
	if err != nil {
		return false, err
	}
	if _, exclusive := flockHolder(lockTable(), info); !exclusive {
		return false, nil
	}
	// The holder may have taken both locks since those tests.
	shown, err := hasRecordLock(dir, 0)
	return err == nil && !shown, err
}

// lockHolder finds the process that holds the flock of a file in /proc/locks,
// whose lines read
//
//	1: FLOCK  ADVISORY  WRITE 4711 08:02:131074 0 EOF
//
// with the device in hexadecimal. It returns 0 if that table and stat number devices differently
// (btrfs, overlayfs). Matching on the inode alone could name an unrelated process.
func lockHolder(info Info) int {
	pid, _ := flockHolder(lockTable(), info)
	return pid
}

// lockTable returns the text of /proc/locks, or nothing if a sandbox hides it.
func lockTable() []byte {
	table, _ := os.ReadFile("/proc/locks")
	return table
}

// flockHolder is lockHolder on the text of /proc/locks. It also reports whether the lock is exclusive.
func flockHolder(table []byte, info Info) (pid int, exclusive bool) {
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(info.Dev), unix.Minor(info.Dev), info.Ino)
	for line := range bytes.Lines(table) {
		// This also skips waiting processes, which have "->" in the second field.
		f := bytes.Fields(line)
		if len(f) < 6 || string(f[1]) != "FLOCK" || string(f[5]) != file {
			continue
		}
		if pid, err := strconv.Atoi(string(f[4])); err == nil && pid > 0 {
			return pid, string(f[3]) == "WRITE"
		}
	}
	return 0, false
}
