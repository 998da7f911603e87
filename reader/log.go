package reader

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Log is a partition directory or a plain JSON-lines file that is open for reading.
// It is safe for concurrent use. The caller that opened it must close it.
type Log struct {
	logKey //lint:ignore U1000 private.Of uses it
	*shared
	opts   Options
	ctx    context.Context // life, or the context of a view
	isView bool

	unordered func(reason error) error // ViewOptions.Unordered
	onMissed  func(reason error)       // ViewOptions.Missed
	lostEnd   func(Damage) error       // ViewOptions.LostEnd
}

// shared is the state that a Log shares with its views.
type shared struct {
	root   Log // the Log that Open returns
	loc    store.Location
	place  segment.Place
	live   *segment.Live // nil: the writer, if any, is another process
	store  segment.Set
	remote *remoteLog // nil for a local log
	logger *slog.Logger

	layoutMu sync.Mutex
	rolled   uint64 // base of the last segment that this process created; guarded by surveying
	layout   atomic.Pointer[layout]
	open     list.List // of *source; guarded by openFiles.mu
	stats    counters
	sweeper  sweeper
	warnMeta sync.Once
	metaPath string                       // "" in the writer's process
	metaSeen atomic.Pointer[vfs.Info]     // the partition.json that mentioned no segment after the last
	synced   atomic.Pointer[segment.Mark] // the durable watermark that was read last; may be newer than the layout

	ordered    atomic.Pointer[checkedOrder] // saved by the last search by time
	smallBytes int64                        // smallLogBytes, except in tests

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
		return openRemote(loc, filled)
	}
	place, err := segment.Locate(filled.FS, path)
	if err != nil {
		return nil, err
	}
	return open(loc, place, nil, nil, filled)
}

func open(loc store.Location, place segment.Place, live *segment.Live, pairs []segment.Pair, opts Options) (*Log, error) {
	l := newLog(loc, place, live, opts)
	if err := l.probe(pairs); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func newLog(loc store.Location, place segment.Place, live *segment.Live, opts Options) *Log {
	s := &shared{loc: loc, place: place, live: live, store: place.Segments(opts.FS), logger: opts.Logger, smallBytes: smallLogBytes}
	s.root = Log{shared: s, opts: opts}
	l := &s.root
	if live == nil {
		l.metaPath = filepath.Join(place.Path, filename.Partition)
	}
	l.life, l.end = context.WithCancelCause(context.Background())
	l.ctx = l.life
	return l
}

// probe opens the last segment, so that Open reports a missing or forbidden file.
// Damage and missing segments are reported by the reads that reach them.
func (l *Log) probe(pairs []segment.Pair) error {
	ly, err := l.refreshFrom(pairs)
	for err == nil && ly.last() != nil {
		s := ly.last()
		seg, failed := l.acquire(s)
		if failed == nil {
			seg.release()
			return nil
		}
		if l.place.Bare || !errors.Is(failed, fs.ErrNotExist) {
			return failed
		}
		if dangling, err := l.danglingLink(s); dangling || err != nil {
			return err
		}
		// The segment was moved, or trimmed since it was listed. The latter is common with
		// fast appends and short retention.
		if ly, err = l.refresh(); err == nil && ly.last() == s {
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
	l.end(&fs.PathError{Op: "read", Path: l.place.Path, Err: ErrClosed})
	if l.ended.Swap(true) {
		return ErrClosed
	}
	l.sweeper.stop()
	var err error
	for _, seg := range openFiles.appendSegments(make([]*openSegment, 0, maxOpen), l.shared) {
		err = errors.Join(err, openFiles.close(seg))
	}
	return err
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

// acquire returns the source of s, opening it if necessary. The caller releases it.
func (l *Log) acquire(s *slot) (*openSegment, error) {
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
	return seg, openFiles.add(l.shared, seg)
}

// acquireFresh is like acquire, but reopens files that were replaced or rewritten.
func (l *Log) acquireFresh(s *slot) (*openSegment, error) {
	seg, err := l.acquire(s)
	if err != nil {
		return nil, err
	}
	fresh, err := l.store.Fresh(seg.Handle)
	if err == nil && fresh && l.place.Bare && l.live == nil {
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

// replace reopens the segment of src. If the file is missing, as it is during an
// editor's save, src stays in use.
func (l *Log) replace(seg *openSegment) error {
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
	if err := openFiles.add(l.shared, now); err != nil {
		return err
	}
	now.release()
	return nil
}
