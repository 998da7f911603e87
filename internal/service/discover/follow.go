package discover

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

const (
	scanPeriod = 250 * time.Millisecond

	// rememberFor is how long a missing file stays known, since a rotation hides it for a moment.
	rememberFor = 10 * time.Second
)

// follower follows all logs of a search. It lists them repeatedly, and reads those that have new records.
type follower struct {
	*Search
	opts *query.Options
	all  query.Query // the query that reads a log from its start, used for logs that appear later
	emit func(string, *query.Source, *query.Record) error
	fail context.CancelCauseFunc

	tails     map[string]*tail
	known     map[string]seenFile // the files of the recent listings, by path
	displaced []seenFile          // the files whose path another file has recently taken, as in a rotation
	slots     chan struct{}       // a semaphore that limits how many files stay open while waiting for records
	running   sync.WaitGroup
	starved   atomic.Pointer[error] // a shortage that has ended a read since the last listing, or nil
}

// seenFile is a file as it was last listed.
type seenFile struct {
	*File
	at time.Time
}

// Follow emits the new records of the logs, and all records of new logs, until ctx ends or a read
// fails. rest has the queries that continue Paths, and all is the query for a new log.
//
// A file that does not change has only a cursor and no descriptor, so there can be any number.
func (s *Search) Follow(ctx context.Context, opts *query.Options, rest map[string]query.Query, all query.Query, emit func(string, *query.Source, *query.Record) error) error {
	const maxOpen = 64
	f := &follower{Search: s, opts: opts, all: all, emit: emit, tails: map[string]*tail{}, known: map[string]seenFile{}}
	f.slots = make(chan struct{}, min(cmp.Or(vfs.OpenLimit()/16, maxOpen), maxOpen))
	ctx, f.fail = context.WithCancelCause(ctx)
	defer f.running.Wait()
	for path, q := range rest {
		if !s.Rotated(path) {
			f.add(path).next = q
		}
	}
	for _, log := range s.logs {
		for i, file := range log.Files {
			if t := f.tails[file.Path]; t != nil {
				t.read = watched(log, i)
			}
		}
	}
	f.remember(s.logs)
	short := shortage.Pause{Log: s.roots[0].path, Underway: true}
	if opts != nil {
		short.Logger = opts.Logger
	}
	for ctx.Err() == nil {
		begun, done := time.Now(), idle.Busy(ctx, scanPeriod)
		logs, err := s.list()
		pause := max(scanPeriod, 5*time.Since(begun)) // a large tree must not occupy a processor
		if err != nil {
			done()
			if err := short.Wait(ctx, err); err != nil {
				f.fail(err)
			}
			continue
		}
		s.logs = logs
		for _, log := range logs {
			f.visit(ctx, log)
		}
		f.remember(logs)
		f.forget()
		done()
		if starved := f.starved.Swap(nil); starved == nil {
			short.End()
		} else if err := short.Wait(ctx, *starved); err != nil {
			f.fail(err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	return context.Cause(ctx)
}

func (f *follower) add(path string) *tail {
	f.tails[path] = &tail{follower: f, name: path, next: f.all, seen: time.Now(), hadFiles: exists(path)}
	return f.tails[path]
}

// watched returns the files whose change means that the tail of file i has work. A program may
// write to the newest rotated file until it reopens the current one.
func watched(log *Log, i int) []*File {
	if i > 0 && log.Files[i] == log.current() {
		return log.Files[i-1 : i+1]
	}
	return log.Files[i : i+1]
}

// visit reads what is new in a log.
func (f *follower) visit(ctx context.Context, log *Log) {
	own := f.tails[log.Path]
	if log.Whole {
		if own == nil {
			own = f.add(log.Path)
			own.mayJoinTopic = log.Name != "" && log.Name != "." // not a path of the search itself
		}
		own.followWhole(ctx)
		return
	}
	for i, file := range log.Files {
		// The cursor of the current file leads through the rotated ones.
		if own != nil && log.current() != nil && file != log.current() {
			f.checkRotated(own, file, log.current())
			continue
		}
		if t := f.tailOf(file); t != nil {
			t.update(ctx, watched(log, i), log.current() == nil || file == log.current())
		}
	}
}

// checkRotated warns if a file is written that only has the name of a rotated one. t reads current.
func (f *follower) checkRotated(t *tail, file, current *File) {
	was, ok := f.known[current.Path]
	if !ok || !os.SameFile(was.Info, current.Info) {
		t.former = was.File
		return
	}
	old, listed := f.known[file.Path]
	switch {
	case t.warnedOfRotatedWrite, file.Format.Compression != "":
	case listed && (old.Info.Size() == file.Info.Size() || !os.SameFile(old.Info, file.Info)):
	case file.Info.ModTime().Before(current.Info.ModTime()): // it was only renamed
	case t.former != nil && os.SameFile(t.former.Info, file.Info): // the cursor accounts for late writes
	case !was.Info.ModTime().Equal(current.Info.ModTime()), current.startsLike(file): // it may be a copy
	default:
		t.warnedOfRotatedWrite = true
		f.notify(notice.Newf(notice.RecordsMissed, file.Path, "its new records may be missed, because it is named like a rotated file of %s; move that file away, or follow this one without --recursive", current.Path))
	}
}

// handOver gives the cursor of t to a new tail, if its file has moved to another place in the tree.
func (f *follower) handOver(ctx context.Context, t *tail) bool {
	old, ok := f.known[t.name]
	if !ok || t.moved != nil {
		return false
	}
	for _, log := range f.logs {
		for _, file := range log.Files {
			if heir := f.tails[file.Path]; heir == t || heir != nil && heir.moved == file {
				continue
			}
			if os.SameFile(old.Info, file.Info) && old.became(file) {
				f.tails[file.Path].stop()
				heir := f.add(file.Path)
				heir.next, heir.moved = t.next, file
				heir.update(ctx, []*File{file}, true)
				return true
			}
		}
	}
	return false
}

// tailOf returns the tail that reads a file, or nil if its records are read from another file.
func (f *follower) tailOf(file *File) *tail {
	t := f.tails[file.Path]
	if t != nil && t.moved != nil && t.name == file.Path && t.moved.became(file) {
		return t
	}
	if old, ok := f.known[file.Path]; file.Empty || ok && old.became(file) {
		if t != nil && t.name != file.Path && exists(t.name) { // the rotation is complete
			delete(f.tails, file.Path)
			return nil
		}
		return t
	}
	for _, old := range f.known {
		if !old.became(file) {
			continue
		}
		if t != nil && rotation.Holds(old.Path, file.Path) {
			return t // the new generation starts like an old one
		}
		t.stop()
		delete(f.tails, file.Path)
		// A tail stays with its path if that has a new file, which makes the rename a rotation.
		if t = f.tails[old.Path]; t == nil || exists(old.Path) || file.Format.Compression != old.Format.Compression {
			return nil
		}
		f.tails[file.Path] = t
		if !rotation.Holds(file.Path, old.Path) { // a new file with the old name is another log
			t.stop()
			t.name, t.moved = file.Path, file
			delete(f.tails, old.Path)
		}
		return t
	}
	// A listing during a rotation can show the new file at a path, but not yet where the old one is.
	wasRead := func(old seenFile) bool { return old.became(file) && old.startsLike(file) }
	if t == nil && !slices.ContainsFunc(f.displaced, wasRead) && !file.isArchivedCopy(vfs.OS) {
		return f.add(file.Path)
	}
	return t
}

// became reports whether f has grown into a file, or was renamed, rotated or compressed to it.
func (f *File) became(now *File) bool {
	if f.Empty || f.Head != now.Head || !f.began.IsZero() && !f.began.Equal(now.began) {
		return false
	}
	return os.SameFile(f.Info, now.Info) || compress.PlainName(f.Path) == compress.PlainName(now.Path) || rotation.Holds(now.Path, f.Path) || f.archivedAs(now)
}

// archivedAs reports whether a rotation has copied or compressed f to a file outside its set.
func (f *File) archivedAs(now *File) bool {
	name, newName := filepath.Base(f.Path), filepath.Base(now.Path)
	stem, _, _ := strings.Cut(name, ".")
	if !strings.HasPrefix(newName, stem) || len(now.sums) < len(f.sums) || !f.startsLike(now) {
		return false
	}
	// Under any other name, it is a log of its own while the original remains.
	return rotation.Holds(newName, name) || now.Format.Compression != "" && !f.startsLike(Examine(f.Path, true, nil, Options{}))
}

// startsLike reports whether two files have the same first objects, as far as both go.
func (f *File) startsLike(other *File) bool {
	n := min(len(f.sums), len(other.sums))
	return n > 0 && slices.Equal(f.sums[:n], other.sums[:n])
}

func (f *follower) remember(logs []*Log) {
	now := time.Now()
	for _, log := range logs {
		for _, file := range log.Files {
			if old, ok := f.known[file.Path]; ok && !old.Empty && !old.became(file) {
				f.displaced = append(f.displaced, seenFile{old.File, now})
			}
			f.known[file.Path] = seenFile{file, now}
		}
	}
}

// forget drops what is known about deleted logs.
func (f *follower) forget() {
	f.displaced = slices.DeleteFunc(f.displaced, func(s seenFile) bool { return time.Since(s.at) > rememberFor })
	maps.DeleteFunc(f.known, func(path string, s seenFile) bool { return time.Since(s.at) > rememberFor && !exists(path) })
	for path, t := range f.tails {
		if time.Since(t.seen) > rememberFor && t.hadFiles && !exists(path) {
			t.stop()
			delete(f.tails, path)
		}
	}
}

// unchanged reports whether files are as they were.
func unchanged(was, now []*File) bool {
	return slices.EqualFunc(was, now, func(a, b *File) bool { return a.stamp.Compare(b.stamp) == store.Unchanged })
}
