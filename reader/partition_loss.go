package reader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// This file decides whether a partition has lost records. In a sealed segment, the next record or segment reveals a
// loss, but a log that is truncated at its end can look like a shorter one. There are two kinds of evidence for that:
// index entries without records, and a durable watermark in partition.json that lies past the end of the index.
// The file also finds the opposite case: lines that the index does not list yet.

// ErrTruncated is matched by the error for a partition whose index ends before the data
// that its writer synced. The number of missing records is unknown, so they cannot be
// skipped. The error also matches partition.ErrIndexMismatch.
var ErrTruncated = errors.New("the log is truncated")

// CheckEnd returns a partition.CorruptError if records are lost after the end that
// [Log.Bounds] returns. Its Offset is that end, and its Records is 0 if their number is
// unknown. CheckEnd ignores Options.Skip. It returns nil for a plain file, on a cluster,
// and in the writer's process.
//
// Every read that reaches the end of the log makes this check. A caller that limits a read
// or computes a count with Bounds must make it itself.
func (l *Log) CheckEnd() error {
	return l.reportEnd(l.checkEnd())
}

// skipEnd returns an error if records are lost at the end of the log. If their number is known and skip is not nil,
// skip decides whether the loss is an error.
func (l *Log) skipEnd(skip func(Damage) error) error {
	err := l.CheckEnd()
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Records > 0 && skip != nil {
		return skip(damageOf(e))
	}
	return err
}

// WithMissingEnd returns a view that treats a missing last segment as the end of the log. Its reads pass the error for
// that segment to report instead of failing. Views made from it do the same.
func (l *privateLog) WithMissingEnd(report func(error)) *Log {
	v := *(*Log)(l)
	v.isView, v.missingEnd = true, report
	return l.source.view(v)
}

// checkEnd returns a CorruptError if a partition has lost records after its last readable one. Unlike
// CheckEnd, it never passes the loss to ViewOptions.LostEnd.
func (l *Log) checkEnd() error {
	files, ok := l.externalPartition()
	if !ok {
		return nil
	}
	_, listed, err := files.watermark()
	if err != nil {
		return err
	}
	next, err := files.validEnd(listed)
	if err != nil {
		return err
	}
	if next < listed {
		// Read the first lost record, so that the error is the one that a scan gets.
		r := l.View(l.ctx, ViewOptions{RejectNUL: l.opts.RejectNUL}).source.newReader(forBackwardOrBrief)
		defer r.recycle()
		r.next, r.limit = next, listed
		err := r.fill()
		if e, ok := errors.AsType[*segment.CorruptError](err); ok {
			e.Records = listed - e.Offset
		}
		if _, trimmed := errors.AsType[*segment.RangeError](err); ignoreEOF(err) != nil && !trimmed {
			return err
		}
	}
	return l.truncated()
}

// reportEnd passes a loss at the end of the log to ViewOptions.LostEnd, and returns the result. It
// returns err itself if that option is not set, or if err is no such loss.
func (l *Log) reportEnd(err error) error {
	e, ok := errors.AsType[*segment.CorruptError](err)
	if !ok || l.lostEnd == nil {
		return err
	}
	return l.lostEnd(damageOf(e))
}

// truncated returns an error that matches ErrTruncated if the index of the last segment ends before the
// durable watermark. The caller must have loaded the bounds of the log just before. The check then needs no I/O if the
// log is intact.
//
// Otherwise it reports any lines after the index that cannot be read.
func (l *Log) truncated() error {
	files, ok := l.externalPartition()
	if !ok {
		return nil
	}
	err := files.checkWatermark()
	if s := files.layout.Load().last(); s != nil && err == nil {
		return files.reportUnindexed(s, l.opts.mismatchPolicy())
	}
	return err
}

// checkWatermark returns an error if the last segment ends before the durable watermark.
func (l *partitionSource) checkWatermark() error {
	s, synced := l.layout.Load().last(), l.synced.Load()
	if s == nil {
		return nil
	}
	if seg := s.seg.Load(); seg != nil && seg.Idx == nil && seg.RecInfo.Size > 0 {
		return errNoIndex(seg)
	}
	if synced == nil || synced.Base != s.Base || synced.Position == 0 {
		return nil
	}
	if seg := s.seg.Load(); seg != nil && seg.count.Load() > 0 && seg.indexedTo.Load() >= synced.Position {
		return nil
	}
	// The cached values may be outdated, so read both again. The durable watermark is read before the index, because a
	// writer advances it last, so a concurrent append cannot look like a loss. A repair may also have lowered the
	// watermark.
	meta, known, err := l.readMeta()
	if err != nil || !known || meta.Synced.Base != s.Base {
		return err
	}
	seg, err := l.acquireFresh(s)
	if err != nil {
		return ignoreMissing(err) // A missing segment was trimmed, or is reported by the read that needs it.
	}
	defer seg.release()
	n, err := seg.recount()
	var end int64
	if err == nil && n > 0 {
		if end, err = index.Entry(seg.Idx, n); err != nil && !isIOError(err) {
			return nil // The entry is garbage, which the read of its record reports.
		}
	}
	if err != nil || end >= meta.Synced.Position {
		return err
	}
	size, err := seg.size()
	if err != nil {
		return err
	}
	path, cause := seg.Index, "the index is incomplete"
	if size < meta.Synced.Position || seg.Derived != nil {
		path, cause = seg.Path(), "records are missing"
	} else if seg.Idx == nil {
		return errNoIndex(seg)
	}
	return &segment.CorruptError{Path: path, Offset: s.Base + n, Position: end, End: meta.Synced.Position,
		Err: fmt.Errorf("%w: %w: %s; the writer synced %d bytes of this segment, but only %d can be read",
			segment.ErrIndexMismatch, ErrTruncated, cause, meta.Synced.Position, min(end, size))}
}

// errNoIndex returns the error for a last segment that has lines, but neither an index file nor a derived index.
func errNoIndex(seg *openSegment) error {
	return &segment.CorruptError{Path: seg.Index, Offset: seg.Base, End: seg.RecInfo.Size, Err: fmt.Errorf("%w: %w", ErrTruncated, segment.ErrNoIndex)}
}

// validEnd returns next, the offset at which the log ends, lowered to exclude invalid entries at the end of the last index.
func (l *partitionSource) validEnd(next uint64) (uint64, error) {
	s := l.layout.Load().last()
	if s == nil || l.live != nil || next <= s.Base {
		return next, nil
	}
	seg, err := l.acquire(s)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil
	}
	if err != nil {
		return 0, err
	}
	defer seg.release()
	n, err := l.countValid(seg, min(next-s.Base, seg.count.Load()))
	return s.Base + n, err
}

// countValid returns n, a number of records from the start of seg, less those at the end whose index entries are
// invalid. A valid entry is greater than its predecessor and follows a newline in the file.
func (l *fileSource) countValid(seg *openSegment, n uint64) (uint64, error) {
	if n == 0 {
		return 0, nil
	}
	if n == seg.validCount.Load() {
		// An earlier call found these n entries valid. That still holds unless the records file was truncated.
		if size, err := seg.size(); err != nil || size >= seg.indexedTo.Load() {
			return n, err
		}
	}
	s, err := l.newResync(l.ctx, seg, 0, false)
	if err != nil {
		return 0, err
	}
	valid, err := seg.findLast(s.entries, 0, n, func(_, start, end uint64) (bool, error) {
		if end <= start {
			return false, nil
		}
		ok, err := s.startsLine(end)
		if segment.Undecodable(err) != nil {
			return true, nil // The read that reaches the damaged frame reports it.
		}
		return ok, err
	})
	if err == nil && valid == n {
		seg.validCount.Store(n)
	}
	return valid, err
}

// Ahead returns the number of entries after the last valid entry in the index of a
// partition's last segment. A crash or disk failure can leave zeros, garbage or
// entries without records there. Recovery or repair removes them. The result is 0
// for a plain file and in the writer's process.
func (l *Log) Ahead() (uint64, error) {
	files, ok := l.externalPartition()
	if !ok {
		return 0, nil
	}
	s := files.layout.Load().last()
	if s == nil {
		return 0, nil
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return 0, ignoreMissing(err)
	}
	defer seg.release()
	if !seg.useIndex {
		return 0, nil
	}
	claimed, err := seg.Published()
	if err != nil {
		return 0, err
	}
	// The valid entries are counted after the total, claimed, so that entries which a writer adds in between do not
	// count as invalid.
	n, err := files.validRecords(seg)
	if err != nil {
		return 0, err
	}
	return claimed - min(claimed, n), nil
}

// validRecords returns the number of records in the segment's index, less any at its end whose entries are invalid. An
// index entry is valid if it is greater than its predecessor and follows a newline in the records file.
func (l *fileSource) validRecords(seg *openSegment) (uint64, error) {
	n, err := seg.recount()
	if err != nil {
		return 0, err
	}
	return l.countValid(seg, n)
}

// behindLimit is the maximum number of bytes that [Log.Behind] reads.
const behindLimit = 64 << 20

// settle is how long lines at the end of a segment must remain outside the index before Log.Behind reports them. It is
// well above the 2 ms for which a running writer may defer their index entries.
const settle = 20 * time.Millisecond

// settleAtomic is how long the lines of an atomic append must remain outside the index before Log.Behind assumes that
// their writer has crashed. A running writer may have to sync 32 MiB before it indexes them.
const settleAtomic = 2 * time.Second

// Behind returns the number and total size of the complete lines after the last record that can be read in a
// partition's last segment. Reads include the valid lines that a crashed writer has left after the index, so these are
// lines that are invalid or cannot be examined, or those of a writer that is slow to index them. The lines of a
// partly written atomic batch are not counted.
//
// If it finds any, Behind waits 20 ms to exclude lines that a running writer is about to add to the index. For an
// atomic batch it waits until the lines are 2 s old. It reads at most 64 MiB, so there may be more. Both results are
// 0 for a plain file and in the writer's process.
func (l *Log) Behind() (lines uint64, size int64, err error) {
	lines, size, _, err = (*privateLog)(l).Unpublished()
	return lines, size, err
}

// Unpublished counts the complete lines after the end of a partition's index and their bytes, as [Log.Behind] does. It
// also returns unfinished, the size of a partly written atomic batch.
func (l *privateLog) Unpublished() (lines uint64, size, unfinished int64, err error) {
	files, ok := (*Log)(l).externalPartition()
	if !ok {
		return 0, 0, 0, nil
	}
	if _, _, err := files.watermark(); err != nil && !isMissingSegment(err) {
		return 0, 0, 0, err
	}
	s := files.layout.Load().last()
	if s == nil {
		return 0, 0, 0, nil
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return 0, 0, 0, err
	}
	defer seg.release()
	fileSize, err := seg.size()
	if err != nil {
		return 0, 0, 0, err
	}
	end, err := seg.indexEnd()
	if err != nil || end >= fileSize {
		return 0, 0, 0, err
	}
	written, err := seg.Rec.Stat()
	if err != nil {
		return 0, 0, 0, err
	}
	wait := min(max(settleAtomic-time.Since(written.ModTime), settle), settleAtomic)
	for inFlight := true; inFlight && wait > 0 && l.ctx.Err() == nil; wait -= settle {
		time.Sleep(settle)
		if inFlight, err = seg.EndsInPartialEntry(); err != nil {
			return 0, 0, 0, err
		}
		if end, err = seg.indexEnd(); err != nil || end >= fileSize {
			return 0, 0, 0, err
		}
	}
	stored, known, err := files.readMeta()
	if err != nil {
		return 0, 0, 0, err
	}
	var meta *segment.Meta
	if known {
		meta = &stored
	}
	outcome, err := batches.Predict(l.opts.FS, seg.Handle, fileSize, meta)
	if err != nil {
		return 0, 0, 0, err
	}
	from, end := end, min(fileSize-outcome.Bytes, end+behindLimit)
	err = files.search(seg).Scan(l.ctx, from, end, func(at int64, p []byte) bool {
		lines += uint64(bytes.Count(p, newline))
		if last := bytes.LastIndexByte(p, '\n'); last >= 0 {
			size = at + int64(last) + 1 - from
		}
		return true
	})
	if end-from == behindLimit && lines > 0 {
		size = behindLimit
	}
	return lines, size, outcome.Bytes, err
}

// hasUnindexed reports whether the last segment may have data after the end of its index.
func (l *Log) hasUnindexed() bool {
	files, ok := l.externalPartition()
	if !ok {
		return false
	}
	s := files.layout.Load().last()
	if s == nil {
		return true
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return true
	}
	defer seg.release()
	size, sizeErr := seg.size()
	end, err := seg.indexEnd()
	return sizeErr != nil || err != nil || end < size
}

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
