package vfs

// On macOS, fcntl reports a flock, and a record lock would conflict with it. Every holder therefore counts as claimed.

func showUnclaimed(*osFile) error { return nil }
func showClaimed(*osFile)         {}
func showNothing(*osFile)         {}

func isClaimed(dir *osFile) (bool, error) { return hasRecordLock(dir, 0) }
