package reader

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// This file lets reads reach the records that a crash has left after the end of the index, until a writer has indexed them.

// recountLast returns the number of records in seg, the last segment that has any. That includes those after the end
// of its index which recovery would keep. size is the size that the caller has just found its records file to have, or
// unknownSize. A line that was added since then was not acknowledged before the read began.
func (l *partitionSource) recountLast(seg *openSegment, size int64) (uint64, error) {
	n, err := seg.recount()
	if err != nil || seg.stored == nil {
		return n, err
	}
	if seg.slot.unindexed.Load() == nil {
		if size == unknownSize {
			size, err = seg.size()
		}
		if err != nil || size == 0 || n > 0 && size <= seg.indexedTo.Load() {
			return n, err
		}
	}
	for range maxSurveys {
		if err := l.updateUnindexed(seg); err == nil {
			return seg.recount()
		} else if !errors.Is(err, segment.ErrStale) {
			return 0, err
		}
	}
	return 0, l.errFilesChanging()
}

// maxSurveys is far more than the number of searches that one recovery can interrupt.
const maxSurveys = 100

// errIndexReplaced reports that a recovery has rebuilt the index, so the segment must be opened again to find its end.
var errIndexReplaced = errors.New("the index was replaced")

// checkIndexName returns errIndexReplaced if the name of the index of seg refers to another file now.
func (l *partitionSource) checkIndexName(seg *openSegment) error {
	if l.pin != nil { // A pinned view keeps its files.
		return nil
	}
	info, err := l.store.StatIndex(seg.Pair)
	if err == nil && !info.Same(seg.IdxInfo) {
		return errIndexReplaced
	}
	return ignoreMissing(err)
}

// updateUnindexed examines the lines after the index of seg, unless its files are unchanged since the last call.
func (l *partitionSource) updateUnindexed(seg *openSegment) error {
	s := seg.slot
	s.surveying.Lock()
	defer s.surveying.Unlock()
	old := s.unindexed.Load()
	if old != nil {
		if current, err := old.Describes(seg.stored); current || err != nil {
			return err
		}
	}
	stored := &openSegment{Handle: seg.stored, useIndex: true, counts: seg.counts}
	listed, err := stored.recount()
	if err != nil {
		return err
	}
	found, err := segment.FindUnindexed(l.opts.FS, seg.stored, listed, func() (segment.RecoverOptions, error) { return l.recoveryOptions(seg) })
	if errors.Is(err, segment.ErrWriting) {
		if err := l.checkIndexName(seg); err != nil || old == nil {
			return err
		}
		// Records that were read must not vanish before the holder of the lock has indexed them.
		var keep bool
		if keep, err = old.Outstanding(seg.stored); keep {
			return nil
		}
	}
	if found != nil && found.Err != nil {
		// Invalid entries at the end of the index are damage, which reads report more precisely.
		var valid uint64
		if valid, err = l.validRecords(stored); valid < listed {
			found.Err = nil
		}
	}
	if err == nil {
		s.unindexed.Store(found)
	}
	return err
}

// recoveryOptions returns what decides which lines of seg the next recovery keeps.
func (l *partitionSource) recoveryOptions(seg *openSegment) (opts segment.RecoverOptions, err error) {
	if err := l.refuseNetwork(seg); err != nil {
		return opts, err
	}
	meta, known, err := segment.ReadMeta(l.opts.FS, l.path)
	if err != nil {
		return opts, err
	}
	opts.MaxLine = jsonl.DefaultMaxBytes
	if known {
		opts.Meta, opts.MaxLine = &meta, int(min(meta.Batch-1, math.MaxInt))
	}
	opts.Strict = func(rec []byte) error { return jsonl.CheckStrict(rec, opts.MaxLine) }
	erasures := sync.OnceValues(func() (*erasure.List, error) { return erasure.Load(l.loc) })
	opts.Erased = func(offset uint64) (bool, error) {
		list, err := erasures()
		return list.Changes(offset, offset+1), err
	}
	opts.Intent, err = batches.ReadIntent(l.opts.FS, l.path)
	return opts, err
}

var errRemoteWriter = errors.New("a writer on another machine cannot be ruled out")

// refuseNetwork returns an error on a network file system, which does not show the lock of a writer on another machine.
// While the records are new enough for that writer to index them, the error is segment.ErrWriting.
func (l *partitionSource) refuseNetwork(seg *openSegment) error {
	fsys, ok := l.opts.FS.(vfs.Networker)
	if !ok {
		return nil
	}
	kind, err := fsys.Network(l.path)
	if kind == "" || err != nil {
		return err
	}
	info, err := seg.Rec.Stat()
	switch {
	case err != nil:
		return err
	case time.Since(info.ModTime) < settleAtomic:
		return segment.ErrWriting
	}
	return fmt.Errorf("%w on %s", errRemoteWriter, kind)
}

// reportUnindexed raises a notice if the last segment has lines after its index that cannot be read. If the cause is a
// checksum mismatch that policy treats as damage, it returns an error instead. Like other damage at the end of the log,
// that fails only the reads which get there.
func (l *partitionSource) reportUnindexed(s *slot, policy MismatchPolicy) error {
	u := s.unindexed.Load()
	if u == nil || u.Err == nil {
		return nil
	}
	if errors.Is(u.Err, segment.ErrChecksum) && policy != MismatchWarn && policy != MismatchIgnore {
		_, next, err := l.watermark()
		if err != nil {
			return err
		}
		return &segment.CorruptError{Path: l.path, Offset: next, Position: -1, Err: fmt.Errorf("%s: %w", cannotReadUnindexed, u.Err)}
	}
	cause := fmt.Errorf("%s: %s: %w", l.loc, cannotReadUnindexed, u.Err)
	l.notify(*notice.New(notice.LinesUnindexed, l.path, notice.Advise(cause, notice.Remedyf("%s", l.unindexedRemedy(u)))))
	return nil
}

const cannotReadUnindexed = "cannot read the lines after the end of the index, which may be acknowledged records"

// unindexedRemedy says how to make the lines readable that u has failed to read.
func (l *partitionSource) unindexedRemedy(u *segment.Unindexed) string {
	if errors.Is(u.Err, errRemoteWriter) { // Repair refuses a network file system.
		return fmt.Sprintf("start its writer, or if none is running, run 'jlq append --allow-network %s </dev/null'", human.ShellPath(l.path))
	}
	if errors.Is(u.Err, segment.ErrChecksum) { // A writer would index the lines, even if they are old records.
		return segment.EditAdvice(l.opts.FS, l.path)
	}
	return fmt.Sprintf("start its writer, or run 'jlq repair --execute %s'", human.ShellPath(l.path))
}

// CheckUnindexed returns a [segment.CorruptError] if a partition has whole lines after its index that may be
// acknowledged records, but cannot be read. It is for a caller that must fail where a read only raises a notice.
func (p *privateLog) CheckUnindexed() error {
	l := (*Log)(p)
	files, ok := l.externalPartition()
	if !ok {
		return nil
	}
	_, next, err := files.watermark()
	s := files.layout.Load().last()
	if err != nil || s == nil {
		return err
	}
	u := s.unindexed.Load()
	if u == nil || u.Err == nil {
		return nil
	}
	lines, _, err := l.Behind()
	if lines == 0 || err != nil {
		return err
	}
	// The cause is not wrapped, because the caller must treat all causes alike.
	return &segment.CorruptError{Path: l.path, Offset: next, Records: lines, Position: -1,
		Err: fmt.Errorf("%s: %v; %s", cannotReadUnindexed, u.Err, files.unindexedRemedy(u))}
}
