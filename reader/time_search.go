package reader

import (
	"cmp"
	"context"
	"errors"
	"math"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/timesearch"
)

// WithTimeNotes returns a view of l for searches by time. If the result of such a search may be inexact, it stores the
// reason in *notes and raises no notice, so the caller must report it. The searches must not run concurrently.
func (l *privateLog) WithTimeNotes(notes *timesearch.Notes) *Log {
	v := *(*Log)(l)
	v.isView, v.timeNotes = true, notes
	return l.source.view(v)
}

// WithZones returns a view of l whose searches by time rely on the given zones, the known time ranges of parts of the
// log. A view made by WithTimeNotes ignores them, and uses Notes.Zones instead.
func (l *privateLog) WithZones(zones []timesearch.Zone) *Log {
	v := *(*Log)(l)
	v.isView, v.timeZones = true, zones
	return l.source.view(v)
}

// timeLog adapts a Log to [timesearch.Log] and, if file is set, to [timesearch.File].
type timeLog struct {
	log   *Log
	ctx   context.Context
	files *fileSource  // nil if the log has no local files
	file  *openSegment // the plain file of a search by position; nil in a search by offset

	mismatches uint64 // the log's count of checksum mismatches when the search began
}

// searchOffsets prepares a search of the offsets [start, next). r may be nil.
func (l *Log) searchOffsets(ctx context.Context, r *TimeRange, start, next uint64) *timesearch.Search {
	return (&timeLog{log: l, ctx: ctx, files: l.source.files()}).search(r, timesearch.Config{Start: start, End: next})
}

// searchPositions prepares a search of a plain file by position. The caller must close the File of the result.
func (l *Log) searchPositions(ctx context.Context, r *TimeRange) (*timesearch.Search, error) {
	files, seg, size, err := l.openPlain()
	if err != nil {
		return nil, err
	}
	t := &timeLog{log: l, ctx: ctx, files: files, file: seg}
	return t.search(r, timesearch.Config{File: t, End: uint64(size)}), nil
}

// search completes c with the settings of the log, and prepares a search for r, which may be nil.
func (t *timeLog) search(r *TimeRange, c timesearch.Config) *timesearch.Search {
	l := t.log
	t.mismatches = l.mismatches.Load()
	c.Log, c.Name = t, l.displayName()
	c.Plain = private.Of(l).Local().Plain
	c.Notify, c.Unordered = private.Of(l).Notify, l.unordered
	c.Checked, c.Surveyed = &l.ordered, &l.surveyed
	c.Origins = l.opts.origins
	c.Notes = cmp.Or(l.timeNotes, &timesearch.Notes{Zones: l.timeZones})
	if c.File != nil {
		c.Notes.Zones = nil // Zones are ranges of offsets, which a search by position cannot use.
	}
	return timesearch.New(t.ctx, timesearch.Range(*cmp.Or(r, &TimeRange{})), c)
}

func (t *timeLog) Open(from, to uint64, short bool) (_ timesearch.Cursor, err error) {
	var r *Reader
	if t.file != nil {
		c := t.files.newPlainCursor(forScan)
		c.short = short
		r = &c.Reader
		err = c.boundAt(Stretch{int64(from), int64(to)}, false)
	} else if _, plain := t.log.source.(*plainSource); plain {
		r = t.log.borrowRange(from, true)
		err = r.bound(to)
	} else {
		// Set the limit directly. The search stays within the log, and looking up its end again would cost more than
		// this short read.
		r = t.log.borrowRange(from, true)
		r.to, r.limit, r.bounded = to, to, true
	}
	if err != nil {
		r.recycle()
		return nil, err
	}
	return (*timeCursor)(r), nil
}

func (t *timeLog) Tolerates(err error) bool {
	skip := t.log.opts.quietSkip()
	return skip != nil && skip(Damage{Err: err}) == nil
}

func (t *timeLog) Gap(err error) (timesearch.Span, bool) {
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Records > 0 && t.file == nil {
		return timesearch.Span{From: e.Offset, To: e.Offset + e.Records}, true
	}
	e, ok := errors.AsType[*segment.SegmentAwayError](err)
	if !ok {
		return timesearch.Span{}, false
	}
	for _, slot := range t.files.layout.Load().slots {
		if slot.Base > e.Base {
			return timesearch.Span{From: e.Base, To: slot.Base}, true
		}
	}
	return timesearch.Span{From: e.Base, To: math.MaxUint64}, true
}

func (t *timeLog) SkippedBefore(key uint64) (uint64, error) {
	if t.file != nil || t.log.opts.Skip == nil {
		return key, nil
	}
	return private.Of(t.log).DamageBefore(t.ctx, key, t.log.opts.RejectNUL)
}

// DamageBefore returns the start of the run of damaged records that ends at offset, or offset if there is none. A
// search by time skips damaged records, although they may belong to the time range that it looks for. The read that
// follows the search must therefore include and report them.
func (l *privateLog) DamageBefore(ctx context.Context, offset uint64, rejectNUL bool) (uint64, error) {
	skip := func(d Damage) error {
		if errors.Is(d.Err, jsonl.ErrTooLarge) {
			return d.Err
		}
		offset -= min(d.Records, offset)
		return nil
	}
	for _, err := range (*Log)(l).View(ctx, ViewOptions{RejectNUL: rejectNUL, Skip: skip}).Backward(offset) {
		if isIOError(err) {
			return 0, err
		}
		break // The run ends at the first record that is readable, too large or trimmed.
	}
	return offset, nil
}

func (t *timeLog) Changed() bool { return t.log.mismatches.Load() != t.mismatches }

func (t *timeLog) Small() (bool, error) { return t.log.source.isSmall() }

func (t *timeLog) Files() ([]timesearch.Stamped, error) {
	// A remote log needs no file stamps to reveal changes: its records never change, and its reads fail if it was
	// created again.
	if t.files == nil {
		return nil, nil
	}
	slots := t.files.layout.Load().slots
	files := make([]timesearch.Stamped, len(slots))
	for i, s := range slots {
		info, err := t.files.statForRead(s)
		if ignoreMissing(err) != nil {
			return nil, err
		}
		files[i] = timesearch.Stamped{Base: s.Base, Stamp: info.Stamp()}
	}
	return files, nil
}

// statForRead describes the records file that the next read of s uses. It reopens a segment that was replaced.
func (l *fileSource) statForRead(s *slot) (vfs.Info, error) {
	if l.isPlain { // Reads keep using the open file even if another program has renamed it, so its path may name another.
		seg, err := l.acquire(s)
		if err != nil {
			return vfs.Info{}, err
		}
		defer seg.release()
		return seg.Rec.Stat()
	}
	info, _, err := l.store.StatStored(s.Pair)
	if open := s.seg.Load(); err == nil && open != nil && !open.RecInfo.Same(info) {
		seg, err := l.acquireFresh(s)
		if err != nil {
			return open.RecInfo, nil // The read uses the old file, or reports the error.
		}
		seg.release()
	}
	return info, err
}

// ByPosition returns a search by byte position if the log is a plain file, and otherwise nil. A search by offset would
// have to count a block of the plain file's lines for each record that it samples.
func (t *timeLog) ByPosition(r timesearch.Range) (*timesearch.Search, error) {
	if _, plain := t.log.source.(*plainSource); !plain || t.file != nil {
		return nil, nil
	}
	return t.log.searchPositions(t.ctx, (*TimeRange)(&r))
}

func (t *timeLog) LineEnd(from, to uint64) (uint64, error) {
	at, err := t.files.search(t.file).LineEnd(t.ctx, int64(from), int64(to))
	return uint64(at), err
}

func (t *timeLog) Back(position, n uint64) (uint64, error) {
	at, err := t.files.search(t.file).LineStart(int64(position), 0, n)
	return uint64(at), err
}

func (t *timeLog) Forward(from, to, n uint64) (uint64, error) {
	at, err := t.files.search(t.file).CountForward(t.ctx, int64(from), int64(to), n)
	return uint64(at), err
}

func (t *timeLog) Close() { t.file.release() }

// timeCursor adapts a pooled Reader to [timesearch.Cursor].
type timeCursor Reader

func (c *timeCursor) Next() (offset uint64, positions []int64, data []byte, err error) {
	r := (*Reader)(c)
	if err := r.fill(); err != nil {
		return 0, nil, nil, err
	}
	lines := r.takeBlock()
	return lines.First, r.block.positions[:r.block.n+1], lines.Data, nil
}

func (c *timeCursor) Damaged() (uint64, bool) { return c.bad.records, c.bad.set }
func (c *timeCursor) Skip() error             { return (*Reader)(c).Skip() }
func (c *timeCursor) Close()                  { (*Reader)(c).recycle() }
