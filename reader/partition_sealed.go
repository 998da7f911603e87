package reader

import (
	"context"
	"errors"
	"fmt"
	"math"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// A sealed segment has as many records as the base of the next one implies, and ends where its
// index does. Those sizes reveal a loss or an edit without reading any record.

// measure returns the number of records in the index, and whether the last of them ends at size, the size of the records file.
func (s *openSegment) measure(size int64) (records uint64, fits bool, err error) {
	if records, err = s.recount(); err != nil || records == 0 {
		return 0, true, err
	}
	end, err := index.Entry(s.Idx, records)
	if err != nil {
		return records, true, onlyIOError(err) // The read that needs a damaged entry reports it.
	}
	// A compressed file without its table of frames never fits: its size was taken from the index, so a match proves nothing.
	return records, end == size && (!s.IsCompressed || s.Frames != nil), nil
}

// checkSealed raises a notice if r has entered a sealed segment whose record count or file size is wrong. A read of only
// some records could otherwise miss an edit of the file, because their index entries may happen to fit other lines.
// checkSealed releases the segment if it finds that the files were replaced.
func (r *partitionCursor) checkSealed(seg *openSegment) error {
	if r.segEnd == math.MaxUint64 || r.verifiedRecords().has(r.next-seg.Base) {
		return nil
	}
	info, err := seg.Rec.Stat()
	if errors.Is(err, vfs.ErrGone) {
		return r.reopen(seg.Base, nil)
	}
	if err != nil {
		return err
	}
	// The open file has no name any more, as after an editor saved a new one in its place. Open that one, or the cache
	// would go on serving the old file.
	if info.Links == 0 {
		if err := r.files.replace(seg); err != nil || seg.slot.seg.Load() != seg {
			r.releaseSegment()
			return err
		}
	}
	want := r.segEnd - seg.Base
	n, fits, err := seg.measure(info.Size)
	if err != nil || n == want && fits {
		return err
	}
	// The expected count comes from the name of the next segment, which may be only the empty files of an abandoned roll.
	// A new listing of the directory omits those, and seg is then expected to hold more records.
	if left, err := r.releaseIfMoved(seg, seg.Base); left || err != nil {
		return err
	}
	// Without an index file, a missing segment looks the same as lines that were deleted from this one.
	if n < want && seg.Derived == nil && isMissingSegment(r.gapError(seg, n, seg.Base+n)) {
		return nil // The index is complete, but a later segment is missing.
	}
	// A repair may have replaced the files.
	if err := r.reopen(seg.Base, nil); err != nil || r.lease.seg == nil {
		return err
	}
	if seg.Idx == nil || seg.IsCompressed && seg.Frames == nil {
		return nil // No notice is needed, because every read of the segment fails.
	}
	err = fmt.Errorf("%s: file size does not match the index; offsets may refer to the wrong lines until the segment is repaired", seg.Records)
	if n != want && seg.Derived != nil {
		err = fmt.Errorf("%s: the file has %s, but the next segment starts after %s",
			seg.Path(), human.Count(n, "line"), human.Count(want, "record"))
	} else if n != want {
		err = fmt.Errorf("%s: index record count does not match the segment file names; reading only records that pass validation: the index has %s, but the next segment starts after %s",
			seg.Index, human.Count(n, "record"), human.Count(want, "record"))
	}
	r.wrongSize = true
	r.log.notify(Notice{Code: notice.IndexMismatch, From: seg.Base, To: r.segEnd, AffectsResult: true, Err: err})
	return nil
}

// Complete reports whether the sealed segments that hold the offsets [from, to) exist and have
// the right sizes. It reads no records. If it returns false, reading the range yields an error that says why.
// In object storage, it examines only the first object, which is the first to expire.
func (l *privateLog) Complete(ctx context.Context, from, to uint64) bool {
	if archive, ok := l.Remote().(store.Archive); ok && from < to {
		d, err := archive.Missing(ctx, from)
		return d == nil && err == nil
	}
	partition, ok := l.source.(*partitionSource)
	if !ok {
		return true
	}
	for ly := partition.layout.Load(); from < to; {
		s, end := ly.find(from)
		if s == nil || end == math.MaxUint64 {
			return s != nil
		}
		// Bypass the cache of open files. It would hide a deletion, and thousands of segments would evict everything else.
		h, err := partition.openHandle(s)
		if err != nil {
			return false
		}
		n, fits, err := (&openSegment{Handle: h, useIndex: h.Idx != nil, counts: new(segmentCounts)}).measure(h.RecInfo.Size)
		whole := err == nil && (fits && n == end-s.Base || n < end-s.Base && partition.endsWithChecksum(h, end-s.Base))
		if h.Close() != nil || !whole || partition.alive() != nil {
			return false
		}
		from = end
	}
	return true
}

// endsWithChecksum reports whether the last entry of the segment's .crc file shows that the segment h has n records. It
// is for a segment whose index is missing or short.
func (l *partitionSource) endsWithChecksum(h *segment.Handle, n uint64) bool {
	f, err := checksum.Open(l.opts.FS, h.Checksums())
	if err != nil {
		return false
	}
	last, err := f.Last()
	return errors.Join(err, f.Close()) == nil && last.Next == n && last.End == h.RecInfo.Size
}
