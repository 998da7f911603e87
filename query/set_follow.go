package query

import (
	"cmp"
	"context"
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
	listPeriod = time.Second // between two listings, unless a file has moved

	// A program has left a rotated file once that has not grown for quietFor. A file that has lost its name and has no
	// successor stays open for lingerFor after its last write.
	quietFor  = 2 * time.Second
	lingerFor = 30 * time.Second
)

// setFollower waits for the logs of a set to change. It holds the newest files open and is woken by their writes. It finds
// all other changes by listing the logs.
type setFollower struct {
	*setProgress
	waiter reader.Waiter

	active  []*placeReader      // the readers that look for new records at each wake, in the order of the listing
	watched map[string]vfs.Info // the files at the watched paths, as of the last listing; zero if there was none
	paths   []string            // the keys of watched
	polls   bool                // some writes raise no event

	listed   time.Time       // the end of the last listing
	listing  time.Duration   // how long it took
	reported map[string]bool // the failures of the last listing
}

// follow yields the records of the logs as they arrive. It returns errDone if yield returns false.
func (p *setProgress) follow(yield func(arrival, error) bool) error {
	r, f := p.run, &setFollower{setProgress: p, listed: time.Now()}
	defer f.waiter.Close() // It only watched the files.
	short := r.source.newPause(true)
	f.hold()
	var turns uint64 // how often there were new records
	for listed := true; ; {
		err := p.readUnread(yield)
		if err == nil && listed {
			err = f.report(short)
		}
		if err == nil {
			err = private.Of(&f.waiter).WaitFiles(r.ctx, f.paths, !f.polls, turns)
		}
		if err == nil {
			listed = f.look()
			turns += uint64(min(1, len(p.unread)))
		}
		// The files that have lost their names are read first, because they have the older records.
		if err == nil && listed {
			err = p.readUnread(yield)
		}
		if err == nil && listed {
			err = short.Retry(r.ctx, f.relist)
		}
		if errors.Is(err, idle.ErrTimeout) {
			return cmp.Or(errors.Join(f.lasting()...), err)
		} else if err != nil {
			return err
		}
	}
}

// look queues the held logs that may have new records. It reports whether a listing is due.
func (f *setFollower) look() (due bool) {
	since := time.Since(f.listed)
	due = since >= listPeriod-listPeriod/10 // The waiter wakes about once in that period.
	for path, was := range f.watched {
		now, _ := f.update.FS.Stat(path) // A missing file has the zero Info.
		due = due || !now.Same(was) || now.Size < was.Size || was.Size == 0 && now.Size > 0
	}
	for _, reader := range f.active {
		due = due || reader.place.File() != nil && reader.place.File().State().Rewritten
	}
	due = due && since >= min(5*f.listing, 30*listPeriod) // A large tree must not occupy a processor.
	readers := f.active
	if due {
		readers = f.inOrder(func(reader *placeReader) bool { return !reader.place.Listed() })
	}
	for _, reader := range readers {
		file := reader.place.File()
		if file == nil {
			if reader.place.IsLog() && reader.place.Failed == nil {
				f.unread = append(f.unread, reader.place)
			}
		} else if info, err := file.Stat(); err != nil || info.Size > reader.size || due {
			f.unread = append(f.unread, reader.place)
		}
	}
	if due { // A file that is about to lose its place in the listing must be read to its end.
		for _, reader := range f.inOrder(func(reader *placeReader) bool { return reader.place.Listed() && reader.place.File() != nil }) {
			if info, err := reader.place.File().Stat(); err == nil && info.Size > reader.size {
				f.unread = append(f.unread, reader.place)
			}
		}
	}
	return due
}

// inOrder returns the held readers that pass a test, with those of rotated files first.
func (f *setFollower) inOrder(test func(*placeReader) bool) (readers []*placeReader) {
	for _, finished := range []bool{true, false} {
		for _, place := range f.places.All {
			if reader := f.readers[place]; reader != nil && reader.held && (place.Finished || place.Name != "") == finished && test(reader) {
				readers = append(readers, reader)
			}
		}
	}
	return readers
}

// relist updates the places, and queues those with new records.
func (f *setFollower) relist() error {
	defer idle.Busy(f.run.ctx, 0)()
	begun := time.Now()
	if err := f.list(); err != nil {
		return err
	}
	f.unread = f.places.Unread(f.update)
	f.hold()
	f.listed, f.listing = time.Now(), time.Since(begun)
	return nil
}

// hold opens the newest files and the other logs, closes the rest, and chooses what to watch.
func (f *setFollower) hold() {
	const maxHeld = 256
	wanted := map[*rotation.Place]bool{}
	for _, place := range f.newestFiles(min(cmp.Or(vfs.OpenLimit()/4, maxHeld), maxHeld)) {
		wanted[place] = true
	}
	f.tracker.mu.Lock()
	defer f.tracker.mu.Unlock()
	f.watched, f.polls = map[string]vfs.Info{}, false
	watch := func(path string) {
		f.watched[path], _ = f.update.FS.Stat(path) // A missing file has the zero Info.
		if info, err := f.update.FS.Lstat(path); err == nil && (info.Mode&fs.ModeSymlink != 0 || info.Links > 1) {
			f.polls = true
		}
	}
	placed := map[string]bool{}
	for _, place := range f.places.All {
		placed[place.Path] = placed[place.Path] || place.Listed()
		reader := f.readers[place]
		if reader != nil && reader.file != nil && reader.file != place.File() {
			reader.end() // The place has moved to a copy.
		}
		keep := wanted[place] || place.IsLog() && place.Listed()
		if file := place.File(); file != nil && !place.Listed() {
			info, err := file.Stat()
			idle := time.Since(info.ModTime)
			keep = err == nil && !file.State().Rewritten && (idle < 2*quietFor || idle < lingerFor && !place.Finished)
		}
		if keep && !place.IsLog() && place.File() == nil {
			_, err := place.Open(f.update.FS) // The attempt to read the file reports a failure.
			keep = err == nil
		}
		switch {
		case keep && reader == nil:
			f.readers[place] = &placeReader{set: f.setProgress, place: place, held: true, size: place.Byte}
		case keep:
			reader.held = true
		case reader != nil:
			f.release(reader)
		}
	}
	f.active = f.inOrder(func(reader *placeReader) bool {
		return !reader.place.Finished || time.Since(time.Unix(0, reader.place.Modified)) < lingerFor
	})
	for _, reader := range f.active {
		if place := reader.place; place.IsLog() || !place.Listed() {
			f.polls = true
		} else if watch(place.Path); place.Name != "" {
			dir, _ := filepath.Split(place.Path)
			watch(dir + place.Name)
		}
	}
	for _, e := range f.entries { // An empty file has no place yet.
		if !placed[e.Path] && !e.Unnamed && !e.Remote && len(f.watched) < 2*maxHeld {
			watch(e.Path)
		}
	}
	f.paths = f.paths[:0]
	for path := range f.watched {
		f.paths = append(f.paths, vfs.Reach(f.update.FS, path))
	}
}

// lasting returns the failures that are not those of a log which is still being created or compressed.
func (f *setFollower) lasting() []error {
	failures := slices.Clone(f.failures)
	for _, place := range f.places.All {
		unfinished := place.Compressed() && time.Since(time.Unix(0, place.Modified)) < quietFor ||
			place.IsLog() && place.Cursor == "" && (errors.Is(place.Failed, fs.ErrNotExist) || errors.Is(place.Failed, partition.ErrNotLog))
		if place.Failed != nil && place.Listed() && !unfinished {
			failures = append(failures, place.Failed)
		}
	}
	return failures
}

// report warns of each new failure, and waits if it is a shortage. It fails if no log is left that may get records.
func (f *setFollower) report(short *shortage.Pause) error {
	failures, reported := f.lasting(), map[string]bool{}
	if i := slices.IndexFunc(failures, shortage.Is); i >= 0 {
		for _, place := range f.places.All {
			if shortage.Is(place.Failed) {
				place.Failed = nil
			}
		}
		return short.Wait(f.run.ctx, failures[i])
	}
	healthy := func(place *rotation.Place) bool {
		return place.Listed() && place.Failed == nil && !place.Finished && place.Name == "" && !place.Copy
	}
	if len(failures) > 0 && !slices.ContainsFunc(f.places.All, healthy) && !f.update.Restart {
		return errors.Join(failures...)
	}
	for _, err := range failures {
		if reported[err.Error()] = true; !f.reported[err.Error()] {
			f.run.notices.notify(warning(notice.New(notice.InputIncomplete, f.run.source.path, err)))
		}
	}
	f.reported = reported
	return context.Cause(f.run.ctx)
}
