package discover

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/rotation"
)

// Relatives finds the files that a cursor or a follower needs although its arguments do not name them, because unread
// lines may have moved there. A file is a relative in three cases:
//
//   - It is the compressed form of a selected or known file, as app.log.gz is of app.log.
//   - It is a rotated file of a selected one, as app.log.1 is of app.log.
//   - It is another day of a dated log, as app-2026-03-01.log.gz is beside the named app-2026-03-02.log.
//
// The zero value is ready for use. It serves one list of arguments, and is not safe for concurrent use.
type Relatives struct {
	// lastDays has a test for each dated log, by path, which rejects the files after the named ones. The test is nil if
	// there were no such files at first, so that a follower goes on to the later days.
	lastDays map[string]func(name string) bool
}

// Find returns the relatives that exist now, sorted by directory and name. args are local paths and wildcards, and named
// are the files that they stand for, which are not returned. recursive says that a [Search] covers the directories among args.
// known reports whether the reader already has a place in a file.
func (r *Relatives) Find(args, named []string, recursive bool, known func(path string) bool) (relatives []string) {
	n := newNeighborhood(args, named, recursive)
	for _, dir := range slices.Sorted(maps.Keys(n.entries)) {
		selects := func(name string) bool { return n.selects(dir, name) }
		for _, entry := range n.entries[dir] {
			name := entry.Name()
			if n.named[dir+name] || !entry.Type().IsRegular() {
				continue
			}
			plain := compress.PlainName(name)
			isArchive := plain != name && (selects(plain) || known(dir+plain))
			if isArchive || rotation.RotatedFrom(name, selects) != "" || r.isDay(n, dir, name) {
				relatives = append(relatives, dir+name)
			}
		}
	}
	return relatives
}

// isDay reports whether a file belongs to a dated log of which some days are named, and does not follow all of those.
func (r *Relatives) isDay(n *neighborhood, dir, name string) bool {
	if len(n.days) == 0 {
		return false // This saves parsing each name.
	}
	log := dir + rotation.Dated(name)
	if n.days[log] == nil {
		return false
	}
	upTo, decided := r.lastDays[log]
	if !decided {
		upTo = rotation.UpTo(log, n.days[log])
		hasLaterDay := slices.ContainsFunc(n.entries[dir], func(e fs.DirEntry) bool { return !upTo(e.Name()) })
		if !hasLaterDay {
			upTo = nil
		}
		if r.lastDays == nil {
			r.lastDays = map[string]func(string) bool{}
		}
		r.lastDays[log] = upTo
	}
	return upTo == nil || upTo(name)
}

// neighborhood is one listing of the directories in which the selected files are rotated. A directory is spelled as in
// the arguments, and is empty or ends with a separator.
type neighborhood struct {
	entries   map[string][]fs.DirEntry // by directory
	wildcards map[string][]string      // the patterns that select names, by directory
	named     map[string]bool          // the paths that the arguments name or match, and the targets of links among them
	days      map[string][]string      // the named files of each dated log, by the log's path
}

// newNeighborhood lists the directories of args. Its parameters are those of [Relatives.Find].
func newNeighborhood(args, named []string, recursive bool) *neighborhood {
	n := &neighborhood{entries: map[string][]fs.DirEntry{}, wildcards: map[string][]string{}, named: map[string]bool{}, days: map[string][]string{}}
	for _, arg := range args {
		wildcard := IsWildcard(arg)
		n.named[arg] = !wildcard
		if recursive && exists(arg) && !isRegular(arg) {
			continue
		}
		parent, name := filepath.Split(arg)
		for _, dir := range globDirs(parent, func(string, error) {}) {
			n.list(dir)
			if wildcard {
				n.wildcards[dir] = append(n.wildcards[dir], name)
			}
		}
	}
	for _, path := range named {
		n.named[path] = true
	}

	for _, dir := range slices.Sorted(maps.Keys(n.entries)) {
		for _, entry := range n.entries[dir] {
			switch path := dir + entry.Name(); {
			case !n.named[path]:
			case entry.Type()&fs.ModeSymlink != 0:
				// A link to the current day's file skips the days between two runs.
				n.addDay(n.addTarget(path))
			case len(n.wildcards[dir]) == 0:
				// A shell that has expanded app-*.log has missed the days that were compressed.
				n.addDay(path)
			}
		}
	}
	return n
}

// list reads a directory, unless it has done so.
func (n *neighborhood) list(dir string) {
	if _, listed := n.entries[dir]; !listed {
		n.entries[dir], _ = os.ReadDir(cmp.Or(dir, ".")) // A named file may be readable although its directory is not.
	}
}

// addTarget takes the target of a link for a named file, because it is rotated in its own directory. It returns the path
// of the target, or that of the link if it is broken.
func (n *neighborhood) addTarget(link string) string {
	target, err := filepath.EvalSymlinks(link)
	if err != nil {
		return link
	}
	dir, _ := filepath.Split(target)
	n.list(dir)
	n.named[target] = true
	return target
}

// addDay adds a named file to its dated log, if its name has a date.
func (n *neighborhood) addDay(path string) {
	dir, name := filepath.Split(path)
	if log := rotation.Dated(name); log != "" {
		n.days[dir+log] = append(n.days[dir+log], path)
	}
}

// selects reports whether the arguments name or match a file, which need not exist.
func (n *neighborhood) selects(dir, name string) bool {
	return n.named[dir+name] || slices.ContainsFunc(n.wildcards[dir], func(pattern string) bool { return MatchesName(pattern, name) })
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
