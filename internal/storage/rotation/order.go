package rotation

import (
	"bytes"
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/listed"
)

// Order sorts the files of each family among paths from oldest to newest, in the places that they occupy. Timestamps
// decide if each file's records ascend and the files do not overlap. Otherwise the rotation scheme decides, and then the
// numbers in the names. Modification times count only for files without timestamps. Directories keep their places.
// Errors are left to the attempt to read a file.
func Order(fsys vfs.FS, paths []string) { order(fsys, paths, false) }

// order implements [Order]. recent says that the files were all written since a reader last looked at them. They are
// then no copy, so their ages show their order if they lack timestamps.
func order(fsys vfs.FS, paths []string, recent bool) {
	if len(paths) < 2 {
		return
	}
	families := map[string][]int{} // the indexes of the paths
	for i, path := range paths {
		dir, name := filepath.Split(path)
		family := dir + Family(name)
		families[family] = append(families[family], i)
	}
	maps.DeleteFunc(families, func(_ string, members []int) bool { return len(members) == 1 })
	groups := slices.Collect(maps.Values(families))
	inorder.All(vfs.Workers(), len(groups), func(i int) { orderFamily(fsys, paths, groups[i], recent) })
}

// orderFamily is [order] for the paths with the given indexes, which are those of one family. It touches no other path.
func orderFamily(fsys vfs.FS, paths []string, members []int, recent bool) {
	dir, _ := filepath.Split(paths[members[0]])
	var files []*Sibling
	var slots []int
	for _, i := range members {
		if s := toOrder(fsys, paths[i]); s != nil {
			files, slots = append(files, s), append(slots, i)
		}
	}
	slices.SortStableFunc(files, func(a, b *Sibling) int { return CompareNames(a.Path, b.Path) })
	// The files in a copy of a directory have ages that differ by less than a minute.
	minAge := time.Minute
	if recent && slices.ContainsFunc(files, (*Sibling).untimed) {
		slices.SortStableFunc(files, byCompressionAndAge)
		minAge = 1
	}
	sortByScheme(dir, files, minAge)
	sortByTime(files, shardJitter)
	for n, i := range slots {
		paths[i] = files[n].Path
	}
}

// toOrder describes the file at path, apart from its creation time. It returns nil unless that is a regular file. If
// fsys lists the file, toOrder uses what its first bytes have shown.
func toOrder(fsys vfs.FS, path string) *Sibling {
	s := &Sibling{Path: path, Compressed: plainName(path) != path}
	if f := listed.In(fsys, path); f != nil {
		s.Info, s.began, s.started = f.Info, f.Began, !f.Began.IsZero()
	} else if info, err := fsys.Stat(path); err == nil && info.Mode.IsRegular() {
		s.Info = info
	} else {
		return nil
	}
	s.attachContent(fsys)
	return s
}

// untimed reports whether s has records, but no timestamp near its start.
func (s *Sibling) untimed() bool {
	s.readStart()
	return !s.blank && s.began.IsZero()
}

// byCompressionAndAge puts older files first. A compressed file counts as older than any other, because its time may be
// that of its compression, which follows the start of the next file.
func byCompressionAndAge(a, b *Sibling) int {
	switch {
	case a.Compressed == b.Compressed:
		return cmp.Compare(a.modified(), b.modified())
	case a.Compressed:
		return -1
	}
	return 1
}

// sortByScheme sorts the files of each rotated log among files, which are all in dir, in the places that they occupy.
// minAge is the least difference of modification times that counts.
func sortByScheme(dir string, files []*Sibling, minAge time.Duration) {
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
		copy(set, sortRotated(log, rotated, minAge))
		sortByTime(set, rotatedJitter)
		slices.Sort(slots)
		for n, i := range slots {
			files[i] = set[n]
		}
	}
}

// sortRotated corrects the order of the rotated files of a log, which are sorted as logrotate names them. Some programs
// count upward instead, and a log may have changed between numbers and dates.
func sortRotated(log string, files []*Sibling, minAge time.Duration) []*Sibling {
	inorder.All(vfs.Workers(), len(files), func(i int) {
		s := files[i]
		parsed, _ := parseName(log, s.name())
		s.tag, s.series = parsed.tag, parsed.series
		s.readStart()
	})
	if timed := filter(files, func(s *Sibling) bool { return !s.began.IsZero() }); len(timed) > 1 {
		if timed[0].number() >= 0 && countsUpward(timed) {
			slices.Reverse(files)
		}
		return files
	}
	if files[0].Info.ModTime.Sub(files[len(files)-1].Info.ModTime) >= minAge {
		for _, s := range files {
			s.readCreated()
		}
		return inOrder(files)
	}
	return files
}

// countsUpward reports whether most neighbors agree that the higher number is the later file. One file with wrong times
// therefore cannot reverse the others. There must be at least two files, sorted as logrotate names them, and each must
// have a first timestamp.
func countsUpward(files []*Sibling) bool {
	const maxPairs = 4 // A sample of the files is enough, and a set can have hundreds.
	pairs := min(maxPairs, len(files)-1)
	spans := make([]timeSpan, pairs+1)
	for i := range spans {
		s := files[i*(len(files)-1)/pairs]
		spans[i] = s.span()
		if spans[i].newestFirst() {
			spans[i].middle = s.began // Its other records may reach far back, and do not show when it was written.
		}
	}
	follows := func(a, b timeSpan) bool { return a.from.After(b.middle) }
	following, votes := 0, 0
	for i := range pairs {
		higher, lower := spans[i], spans[i+1]
		votes += higher.middle.Compare(lower.middle)
		if follows(higher, lower) {
			following++
		}
	}
	// Files that overlap can get votes by chance, so those count only if the first and the last file confirm them.
	return following > pairs/2 || votes > 0 && follows(spans[0], spans[pairs])
}

// isShard reports whether the name of s ends in a zero-padded number, as after 'split -d'.
func (s *Sibling) isShard() bool {
	rest, padded := strings.CutPrefix(filepath.Ext(plainName(s.Path)), ".0")
	return padded && rest != "" && strings.Trim(rest, "0123456789") == ""
}

// A file whose records are in no order counts as ascending if it spans at most this share of the distance to its
// neighbor. Files that are not named as a rotated log may be shards that each hold one day in random order. A few such
// records often span only half of that day.
const rotatedJitter, shardJitter = 1.0 / 2, 1.0 / 8

// sortByTime sorts files by their timestamps, if each file ascends and then precedes the next. Blank files keep their
// places. jitter is rotatedJitter or shardJitter.
func sortByTime(files []*Sibling, jitter float64) {
	var filled []*Sibling
	for i := range inorder.Ahead(vfs.Workers(), len(files), func(i int) { files[i].readStart() }) {
		if s := files[i]; s.untimed() {
			return
		} else if !s.blank {
			filled = append(filled, s)
		}
	}
	if len(filled) < 2 || followEachOther(filled) {
		return
	}
	spans := map[*Sibling]timeSpan{}
	sampled := make([]timeSpan, len(filled))
	for i := range inorder.Ahead(vfs.Workers(), len(filled), func(i int) { sampled[i] = filled[i].span() }) {
		spans[filled[i]] = sampled[i]
	}
	slices.SortStableFunc(filled, func(a, b *Sibling) int {
		return cmp.Or(spans[a].from.Compare(spans[b].from), spans[a].to.Compare(spans[b].to))
	})
	for i := 1; i < len(filled); i++ {
		a, b := spans[filled[i-1]], spans[filled[i]]
		distance := b.from.Sub(a.from)
		if a.to.Sub(b.from) > distance/4 || a.to.After(b.to) || !a.ascends(distance, jitter) || !b.ascends(distance, jitter) {
			return
		}
	}
	for i, s := range files {
		if !s.blank {
			files[i], filled = filled[0], filled[1:]
		}
	}
}

// followEachOther reports whether the ends of files show that they are in order already, so that they need no sample.
// Each must have a first timestamp.
func followEachOther(files []*Sibling) bool {
	if !slices.IsSortedFunc(files, func(a, b *Sibling) int { return a.began.Compare(b.began) }) {
		return false
	}
	// Late first records can make a few files seem sorted, but not many.
	const many = 16
	if len(files) > many {
		return true
	}
	for i, s := range files {
		// The first and the last line alone could be the header and the footer of an export, with times of their own.
		late, ended := s.lastTimes()
		if late.Before(s.began) || ended.Before(late) || i+1 < len(files) && !ended.Before(files[i+1].began) {
			return false
		}
	}
	return true
}

// lastTimes returns the timestamps of a line some way before the end of s, and of its last whole line. Either is zero if
// that line has none or is long, or if s is compressed or so short that a sample takes no longer.
func (s *Sibling) lastTimes() (late, ended time.Time) {
	const endBytes = 4 << 10
	if s.Compressed || s.Info.Size <= endBytes {
		return late, ended
	}
	file, err := s.open(s.fsys)
	if err != nil {
		return late, ended // The attempt to read the file reports the error.
	}
	defer file.Close() // The file was only read, so the error does not matter.
	buf := sampleBuffers.Get().(*[sampleBytes]byte)
	defer sampleBuffers.Put(buf)
	if _, err := file.ReadAt(buf[:endBytes], s.Info.Size-endBytes); err != nil {
		return late, ended
	}
	_, lines, _ := bytes.Cut(buf[:max(bytes.LastIndexByte(buf[:endBytes], '\n'), 0)], []byte("\n"))
	first, rest, _ := bytes.Cut(lines, []byte("\n"))
	if at, ok := jsonl.Time(first, jsonl.TimeField{}); ok {
		late = at
	}
	if at, ok := jsonl.Time(rest[bytes.LastIndexByte(rest, '\n')+1:], jsonl.TimeField{}); ok {
		ended = at
	}
	return late, ended
}

// timeSpan describes a sample of the timestamps in a file. It leaves out the earliest and the latest eighth, so that a
// few late records or absurd times do not count.
type timeSpan struct {
	from, middle, to time.Time
	rises, falls     int // how many pairs of records are in time order, and how many are in the opposite order
}

// span describes the timestamps of s, which must have a first one.
func (s *Sibling) span() timeSpan {
	times := s.sampleTimes()
	sorted, ascending := times, slices.IsSortedFunc(times, time.Time.Compare)
	if !ascending {
		sorted = slices.SortedFunc(slices.Values(times), time.Time.Compare)
	}
	outliers := (len(times) + 4) / 8
	span := timeSpan{from: sorted[outliers], middle: sorted[len(times)/2], to: sorted[len(times)-1-outliers]}
	if ascending {
		return span // Without falls, the number of rises decides nothing.
	}
	times = slices.DeleteFunc(times, func(at time.Time) bool { return at.Before(span.from) || at.After(span.to) })
	for i, at := range times {
		for _, later := range times[i+1:] {
			if later.After(at) {
				span.rises++
			} else if later.Before(at) {
				span.falls++
			}
		}
	}
	return span
}

// ascends reports whether a file is in time order, apart from jitter that is small beside the distance between its
// start and that of its neighbor.
func (t timeSpan) ascends(distance time.Duration, jitter float64) bool {
	switch length := t.to.Sub(t.from); {
	case t.rises >= 2*t.falls:
		return true
	case t.mostlyFalls(): // A few records that were written at almost the same time can fall by chance.
		return !t.newestFirst() && length <= min(distance/10, 10*time.Second)
	default:
		return length.Seconds() <= jitter*distance.Seconds()
	}
}

// mostlyFalls reports whether almost all pairs of records are in the opposite of time order.
func (t timeSpan) mostlyFalls() bool { return t.falls > 6*t.rises }

// newestFirst reports whether a file was written from its newest record to its oldest.
func (t timeSpan) newestFirst() bool {
	const manyPairs = 20 // Jitter does not reverse so many pairs and hardly any others.
	return t.mostlyFalls() && t.falls >= manyPairs
}

// sampleTimes returns s.began, and then some of the timestamps at the start and the end of s. Only the start of a
// compressed file is sampled, because reaching its end takes as long as reading it.
func (s *Sibling) sampleTimes() []time.Time {
	const samples = 32
	buf := sampleBuffers.Get().(*[sampleBytes]byte)
	defer sampleBuffers.Put(buf)
	text := s.sampleText(buf[:])
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	lines := bytes.Count(text, []byte("\n"))
	times, step := append(make([]time.Time, 0, min(lines, samples)+1), s.began), lines/samples+1
	skip := max(0, lines-2)%step + 1 // The sample ends with the last line.
	for line := range bytes.Lines(text) {
		if skip > 0 {
			skip--
			continue
		}
		skip = step - 1
		if at := firstTimeIn(line, jsonl.TimeField{}); !at.IsZero() {
			times = append(times, at)
		}
	}
	return times
}

// sampleBytes is how much of each end of a file is sampled for timestamps.
const sampleBytes = 64 << 10

var sampleBuffers = sync.Pool{New: func() any { return new([sampleBytes]byte) }}

// sampleText returns the first lines of s and, unless it is compressed, its last ones. It may use buf, which has
// sampleBytes.
func (s *Sibling) sampleText(buf []byte) []byte {
	// A file whose first line has a timestamp needs no decoding, and begins with no hole.
	if f := listed.In(s.fsys, s.Path); f != nil && !f.Began.IsZero() && f.Info.Size < sampleBytes {
		if n, err := f.ReadAt(buf[:f.Info.Size], 0); err == nil {
			return buf[:n]
		}
	}
	text := s.read(0, sampleBytes)
	if off := max(s.Info.Size-s.hole-sampleBytes, sampleBytes); !s.Compressed && max(int64(len(text)), s.Info.Size) >= sampleBytes {
		_, end, _ := bytes.Cut(s.read(off, sampleBytes), []byte("\n"))
		text = append(text[:bytes.LastIndexByte(text, '\n')+1], end...)
	}
	return text
}

// CompareNames is like strings.Compare, but compares runs of digits by their values.
func CompareNames(a, b string) int {
	// Paths often share a long start, which can be skipped up to a number that they may only partly share.
	shared := 0
	for shared < min(len(a), len(b)) && a[shared] == b[shared] {
		shared++
	}
	for shared > 0 && digitsAt(a[:shared], shared-1) > 0 {
		shared--
	}
	a, b = a[shared:], b[shared:]
	for a != "" && b != "" {
		i, j := digitsAt(a, 0), digitsAt(b, 0)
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
