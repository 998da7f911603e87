package segment

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

const (
	countedBytes = 64 << 10 // the size of a block whose newlines are counted together, unless the file is huge
	maxCounts    = 1 << 20  // the most such blocks in one file, which bounds the memory of its LineCounts
)

// LineCounts says how many lines end before each block of one version of a records file. Any index entry can then be
// found by reading one block. It is immutable.
type LineCounts struct {
	file   vfs.Info
	block  int64    // the size of a block in bytes
	before []uint64 // the number of newlines before each block, and then that of the whole file
}

// OpenDerived opens a partition's segment like [Set.Open]. If the index file is missing, as in a copy of the records
// files alone, the handle gets an index that is derived from the newlines. That reads the whole segment, unless known is
// the field Derived of an earlier handle of the same file. Nothing is written.
//
// The handle still has no index if some lines may be unacknowledged, or cannot be decompressed.
func (s Set) OpenDerived(ctx context.Context, p Pair, known *LineCounts) (*Handle, error) {
	h, err := s.Open(p)
	if err == nil && h.Idx == nil && !h.IsCompressed {
		h, err = s.longerForm(h)
	}
	if err != nil || h.Idx != nil || h.RecInfo.Size == 0 {
		return h, err
	}
	final, err := s.hasFinalLines(h)
	if err != nil {
		return nil, errors.Join(err, h.Close())
	} else if !final {
		return h, nil
	}
	if known == nil || !known.file.Unchanged(h.RecInfo) {
		known, err = countNewlines(ctx, h, max(countedBytes, h.RecInfo.Size/maxCounts))
	}
	// A writer that has started meanwhile may have replaced a torn tail with unacknowledged lines. It has then created
	// the index first.
	if _, statErr := s.StatIndex(p); !errors.Is(statErr, fs.ErrNotExist) {
		if err := errors.Join(statErr, h.Close()); err != nil {
			return nil, err
		}
		return s.Open(p)
	}
	if Undecodable(err) != nil {
		h.Underived = err
		return h, nil
	} else if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	h.derive(known)
	return h, nil
}

// longerForm returns plain or its compressed twin, whichever has more records, and closes the other. A repeated copy
// keeps the early state of a segment that has since grown and was compressed.
func (s Set) longerForm(plain *Handle) (*Handle, error) {
	twin, err := s.OpenCompressed(plain.Pair)
	if errors.Is(err, fs.ErrNotExist) {
		return plain, nil
	} else if err != nil {
		return nil, errors.Join(err, plain.Close())
	}
	longer, other := plain, twin
	if twin.Frames != nil && twin.RecInfo.Size > plain.RecInfo.Size {
		longer, other = twin, plain
	}
	if err := other.Close(); err != nil {
		return nil, errors.Join(err, longer.Close())
	}
	return longer, nil
}

// hasFinalLines reports whether no writer can roll back any line of h. A directory without an ID is a copy that no writer
// has opened. In any other, the index may have been removed beneath a writer, so the durable watermark must cover h.
func (s Set) hasFinalLines(h *Handle) (bool, error) {
	dir := filepath.Dir(h.Records)
	written, err := exists(s.FS, filepath.Join(dir, filename.ID))
	if err != nil || !written || h.IsCompressed {
		return err == nil, err
	}
	meta, known, err := ReadMeta(s.FS, dir)
	if errors.As(err, new(*CorruptError)) {
		return false, nil // Readers report a damaged partition.json when they list the segments.
	}
	return known && (meta.Synced.Base > h.Base || meta.Synced.Base == h.Base && meta.Synced.Position >= h.RecInfo.Size), err
}

// countNewlines reads all records of h, in blocks of the given size. It stops early if the file has shrunk.
func countNewlines(ctx context.Context, h *Handle, block int64) (*LineCounts, error) {
	size := h.RecInfo.Size
	c := &LineCounts{file: h.RecInfo, block: block, before: make([]uint64, 1, size/block+2)}
	buf := make([]byte, min(block, size))
	for at := int64(0); at < size && ctx.Err() == nil; at += block {
		n, err := h.Rec.ReadAt(buf[:min(block, size-at)], at)
		if err != nil && err != io.EOF {
			return nil, err
		}
		c.before = append(c.before, c.lines()+uint64(bytes.Count(buf[:n], []byte{'\n'})))
		if err == io.EOF {
			break
		}
	}
	return c, context.Cause(ctx)
}

func (c *LineCounts) lines() uint64 { return c.before[len(c.before)-1] }

// derive gives h the index that follows from counts.
func (h *Handle) derive(counts *LineCounts) {
	h.Derived, h.Idx, h.IdxInfo = counts, &derivedIndex{h: h}, h.RecInfo
	h.IdxInfo.Size = int64(counts.lines()+1) * index.EntrySize
}

// derivedIndex is a Blob with the bytes that the missing index file of h would have.
type derivedIndex struct {
	h *Handle

	mu      sync.Mutex
	buf     []byte // the block of records that was read last
	entries []byte // the entries of the lines that end in that block
	at      int64  // the position of those entries in the index
}

// ReadAt implements [io.ReaderAt].
func (d *derivedIndex) ReadAt(p []byte, off int64) (n int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for n < len(p) {
		at := off + int64(n)
		if at < 0 || at >= d.h.IdxInfo.Size {
			return n, io.EOF
		}
		if at < d.at || at >= d.at+int64(len(d.entries)) {
			if err := d.load(uint64(at / index.EntrySize)); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], d.entries[at-d.at:])
	}
	return n, nil
}

// load sets d.entries to a run of entries that includes the one with the given number.
func (d *derivedIndex) load(entry uint64) error {
	c, entries := d.h.Derived, d.entries[:0]
	d.entries = entries
	if entry == 0 {
		d.at, d.entries = 0, index.AppendEntry(entries, 0)
		return nil
	}
	next, _ := slices.BinarySearch(c.before, entry)
	start := int64(next-1) * c.block
	size := int(min(c.block, c.file.Size-start))
	d.buf = slices.Grow(d.buf[:0], size)[:size]
	// The frames are read directly, because Rec consults the index to describe a damaged one.
	var records io.ReaderAt = d.h.Rec
	if d.h.Frames != nil {
		records = d.h.Frames
	}
	n, err := records.ReadAt(d.buf, start)
	if err != nil && err != io.EOF {
		return err
	}
	for end := 0; ; {
		i := bytes.IndexByte(d.buf[end:n], '\n')
		if i < 0 {
			break
		}
		end += i + 1
		entries = index.AppendEntry(entries, start+int64(end))
	}
	if uint64(len(entries)/index.EntrySize) != c.before[next]-c.before[next-1] {
		return &fs.PathError{Op: "read", Path: d.h.Path(), Err: ErrForeignWrite}
	}
	d.at, d.entries = int64(c.before[next-1]+1)*index.EntrySize, entries
	return nil
}

// Stat describes the records file, but with the size of the index.
func (d *derivedIndex) Stat() (vfs.Info, error) { return d.h.IdxInfo, nil }

// Close does nothing, because the handle owns the records file.
func (d *derivedIndex) Close() error { return nil }
