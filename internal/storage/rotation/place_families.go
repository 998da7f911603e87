package rotation

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// families groups the files of one survey by the program that seems to have written them in turn. That decides
// whether a deletion deserves a warning, and which place goes first if several could claim a file. It examines the names
// on demand, because most updates find no new file and miss none.
type families struct {
	survey *survey

	dirs    map[string][]string // for each name, the directories that have or just had a file of that name
	oldDirs map[string]bool     // the directories of the rotated files, each followed by the name of their log
	sizes   map[string]familySize
}

// familySize has the numbers of a family's new files, and of its old ones without rotated names.
type familySize struct{ added, old int }

// of returns the family of the file at path, together with the directory of its log.
func (f *families) of(path string) string { return f.home(path) + familyWithDays(filepath.Base(path)) }

// isRotated is like [Place.IsRotated], but also true for a file that was first seen in the directory of old files.
func (f *families) isRotated(p *Place) bool {
	dir, name := filepath.Split(p.Path)
	if p.IsRotated() || f.home(p.Path) != dir {
		return true
	}
	// If several directories have a log of that name, its home is unknown. Other files of it were seen to move here, though.
	return RotatedFrom(name, func(log string) bool { return f.oldDirs[dir+log] && !f.survey.taken[dir+log] }) != ""
}

// home returns the directory of the log to which the file at path belongs. That is the file's own directory, unless a
// rotation has moved it away, as logrotate's olddir does.
func (f *families) home(path string) string {
	dir, name := filepath.Split(path)
	log := f.logOf(name)
	if log == "" || f.survey.taken[dir+log] {
		return dir
	}
	parent, _ := filepath.Split(dir[:max(0, len(dir)-1)])
	switch dirs := f.dirs[log]; {
	case f.survey.taken[parent+log]:
		return parent
	// A name such as app-2026-03-01.log may also be the current file of another program, so it needs further evidence.
	case len(dirs) == 1 && (strings.HasPrefix(name, log) || f.oldDirs[dir+log] || dirs[0] == parent):
		return dirs[0]
	}
	return dir
}

// logOf returns the name of the log, in any directory, of which name is a rotated file, or "".
func (f *families) logOf(name string) string {
	if f.dirs == nil {
		f.index()
	}
	return RotatedFrom(name, func(log string) bool { return f.dirs[log] != nil })
}

// index sets f.dirs and f.oldDirs.
func (f *families) index() {
	f.dirs, f.oldDirs = map[string][]string{}, map[string]bool{}
	add := func(path string) {
		dir, name := filepath.Split(path)
		f.dirs[name] = append(f.dirs[name], dir)
	}
	for _, s := range f.survey.files {
		add(s.Path)
	}
	for _, p := range f.survey.old {
		if dir, _ := filepath.Split(p.Path); p.IsRotated() {
			f.oldDirs[dir+p.RotatedFrom] = true
		}
		if p.Gone == 0 && f.survey.byPath[p.previous] == nil {
			add(p.previous)
		}
	}
}

// size returns the size of the family of the file at path.
func (f *families) size(path string) familySize {
	if f.sizes == nil {
		f.sizes = map[string]familySize{}
		count := func(path string, added, old int) {
			family := f.of(path)
			f.sizes[family] = familySize{f.sizes[family].added + added, f.sizes[family].old + old}
		}
		for _, p := range f.survey.old {
			if p.Kind != Copy && !p.replaced && !f.isRotated(p) {
				count(p.Path, 0, 1)
			}
		}
		for _, s := range f.survey.changed {
			count(s.Path, 1, 0)
		}
	}
	return f.sizes[f.of(path)]
}

// markFinished notes which of the listed places belong to files that a later one has followed.
func (v *survey) markFinished(places []*Place, logs *families) {
	// Some programs start a directory for each day.
	familyOf := func(p *Place) string { return withoutDates(logs.of(p.Path)) }
	added := map[string][]*Place{} // the new files that are not rotated ones
	// A reader that runs directly after each rotation never sees a new file under its first name.
	lastRotated := map[string]int64{} // the latest modification time of the rotated files that are new or have moved
	for _, p := range places {
		if p.Kind == Partition || !p.isNew && (p.Path == p.previous || !p.IsRotated()) {
			continue
		}
		// A rotated file with only a header passes for a copy of the current one, but it is still a later file. An archive
		// beside its own original is not.
		isSecondForm := p.Kind == Copy && p.Compressed() && v.byPath[plainName(p.Path)] != nil
		switch family := familyOf(p); {
		case isSecondForm:
		case logs.isRotated(p):
			lastRotated[family] = max(lastRotated[family], p.Modified)
		case p.Kind != Copy:
			added[family] = append(added[family], p)
		}
	}
	if len(added)+len(lastRotated) == 0 {
		return
	}
	newest := map[string]*Place{}
	lastAdded := map[string]int64{} // the modification time of the new file that was written or delivered last
	for family, files := range added {
		slices.SortFunc(files, func(a, b *Place) int {
			return cmp.Or(byCompressionAndAge(a.listed, b.listed), CompareNames(a.Path, b.Path))
		})
		newest[family], lastAdded[family] = v.newestOf(files), files[len(files)-1].Modified
	}
	for _, p := range places {
		if p.Finished || p.Kind == Partition {
			continue
		}
		family, rotated := familyOf(p), logs.isRotated(p)
		q, successor := newest[family], v.placeOf[v.byPath[p.previous]]
		followed := q != nil && q != p && (p.Modified <= lastAdded[family] || p.Compressed() || rotated)
		gaveUpPath := successor != nil && successor != p && successor.Kind == Lines
		p.Finished = followed || gaveUpPath || rotated && p.Modified < lastRotated[family]
		// A decoder holds back the first part of a message until the rest arrives, and only now is it known that it will not.
		if p.Finished && p.IsRotated() && p.Last != "" && plainName(p.previous) == p.previous {
			p.Unread = true
		}
	}
}

// newestOf returns the place whose file was begun last. places must be listed, and sorted by the ages of their files. The
// timestamps of the records overrule those ages, because a transfer that keeps no times can deliver the oldest file last.
func (v *survey) newestOf(places []*Place) *Place {
	if len(places) == 1 {
		return places[0]
	}
	var files []*Sibling
	for _, p := range places {
		s := *p.listed // A failure to read the timestamps must not count as a failure of the listed file.
		s.attachContent(v.FS)
		files = append(files, &s)
	}
	sortByTime(files, shardJitter)
	return v.placeOf[v.byPath[files[len(files)-1].Path]]
}

// markQuiet sets SeenUntil in the listed places. Empty files have no places, and Places.empty records them only if
// Update.Excludes is set, so the places of their neighbors must show that they were seen.
func (v *survey) markQuiet(places []*Place, logs *families) {
	latest := map[string]int64{} // by directory, because transfers from different hosts need not keep pace
	for _, s := range v.files {
		if dir, _ := filepath.Split(s.Path); s.Info.Mode.IsRegular() && s.Info.Size == 0 {
			latest[dir] = max(latest[dir], s.modified())
		}
	}
	for _, p := range places {
		switch {
		case p.Finished:
			p.SeenUntil = 0
		case len(latest) > 0 && p.Kind == Lines && (p.Compressed() || logs.isRotated(p)):
			p.SeenUntil = max(p.SeenUntil, latest[logs.home(p.Path)])
		}
	}
}
