package rotation

import (
	"bytes"
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// Order sorts the files of each family among paths from oldest to newest, in the places that they occupy. Timestamps
// decide if each file's records ascend and the files do not overlap. Otherwise the rotation scheme decides, and then the
// numbers in the names. Directories keep their places. Errors are left to the attempt to read a file.
func Order(fsys vfs.FS, paths []string) {
	families := map[string][]int{} // the indexes of the paths
	for i, path := range paths {
		dir, name := filepath.Split(path)
		family := dir + Family(name)
		families[family] = append(families[family], i)
	}
	for family, members := range families {
		if len(members) == 1 {
			continue
		}
		dir, _ := filepath.Split(family)
		var files []*Sibling
		var slots []int
		for _, i := range members {
			if info, err := fsys.Stat(paths[i]); err == nil && info.Mode.IsRegular() {
				s := &Sibling{Path: paths[i], Info: info, Compressed: plainName(paths[i]) != paths[i]}
				s.attach(fsys)
				files, slots = append(files, s), append(slots, i)
			}
		}
		slices.SortStableFunc(files, func(a, b *Sibling) int { return CompareNames(a.Path, b.Path) })
		sortByScheme(dir, files)
		sortByTime(files)
		for n, i := range slots {
			paths[i] = files[n].Path
		}
	}
}

// sortByScheme sorts the files of each rotated log among files, which are all in dir, in the places that they occupy.
func sortByScheme(dir string, files []*Sibling) {
	slot := map[string]int{}
	for i, s := range files {
		slot[s.name()] = i
	}
	for log, names := range Sequences(slices.Sorted(maps.Keys(slot))) {
		var set []*Sibling
		var slots []int
		for _, name := range names {
			set, slots = append(set, files[slot[name]]), append(slots, slot[name])
		}
		rotated := filter(set, func(s *Sibling) bool { return s.Path != dir+log })
		if len(set) == 1 || len(rotated) == len(set) && slices.ContainsFunc(set, (*Sibling).isShard) {
			continue
		}
		// Some programs count upward. Ages that differ by less than a minute do not show that, because the files in a
		// copy of a directory have such ages.
		first, _ := parseName(log, rotated[0].name())
		if first.number() >= 0 && rotated[0].Info.ModTime.Sub(rotated[len(rotated)-1].Info.ModTime) >= time.Minute {
			slices.Reverse(set[:len(rotated)])
		}
		sortByTime(set)
		slices.Sort(slots)
		for n, i := range slots {
			files[i] = set[n]
		}
	}
}

// isShard reports whether the name of s ends in a zero-padded number, as after 'split -d'.
func (s *Sibling) isShard() bool {
	rest, padded := strings.CutPrefix(filepath.Ext(plainName(s.Path)), ".0")
	return padded && rest != "" && strings.Trim(rest, "0123456789") == ""
}

// sortByTime sorts files by their first timestamps, if each then precedes the next. Blank files keep their places.
func sortByTime(files []*Sibling) {
	var filled []*Sibling
	for _, s := range files {
		if s.seen == 0 {
			s.readStart()
		}
		if !s.blank && s.began.IsZero() {
			return
		} else if !s.blank {
			filled = append(filled, s)
		}
	}
	byStart := func(a, b *Sibling) int { return a.began.Compare(b.began) }
	if slices.IsSortedFunc(filled, byStart) {
		return
	}
	slices.SortStableFunc(filled, byStart)
	descends := func(s *Sibling) bool {
		_, ascends := s.sampleTimes()
		return !ascends
	}
	if firstOverlap(filled) != nil || slices.ContainsFunc(filled, descends) {
		return
	}
	for i, s := range files {
		if !s.blank {
			files[i], filled = filled[0], filled[1:]
		}
	}
}

// sampleTimes returns the last timestamp in a sample from the start and the end of s, and whether the sample ascends apart
// from jitter. Only the start of a compressed file is sampled, because reaching its end takes as long as reading it.
func (s *Sibling) sampleTimes() (last time.Time, ascends bool) {
	const blockBytes, samples = 64 << 10, 32
	text := s.read(0, blockBytes)
	if off := max(s.Info.Size-s.hole-blockBytes, blockBytes); !s.Compressed {
		_, end, _ := bytes.Cut(s.read(off, blockBytes), []byte("\n"))
		text = append(text[:bytes.LastIndexByte(text, '\n')+1], end...)
	}
	lines := slices.Collect(bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]))
	latest, step := s.began, len(lines)/samples+1
	var jitter time.Duration // how far a record lies before an earlier one
	for i := max(0, len(lines)-1) % step; i < len(lines); i += step {
		if at := firstTimeIn(lines[i]); at.After(latest) {
			last, latest = at, at
		} else if !at.IsZero() {
			last, jitter = at, max(jitter, latest.Sub(at))
		}
	}
	return last, jitter <= max(latest.Sub(s.began)/10, time.Second)
}

// CompareNames is like strings.Compare, but compares runs of digits by their values.
func CompareNames(a, b string) int {
	const digits = "0123456789"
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
