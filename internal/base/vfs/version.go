package vfs

// Version is a state of a file of the operating system. Any later change gives another Version,
// unless it falls in the same tick of the file system's clock.
type Version struct {
	Dev, Ino uint64
	Size     int64
	Changed  int64 // in Unix nanoseconds; on Windows it is the modification time, which can be set back
}
