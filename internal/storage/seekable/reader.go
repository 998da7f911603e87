// Package seekable writes lines in the seekable zstd format and reads them at any position.
//
//	frame ...    zstd frames, each with its content size and checksum
//	seek table   a skippable frame: stored size, content size and checksum of each frame
//
// A frame holds the whole lines that fit in 256 KiB, or one longer line. Only a line of
// more than 32 MiB spans frames. Any zstd decoder can read the file as a stream.
//
// The table must account for every byte of the file. If all frames can be read, a stream
// decoder therefore yields the same bytes as a [Reader].
//
// The format library writes the file and parses the table. Its reader is not used: it
// allocates for every frame, and its errors do not separate damage from failed I/O.
package seekable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"sync"
	"time"

	format "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"
)

const (
	// FrameBytes is the most content in a frame, unless the frame is a single line.
	FrameBytes = 256 << 10

	// These limits bound the memory that a file can demand. They allow 32 to 64 GiB
	// of content, depending on the length of the lines.
	maxFrameBytes  = 32 << 20
	maxStoredBytes = maxFrameBytes + maxFrameBytes/128
	maxFrames      = 1 << 18

	headerBytes  = 8 // the header of the skippable frame that holds the seek table
	footerBytes  = 9
	footerMagic  = 0x8F92EAB1
	checksumFlag = 1 << 7
)

var errTooManyFrames = fmt.Errorf("a compressed segment is limited to %d frames (about 64 GiB)", maxFrames)

// DamageError reports content that cannot be decoded. It is never caused by an I/O error.
type DamageError struct {
	Start, End int64 // the positions [Start, End) of the damaged frame in the decoded content
	Table      bool  // the seek table is damaged, so no frame can be located
	Reason     string
}

// Error implements error.
func (e *DamageError) Error() string {
	if e.Table {
		return "the zstd seek table is damaged (" + e.Reason + ")"
	}
	return "a zstd frame is damaged (" + e.Reason + ")"
}

var errNoTable = &DamageError{Table: true, Reason: "the file is truncated, or another program compressed it"}

// LacksTable reports whether err describes a file that does not end in a seek table.
func LacksTable(err error) bool { return errors.Is(err, errNoTable) }

func badTable(reason string, args ...any) error {
	return &DamageError{Table: true, Reason: fmt.Sprintf(reason, args...)}
}

// Reader reads the content of a file. It is safe for concurrent use. Its owner must close it.
type Reader struct {
	file  io.ReaderAt
	table *format.SeekTable

	closed bool // guarded by cache.mu
	ahead  sync.WaitGroup
}

// NewReader reads the seek table of a file of size bytes. It returns a [*DamageError] or
// an error of file.
func NewReader(file io.ReaderAt, size int64) (*Reader, error) {
	if size < headerBytes+footerBytes {
		return nil, errNoTable
	}
	footer := make([]byte, footerBytes)
	if err := readFull(file, footer, size-footerBytes); err != nil {
		return nil, err
	}
	frames, entryBytes := int64(binary.LittleEndian.Uint32(footer)), int64(8)
	if footer[4]&checksumFlag != 0 {
		entryBytes += 4
	}
	start := size - footerBytes - frames*entryBytes - headerBytes
	switch {
	case binary.LittleEndian.Uint32(footer[5:]) != footerMagic:
		return nil, errNoTable
	case frames > maxFrames || start < 0:
		return nil, badTable("it lists %d frames", frames)
	}
	raw := make([]byte, size-start)
	if err := readFull(file, raw, start); err != nil {
		return nil, err
	}
	table, err := format.NewSeekTable(raw)
	if err != nil {
		return nil, badTable("%v", err)
	}
	var stored int64
	for id := range frames {
		e, _ := table.EntryByID(id)
		// Reject a frame that is listed as empty: no read would decode it, so any content in it would go unnoticed.
		if e.DecompressedSize == 0 || e.DecompressedSize > maxFrameBytes || e.CompressedSize > maxStoredBytes {
			return nil, badTable("frame %d has an invalid size", id)
		}
		stored += int64(e.CompressedSize)
	}
	if stored != start {
		return nil, badTable("it describes %d bytes of frames, but the file has %d", stored, start)
	}
	return &Reader{file: file, table: table}, nil
}

// Size returns the size of the content in bytes.
func (r *Reader) Size() int64 { return int64(r.table.Size()) }

// Frames yields the stored size and the content size of each frame, in bytes.
func (r *Reader) Frames() iter.Seq2[int64, int64] {
	return func(yield func(stored, size int64) bool) {
		for id := range r.table.NumFrames() {
			if e, _ := r.table.EntryByID(id); !yield(int64(e.CompressedSize), int64(e.DecompressedSize)) {
				return
			}
		}
	}
}

// StartsFrame reports whether a frame starts at a position of the content.
func (r *Reader) StartsFrame(position int64) bool {
	e, ok := r.table.EntryByDecompressedOffset(uint64(position))
	return ok && e.DecompressedOffset == uint64(position)
}

// CheckSizes compares the seek table with the header of every frame. The table has no checksum, and one wrong size in
// it moves all later content. Call CheckSizes unless another source, such as the index, agrees with [Reader.Size].
func (r *Reader) CheckSizes() error {
	buf := make([]byte, zstd.HeaderMaxSize)
	for id := range r.table.NumFrames() {
		e, _ := r.table.EntryByID(id)
		raw := buf[:min(len(buf), int(e.CompressedSize))]
		if err := readFull(r.file, raw, int64(e.CompressedOffset)); err != nil {
			return err
		}
		var h zstd.Header
		if h.Decode(raw) == nil && h.HasFCS && h.FrameContentSize != uint64(e.DecompressedSize) {
			return badTable("it gives frame %d a size of %d instead of %d", id, e.DecompressedSize, h.FrameContentSize)
		}
	}
	return nil
}

// ReadAt implements [io.ReaderAt] for the content. At a damaged frame it returns the
// preceding bytes and a [*DamageError].
func (r *Reader) ReadAt(p []byte, position int64) (n int, err error) {
	if position < 0 {
		return 0, fs.ErrInvalid
	}
	for n < len(p) && err == nil {
		at := uint64(position) + uint64(n)
		e, ok := r.table.EntryByDecompressedOffset(at)
		if !ok {
			return n, io.EOF
		}
		f := cache.acquire(r, e)
		if f == nil {
			return n, fs.ErrClosed
		}
		if err = f.load(); err == nil {
			n += copy(p[n:], f.content[at-e.DecompressedOffset:])
		}
		cache.release(f)
	}
	return n, err
}

// ReadAhead starts to decode the first frames of the content [from, to) on other processors.
func (r *Reader) ReadAhead(from, to int64) {
	for at, end := from, min(to, from+maxAhead/2*FrameBytes); at < end; {
		e, ok := r.table.EntryByDecompressedOffset(uint64(at))
		if !ok || e.DecompressedSize > FrameBytes {
			return
		}
		cache.loadAhead(r, e)
		at = int64(e.DecompressedOffset) + int64(e.DecompressedSize)
	}
}

// Close frees the cached frames and waits for ReadAhead. It does not close the file.
func (r *Reader) Close() {
	cache.close(r)
	r.ahead.Wait()
}

// decoders holds idle decoders. They need no Close, because a decoder that only runs DecodeAll starts no goroutines.
var decoders sync.Pool

// Decode returns the content of whole frames, which must have size bytes. It reuses the memory of dst.
func Decode(dst, stored []byte, size int) (content []byte, err error) {
	decoder, ok := decoders.Get().(*zstd.Decoder)
	if !ok {
		decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxFrameBytes), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return dst, err
		}
	}
	// Do not pool a decoder that was created in a testing/synctest bubble: it contains a channel, whose use outside the
	// bubble would crash a later test. A bubble is recognized by its clock, which has no monotonic reading for Round(0)
	// to strip.
	if now := time.Now(); ok || now != now.Round(0) {
		defer decoders.Put(decoder)
	}
	// With spare capacity, the decoder can use its faster copy routines.
	const spare = 64
	content, err = decoder.DecodeAll(stored, slices.Grow(dst[:0], max(size, FrameBytes)+spare))
	if err == nil && len(content) != size {
		err = fmt.Errorf("it has %d bytes instead of %d", len(content), size)
	}
	return content, err
}

// decode reads and checks a frame, and leaves its content in b.
func (r *Reader) decode(e format.FrameOffsetEntry, b *buffers) (err error) {
	b.stored = slices.Grow(b.stored[:0], int(e.CompressedSize))[:e.CompressedSize]
	if err := readFull(r.file, b.stored, int64(e.CompressedOffset)); err != nil {
		return err
	}
	size := int(e.DecompressedSize)
	b.content, err = Decode(b.content, b.stored, size)
	var h zstd.Header
	switch {
	case err != nil:
	case h.Decode(b.stored) != nil || !h.HasCheckSum:
		err = errors.New("it has no checksum")
	case r.table.HasChecksums() && binary.LittleEndian.Uint32(b.stored[len(b.stored)-4:]) != e.Checksum:
		// The frame's last four bytes are its checksum, which Decode has already verified against the content.
		err = errors.New("its checksum differs from the one in the seek table")
	default:
		return nil
	}
	start := int64(e.DecompressedOffset)
	return &DamageError{Start: start, End: start + int64(size), Reason: err.Error()}
}

// readFull fills p. It never returns io.EOF, which callers would take for the end of the content.
func readFull(file io.ReaderAt, p []byte, position int64) error {
	switch n, err := file.ReadAt(p, position); {
	case n == len(p):
		return nil
	case err == io.EOF:
		return badTable("the file was truncated while it was open")
	default:
		return err
	}
}
