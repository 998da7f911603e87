package reader

import (
	"cmp"
	"context"
	"io/fs"
	"log/slog"
	"sync/atomic"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
)

// Log is a partition directory or a plain JSON-lines file that is open for reading.
// It is safe for concurrent use. The caller that opened it must close it.
type Log struct {
	logKey //lint:ignore U1000 private.Of uses it
	*shared
	source source
	opts   Options
	ctx    context.Context // ends when the log is closed; in a view, it is the view's context
	isView bool
	// pin is the open plain file that a view keeps reading even after another program has renamed or replaced it. If
	// pin is nil, reads use the file that is now at the path.
	pin *pin

	lostEnd    func(Damage) error // decides about records that are lost at the end; nil fails the read
	missingEnd func(error)        // is told of a missing last segment; nil fails the read
	timeNotes  *timesearch.Notes  // collects reasons why a search by time may be inexact; nil raises notices
}

// shared is the state that a Log shares with its views.
type shared struct {
	loc    store.Location
	path   string        // the path that was passed to Open
	live   *segment.Live // the state of the writer in this process; nil if there is none
	logger *slog.Logger
	logged notice.Collector // the notices that logger has received
	stats  counters

	erasures erasureCache

	metaDamaged atomic.Bool // partition.json was found damaged, and has not been seen intact since

	surveyed   atomic.Pointer[timesearch.Surveyed] // the summary of the log's times that the last search made
	mismatches atomic.Uint64                       // how many blocks were returned although they did not match their checksum

	// life is canceled by Close, which wakes followers and stops long scans.
	life   context.Context
	end    context.CancelCauseFunc // cancels life
	ended  atomic.Bool             // life was canceled; every read tests this, which is cheaper than asking life
	closed fs.PathError            // the error of reads after Close
}

// Open opens the partition directory or JSON-lines file at path for reading. It
// takes no lock and writes nothing. A damaged log can be opened; reads of the
// damaged part fail. path may also be a URL; see [example.com/jlq/cluster].
// A relative path keeps its meaning if the process later changes its working directory.
func Open(path string, opts *Options) (*Log, error) {
	filled := opts.filled()
	filled.FS = vfs.Anchor(filled.FS, path)
	loc := store.Resolve(filled.FS, path)
	if !loc.Can(store.Segments) {
		return openBackend(new(shared).init(loc, path, nil, filled))
	}
	local, err := segment.Locate(filled.FS, loc.Path())
	if err != nil {
		return nil, err
	}
	return openFileSource(loc, local, nil, nil, filled)
}

// init prepares s, and returns a Log for it that has no source yet.
func (s *shared) init(loc store.Location, path string, live *segment.Live, opts Options) Log {
	s.loc, s.path, s.live = loc, path, live
	s.logger = opts.Logger
	s.closed = fs.PathError{Op: "read", Path: loc.String(), Err: ErrClosed}
	s.life, s.end = context.WithCancelCause(context.Background())
	return Log{shared: s, opts: opts, ctx: s.life}
}

// Path returns the path with which the log was opened.
func (l *Log) Path() string { return l.path }

// Bounds returns the first retained offset and the offset of the next append.
// Invalid entries at the end of the index are not counted. In a plain file, Bounds
// counts the lines that the index does not cover; ctx cancels that.
func (l *Log) Bounds(ctx context.Context) (start, next uint64, err error) {
	return l.source.bounds(ctx)
}

// Refresh rereads partition.json and the list of segments. Reads do this
// automatically when they miss a record, so Refresh is needed only to see a known
// change at once.
func (l *Log) Refresh() error { return l.source.refresh() }

// ViewOptions holds the settings that can differ between views of one log.
type ViewOptions struct {
	// These replace the [Options] of the same names, unless they are zero.
	OnMismatch MismatchPolicy
	Notify     func(*Notice)

	// These replace the Options of the same names, even if they are zero.
	Skip      func(Damage) error
	RejectNUL bool

	// SkipLarge is like Skip for oversized records only, and is ignored if Skip is set.
	// Blocks and Pieces yield these records in [Lines].Large instead of calling it.
	SkipLarge func(Damage) error

	// LostEnd receives the error of [Log.CheckEnd], in place of its caller or of the sequence
	// or search that found it. If LostEnd returns nil, they treat the last readable record as
	// the end of the log. It may be called concurrently, and repeatedly for one loss. Index
	// entries without records are ordinary damage to a sequence, and go to Skip.
	LostEnd func(Damage) error
}

// View returns a Log that shares the open files, caches and statistics of l but has
// its own context and damage policy. Once ctx is done, reads through the view fail
// with the context's cause, at the latest after the current block.
//
// View does no I/O, so a program can create one per query. A view is valid until
// the original Log is closed. Closing a view has no effect.
func (l *Log) View(ctx context.Context, opts ViewOptions) *Log {
	v := Log{shared: l.shared, opts: l.opts, ctx: ctx, isView: true, pin: l.pin, lostEnd: opts.LostEnd}
	v.missingEnd = l.missingEnd
	v.opts.Skip, v.opts.skipLarge = opts.Skip, opts.SkipLarge
	v.opts.RejectNUL = opts.RejectNUL
	v.opts.OnMismatch = cmp.Or(opts.OnMismatch, l.opts.OnMismatch)
	if opts.Notify != nil {
		v.opts.Notify = opts.Notify
	}
	return l.source.view(v)
}

// WithNotices returns a view of l that differs only in its OnMismatch and Notify options. A zero
// argument keeps the option of l.
func (l *privateLog) WithNotices(policy MismatchPolicy, notify func(*Notice)) *Log {
	if policy == MismatchDefault && notify == nil {
		return (*Log)(l)
	}
	v := *(*Log)(l)
	v.isView = true
	v.opts.OnMismatch = cmp.Or(policy, v.opts.OnMismatch)
	if notify != nil {
		v.opts.Notify = notify
	}
	view := l.source.view(v)
	if partition, ok := view.source.(*partitionSource); ok {
		// A view's first Get normally compares the record's checksum again, even if an earlier read has verified it.
		// Skip that, because some callers make a view for each Get.
		partition.hasRead.Store(true)
	}
	return view
}

// Close closes the log's files and stops all followers. It does not wait for reads
// in progress; they fail with an error that matches [ErrClosed].
func (l *Log) Close() error {
	if l.isView {
		return nil
	}
	l.end(&l.closed)
	if l.ended.Swap(true) {
		return ErrClosed
	}
	return l.source.close()
}

// alive returns an error once the log is closed or the view's context is done. It
// is small enough to be inlined into reads of single records.
func (l *Log) alive() error {
	if l.isView || l.ended.Load() {
		return l.cause()
	}
	return nil
}

// cause returns why the log was closed or the view's context is done, or nil if neither has happened.
func (l *Log) cause() error {
	switch {
	case l.ended.Load():
		return context.Cause(l.life)
	case l.ctx.Err() != nil:
		return context.Cause(l.ctx)
	}
	return nil
}

// source is what a [Log] reads from. Open chooses one of three:
//
//	partitionSource  a partition, or any log that this process writes; the index defines its end
//	plainSource      a plain file that another program writes; its last newline defines its end
//	backendSource    a [store.Log], such as a log on a cluster
//
// The first two share a [fileSource]. A source embeds the Log that it serves, so it has that Log's context and options.
type source interface {
	// view returns base, a copy of the Log with another context or options, with a source that shares the files and
	// caches of this one.
	view(base Log) *Log
	// newReader returns a Reader at offset 0. The caller must recycle it, unless p.unpooled is set.
	newReader(p purpose) *Reader

	// bounds returns the first retained offset, and the offset after the last readable record.
	bounds(ctx context.Context) (start, next uint64, err error)
	// watermark is like bounds, but next also counts any unreadable records at the end of the log.
	watermark() (start, next uint64, err error)
	// id returns the ID of the log that is at the path now, or "" for a plain file.
	id(ctx context.Context) (position.ID, error)
	// recordLimit returns the size in bytes of the largest record that may be read.
	recordLimit() int64

	// watchTarget identifies what watch subscribes to. It may change when the log rolls.
	watchTarget() target
	// watch signals w.changed when the log may have grown. A nil result means that the
	// log must be polled.
	watch(w *Waiter, t target) (subscription, error)

	// files returns the local files of the log, or nil if it has none.
	files() *fileSource
	// refresh reloads what the source has cached about the extent of the log.
	refresh() error
	info() Info
	addStats(*Stats)
	close() error
}
