package rotation

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// Unread returns the places that may have new records, in the order that [Order] gives their files. u is that of the last
// [Places.Update].
func (ps *Places) Unread(u Update) []*Place {
	unread := slices.DeleteFunc(slices.Clone(ps.All), func(p *Place) bool { return !p.Unread || p.listed == nil || p.Failed != nil })
	return sorted(u.FS, unread, !u.First || u.Earlier != nil)
}

// ReportGaps warns if a file is missing before one that the last [Places.Update], whose argument was u, has added. It
// ignores files that were skipped since.
func (ps *Places) ReportGaps(u Update) {
	grown := map[string]map[string]*Place{} // the listed places by name, in each directory that has a new file
	for _, p := range ps.All {
		if dir, _ := filepath.Split(p.Path); p.isNew && p.Unread && p.Kind != Partition {
			grown[dir] = map[string]*Place{}
		}
	}
	for _, p := range ps.All {
		if dir, name := filepath.Split(p.Path); p.listed != nil && grown[dir] != nil {
			grown[dir][name] = p
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(grown)) {
		reportGaps(u, dir, grown[dir])
	}
}

// sorted returns places in the order of their files. recent says that all were written since the last update.
func sorted(fsys vfs.FS, places []*Place, recent bool) (result []*Place) {
	var paths []string
	byPath := map[string]*Place{}
	for _, p := range places {
		paths, byPath[p.Path] = append(paths, p.Path), p
	}
	// Only the current file shows that app.1.log and app.2.log are rotated files, so it takes part even if it is empty.
	for _, p := range places {
		dir, _ := filepath.Split(p.Path)
		if _, ok := byPath[dir+p.RotatedFrom]; p.IsRotated() && !ok {
			paths, byPath[dir+p.RotatedFrom] = append(paths, dir+p.RotatedFrom), nil
		}
	}
	order(fsys, paths, recent)
	for _, path := range paths {
		if byPath[path] != nil {
			result = append(result, byPath[path])
		}
	}
	return result
}

// reportGaps warns if the names in dir show that a file is missing or unreadable between a new file and the one before
// it. places has the listed files in dir by name.
func reportGaps(u Update, dir string, places map[string]*Place) {
	all, _ := u.FS.List(cmp.Or(dir, ".")) // Without the names, only the warning is lost.
	unlisted := slices.DeleteFunc(all, func(name string) bool { return places[name] != nil })
	files := presentFiles(u, dir, places, unlisted)
	unlisted = slices.DeleteFunc(unlisted, func(name string) bool { return u.excludes(dir + name) })
	for log, names := range Sequences(slices.Sorted(maps.Keys(files))) {
		if len(names) == 1 {
			continue
		}
		l := &listing{path: dir + log}
		l.traces = sync.OnceValue(func() []*Sibling { return findTraces(l.path, unlisted) })
		var set []*Sibling
		for _, name := range names {
			s, _ := parseName(log, name)
			s.Path, s.Info = dir+name, files[name]
			if name == log {
				l.current = &s
			} else {
				l.files = append(l.files, &s)
			}
			set = append(set, &s)
		}
		// If the numbers count upward, a file in a gap may still arrive.
		countsDown := len(l.files) > 0 && l.files[0].modified() <= l.files[len(l.files)-1].modified()
		var gaps []error
		var from *Place // the last file with records so far
		fromIndex := 0
		for i, s := range set {
			to := places[s.name()]
			if to == nil {
				continue
			}
			follows := from != nil && to.isNew && to.Unread && (!from.isNew || from.Unread)
			for k := fromIndex; follows && k < i; k++ {
				gap := l.unreadableBetween(set[k], set[k+1])
				if countsDown && from.IsRotated() && l.nextIsMissing(set[k]) {
					gap = l.missingAfter(set[k])
				}
				if gap != nil {
					gaps = append(gaps, gap)
				}
			}
			from, fromIndex = to, i
		}
		if gaps != nil && staysPut(u.FS, set) {
			for _, gap := range gaps {
				u.Notify(MissedNotice(l.path, gap))
			}
		}
	}
}

// presentFiles returns the files of places by name, and the empty or excluded files of their families among unlisted. Such
// a file has no place and need not be selected, but it is not missing.
func presentFiles(u Update, dir string, places map[string]*Place, unlisted []string) map[string]vfs.Info {
	const maxEmptyArchive = 1 << 10 // Bytes. A larger file is not opened, because there can be thousands.
	files, families := map[string]vfs.Info{}, map[string]bool{}
	for name, p := range places {
		files[name] = p.listed.Info
		if p.isNew {
			families[Family(name)] = true
		}
	}
	for _, name := range unlisted {
		if !families[Family(name)] {
			continue
		}
		switch info, err := u.FS.Stat(dir + name); {
		case err != nil:
		case u.excludes(dir + name):
			files[name] = info
		case info.Size <= maxEmptyArchive:
			if s, err := describeNamed(u.FS, dir+name); err == nil && s.isEmpty() {
				files[name] = s.Info
			}
		}
	}
	return files
}

// staysPut reports whether files keep their names for a moment. Otherwise a gap is only a step of a rotation.
func staysPut(fsys vfs.FS, files []*Sibling) bool {
	time.Sleep(50 * time.Millisecond)
	return !slices.ContainsFunc(files, func(s *Sibling) bool {
		info, err := fsys.Stat(s.Path)
		return err != nil || !info.Same(s.Info)
	})
}
