package rotation

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"
)

const (
	// unwatched is how long a reader can be busy or suspended before a whole generation
	// may have come and gone. An idle consumer looks once a second.
	unwatched = 2 * time.Second

	// A reader that cannot return to an old file leaves it once it has not grown for
	// quietFor, or after lingerFor if it keeps growing.
	quietFor  = 2 * time.Second
	lingerFor = 30 * time.Second
)

// watch is what the calls of Next have seen.
type watch struct {
	looked  time.Time // the last call
	blind   bool      // there was a long pause before the rotation was found
	listed  time.Time // the last listing that found no successor
	noticed time.Time // when a successor was first found
	size    int64     // of the old file
	grown   time.Time // when that size was first seen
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
	paused := now.Sub(w.looked) > unwatched
	w.looked = now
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
	// File times show that a rotation is long past. Times in the future are ignored.
	earlier := func(t time.Time) time.Time { return now.Add(min(0, t.Sub(now))) }
	if w.noticed.IsZero() {
		w.noticed, w.size, w.grown = now, info.Size, earlier(info.ModTime)
		if begun := earlier(next.Info.ModTime); begun.After(w.grown) {
			w.grown = begun
		}
	} else if info.Size != w.size {
		w.size, w.grown = info.Size, now
	}
	next.Settled = f.copied || f.rewritten || now.Sub(w.grown) >= quietFor || now.Sub(w.noticed) >= lingerFor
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
		f.watch.blind = false
		return nil, nil
	}
	f.watch.blind = f.watch.blind || paused && f.watch.noticed.IsZero()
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
		if i, err = f.mark.index(f.fsys, set); err != nil {
			return nil, err
		}
	}

	next := &Successor{Sibling: current, Rotated: true}
	var later []Sibling
	switch {
	case f.mark.Empty && i >= 0:
		later = slices.DeleteFunc(set[i:], func(s Sibling) bool { return s.Info.Same(f.opened) })
	case f.mark.Empty:
	case i >= 0:
		f.name = set[i].Path
		later = Later(set, set[i])
		if name := gap(set, set[i], later); name != "" {
			next.Missed = fmt.Errorf("%s: a rotated file seems to be missing after %s; its records were not read", f.path, name)
		}
	default:
		for _, s := range set {
			if s.Info.ModTime.UnixNano() > f.mark.Modified && !(s.infix && s.number() >= 0) {
				later = append(later, s)
			}
		}
		next.Rotated = false
		if f.rewritten {
			next.Missed = fmt.Errorf("%s: the file was truncated or rewritten, and there is no rotated copy; any records that had not been read are lost", f.path)
		} else if f.watch.blind || len(later) > 0 {
			next.Missed = fmt.Errorf("%s: the old file is not among the rotated files; if the log was rotated more than once since it was last read, records were missed", f.path)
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
		next.Rotated, err = f.kept(current)
	}
	return next, err
}

// Later returns the files of a rotated set that follow s and are named in the same way.
func Later(set []Sibling, s Sibling) (later []Sibling) {
	i := slices.IndexFunc(set, func(o Sibling) bool { return o.Path == s.Path })
	for _, o := range set[i+1:] {
		if o.infix == s.infix && (i >= 0 || o.Info.ModTime.After(s.Info.ModTime)) {
			later = append(later, o)
		}
	}
	return later
}

// gap returns the name of s if it is numbered and the file with the next number is missing.
func gap(set []Sibling, s Sibling, later []Sibling) string {
	n, has := s.number(), func(n int) bool {
		return slices.ContainsFunc(set, func(o Sibling) bool { return o.number() == n })
	}
	switch {
	case n < 0, len(later) == 0 && (n <= 1 || has(n-1)):
		return ""
	case len(later) > 0 && (later[0].number() < 0 || max(n-later[0].number(), later[0].number()-n) <= 1):
		return ""
	}
	return filepath.Base(s.Path)
}

// kept reports whether f was moved out of the way, as opposed to edited or deleted.
func (f *File) kept(current Sibling) (bool, error) {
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
