package segment

import (
	"errors"
	"io"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// Handle is a segment that is open for reading. It is immutable and safe for
// concurrent use. Reads after Close fail with an error that matches [fs.ErrClosed].
type Handle struct {
	Pair
	Rec     Blob
	Idx     Blob     // nil if there is no index
	RecInfo vfs.Info // describes the records when they were opened, with their uncompressed size
	IdxInfo vfs.Info
	Derived *LineCounts // not nil if Idx is derived from the records, because the index file is missing
	// Underived is the damage of a compressed file that has prevented a derived index, or nil.
	Underived error

	IsCompressed bool
	Frames       *seekable.Reader // nil unless the segment is compressed and its seek table is intact
}

// Path returns the path of the file that Rec reads.
func (h *Handle) Path() string {
	if h.IsCompressed {
		return h.Compressed()
	}
	return h.Records
}

// Blob is read access to the records or the index of an open segment, however they are stored.
type Blob interface {
	io.ReaderAt
	io.Closer
	Stat() (vfs.Info, error)
}

// Published returns the current number of indexed records, or 0 without an index.
func (h *Handle) Published() (uint64, error) {
	if h.Idx == nil {
		return 0, nil
	}
	info, err := h.Idx.Stat()
	if err != nil {
		return 0, err
	}
	return index.Count(info.Size), nil
}

// Close closes both files.
func (h *Handle) Close() error {
	err := h.Rec.Close()
	if h.Idx != nil {
		err = errors.Join(err, h.Idx.Close())
	}
	return err
}
