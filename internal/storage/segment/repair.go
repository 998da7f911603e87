package segment

import (
	"errors"
	"io"
	"os"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
)

// This file exports the steps of recovery that a repair of the log also needs.

// OpenForRepair opens a segment like [Set.Open], but rejects symbolic and hard links,
// because a repair must not write through them.
func (s Set) OpenForRepair(p Pair) (*Handle, error) {
	if err := RequireRegular(s.FS, p.Records); ignoreMissing(err) != nil {
		return nil, err
	}
	h, err := s.Open(p)
	if err == nil && h.Idx != nil {
		if err := RequireRegular(s.FS, p.Index); err != nil {
			return nil, errors.Join(err, h.Close())
		}
	}
	return h, err
}

// WriteFlag returns the flag that opens the named records file for writing. An append-only file can then be read and
// synced, but not overwritten.
func WriteFlag(fsys vfs.FS, name string) int {
	if vfs.RefuseAppendOnly(fsys, "open", name) != nil {
		return os.O_RDWR | os.O_APPEND
	}
	return os.O_RDWR
}

// RewriteUnsynced makes the bytes [synced, end) of rec durable, by reading them from src and writing them again.
// After a failed fsync they may be only in the page cache and marked clean, so a sync
// alone would not write them. The bytes of an append-only file are read back from the disk instead.
func RewriteUnsynced(fsys vfs.FS, rec vfs.File, src io.ReaderAt, synced, end int64, maxLine int) error {
	from := max(min(synced, end), unsyncedFrom(end, maxLine))
	if refusal := vfs.RefuseAppendOnly(fsys, "rewrite", rec.Name()); refusal != nil {
		return confirmAppendOnly(fsys, rec, from, end, refusal)
	}
	if _, err := io.Copy(io.NewOffsetWriter(rec, from), io.NewSectionReader(src, from, end-from)); err != nil {
		return err
	}
	if err := rec.Sync(); err != nil || from == end {
		return err
	}
	return ensureOnDisk(fsys, rec, from, end)
}

// ComputeChecksums returns the checksums of the first size bytes of a records file. The blocks in kept, which must be
// ascending and disjoint runs of its lines, are not computed but returned as they are.
func ComputeChecksums(rec io.ReaderAt, size int64, maxLine int, kept ...checksum.Block) (checksum.Blocks, error) {
	var all checksum.Blocks
	var from lineEnd
	for _, b := range kept {
		before, err := checksumRange(nil, rec, from, b.Start, maxLine)
		if err != nil {
			return nil, err
		}
		all = append(append(all, before...), b)
		from = lineEnd{b.Next, b.End}
	}
	rest, err := checksumRange(nil, rec, from, size, maxLine)
	return append(all, rest...), err
}

// Stepped returns a reader that calls step before each read of r, and fails with its error.
func Stepped(r io.ReaderAt, step func(position int64) error) io.ReaderAt { return &stepped{r, step} }

type stepped struct {
	r    io.ReaderAt
	step func(position int64) error
}

// ReadAt implements [io.ReaderAt].
func (s *stepped) ReadAt(p []byte, off int64) (int, error) {
	if err := s.step(off); err != nil {
		return 0, err
	}
	return s.r.ReadAt(p, off)
}
