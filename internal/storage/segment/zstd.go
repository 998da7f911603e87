package segment

import (
	"errors"
	"io/fs"
	"sort"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// Compressed returns the path that the records of a partition's segment have when they
// are compressed.
func (p Pair) Compressed() string { return p.Records + filename.ZstdExt }

// OpenCompressed is like [Set.Open], but opens the compressed file even if the uncompressed one exists.
//
// Damage does not make it fail, so that the segment can be listed, skipped and trimmed.
// Reads of the damaged part return a [*CorruptError] that wraps a [*seekable.DamageError].
func (s Set) OpenCompressed(p Pair) (*Handle, error) { return s.openCompressed(p, p.Compressed()) }

func (s Set) openCompressed(p Pair, name string) (*Handle, error) {
	h, err := s.open(p, name)
	if err != nil {
		return nil, err
	}
	z := &zstdBlob{file: h.Rec, h: h}
	if err := z.readTable(); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	h.Rec, h.IsCompressed = z, true
	return h, nil
}

// removeCompressed removes a segment's compressed file, unless it has no seek table. Such
// a file may be an archive that a user made with zstd to outlive retention.
func (s Set) removeCompressed(p Pair) error {
	if f, info, err := vfs.OpenRegular(s.FS, p.Compressed()); err == nil {
		frames, err := seekable.NewReader(f, info.Size)
		if err == nil {
			frames.Close()
		}
		if closeErr := f.Close(); closeErr != nil || seekable.LacksTable(err) {
			return closeErr
		}
		if err != nil && !errors.As(err, new(*seekable.DamageError)) {
			return err
		}
	} else if ignoreMissing(err) != nil {
		return err
	}
	return s.FS.Remove(p.Compressed())
}

// zstdBlob is the Blob of a compressed segment.
type zstdBlob struct {
	file     Blob
	h        *Handle
	badTable error // why the seek table is unusable; nil unless h.Frames is nil
}

// readTable reads the zstd seek table into z.h.Frames, and sets z.h.RecInfo.Size to the uncompressed size.
func (z *zstdBlob) readTable() (err error) {
	h := z.h
	var indexed int64
	if n := index.Count(h.IdxInfo.Size); n > 0 {
		// Only an I/O error fails here. An invalid index entry is reported later, by the read that needs it.
		if indexed, err = index.Entry(h.Idx, n); errors.As(err, new(*fs.PathError)) {
			return err
		}
	}
	frames, err := seekable.NewReader(z.file, h.RecInfo.Size)
	if err == nil && frames.Size() != indexed {
		err = frames.CheckSizes()
	}
	if errors.As(err, new(*seekable.DamageError)) {
		// Give the segment a size of at least 1. With 0 it would look empty, and no read would report the damage.
		z.badTable, h.RecInfo.Size = err, max(indexed, 1)
		return nil
	}
	if err == nil {
		h.Frames, h.RecInfo.Size = frames, frames.Size()
	}
	return err
}

// ReadAt implements [io.ReaderAt].
func (z *zstdBlob) ReadAt(p []byte, position int64) (n int, err error) {
	err = z.badTable
	if err == nil {
		n, err = z.h.Frames.ReadAt(p, position)
	}
	if damage, ok := errors.AsType[*seekable.DamageError](err); ok {
		return n, z.locate(damage)
	}
	if err == fs.ErrClosed || err == fs.ErrInvalid {
		err = &fs.PathError{Op: "read", Path: z.h.Path(), Err: err}
	}
	return n, err
}

// locate returns an error that names the records that the damage affects.
func (z *zstdBlob) locate(damage *seekable.DamageError) error {
	h, count := z.h, index.Count(z.h.IdxInfo.Size)
	e := &CorruptError{Path: h.Path(), Offset: h.Base, Records: count, End: h.RecInfo.Size, Err: damage}
	if seekable.LacksTable(damage) {
		e.Err = notice.Advise(damage, notice.Remedyf("if an editor saved it, 'jlq repair --execute' makes it readable"))
	}
	if damage.Table {
		return e
	}
	var failed error
	entry := func(i int) int64 {
		position, err := index.Entry(h.Idx, uint64(i))
		if errors.As(err, new(*fs.PathError)) {
			failed = err
		}
		return position
	}
	first := sort.Search(int(count), func(i int) bool { return entry(i+1) > damage.Start })
	records := sort.Search(int(count)-first, func(i int) bool { return entry(first+i) >= damage.End })
	if failed != nil {
		return failed
	}
	e.Offset, e.Records, e.Position, e.End = h.Base+uint64(first), uint64(records), damage.Start, damage.End
	return e
}

// Stat describes the compressed file, but with its uncompressed size.
func (z *zstdBlob) Stat() (vfs.Info, error) {
	info, err := z.file.Stat()
	info.Size = z.h.RecInfo.Size
	return info, err
}

// Close implements [io.Closer].
func (z *zstdBlob) Close() error {
	if z.h.Frames != nil {
		z.h.Frames.Close()
	}
	return z.file.Close()
}

// Undecodable returns the [*CorruptError] in err if it reports a damaged frame or seek
// table, and otherwise nil.
func Undecodable(err error) *CorruptError {
	if _, ok := errors.AsType[*seekable.DamageError](err); !ok {
		return nil
	}
	e, _ := errors.AsType[*CorruptError](err)
	return e
}
