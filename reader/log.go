package reader

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
)

// Log is a partition directory or a plain JSON-lines file that is open for reading.
// It is safe for concurrent use. The caller that opened it must close it.
type Log struct {
	logKey //lint:ignore U1000 private.Of uses it
	*shared
	source blockSource
	opts   Options
	ctx    context.Context // life, or the context of a view
	isView bool

	unordered func(reason error) error // ViewOptions.Unordered
	onMissed  func(reason error)       // ViewOptions.Missed
	lostEnd   func(Damage) error       // ViewOptions.LostEnd
}

// shared is the state that a Log shares with its views.
type shared struct {
	loc    store.Location
	path   string        // as passed to Open
	live   *segment.Live // nil: the writer, if any, is another process
	logger *slog.Logger
	stats  counters

	ordered    atomic.Pointer[timesearch.Checked] // saved by the last search by time
	smallBytes int64                              // smallLogBytes, except in tests

	// life is canceled by Close, which wakes followers and stops long scans.
	life  context.Context
	end   context.CancelCauseFunc
	ended atomic.Bool // life was canceled; checked by every read
}

// Open opens the partition directory or JSON-lines file at path for reading. It
// takes no lock and writes nothing. A damaged log can be opened; reads of the
// damaged part fail. path may also be a URL; see [example.com/jlq/cluster].
func Open(path string, opts *Options) (*Log, error) {
	filled := opts.filled()
	loc := store.Resolve(filled.FS, path)
	if !loc.Can(store.Segments) {
		return openBackend(newLog(loc, path, nil, filled))
	}
	place, err := segment.Locate(filled.FS, path)
	if err != nil {
		return nil, err
	}
	return openFileSource(newLog(loc, path, nil, filled), place, nil)
}

// newLog returns a Log that has no source yet.
func newLog(loc store.Location, path string, live *segment.Live, opts Options) Log {
	s := &shared{loc: loc, path: path, live: live, logger: opts.Logger, smallBytes: smallLogBytes}
	s.life, s.end = context.WithCancelCause(context.Background())
	return Log{shared: s, opts: opts, ctx: s.life}
}

// probe opens the last segment, so that Open reports a missing or forbidden file.
// Damage and missing segments are reported by the reads that reach them.
func (l *fileSource) probe(pairs []segment.Pair) error {
	ly, err := l.reloadFrom(pairs)
	for err == nil && ly.last() != nil {
		s := ly.last()
		seg, failed := l.acquire(s)
		if failed == nil {
			seg.release()
			return nil
		}
		if l.bare || !errors.Is(failed, fs.ErrNotExist) {
			return failed
		}
		if dangling, err := l.danglingLink(s); dangling || err != nil {
			return err
		}
		// The segment was moved, or trimmed since it was listed. The latter is common with
		// fast appends and short retention.
		if ly, err = l.reload(); err == nil && ly.last() == s {
			return failed
		}
	}
	return err
}

// Close closes the log's files and stops all followers. It does not wait for reads
// in progress; they fail with an error that matches [ErrClosed].
func (l *Log) Close() error {
	if l.isView {
		return nil
	}
	l.end(l.loc.Error("read", ErrClosed))
	if l.ended.Swap(true) {
		return ErrClosed
	}
	return l.source.close()
}

// alive returns an error once the log is closed or the view's context is done. It
// is small enough to be inlined into point reads.
func (l *Log) alive() error {
	if l.isView || l.ended.Load() {
		return l.cause()
	}
	return nil
}

func (l *Log) cause() error {
	switch {
	case l.ended.Load():
		return context.Cause(l.life)
	case l.ctx.Err() != nil:
		return context.Cause(l.ctx)
	}
	return nil
}

// acquire returns the open segment of s, and opens it if necessary. The caller releases it.
func (l *fileSource) acquire(s *slot) (*openSegment, error) {
	if l.ended.Load() {
		return nil, ErrClosed
	}
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	seg, err := l.openSlot(s)
	if vfs.Exhausted(err) {
		openFiles.evictIdle()
		seg, err = l.openSlot(s)
	}
	if err != nil {
		return nil, err
	}
	return seg, openFiles.add(l.fileSet, seg)
}

// acquireFresh is like acquire, but reopens files that were replaced or rewritten.
func (l *fileSource) acquireFresh(s *slot) (*openSegment, error) {
	seg, err := l.acquire(s)
	if err != nil {
		return nil, err
	}
	fresh, err := l.store.Fresh(seg.Handle)
	if err == nil && fresh && l.foreign {
		fresh, err = seg.matchesIndex()
	}
	if err == nil && !fresh {
		err = l.replace(seg)
	}
	if err == nil && (fresh || s.seg.Load() == seg) {
		return seg, nil
	}
	seg.release()
	if err != nil {
		return nil, err
	}
	return l.acquire(s)
}

// replace reopens the segment of seg. If the file is missing, as it is during an
// editor's save, seg stays in use.
func (l *fileSource) replace(seg *openSegment) error {
	s := seg.slot
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.seg.Load() != seg {
		return nil // another goroutine already replaced it
	}
	now, err := l.openSlot(s)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if now.RecInfo.Same(seg.RecInfo) && now.Idx != nil && seg.Idx != nil && now.IdxInfo.Same(seg.IdxInfo) {
		l.logger.Info("file was truncated or rewritten; reopening it", "path", s.Records)
	} else if !now.IsCompressed && !seg.IsCompressed {
		l.logger.Info("files were replaced; reading the new ones", "path", s.Records)
	}
	if err := openFiles.add(l.fileSet, now); err != nil {
		return err
	}
	now.release()
	return nil
}
