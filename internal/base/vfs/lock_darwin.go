package vfs

// showLock does nothing, because fcntl reports a flock on macOS.
func showLock(*osFile, int16) {}

// isLocked reports whether a process holds the flock of dir.
func isLocked(dir *osFile) (bool, error) { return hasRecordLock(dir) }
