package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/segment"
)

// recordsFile reads what survives of a segment's records. A missing file is empty, and a damaged frame of a compressed file
// reads as NUL bytes. If the seek table is damaged, the file ends where it can no longer be decoded.
type recordsFile struct {
	step   func(position int64) error // is called before each read, and fails once the restore is canceled
	handle *segment.Handle            // nil if the file is missing
	size   int64

	badTable    bool  // the file is compressed, and its seek table is damaged or missing
	decoded     spool // if badTable is set, the content as far as it can be decoded
	undecodable bool  // a read has met bytes that cannot be decoded
}

func (f *recordsFile) open(ctx context.Context, set segment.Set, pair segment.Pair) (err error) {
	f.step = func(int64) error { return context.Cause(ctx) }
	f.handle, err = set.OpenForRepair(pair)
	if err != nil {
		return err
	}
	f.size = f.handle.RecInfo.Size
	f.badTable = f.handle.IsCompressed && f.handle.Frames == nil
	if !f.badTable {
		return nil
	}
	file, info, err := vfs.OpenRegular(set.FS, pair.Compressed())
	if err != nil {
		return err
	}
	defer file.Close() // It was only read.
	stream, err := seekable.NewStream(segment.Stepped(file, f.step), info.Size)
	if err == nil {
		defer stream.Close()
		_, err = io.Copy(&f.decoded, stream)
	}
	f.size = f.decoded.size
	f.undecodable = errors.As(err, new(*seekable.DamageError))
	if f.undecodable {
		return nil
	}
	return err
}

func (f *recordsFile) missing() bool { return f.handle == nil }

// ReadAt implements [io.ReaderAt].
func (f *recordsFile) ReadAt(p []byte, position int64) (n int, err error) {
	if f.missing() {
		return 0, io.EOF
	} else if err := f.step(position); err != nil {
		return 0, err
	} else if f.badTable {
		return f.decoded.ReadAt(p, position)
	}
	return segment.Salvaged{Blob: f.handle.Rec, OnDamage: func() { f.undecodable = true }}.ReadAt(p, position)
}

func (f *recordsFile) close() error {
	if f.handle != nil {
		f.handle.Close() // It was only read.
	}
	return f.decoded.close()
}

// spoolMemory is how many bytes a spool holds before it writes them to its file.
const spoolMemory = 1 << 20

// spool collects bytes, and moves them to a file in [os.TempDir] if they are many. The zero value is empty.
type spool struct {
	file  *os.File
	named bool   // the file could not be unlinked while it was open, so close must remove it
	tail  []byte // the bytes after those in the file
	size  int64
}

// Write implements [io.Writer].
func (s *spool) Write(p []byte) (n int, err error) {
	s.tail = append(s.tail, p...)
	s.size += int64(len(p))
	if len(s.tail) < spoolMemory {
		return len(p), nil
	}
	if s.file == nil {
		s.file, err = os.CreateTemp("", "jlq-")
		// Unlink the file at once, so that a killed process does not leave it behind. Windows refuses that.
		s.named = err == nil && os.Remove(s.file.Name()) != nil
	}
	if err == nil {
		_, err = s.file.Write(s.tail)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot hold the restored records in a temporary file; set TMPDIR to a directory with room for one segment: %w", err)
	}
	s.tail = s.tail[:0]
	return len(p), nil
}

// ReadAt implements [io.ReaderAt].
func (s *spool) ReadAt(p []byte, position int64) (n int, err error) {
	stored := s.size - int64(len(s.tail))
	if position < stored {
		if n, err = s.file.ReadAt(p[:min(int64(len(p)), stored-position)], position); err != nil {
			return n, err
		}
	}
	n += copy(p[n:], s.tail[min(max(position-stored, 0), int64(len(s.tail))):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (s *spool) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if s.named {
		err = errors.Join(err, os.Remove(s.file.Name()))
	}
	return err
}
