package vfs

// OpenLimit returns 0, which means that the limit on open files is unknown.
func OpenLimit() int { return 0 }
