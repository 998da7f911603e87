package rotation

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// A family is the files whose names differ only in numbers or dates, such as app.log, app1.log and app2.log. Programs
// count upward or downward, and may rename the files, so only the contents identify and order them. A family has no
// current file. It is read as one log only through a wildcard, because worker1.log and worker2.log are a family too.

const familyMark = "{n}"

// numberPattern matches a number or a date in a name, with the punctuation before it.
var numberPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[ ._:+-]*(\d+(T\d+)?Z?|\{date\}|\{n\})` + reasonPattern)
})

// Family returns the name of the family of a file or a log, such as app{n}.log for app.log and app-7.log.gz.
func Family(name string) string {
	name = numberPattern().ReplaceAllString(plainName(name), "")
	ext := filepath.Ext(name)
	return strings.TrimLeft(strings.TrimSuffix(name, ext), "._-") + familyMark + ext
}

// InFamily reports whether p was saved while the log with the given name was read as a family.
func (p Position) InFamily(log string) bool {
	return p.Name != "" && !(isDated(log) && Holds(p.Name, log))
}

// Matching returns a view of fsys for one reader, whose wildcard accepts the names for which matches returns true. The
// log is read by the names of its files for as long as those explain all matches in its family, and from then on as
// that family. Only [Without] may wrap the view.
func Matching(fsys vfs.FS, matches func(name string) bool) vfs.FS {
	return &wildcardFS{FS: fsys, matches: matches}
}

type wildcardFS struct {
	vfs.FS
	matches func(name string) bool

	mu       sync.Mutex
	asFamily bool // the names have failed to explain the files
	// known holds the files of the last listing by inode, so that a follower does not open all of them every second.
	known map[uint64]Sibling
}

// Unwrap returns the file system of which f is a view.
func (f *wildcardFS) Unwrap() vfs.FS { return f.FS }

// wildcardOf returns the result of [Matching] that fsys is or wraps, or nil.
func wildcardOf(fsys vfs.FS) *wildcardFS {
	if f, ok := fsys.(*omittingFS); ok {
		fsys = f.FS
	}
	f, _ := fsys.(*wildcardFS)
	return f
}

// readsFamily reports whether the log is read as a family. f is nil if there is no wildcard.
func (f *wildcardFS) readsFamily() bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asFamily
}

// arrange sorts files, the files of l apart from the current one, into l.files. f is nil if there is no wildcard.
func (f *wildcardFS) arrange(l *listing, files []*Sibling) {
	if f == nil {
		l.files = inOrder(files)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.asFamily && !slices.ContainsFunc(files, func(s *Sibling) bool { return s.tag == "" }) {
		l.files = inOrder(files)
		numbered := filter(l.files, func(s *Sibling) bool { return s.number() >= 0 })
		growsUpward := l.current == nil && len(numbered) > 1 && countsUp(numbered)
		if !growsUpward && !slices.ContainsFunc(files, l.current.overtakenBy) {
			return
		}
	}
	if l.current != nil {
		files = resolveTwins(append(files, l.current))
	}
	files = filter(files, func(s *Sibling) bool { return f.matches(s.name()) })
	known := map[uint64]Sibling{}
	for _, s := range files {
		old, ok := f.known[s.Info.Ino]
		if ok && old.Info.Size == s.Info.Size && old.modified() == s.modified() {
			s.began, s.blank = old.began, old.blank
		} else {
			s.readStart()
		}
		// A file keeps its place as it grows, or a follower of several workers would read it again.
		if ok && !old.blank && old.created == s.created && old.Info.Size <= s.Info.Size {
			s.seen = old.seen
		}
		if s.err == nil {
			known[s.Info.Ino] = Sibling{Info: s.Info, created: s.created, seen: s.seen, began: s.began, blank: s.blank}
		}
		s.series = familyMark
	}
	sortByContent(files)
	f.asFamily, f.known = true, known
	l.family, l.current, l.files = true, nil, files
}

// readStart sets s.began, s.blank and s.seen, unless they are set.
func (s *Sibling) readStart() {
	if s.seen != 0 {
		return
	}
	s.seen = s.modified()
	if s.Info.Size > 0 {
		s.began = s.firstTime()
	}
	s.blank = s.Info.Size == 0 || s.began.IsZero() && len(wholeLines(s.head())) == 0 && s.err == nil
}

// sortByContent sorts files, whose starts have been read, by their first timestamps. If a file has none, their ages
// decide. Blank files come first, so that no reader moves on to one.
func sortByContent(files []*Sibling) {
	timed := !slices.ContainsFunc(files, func(s *Sibling) bool { return !s.blank && s.began.IsZero() })
	slices.SortFunc(files, func(a, b *Sibling) int {
		switch {
		case a.blank && !b.blank:
			return -1
		case b.blank && !a.blank:
			return 1
		case timed && !a.began.Equal(b.began):
			return a.began.Compare(b.began)
		// The time of a compressed file may be that of its compression, which follows the start of the next file.
		case a.Compressed && !b.Compressed:
			return -1
		case b.Compressed && !a.Compressed:
			return 1
		}
		return cmp.Or(cmp.Compare(a.born(), b.born()), cmp.Compare(a.seen, b.seen),
			cmp.Compare(len(a.Path), len(b.Path)), cmp.Compare(a.Path, b.Path))
	})
}

// born returns the earliest Unix time, in nanoseconds, at which s is known to have existed.
func (s *Sibling) born() int64 { return min(cmp.Or(s.created, s.seen), s.seen) }

// overlaps reports whether s was still being written after the start of next, which did not start before s. The starts
// of both must have been read.
func (s *Sibling) overlaps(next *Sibling) bool {
	start, end, nextStart := time.Unix(0, s.born()), s.Info.ModTime, time.Unix(0, next.born())
	if !s.began.IsZero() && !next.began.IsZero() {
		times := s.sampleTimes()
		start, end, nextStart = s.began, times[len(times)-1], next.began
	} else if s.Compressed {
		return false
	}
	// The threads of one program write their records slightly out of order.
	return end.Sub(nextStart) > max(0, min(end.Sub(start)/10, quietFor))
}

// overtakenBy reports whether o has taken over from s, which may be nil, although the name of s is that of a current
// file. The modification times must confirm the timestamps, because a clock can be set back.
func (s *Sibling) overtakenBy(o *Sibling) bool {
	if s == nil || o.modified() < s.modified() {
		return false
	}
	s.readStart()
	o.readStart()
	return !s.began.IsZero() && o.began.After(s.began) && !s.overlaps(o)
}

// routeByContent returns the route in a family.
func (l *listing) routeByContent(p readPoint) (r route) {
	files := filter(l.files, func(s *Sibling) bool { return !s.blank })
	// If the reader's file is gone, the files that follow it are those that were written since.
	unread := func(s *Sibling) bool { return s.modified() >= p.Modified && s.modified() > p.Before.Modified }
	holds := func(s *Sibling) bool { return p.matches(s) && holdsPoint(s, p.fit(s)) }
	own := cmp.Or(filter(l.files, p.sameInode)...)
	switch {
	case p.Empty:
		r.at = cmp.Or(cmp.Or(filter(files, unread)...), own)
		if own == nil {
			r.lost = l.lostWhileEmpty()
		}
	case own != nil && holds(own):
		r.at = own
	default:
		r.at = cmp.Or(prefer(filter(files, holds), unread)...)
	}
	if i := slices.Index(files, r.at); i >= 0 {
		r.later = files[i+1:]
	} else if i := slices.IndexFunc(files, unread); i >= 0 {
		r.later = files[i:]
		r.err = files[i].err
	}
	// Without timestamps and creation times, a write to an earlier file moves it to the end.
	for _, s := range r.later {
		if s.began.IsZero() && s.Info.Ino == p.Before.Inode && p.previousHead().matches(s) {
			r.doubt = l.mayBeOlder(s)
		}
	}
	r.rotated, r.noSeries = r.at != nil || own == nil, r.at == nil
	return r
}

// describeAll returns the regular files at paths, without unfinished compressed copies. It leaves out a file that it
// cannot examine, because the attempt to read that file reports the error.
func describeAll(fsys vfs.FS, paths []string) (files []*Sibling) {
	for _, path := range paths {
		if info, err := fsys.Lstat(path); err == nil && info.Mode.IsRegular() {
			s := &Sibling{Path: path, Info: info, Compressed: plainName(path) != path}
			s.attach(fsys)
			files = append(files, s)
		}
	}
	return resolveTwins(files)
}

// firstOverlap returns the paths of two of the sorted files whose times overlap, or nil.
func firstOverlap(files []*Sibling) []string {
	for i := 1; i < len(files); i++ {
		if a, b := files[i-1], files[i]; !a.blank && a.overlaps(b) && a.err == nil && b.err == nil {
			return []string{a.Path, b.Path}
		}
	}
	return nil
}

// Overlap returns two of paths, the files of one family, that are separate logs because their times overlap, or nil.
func Overlap(fsys vfs.FS, paths []string) []string {
	files := describeAll(fsys, paths)
	for _, s := range files {
		s.readStart()
	}
	sortByContent(files)
	return firstOverlap(files)
}

// Newer returns the path of a file of the same family in which the log at path seems to continue, although a reader of
// path would never get there. It returns "" if there is none, or if the files cannot be examined.
func Newer(fsys vfs.FS, path string) string {
	dir, base := filepath.Split(path)
	own := cmp.Or(describeAll(fsys, []string{path})...)
	if own == nil {
		return ""
	}
	names, err := fsys.List(filepath.Dir(path))
	if err != nil {
		return ""
	}
	family := Family(base)
	var paths []string
	for _, name := range names {
		if name != base && Family(name) == family {
			paths = append(paths, dir+name)
		}
	}
	for _, s := range describeAll(fsys, paths) {
		if s.modified() < own.modified() {
			continue
		}
		// Without timestamps, a later file with the name of a rotated one is more likely a copy.
		newer := own.overtakenBy(s) || own.began.IsZero() && !s.Compressed && !Holds(s.name(), base) && s.born() >= own.modified()
		if newer && !own.blank && !s.blank && own.err == nil && s.err == nil {
			return s.Path
		}
	}
	return ""
}
