package reader

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// These types add methods for the other packages of this module, which reach them with [private.Of].
type (
	privateLog     Log
	privateReader  Reader
	privateOptions Options
	privateWaiter  Waiter

	logKey     = private.Key[*privateLog]
	readerKey  = private.Key[*privateReader]
	optionsKey = private.Key[*privateOptions]
	waiterKey  = private.Key[*privateWaiter]
)

func (*privateLog) Bind(l *Log) *privateLog             { return (*privateLog)(l) }
func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }
func (*privateWaiter) Bind(w *Waiter) *privateWaiter    { return (*privateWaiter)(w) }
func (*privateReader) Bind(r *Reader) *privateReader    { return (*privateReader)(r) }

// SetName sets the name that the messages of a search by time show instead of the log's path. It is for a log that is a
// temporary copy of the user's input.
func (o *privateOptions) SetName(name string) { o.name = name }

// ShowUnerased makes reads deliver what a file still holds of a finished erasure, as after an old copy of it was put
// back. Otherwise they may hide that, as they do while an erasure is in progress.
func (o *privateOptions) ShowUnerased() { o.showUnerased = true }

// AsStored is for a caller that copies, checks or changes the files of a log. A partition then ends with its index, even
// after a crash. The last line of a plain file needs its newline, unless it is a whole JSON object or array.
func (o *privateOptions) AsStored() { o.asStored = true }

// NextAppend returns the offset that the next append would get. In a plain file, an append first ends a last line that has
// no newline, even if that is blank or unfinished, so the result can be one more than the end that [Log.Bounds] returns.
func (l *privateLog) NextAppend(ctx context.Context) (uint64, error) {
	v := *(*Log)(l)
	v.isView, v.opts.anyLastLine = true, l.Local().Plain
	_, next, err := l.source.view(v).Bounds(ctx)
	return next, err
}

// SetOrigins is for a log that is a temporary copy of a decoded stream. Decoding removed the text or wrapper, such as
// Docker's, that the stream had around each record. origins supplies the timestamps that were in it.
func (o *privateOptions) SetOrigins(origins jsonl.Origins) { o.origins = origins }

// Attach opens a log in the process of its writer. The parameter live holds that writer's state. Records are visible as
// soon as the writer acknowledges them. pairs lists the segments; if it is nil, Attach reads the directory.
func (o *privateOptions) Attach(loc store.Location, local segment.LocalLog, live *segment.Live, pairs []segment.Pair) (*Log, error) {
	return openFileSource(loc, local, live, pairs, (*Options)(o).filled())
}

// UseSmallBlocks makes l, a new result of [Log.View], read fewer bytes at once. It is for a query that reads many logs
// together.
func (l *privateLog) UseSmallBlocks() { l.opts.smallBlocks = true }

// KeepScansUnmapped stops the scans of l, a new result of [Log.View], from mapping segments into memory. A query that
// reads a log twice would otherwise hold all of it in resident memory.
func (l *privateLog) KeepScansUnmapped() { l.opts.unmappedScans = true }

// KeepUnmapped stops all reads of l, a new result of [Log.View], from mapping segments into memory. Mapped pages cannot
// be evicted from the page cache.
func (l *privateLog) KeepUnmapped() { l.opts.unmapped = true }

// OmitFiles keeps the followers of l, a new result of [Log.View], from moving on to a file for which omit returns true.
func (l *privateLog) OmitFiles(omit func(path string) bool) { l.opts.omitFile = omit }

// Location returns where the log is stored.
func (l *privateLog) Location() store.Location { return l.loc }

// OS returns the operating system's file system, in which a relative path of the log leads to the log even after a change
// of the working directory.
func (l *privateLog) OS() vfs.FS { return vfs.Base(l.loc.FS()) }

// Local returns the path of the log, and whether it is a plain file.
func (l *privateLog) Local() segment.LocalLog {
	files := l.source.files()
	return segment.LocalLog{Path: l.path, Plain: files != nil && files.isPlain}
}

// Files returns the file names of the known segments, in order. It does no I/O.
func (l *privateLog) Files() []segment.Pair {
	files := l.source.files()
	if files == nil {
		return nil
	}
	slots := files.layout.Load().slots
	pairs := make([]segment.Pair, len(slots))
	for i, s := range slots {
		pairs[i] = s.Pair
	}
	return pairs
}

// KnownStart returns the first retained offset as the latest read found it. It does no I/O.
func (l *privateLog) KnownStart() uint64 {
	if s, ok := l.source.(*backendSource); ok {
		return s.remote.KnownStart()
	}
	return l.source.files().layout.Load().start
}

// Remote returns the backend's log, or nil if l reads files.
func (l *privateLog) Remote() store.Log {
	if s, ok := l.source.(*backendSource); ok {
		return s.remote.Store
	}
	return nil
}

// ReleaseStale drops the cached files of sealed segments that were compressed, decompressed, replaced or removed.
func (l *privateLog) ReleaseStale() {
	if files := l.source.files(); files != nil {
		files.releaseStale()
	}
}

// RecordLimit returns the size in bytes of the largest record that the log reads.
func (l *privateLog) RecordLimit() int64 { return l.source.recordLimit() }

// Extend consumes up to limit more records that are already in memory, and returns their number. It must follow a
// successful Next, and does no I/O. lines holds the record that Next returned and then the consumed ones, with newlines
// between them. It is valid until the next read.
func (r *privateReader) Extend(limit int) (lines []byte, n int) {
	b := &r.block
	n = min(limit, b.n-r.i)
	lines = b.buf[b.positions[r.i-1]-b.at : b.positions[r.i+n]-1-b.at]
	r.i += n
	r.next += uint64(n) * r.step
	return lines, n
}

// Buffered returns the lines that r has in memory, starting with the record that Next has just returned. Line i is at
// [positions[i], positions[i+1]) in its file. Both slices are valid until the next read.
func (r *privateReader) Buffered() (lines []byte, positions []int64) {
	b := &r.block
	positions = b.positions[r.i-1 : b.n+1]
	return b.buf[positions[0]-b.at:], positions
}

// BufferedValid reports whether the lines that r has in memory are known to be valid JSON, as Lines.Valid does.
func (r *privateReader) BufferedValid() bool { return r.block.json }
