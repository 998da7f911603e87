package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
)

const (
	// maxUnwatched is the longest pause between two checks of a log that counts as safe. In a longer one, another
	// program may have rotated the log twice, and so removed a file that the reader never saw. An idle consumer polls
	// once a second.
	maxUnwatched = 2 * time.Second

	// QuietFor is how long a rotated file must stay unchanged before its program counts as having left it.
	QuietFor = 2 * time.Second
	// LingerFor is the longest that a follower waits for a rotation to end, or for late writes to an old file.
	LingerFor = 30 * time.Second
)

// watch is what a [Walker] remembers between its checks for whether another program has started a new file after the
// one that is being read.
type watch struct {
	checked       time.Time // the time of the last check
	mayHaveMissed bool      // a whole file may have been created and removed between two checks
	// other is the file that had the log's path at the last check, if that was not the file being read.
	other  *vfs.Info
	listed time.Time // when the directory was last listed
	// next is the file in that listing that follows the one being read, or nil.
	next    *Successor
	noticed time.Time // when a successor was first found
	// backlog is the listing in which the file being read was found, if it also shows which file follows. It is used
	// once in place of a new listing, because listing years of daily files for each of them would take minutes.
	backlog *listing
	// size is the last known size of the file being read.
	size  int64
	grown time.Time // when that size was first seen
}

// Step is the result of [Walker.Next].
type Step int

// These are the results of [Walker.Next].
const (
	End   Step = iota // no file follows yet
	Again             // a file follows, but Walker.File may have grown: read it again first
	// Settling means that a file follows, but a program may still write to Walker.File: sleep, and read that again. It
	// occurs only if Options.Settle is set.
	Settling
	Moved // Walker.File is now another file: read it from Walker.Start
)

// Next moves to the following file, if there is one. Call it when a read of [Walker.File] has returned io.EOF. at is
// the byte position up to which the caller has consumed that file. Any bytes after it are an unfinished line, which
// Next reports if it leaves the file. Next never waits, and usually costs one stat. The error can match [ErrReplaced].
func (w *Walker) Next(at int64) (Step, error) {
	next, err := w.Peek()
	if err != nil {
		return End, err
	}
	leaving := next != nil && (next.Settled || !w.opts.Settle || w.opts.Hurry && next.noSeries)
	if _, err := w.CheckLeft(leaving); err != nil || next == nil {
		return End, err
	}
	info, err := w.file.Stat()
	state := w.file.State()
	unread := info.Size > at && !state.Rewritten
	switch {
	case err != nil:
		return End, err
	case unread && info.Size != w.offered:
		w.offered = info.Size
		return Again, nil
	case !leaving:
		return Settling, nil
	}
	var moved *Walker
	if next.Rotated || w.opts.Restart {
		if moved, err = w.Open(next); err == nil {
			w.notify(next.Missed)
			moved.left.Left = w.Leave(next, info.Size).Left
		}
	} else {
		p, failed := w.Position(at)
		if failed != nil {
			return End, failed
		}
		// No rotation was seen, but an editor may have saved the same lines in a new file. Look in that file for the
		// point that was reached.
		moved, err = Resume(w.fsys, w.path, p, w.opts)
	}
	if errors.Is(err, ErrMoved) {
		return Again, nil
	} else if err != nil {
		return End, err
	}
	if unread && moved.start == 0 {
		w.notify(fmt.Errorf("%s: the last line of %s was not read, because it has no newline", w.path, state.Name))
	} else if moved.start == 0 && w.file.endsWithinLine(at) {
		w.notify(doubtf("%s: the last line of %s has no newline; if the rotation split it, its parts are read as two records", w.path, state.Name))
	}
	old := *w
	*w = *moved
	if w.left.Fingerprint == state.Fingerprint {
		w.left.file = old.file
		return Moved, old.left.forget()
	}
	return Moved, old.Close()
}

// Successor is the file of a rotated log that comes after the one that a [Walker] is reading, called the old file below.
type Successor struct {
	*Sibling
	fingerprint Fingerprint
	noSeries    bool     // the old file is not among the rotated files, so files may be missing in between
	newest      bool     // the successor is the file that the program now writes
	backlog     *listing // becomes watch.backlog

	// Rotated reports that the old file was kept, so that the successor continues the log.
	// Otherwise the log may have been edited or written again.
	Rotated bool
	// Settled reports that no program seems to write to the old file any more.
	Settled bool
	// Missed describes the records that may lie between the two files or be in both, or is nil.
	Missed error
}

// Open returns a second walker at the start of next. If it fails with [ErrMoved], call Peek again.
func (w *Walker) Open(next *Successor) (*Walker, error) {
	w.watch.listed = time.Time{}
	file, err := openFile(w.fsys, w.path, next.Sibling, next.fingerprint, 0)
	if err != nil {
		return nil, err
	}
	file.checked, file.forward = w.file.checked, w.file.forward
	moved := newWalker(file, w.opts)
	moved.watch.backlog = next.backlog
	return moved, nil
}

// Leave returns the Position at the start of the file next, for a reader that has read size bytes of the old file,
// [Walker.File]. Unless the old file was copied or rewritten, the result also identifies that file, so that later writes
// to it can be detected.
func (w *Walker) Leave(next *Successor, size int64) Position {
	p := Position{Fingerprint: next.fingerprint}
	if state := w.file.State(); !state.Copied && !state.Rewritten {
		p.Left = Left{state.Fingerprint, size}
	}
	return p
}

// Peek returns the file that follows [Walker.File], or nil if there is none yet. An empty new file does not count while a
// program may still write to the old one. Unlike [Walker.Next], Peek does not move: the caller decides when to call
// [Walker.Open] or [Walker.Leave] with the result.
func (w *Walker) Peek() (*Successor, error) {
	f := w.file
	f.mu.Lock()
	next, err := w.watch.peek(f, w.left.Left)
	notices := f.notices
	f.notices = nil
	f.mu.Unlock()
	w.notify(notices...)
	return next, err
}

func (w *watch) peek(f *File, left Left) (*Successor, error) {
	now := time.Now()
	paused := now.Sub(w.checked) > maxUnwatched
	w.checked = now
	current, err := f.fsys.Stat(f.path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return nil, err
	}
	closed := f.state.Copied || f.state.Rewritten // No program writes to f any more.
	if !missing && !closed && current.Same(f.opened) {
		*w = watch{checked: now}
		return nil, nil
	}
	again := w.other != nil && (missing || !w.other.Same(current)) // The file that replaced f has itself been rotated.
	w.mayHaveMissed = w.mayHaveMissed || again || paused && w.other == nil
	if again || w.other == nil && !missing {
		other := current // Taking the address of a copy keeps current from escaping to the heap.
		w.other, w.listed = &other, time.Time{}
	}
	if missing {
		w.other = nil
	}
	if _, err := f.verify(); err != nil {
		return nil, err
	}
	info, err := f.blob.Stat()
	if err != nil {
		return nil, err
	}
	if closed && !missing || w.next == nil && current.Size > 0 || now.Sub(w.listed) >= time.Second {
		find := func(l *listing) (err error) {
			if warning := l.writtenBehind(&f.state.Fingerprint, left); warning != nil {
				f.notices = append(f.notices, warning)
			}
			w.next, err = w.successor(f, info, l)
			return cmp.Or(l.moved(), err)
		}
		// Anything but a plain step to the next file may only mean that the earlier listing is out of date.
		if w.backlog == nil || find(w.backlog) != nil || w.next == nil || !w.next.Rotated || w.next.Missed != nil {
			err = examine(f.fsys, f.path, find)
		}
		w.backlog = nil
		if err != nil {
			w.next = nil
			return nil, err
		}
		w.listed = time.Now()
	}
	if w.next == nil {
		w.noticed = time.Time{}
		return nil, nil
	}
	next := *w.next
	// If the successor was rotated too, do not wait for late writes, because unread files could be deleted
	// meanwhile.
	next.Settled = w.quiet(info, now) || closed || !next.newest
	return &next, nil
}

// quiet reports whether a reader may stop waiting for more writes to old, a file that another program has replaced with a
// new one. It may once old has not grown for QuietFor, or LingerFor after the new file was found.
func (w *watch) quiet(old vfs.Info, now time.Time) bool {
	if w.noticed.IsZero() {
		// Count the quiet time from the last write to either file, so that a rotation long ago causes no wait. A file
		// time in the future counts as now.
		w.noticed, w.size = now, old.Size
		w.grown = now.Add(min(0, max(old.ModTime.Sub(now), w.next.Info.ModTime.Sub(now))))
	} else if old.Size != w.size {
		w.size, w.grown = old.Size, now
	}
	return now.Sub(w.grown) >= QuietFor || now.Sub(w.noticed) >= LingerFor
}

// successor returns the file in the directory listing l that follows f, or nil if there is none yet. info describes the
// open descriptor of f, which shows what the listing cannot, such as whether f was deleted or moved away.
func (w *watch) successor(f *File, info vfs.Info, l *listing) (*Successor, error) {
	state := &f.state
	r := l.route(readPoint{state.Fingerprint, func(s *Sibling) Fit {
		if state.Rewritten || s != l.current && !s.Info.Same(info) && len(s.read(info.Size-state.Hole, 1)) > 0 {
			return Differs // f has lost its content, or s is longer than f and so is no copy of it.
		}
		return f.fit(s)
	}})
	if err := l.moved(); err != nil {
		return nil, err
	}
	if r.at != nil && r.at != l.current {
		if state.Fingerprint.Empty && !r.at.Info.Same(info) {
			r.later, r.gap = []*Sibling{r.at}, nil
		} else {
			state.Name = r.at.Path
		}
	}
	next := &Successor{Sibling: cmp.Or(append(r.later, l.current)...), Missed: r.gap, noSeries: r.noSeries}
	if r.err != nil || next.Sibling == nil {
		return nil, r.err
	}
	noCurrent := isDated(l.path)
	next.newest = next.Sibling == l.current || noCurrent && len(r.later) == 1
	if noCurrent && len(r.later) > 2 {
		next.backlog = l
	}
	// A program that has not written to the new file may still use the old one, unless that was rotated twice.
	overtaken := r.noSeries && r.at == nil && r.rotated || slices.Contains(l.files, r.at) && len(l.after(r.at)) > 0
	if next.Sibling == l.current && next.isEmpty() && !state.Copied && !state.Rewritten && !overtaken {
		return nil, nil
	}
	next.fingerprint = l.fingerprint(next.Sibling)
	renamed := state.Name != f.path && !noCurrent
	next.Rotated = !state.Rewritten && (r.rotated || state.Fingerprint.Empty || renamed || r.at == nil && f.movedAway(info))
	unwatched := w.mayHaveMissed || w.other != nil && l.current != nil && !w.other.Same(l.current.Info)
	switch {
	case state.Rewritten:
		next.Missed = lostByRewrite(f.path)
	case r.noSeries && len(r.later) > 0, unwatched && (r.noSeries || r.lost != nil), r.noSeries && state.Copied:
		next.Missed = fmt.Errorf("%s: the old file is not among the rotated files; if the log was rotated more than once since it was last read, records were missed", f.path)
		if r.at != nil && r.at != l.current {
			next.Missed = fmt.Errorf("%w after %s", next.Missed, r.at.name())
		}
	}
	next.Missed = cmp.Or(next.Missed, l.unreadableBetween(r.at, next.Sibling))
	if r.at != nil && r.at != l.current && r.at != next.Sibling && l.repeats(r.at, next.Sibling) {
		text := fmt.Sprintf("%s begins with the same lines as %s; if it was edited or restored from a copy, records are repeated", next.name(), r.at.name())
		if next.Missed == nil {
			next.Missed = doubtf("%s: %s", f.path, text)
		} else {
			next.Missed = fmt.Errorf("%w; %s", next.Missed, text)
		}
	}
	return next, nil
}

// movedAway reports whether the file was moved to another directory, as opposed to edited or deleted.
func (f *File) movedAway(info vfs.Info) bool {
	return info.Links > 0 && !slices.ContainsFunc(backupSuffixes, func(suffix string) bool {
		backup, err := f.fsys.Stat(f.path + suffix)
		return err == nil && backup.Same(info)
	})
}
