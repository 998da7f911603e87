package restore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"example.com/jlq/internal/base/spool"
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

	badTable    bool        // the file is compressed, and its seek table is damaged or missing
	decoded     recordSpool // if badTable is set, the content as far as it can be decoded
	undecodable bool        // a read has met bytes that cannot be decoded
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
	f.size = f.decoded.Size()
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
	return f.decoded.Close()
}

// recordSpool holds records of one segment. Its errors say what the user can do.
type recordSpool struct{ spool.Buffer }

// Write implements [io.Writer].
func (s *recordSpool) Write(p []byte) (int, error) {
	n, err := s.Buffer.Write(p)
	if err != nil {
		return n, fmt.Errorf("cannot hold the restored records in a temporary file; set TMPDIR to a directory with room for one segment: %w", err)
	}
	return n, nil
}
