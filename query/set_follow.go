package query

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

const (
	listPeriod = time.Second // between two listings, unless a file has moved; the waiter wakes about as often
	maxHeld    = 256         // the most files that stay open
)

// setFollower waits for the logs of a set to change. It holds the newest files open and is woken by their writes. It finds
// all other changes by listing the logs.
type setFollower struct {
	*setProgress
	waiter reader.Waiter

	held    []*placeReader // the readers that keep their logs open, with those of rotated files first
	active  []*placeReader // those of them that look for new records at each wake
	watched []*watchedPath // the paths whose changes wake the follower
	paths   []string       // their targets, as the waiter needs them
	polls   bool           // some writes raise no event

	progress uint64 // how often a held file had grown

	short    *shortage.Pause
	listed   time.Time       // the end of the last listing
	listing  time.Duration   // how long it took
	reported map[string]bool // the failures of the last listing
	// awaited has the time at which each replaced file was first noticed, by the text of its failure, while the follower
	// waits for the rotated file or after it has waited in vain.
	awaited map[string]time.Time
}

// watchedPath is the path of a file that a follower holds, or at which it expects one.
type watchedPath struct {
	path   string
	target string   // path as the waiter watches it, without the symbolic links among its directories
	was    vfs.Info // the file as of the last listing; zero if there was none
	linked bool     // the file has another name, whose writes raise no event for path
	// silent says that the file has grown without an event, as a bind-mounted one does, and has raised none since.
	silent bool

	notified bool // the file has raised an event before the last wake
	quiet    bool // the file is known not to have changed before the last wake
}

// follow yields the records of the logs as they arrive. It returns errDone if yield returns false.
func (p *setProgress) follow(yield func(arrival) bool) error {
	f := &setFollower{setProgress: p, listed: time.Now(), short: p.run.source.newPause(true)}
	defer f.waiter.Close() // It only watched the files.
	f.hold()
	var err error
	for err == nil {
		err = f.turn(yield)
	}
	if errors.Is(err, idle.ErrTimeout) {
		return cmp.Or(errors.Join(f.allFailures(isUnfinished)...), err)
	}
	if len(f.awaited) == 0 {
		return err
	}
	switch failed := f.report(0); {
	case failed == nil:
	case err == errDone: // The query takes no error any more.
		f.run.notices.notify(warning(notice.New(notice.InputIncomplete, f.run.source.path, failed)))
	case f.run.ctx.Err() != nil:
		return failed
	default:
		return errors.Join(err, failed)
	}
	return err
}

// turn reads what the last listing has found, follows the held logs until the next listing is due, and then makes it.
func (f *setFollower) turn(yield func(arrival) bool) error {
	if err := f.readUnread(yield); err != nil {
		return err
	}
	if err := f.report(rotation.LingerFor); err != nil {
		return err
	}
	for changed, due := false, false; !due; {
		polls := f.polls || slices.ContainsFunc(f.watched, func(w *watchedPath) bool { return w.silent })
		f.tracker.mu.Unlock()
		err := private.Of(&f.waiter).WaitFiles(f.run.ctx, f.paths, !polls, f.progress)
		f.tracker.mu.Lock()
		if err != nil {
			return err
		}
		// A wake examines only the files that have caused it. Once one has moved, its watch no longer shows its writes.
		for i, w := range f.watched {
			notified, quiet := private.Of(&f.waiter).Events(i)
			w.notified, w.silent = notified, w.silent && !notified
			w.quiet = quiet && !w.linked && !w.silent && !changed
		}
		// The held files are read before a listing too, because it may find that one has lost its name.
		changed = f.queue(f.active, false) || f.moved()
		due = changed || time.Since(f.listed) >= listPeriod-listPeriod/10
		due = due && time.Since(f.listed) >= 5*f.listing // A large tree must not occupy a processor.
		if due {
			f.unread = nil
			f.queue(f.held, true)
		}
		if err := f.readUnread(yield); err != nil {
			return err
		}
	}
	return f.short.Retry(f.run.ctx, f.relist)
}

// queue adds the logs of those readers to f.unread that may have new records. It reports whether a file was truncated.
// It passes over the quiet files, unless all is set.
func (f *setFollower) queue(readers []*placeReader, all bool) (truncated bool) {
	for _, reader := range readers {
		if !all && reader.watch != nil && reader.watch.quiet {
			continue
		}
		place, file := reader.place, reader.place.File()
		wanted := place.Kind == rotation.Partition
		if file != nil {
			info, err := file.Stat()
			truncated = truncated || file.State().Rewritten
			// An unfinished line is examined again, because it counts as a record once its program has left the file.
			wanted = err != nil || info.Size > reader.size || reader.file != nil && reader.at.byte < reader.size
			if info.Size > reader.size {
				f.progress++
				// If the event is only late, it ends the next wait and takes the mark away.
				if w := reader.watch; w != nil && !w.notified && place.Failed == nil {
					w.silent = true
				}
			}
		}
		if wanted && place.Failed == nil {
			f.unread = append(f.unread, place)
		}
	}
	return truncated
}

// moved reports whether a watched path names another file than at the last listing, or one that is no longer empty.
func (f *setFollower) moved() bool {
	for _, w := range f.watched {
		if w.quiet {
			continue
		}
		now, _ := f.update.FS.Stat(w.path) // A missing file has the zero Info.
		if !now.Same(w.was) || w.was.Size == 0 && now.Size > 0 {
			return true
		}
	}
	return false
}

// relist updates the places, and queues those with new records.
func (f *setFollower) relist() error {
	defer idle.Busy(f.run.ctx, 0)()
	begun := time.Now()
	if err := f.list(); err != nil {
		return err
	}
	f.listing = min(time.Since(begun), rotation.LingerFor)
	f.places.ReportGaps(f.update)
	f.unread = f.places.Unread(f.update)
	f.hold()
	f.listed = time.Now()
	return nil
}

// hold keeps the newest files, the partitions and the topics open, and closes the rest.
func (f *setFollower) hold() {
	newest := map[*rotation.Place]bool{}
	for _, place := range f.newestFiles(min(cmp.Or(vfs.OpenLimit()/4, maxHeld), maxHeld)) {
		newest[place] = true
	}
	for place, reader := range f.readers {
		if place.Kind != rotation.Partition && reader.file != place.File() {
			reader.end() // The place has moved to a copy, or is gone.
		}
		if place.Kind != rotation.Partition && place.File() == nil {
			delete(f.readers, place)
		}
	}
	var older, current []*placeReader
	for _, place := range f.places.All {
		keep := place.Kind == rotation.Partition && place.Listed()
		if newest[place] {
			_, err := place.Open(f.update.FS) // The attempt to read the file reports a failure.
			keep = err == nil
		} else if file := place.File(); file != nil && !place.Listed() {
			keep = mayGrow(place, file)
		}
		reader := f.readers[place]
		if !keep {
			if reader != nil {
				f.release(reader)
			}
			continue
		}
		if reader == nil {
			reader = &placeReader{set: f.setProgress, place: place, size: place.Byte}
			f.readers[place] = reader
		}
		reader.held = true
		if place.Finished || place.IsRotated() || !place.Listed() {
			older = append(older, reader)
		} else {
			current = append(current, reader)
		}
	}
	f.held = append(older, current...)
	f.active = slices.DeleteFunc(slices.Clone(f.held), func(reader *placeReader) bool {
		place := reader.place
		return (place.Finished || !place.Listed()) && time.Since(time.Unix(place.Gone, 0)) > rotation.LingerFor && time.Since(time.Unix(0, place.Modified)) > rotation.LingerFor
	})
	f.watch()
}

// mayGrow reports whether a program may still write to the open file of a place that is no longer selected.
func mayGrow(place *rotation.Place, file *rotation.File) bool {
	info, err := file.Stat()
	if err != nil || file.State().Rewritten {
		return false
	}
	quiet := time.Since(info.ModTime)
	if place.Gone != 0 {
		quiet = min(quiet, time.Since(time.Unix(place.Gone, 0)))
	}
	switch {
	case info.Links > 0: // The file was moved, so keeping it open takes no disk space.
		return quiet < time.Hour
	case place.Finished:
		return quiet < 2*rotation.QuietFor
	}
	return quiet < rotation.LingerFor || place.Gone == 0
}

// watch chooses the paths whose changes wake the follower.
func (f *setFollower) watch() {
	before := make(map[string]*watchedPath, len(f.watched))
	for _, w := range f.watched {
		before[w.path] = w
	}
	f.watched, f.paths, f.polls = nil, nil, false
	byPath := map[string]*watchedPath{}
	add := func(path string) *watchedPath {
		if byPath[path] == nil {
			byPath[path] = &watchedPath{path: path}
			f.watched = append(f.watched, byPath[path])
		}
		return byPath[path]
	}
	for _, reader := range f.active {
		place := reader.place
		if place.Kind == rotation.Partition || !place.Listed() {
			f.polls, reader.watch = true, nil
			continue
		}
		reader.watch = add(place.Path)
		// The program of a rotated file may have yet to create the new one.
		dir, name := filepath.Split(place.Path)
		add(dir + cmp.Or(place.RotatedFrom, name))
	}
	for _, s := range f.places.Listing {
		if byPath[s.Path] != nil || s.Info.Size == 0 && s.Info.Mode.IsRegular() && len(f.watched) < 2*maxHeld {
			w := add(s.Path)
			w.was, w.linked = s.Info, s.IsLink || s.Info.Links > 1
			f.polls = f.polls || w.linked
		}
	}
	for _, w := range f.watched {
		if old := before[w.path]; old != nil && old.was.Same(w.was) {
			w.target, w.silent = old.target, old.silent
		} else {
			// A watch stays with its directory. If a link such as current has moved, only a new target begins a new one.
			w.target = vfs.Reach(f.update.FS, w.path)
			dir, name := filepath.Split(w.target)
			if resolved, err := filepath.EvalSymlinks(dir); err == nil { // Otherwise the waiter fails too, and polls.
				w.target = filepath.Join(resolved, name)
			}
		}
		f.paths = append(f.paths, w.target)
	}
}

// isUnfinished reports whether a log may have failed only because it is still being created or compressed.
func isUnfinished(place *rotation.Place) bool {
	if place.Kind == rotation.Partition {
		return place.Cursor == "" && (errors.Is(place.Failed, fs.ErrNotExist) || errors.Is(place.Failed, partition.ErrNotLog))
	}
	return place.Compressed() && time.Since(time.Unix(0, place.Modified)) < rotation.LingerFor
}

// report warns of each new failure, and waits if it is a shortage. It fails if no log is left that may get records.
// A replaced file counts as a failure only once patience has passed, because a transfer may yet deliver its rotated file.
func (f *setFollower) report(patience time.Duration) error {
	failures, reported := f.allFailures(isUnfinished), map[string]bool{}
	if i := slices.IndexFunc(failures, shortage.Is); i >= 0 {
		for _, place := range f.places.All {
			if shortage.Is(place.Failed) {
				place.Failed = nil
			}
		}
		return f.short.Wait(f.run.ctx, failures[i])
	}
	awaited, all := map[string]time.Time{}, len(failures)
	failures = slices.DeleteFunc(failures, func(err error) bool {
		if !errors.Is(err, rotation.ErrReplaced) {
			return false
		}
		awaited[err.Error()] = cmp.Or(f.awaited[err.Error()], time.Now())
		return time.Since(awaited[err.Error()]) < patience
	})
	f.awaited = awaited
	waits := len(failures) < all
	isLive := func(place *rotation.Place) bool {
		return place.Listed() && place.Failed == nil && !place.Finished && !place.IsRotated() && place.Kind != rotation.Copy
	}
	// After a rotation, the only live file may be empty. A file that was truncated has failed instead.
	isEmpty := func(s *rotation.Sibling) bool {
		replaced := func(place *rotation.Place) bool { return place.Path == s.Path && !place.Listed() && place.Gone == 0 }
		return s.Info.Mode.IsRegular() && s.Info.Size == 0 && !slices.ContainsFunc(f.places.All, replaced)
	}
	if len(failures) > 0 && !waits && !slices.ContainsFunc(f.places.All, isLive) && !slices.ContainsFunc(f.places.Listing, isEmpty) {
		return errors.Join(failures...)
	}
	for _, err := range failures {
		reported[err.Error()] = true
		if !f.reported[err.Error()] {
			f.run.notices.notify(warning(notice.New(notice.InputIncomplete, f.run.source.path, err)))
		}
	}
	f.reported = reported
	return nil
}
