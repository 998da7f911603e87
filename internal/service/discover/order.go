package discover

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
)

const digits = "0123456789"

// OldestFirst reorders paths in place, so that the files of each rotated log are in the order in which a [Search] lists
// them. Timestamps order the files whose names differ in numbers in some other way. All other paths keep their places.
func OldestFirst(paths []string) {
	oldestFirst(paths, func(path string) *File { return Examine(path, true, nil, Options{datasets: true}) })
	families := map[string][]int{} // the indexes of the paths
	for i, path := range paths {
		dir, name := filepath.Split(path)
		family := dir + rotation.Family(name)
		families[family] = append(families[family], i)
	}
	for _, slots := range families {
		var files []string
		for _, i := range slots {
			files = append(files, paths[i])
		}
		rotation.SortFamily(vfs.OS, files)
		for n, i := range slots {
			paths[i] = files[n]
		}
	}
}

// oldestFirst implements [OldestFirst]. examine describes the file at a path, or returns nil if that must keep its place.
func oldestFirst(paths []string, examine func(path string) *File) {
	places := map[string]map[string]int{} // the index of each path, by directory and name
	for i, path := range paths {
		dir, name := filepath.Split(path)
		if places[dir] == nil {
			places[dir] = map[string]int{}
		}
		places[dir][name] = i
	}
	for dir, place := range places {
		for log, names := range rotation.Sequences(slices.Sorted(maps.Keys(place))) {
			if len(names) == 1 {
				continue
			}
			var files []*File
			var slots []int
			for _, name := range names {
				if f := examine(dir + name); f != nil && f.Info != nil && !f.Info.IsDir() {
					files, slots = append(files, f), append(slots, place[name])
				}
			}
			switch n := len(files); {
			case n > 0 && files[n-1].Path == dir+log:
				sortByAge(dir+log, files[:n-1])
				sortByFirstRecord(files[:n-1])
			case slices.ContainsFunc(files, (*File).isShard):
				slices.SortStableFunc(files, func(a, b *File) int { return compareNaturally(a.Path, b.Path) })
			default:
				sortByAge(dir+log, files)
				sortByFirstRecord(files)
			}
			slices.Sort(slots)
			for i, f := range files {
				paths[slots[i]] = f.Path
			}
		}
	}
}

// sortByAge gives the rotated files of log the order in which a cursor reads them, if they lack timestamps and their
// ages contradict their names. Ages that differ by less than a minute are ignored, because a copy of a directory has such.
func sortByAge(log string, files []*File) {
	timed := !slices.ContainsFunc(files, func(f *File) bool { return f.began.IsZero() })
	if timed || files[0].Info.ModTime().Sub(files[len(files)-1].Info.ModTime()) < time.Minute {
		return
	}
	set, _ := rotation.Siblings(vfs.OS, log) // After a failure, the names decide.
	place := map[string]int{}
	for i, s := range set {
		place[filepath.Base(s.Path)] = i
	}
	slices.SortStableFunc(files, func(a, b *File) int { return place[filepath.Base(a.Path)] - place[filepath.Base(b.Path)] })
}

// sortByFirstRecord sorts rotated files by the times of their first records, if all have one. The names alone can
// mislead, because some programs number their files upward.
func sortByFirstRecord(files []*File) {
	if !slices.ContainsFunc(files, func(f *File) bool { return f.began.IsZero() }) {
		slices.SortStableFunc(files, func(a, b *File) int { return a.began.Compare(b.began) })
	}
}

// sortNaturally orders logs, and the shards within each, by the numbers in their names.
func sortNaturally(logs []*Log) {
	slices.SortStableFunc(logs, func(a, b *Log) int { return compareNaturally(a.Name, b.Name) })
	for _, log := range logs {
		if log.current() == nil && slices.ContainsFunc(log.Files, (*File).isShard) {
			slices.SortStableFunc(log.Files, func(a, b *File) int { return compareNaturally(a.Path, b.Path) })
		}
	}
}

// isShard reports whether the name of f ends in a zero-padded number, as after 'split -d'.
func (f *File) isShard() bool {
	rest, padded := strings.CutPrefix(filepath.Ext(uncompressed(f.Path)), ".0")
	return padded && rest != "" && strings.Trim(rest, digits) == ""
}

// compareNaturally is like strings.Compare, but compares runs of digits by their values.
func compareNaturally(a, b string) int {
	for a != "" && b != "" {
		i, j := len(a)-len(strings.TrimLeft(a, digits)), len(b)-len(strings.TrimLeft(b, digits))
		x, y := strings.TrimLeft(a[:i], "0"), strings.TrimLeft(b[:j], "0")
		if i == 0 || j == 0 {
			i, j = 1, 1
			x, y = a[:1], b[:1]
		}
		if order := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); order != 0 {
			return order
		}
		a, b = a[i:], b[j:]
	}
	return strings.Compare(a, b)
}
