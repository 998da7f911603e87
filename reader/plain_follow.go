package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/linesearch"
)

const (
	// maxRotated is how many rotated files a follower keeps open, in case a program still writes to them.
	maxRotated = 4

	// deletedFor is how long a deleted file stays open after it last grew. Its disk space
	// is not freed until it is closed.
	deletedFor = 30 * time.Second
)

// fileFollower follows a plain file that another program writes and rotates.
type fileFollower struct {
	log     *fileSource
	current *generation // the newest file that the follower has reached
	// rotated holds the older files, oldest first. They stay open because a program may still write to them.
	rotated []*generation
	reading *generation // the file whose block was loaded last, or nil
	removed bool        // the file is missing, and the logger has been told
	named   bool        // at the last check, the log's path was the only name of the current file
}

// generation is one file of a rotating log, which has or once had the log's name, together with r, which reads it.
type generation struct {
	r      *plainCursor
	walker *rotation.Walker // finds the file that follows this one; nil until r has opened the file
	file   *rotation.File   // the walker's open file, which detects copies and rewrites
	// size is the file's size when r last reached its end. It is -1 just after the follower has moved on to a newer file.
	size  int64
	grown time.Time // when that size was first seen
	late  bool      // the file has grown since the follower moved on to a newer one
}

// openFollower is a follower of a plain file that has found its start, and holds the file open.
type openFollower struct {
	// Start is the offset at which Records begins. End is one more if only a record without a newline follows there.
	Start, End uint64
	// Records is like the result of [Log.Follow], but can be iterated only once.
	Records iter.Seq2[Record, error]
	// Close releases the file. It must be called after any iteration has ended.
	Close func()
}

// FollowFile prepares to follow a plain file from offset, or from the end of its whole lines if it has fewer. Unlike
// [Log.Follow], it opens the file and counts the lines at once. The start therefore refers to the file that is read, even if
// that is rotated before the first record.
func (l *privateLog) FollowFile(ctx context.Context, offset uint64) (o openFollower, err error) {
	files, err := (*Log)(l).plainFile()
	if err != nil {
		return o, err
	}
	r := files.newPlainCursor(forFollow)
	r.startFollowing(ctx)
	f := &fileFollower{log: files, current: &generation{r: r}}
	o.Start, o.End, err = f.begin(offset)
	if err != nil {
		f.close()
		return o, err
	}
	iterated := false
	o.Records = (*Log)(l).follow(ctx, false, func(purpose) *Reader { return &r.Reader }, f, func(*Reader) error {
		iterated = true
		return nil
	})
	o.Close = func() {
		if !iterated {
			f.close()
		}
	}
	return o, nil
}

// begin takes over the file that the log has open, and moves to offset or to the end of the whole lines. start is where
// it has moved. end is one more if a last record without a newline follows.
func (f *fileFollower) begin(offset uint64) (start, end uint64, err error) {
	l, r := f.log, f.current.r
	seg, err := l.acquire(l.layout.Load().last())
	if err != nil {
		return 0, 0, err
	}
	r.holdFile(seg)
	if err := f.adopt(f.current); err != nil {
		return 0, 0, err
	}
	seg = r.lease.seg
	size, err := seg.size()
	if err != nil {
		return 0, 0, err
	}
	line := linesearch.Line{Offset: offset}
	if offset > 0 && offset <= r.indexed {
		line.Position, err = index.Entry(seg.Idx, offset)
	} else {
		line, err = l.search(seg).Seek(r.ctx, offset, size)
	}
	if err != nil {
		return 0, 0, err
	}
	// With the position, the cursor can continue in the copy if the file is copied and truncated.
	r.next, r.line.pos = line.Offset, line.Position
	if line.Offset == offset {
		return offset, offset, nil
	}
	unterminated, err := l.isLastRecord(seg, line.Position, size)
	if unterminated {
		return line.Offset, line.Offset + 1, err
	}
	return line.Offset, line.Offset, err
}

// read returns the next record of any of the files. It returns io.EOF if the caller should wait, and
// errAgain if it should call again at once.
func (f *fileFollower) read() (Record, error) {
	if g := f.reading; g != nil && g.r.i < g.r.block.n {
		return g.r.Next()
	}
	// Old files come first, because a writer finishes one before it starts the next.
	for i, g := range f.rotated {
		info, err := g.file.Stat()
		if err != nil {
			return Record{}, err
		}
		state := g.file.State()
		if info.Size != g.size && !state.Rewritten {
			rec, err := f.next(g)
			if err != io.EOF && !errors.Is(err, ErrChanged) {
				return rec, err
			}
			g.late = g.size >= 0
			g.size, g.grown = info.Size, time.Now()
		}
		if state.Copied || state.Rewritten || info.Links == 0 && time.Since(g.grown) > deletedFor {
			f.rotated = slices.Delete(f.rotated, i, i+1)
			g.close()
			return Record{}, errAgain
		}
	}
	if len(f.rotated) > maxRotated {
		g := f.rotated[0]
		if g.late && time.Since(g.grown) < deletedFor {
			f.log.missed(fmt.Errorf("%s: closing the oldest of %d rotated files, which a program still writes to; any further lines in it will be missed", f.log.path, len(f.rotated)))
		}
		f.rotated = slices.Delete(f.rotated, 0, 1)
		g.close()
	}

	g := f.current
	rec, err := f.next(g)
	changed := errors.Is(err, ErrChanged)
	if err != io.EOF && !changed || g.file == nil {
		return rec, err
	}
	if changed {
		if switched, err := g.file.Invalidate(); switched || err != nil {
			return Record{}, cmp.Or(err, errAgain)
		}
	}
	return Record{}, f.advance()
}

// adopt sets g.walker for g, the first file that the follower reads. If another program renames that file and starts a new
// one, the walker finds the new one.
func (f *fileFollower) adopt(g *generation) (err error) {
	// resolveTail may reopen the file, so it must run before the file is given to the walker.
	if err := g.r.resolveTail(); err != nil {
		return err
	}
	if err := g.r.ready(); err != nil {
		return err
	}
	seg := g.r.lease.seg
	// A follower must be able to finish a file that is removed.
	if err := errors.Join(vfs.Keep(seg.Rec), vfs.Keep(seg.Idx)); err != nil {
		return err
	}
	seg.refs.Add(1)
	opts := rotation.Options{Notify: func(n *notice.Notice) { f.log.missed(n.Err) }}
	g.walker, err = rotation.Adopt(rotation.Without(f.log.opts.FS, f.log.opts.omitFile), f.log.path, borrowed{seg.Rec, seg}, opts)
	if err != nil {
		return err
	}
	g.file = g.walker.File()
	// If a file is truncated while a program goes on writing at its old position, the file starts with NUL bytes. The
	// position of g.r counts them, but positions in g.file do not, so subtract them.
	if r, hole := g.r, g.file.State().Hole; hole > 0 {
		next, pos := r.next, r.line.pos
		g.detach()
		r.next = next
		r.byLine = r.step == 0
		r.line = lineState{pos: max(0, pos-hole)}
	}
	return nil
}

// next loads the next block of lines from g, one of the followed files, and returns its first record. It returns
// ErrChanged if the file was rewritten, and errAgain if the caller should read again.
func (f *fileFollower) next(g *generation) (Record, error) {
	r := g.r
	f.reading = g
	if g.file == nil {
		if err := f.adopt(g); err != nil {
			return Record{}, err
		}
	} else if r.lease.seg.Rec != g.file {
		// r still reads through the index, so it would miss a rewrite of the file whose lines happen to fit that index.
		// Ask g.file whether the file was rewritten.
		if _, err := g.file.Stat(); err != nil {
			return Record{}, err
		}
		if state := g.file.State(); state.Copied || state.Rewritten {
			g.detach()
		}
	}
	rec, err := r.Next()
	seg := r.lease.seg
	if seg == nil {
		return rec, err
	}
	if seg.Rec != g.file {
		// r shares the log's open file only as long as it can use the index.
		stale := errors.Is(err, segment.ErrIndexMismatch) && f.log.indexOutdated(seg)
		if r.byLine || stale {
			g.detach()
		}
		if stale {
			return Record{}, errAgain
		}
	}
	switch {
	case g.file.State().Rewritten:
		r.endBlock()
		return Record{}, ErrChanged
	case err != nil && err != io.EOF && !errors.Is(err, ErrChanged):
		if err = r.skipOrFail(err); err == nil {
			err = errAgain
		}
	}
	return rec, err
}

// borrowed is the records file of an open segment that other readers may be using too.
type borrowed struct {
	segment.Blob
	seg *openSegment
}

func (b borrowed) Close() error {
	// Remove the file from the log's cache too, so that an old file does not stay open. The log opens the path again
	// when necessary.
	if b.seg.slot.seg.CompareAndSwap(b.seg, nil) {
		b.seg.release()
	}
	b.seg.release()
	return nil
}

// indexOutdated reports whether the index of seg no longer describes the file at its path.
func (l *fileSource) indexOutdated(seg *openSegment) bool {
	now, err := l.openSlot(seg.slot)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer now.Close()
	return !now.useIndex || !now.RecInfo.Same(seg.RecInfo)
}

// detach makes g.r find the records of g.file by searching for newlines. g.r then no longer shares the log's open file
// and index.
func (g *generation) detach() {
	r, l := g.r, g.r.files
	slot := l.layout.Load().last()
	seg := &openSegment{Handle: &segment.Handle{Pair: slot.Pair, Rec: g.file, RecInfo: g.file.Opened()}, slot: slot, counts: loadOrNew(&slot.counts), isPlain: true}
	seg.refs.Store(1)
	seg.lines.Reset(linesearch.Line{})
	r.lease.set(seg)
	r.byLine = true
	r.indexed = 0
	r.window.seg = nil
	if r.line.pos == 0 && r.step == 1 {
		r.next = 0
	}
}

func (g *generation) close() {
	g.r.recycle()
	if g.file != nil {
		_ = g.walker.Close() // The file was only read, so an error loses nothing.
	}
}

// advance moves to the file that follows the current one. It returns io.EOF if there is none.
func (f *fileFollower) advance() error {
	l := f.log
	f.named = false
	next, err := f.current.walker.Peek()
	if err != nil {
		return err
	}
	if next != nil {
		return f.moveTo(next)
	}
	f.named = soleName(l.opts.FS, l.path, f.current.file.Opened())
	if !f.named {
		_, err = l.opts.FS.Stat(l.path)
	}
	removed := errors.Is(err, fs.ErrNotExist)
	if removed && !f.removed {
		l.logger.Info("file was removed; waiting for it to reappear", "path", l.path)
	}
	f.removed = removed
	return io.EOF
}

// moveTo makes next the current file, and reports the rotation. It keeps the old file open if a program may
// still write to it. It returns errAgain after a move, and io.EOF if next was renamed before it could be opened.
func (f *fileFollower) moveTo(next *rotation.Successor) error {
	l, old := f.log, f.current
	state := old.file.State()
	inPlace := next.Info.Same(old.file.Opened())
	if i := slices.IndexFunc(f.rotated, func(g *generation) bool { return g.file.Opened().Same(next.Info) }); i >= 0 {
		f.current = f.rotated[i] // The file was renamed back.
		f.rotated = slices.Delete(f.rotated, i, i+1)
	} else {
		walker, err := old.walker.Open(next)
		if errors.Is(err, rotation.ErrMoved) {
			return io.EOF
		}
		if err != nil {
			return err
		}
		f.current = &generation{r: l.newPlainCursor(forFollow), walker: walker, file: walker.File()}
		f.current.r.startFollowing(old.r.ctx)
		f.current.detach()
	}
	l.stats.restarts.Add(1)
	f.reading, f.removed = nil, false

	attrs := []any{"path", l.path}
	if next.Path != l.path {
		attrs = append(attrs, "file", filepath.Base(next.Path))
	}
	if info, err := old.file.Stat(); err == nil && (state.Copied || !inPlace) && !state.Rewritten && info.Size > old.r.line.pos {
		attrs = append(attrs, "unfinished", info.Size-old.r.line.pos) // These bytes follow the last newline of the old file.
		// Only a copied file needs a notice. In a renamed one, the writer may yet finish the line.
		if state.Copied {
			l.notify(*notice.Newf(notice.LineUnfinished, l.path, "the last line of %s was not read, because it has no newline", filepath.Base(state.Name)))
		}
	}
	switch {
	case state.Copied && inPlace:
		l.notify(*notice.Newf(notice.RecordsMissed, l.path,
			"file was copied and truncated, which loses any lines written between the two steps; following it from the beginning"))
	case !inPlace && !state.Rewritten:
		l.logger.Info("file was replaced; following the new file from the beginning", attrs...)
	}
	if next.Missed != nil {
		l.missed(fmt.Errorf("%w; following the next file from the beginning", next.Missed))
	}
	if inPlace || state.Copied || state.Rewritten {
		old.close()
	} else {
		old.size, old.grown = -1, time.Now()
		f.rotated = append(f.rotated, old)
	}
	return errAgain
}

func (f *fileFollower) close() {
	for _, g := range append(f.rotated, f.current) {
		g.close()
	}
}

// missed raises a notice that a follower may have missed records. The text of reason starts with the path of the log.
func (l *Log) missed(reason error) { l.notify(*rotation.MissedNotice(l.path, reason)) }
