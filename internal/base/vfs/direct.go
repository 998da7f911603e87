package vfs

import "unsafe"

// DirectAlign is the required alignment, in bytes, of the position, length and buffer address of a
// direct read or write.
const DirectAlign = 4096

// Director is a file system that can bypass the page cache.
type Director interface {
	// OpenDirect opens an existing file for direct I/O, read-only if it is append-only. ReadAt returns what the disk
	// holds. WriteAt writes to the disk even if the page cache considers the old bytes clean. Sync
	// is still needed to flush the device's own cache. Positions, lengths and buffers must be
	// aligned to [DirectAlign]. If direct I/O is unavailable, errors match [errors.ErrUnsupported].
	OpenDirect(name string) (File, error)
}

// AlignedBytes returns a buffer of n bytes that is aligned for direct I/O.
func AlignedBytes(n int) []byte {
	b := make([]byte, n+DirectAlign)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % DirectAlign
	return b[skip:][:n:n]
}
