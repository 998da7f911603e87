package rotation

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
)

const (
	// maxUnwatched is the longest pause of a reader in which no whole generation can have been
	// created and removed. An idle consumer polls once a second.
	maxUnwatched = 2 * time.Second

	// A reader that cannot return to an old file leaves it once it has not grown for
	// quietFor, or after lingerFor if it keeps growing.
	quietFor  = 2 * time.Second
	lingerFor = 30 * time.Second
)

// watch is the state that Next keeps between calls.
type watch struct {
	checked       time.Time // the last call
	mayHaveMissed bool      // a generation was, or may have been, created and removed between calls
	first         *vfs.Info // the first other file that was seen at the log's path
	listed        time.Time // the last listing that found no successor
	noticed       time.Time // when a successor was first found
	size          int64     // of the old file
	grown         time.Time // when that size was first seen
}

// Successor is the file that follows a [File].
type Successor struct {
	Sibling

	// Rotated reports that the old file was kept, so that the successor continues the log.
	// Otherwise the log may have been edited or written again.
	Rotated bool
	// Settled reports that no program seems to write to the old file any more.
	Settled bool
	// Missed describes the records that may lie between the two files, or is nil.
	Missed error
}

// Next returns the file that follows f, or nil if there is none yet. An empty file does not
// count while a program may still use f. Call it at the end of f; it usually costs one stat.
func (f *File) Next() (next *Successor, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w, now := &f.watch, time.Now()
	paused := now.Sub(w.checked) > maxUnwatched
	w.checked = now
	err = Retry(func() (err error) {
		next, err = f.next(paused)
		return err
	})
	if next == nil || err != nil {
		w.noticed = time.Time{}
		return nil, err
	}
	info, err := f.blob.Stat()
	if err != nil {
		return nil, err
	}
	// Start from the file times, so that an old rotation causes no wait. Ignore future times.
	earlier := func(t time.Time) time.Time { return now.Add(min(0, t.Sub(now))) }
	if w.noticed.IsZero() {
		w.noticed, w.size, w.grown = now, info.Size, earlier(info.ModTime)
		if begun := earlier(next.Info.ModTime); begun.After(w.grown) {
			w.grown = begun
		}
	} else if info.Size != w.size {
		w.size, w.grown = info.Size, now
	}
	// Once the successor is rotated too, waiting would let unread files expire.
	next.Settled = f.copied || f.rewritten || next.Path != f.path || now.Sub(w.grown) >= quietFor || now.Sub(w.noticed) >= lingerFor
	return next, nil
}

func (f *File) next(paused bool) (*Successor, error) {
	current := Sibling{Path: f.path}
	var err error
	current.Info, err = f.fsys.Stat(f.path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return nil, err
	}
	closed := f.copied || f.rewritten // no program writes to f
	if !missing && !closed && current.Info.Same(f.opened) {
		f.watch.mayHaveMissed, f.watch.first = false, nil
		return nil, nil
	}
	if w := &f.watch; w.first != nil {
		w.mayHaveMissed = w.mayHaveMissed || missing || !w.first.Same(current.Info)
	} else if w.mayHaveMissed = w.mayHaveMissed || paused; !missing {
		first := current.Info // the copy keeps current on the stack
		w.first = &first
	}
	if (missing || current.Info.Size == 0 && !closed) && time.Since(f.watch.listed) < time.Second {
		return nil, nil
	}
	set, err := Siblings(f.fsys, f.path)
	if err != nil {
		return nil, err
	}
	if !missing {
		if now, err := f.fsys.Stat(f.path); err != nil || !now.Same(current.Info) {
			return nil, moved(f.path)
		}
		set = slices.DeleteFunc(set, func(s Sibling) bool { return s.Info.Same(current.Info) }) // the target of a link
	}
	i := -1
	if !f.rewritten {
		if i, err = f.mark.index(f.fsys, f.path, set); err != nil {
			return nil, err
		}
	}

	next := &Successor{Sibling: current, Rotated: true}
	var later []Sibling
	unsure := fmt.Errorf("%s: the old file is not among the rotated files; if the log was rotated more than once since it was last read, records were missed", f.path)
	switch {
	case f.mark.Empty:
		if i >= 0 {
			later = slices.DeleteFunc(append(set[i:i+1:i+1], Later(set, set[i])...), func(s Sibling) bool { return s.Info.Same(f.opened) })
		}
		if f.watch.mayHaveMissed && !f.mark.emptyWasRotated(set) {
			next.Missed = unsure
		}
	case i >= 0:
		f.name, later = set[i].Path, Later(set, set[i])
		if gap(set, set[i]) {
			next.Missed = fmt.Errorf("%s: a rotated file seems to be missing after %s; its records were not read", f.path, filepath.Base(f.name))
		} else if name, err := f.skipped(set, i, current); err != nil {
			return nil, err
		} else if name != "" {
			next.Missed = fmt.Errorf("%s: %s was not read, because its name does not follow %s; if it is a later part of the log, its records were missed", f.path, name, filepath.Base(f.name))
		}
	default:
		var edited bool
		if !missing {
			if edited, err = f.mark.matches(f.fsys, current); err != nil {
				return nil, err
			}
		}
		if !edited {
			later = since(set, time.Unix(0, f.mark.Modified))
		}
		// The file is missing. It was rotated if it was seen under another name, or later files
		// were.
		next.Rotated = !edited && !f.rewritten && (f.name != f.path || len(later) > 0)
		if f.rewritten {
			next.Missed = fmt.Errorf("%s: the file was truncated or rewritten, and there is no rotated copy; any records that had not been read are lost", f.path)
		} else if f.watch.mayHaveMissed || len(later) > 0 {
			next.Missed = unsure
		}
	}
	var found bool
	for _, s := range later {
		head, err := s.head(f.fsys)
		if err != nil {
			return nil, err
		}
		if found = len(head) > 0; found {
			next.Sibling = s
			break
		}
	}
	if !found && (missing || current.Info.Size == 0 && !closed && len(later) == 0) {
		f.watch.listed = time.Now()
		return nil, nil
	}
	if !next.Rotated && !missing {
		next.Rotated, err = f.wasRotated(current)
	}
	return next, err
}

// skipped returns the name of a file that seems newer than set[i], which is f, but does not
// follow it in its series. Backups of f and of the current file do not count.
func (f *File) skipped(set []Sibling, i int, current Sibling) (string, error) {
	for j, s := range set {
		if s.continues(set[i]) {
			if j < i && s.number() >= 0 && s.series == set[i].series && s.Compressed == set[i].Compressed && byAge(s, set[i]) > 0 {
				return filepath.Base(s.Path), nil
			}
			continue
		}
		if s.stray || !s.Info.ModTime.After(set[i].Info.ModTime) {
			continue
		}
		backup, err := f.mark.matches(f.fsys, s)
		if err == nil && !backup && current.Info.Size > 0 {
			backup, err = s.isBackupOf(f.fsys, current)
		}
		if err != nil || !backup {
			return filepath.Base(s.Path), err
		}
	}
	return "", nil
}

// wasRotated reports whether f was renamed, as opposed to edited or deleted.
func (f *File) wasRotated(current Sibling) (bool, error) {
	info, err := f.blob.Stat()
	if err != nil || f.rewritten || info.Links == 0 {
		return false, err
	}
	for _, suffix := range backupSuffixes {
		if backup, err := f.fsys.Stat(f.path + suffix); err == nil && backup.Same(info) {
			return false, nil
		}
	}
	same, err := f.mark.matches(f.fsys, current)
	return !same, err
}
