// Package spool collects any number of bytes in bounded memory, with the help of a temporary file.
package spool

import (
	"cmp"
	"errors"
	"io"
	"os"
)

// DefaultMemory is the value of [Buffer.Memory] that 0 stands for.
const DefaultMemory = 1 << 20

// Buffer collects bytes, and moves them to a file in [os.TempDir] if they are many. The zero value is empty. The caller
// must close it. It is not safe for concurrent use.
type Buffer struct {
	Memory int // how many bytes it holds before it writes them to its file

	file  *os.File
	named bool   // the file could not be unlinked while it was open, so Close must remove it
	tail  []byte // the bytes after those in the file
	size  int64
}

// Write implements [io.Writer]. It fails only if the temporary file cannot be created or written, and the content is
// then undefined.
func (b *Buffer) Write(p []byte) (n int, err error) {
	b.tail = append(b.tail, p...)
	b.size += int64(len(p))
	if len(b.tail) < cmp.Or(b.Memory, DefaultMemory) {
		return len(p), nil
	}
	if b.file == nil {
		b.file, err = os.CreateTemp("", "jlq-")
		if err != nil {
			return 0, err
		}
		// Unlink the file at once, so that a killed process does not leave it behind. Windows refuses that.
		b.named = os.Remove(b.file.Name()) != nil
	}
	if _, err := b.file.Write(b.tail); err != nil {
		return 0, err
	}
	b.tail = b.tail[:0]
	return len(p), nil
}

// Size returns the number of bytes that were written.
func (b *Buffer) Size() int64 { return b.size }

// ReadAt implements [io.ReaderAt].
func (b *Buffer) ReadAt(p []byte, position int64) (n int, err error) {
	stored := b.size - int64(len(b.tail))
	if position < stored {
		if n, err = b.file.ReadAt(p[:min(int64(len(p)), stored-position)], position); err != nil {
			return n, err
		}
	}
	n += copy(p[n:], b.tail[min(max(position-stored, 0), int64(len(b.tail))):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Close closes and removes the temporary file, if there is one.
func (b *Buffer) Close() error {
	if b.file == nil {
		return nil
	}
	err := b.file.Close()
	if b.named {
		err = errors.Join(err, os.Remove(b.file.Name()))
	}
	return err
}
