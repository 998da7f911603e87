package rotation

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/record/compress"
)

// A series is the rotated files that are named in the same way. Its names decide its order,
// because a late write or a compression changes the times of an old file. A reader stays
// within one series, since a file of another may be a backup or another program's log.

// maxStep is the largest gap between the numbers of two consecutive rotated files. After a larger gap, the number in a
// name is more likely a port or a process ID, as in app.log.8080.
const maxStep = 9

var (
	// datePattern matches a tag that starts with a year and a month, or with a Unix time.
	datePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(20\d\d[._-]?(0[1-9]|1[0-2])|[12]\d{9})`) })
	digits      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d+`) })
)

// Holds reports whether path names a rotated file of the log file that log names, as app.log.1 does for app.log. It
// compares only the names.
func Holds(path, log string) bool { _, ok := parseName(log, path); return ok }

// parseName reports whether name is that of a rotated file of the log called base.
func parseName(base, name string) (s Sibling, ok bool) {
	if plain := compress.PlainName(name); plain != name {
		s.Compressed, name = true, plain
	}
	if isDated(base) {
		var log string
		log, s.tag = cutDate(name)
		s.series = dateMark
		return s, log == base
	}
	tag, ok := strings.CutPrefix(name, base)
	if ext := filepath.Ext(base); !ok && strings.HasSuffix(name, ext) {
		s.infix = true
		tag, ok = strings.CutPrefix(strings.TrimSuffix(name, ext), strings.TrimSuffix(base, ext))
	}
	if !ok {
		return s, false
	}
	tag, ok = cutTag(tag)
	if !ok {
		return s, false
	}
	s.tag = strings.TrimLeft(tag, "._-")
	s.series = strconv.FormatBool(s.infix) + " " + strconv.FormatBool(s.number() < 0) + zeroNumbers(tag)
	if s.number() < 0 {
		return s, datePattern().MatchString(s.tag)
	}
	// worker-2.log is more likely another log than a predecessor of worker.log.
	return s, !s.infix || tag[0] == '.'
}

// number returns the rotation count in the name, such as 2 for app.log.2, or -1 if the name has a date or no number.
func (s Sibling) number() int {
	if len(s.tag) >= len("200601") {
		return -1
	}
	if n, err := strconv.Atoi(s.tag); err == nil {
		return n
	}
	return -1
}

// byName orders files from oldest to newest, as logrotate names them.
func byName(a, b Sibling) int {
	order := cmp.Compare(b.number(), a.number())
	for restA, restB := a.tag, b.tag; order == 0 && (restA != "" || restB != ""); {
		var x, y string
		x, restA = cutDigits(restA)
		y, restB = cutDigits(restB)
		order = cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
	}
	return order
}

// cutDigits returns the first run of digits in text, and what follows it.
func cutDigits(text string) (run, rest string) {
	isDigit := func(r rune) bool { return '0' <= r && r <= '9' }
	text = strings.TrimLeftFunc(text, func(r rune) bool { return !isDigit(r) })
	rest = strings.TrimLeftFunc(text, isDigit)
	return text[:len(text)-len(rest)], rest
}

// byAge orders files from oldest to newest by their metadata, ignoring their names. It returns 0 if the order is
// unknown.
func byAge(a, b Sibling) int {
	original := func(s Sibling) bool { return s.created != 0 && s.created <= s.Info.ModTime.UnixNano() }
	byTime := a.Info.ModTime.Compare(b.Info.ModTime)
	switch {
	// A compressed file normally is the older one. If its time is later, someone may have decompressed the other file,
	// so report no order.
	case a.Compressed && !b.Compressed:
		return min(0, cmp.Or(byTime, -1))
	case b.Compressed && !a.Compressed:
		return max(0, cmp.Or(byTime, 1))
	case original(a) && original(b):
		return cmp.Compare(a.created, b.created)
	// A program can keep writing to the old file while the new one is empty, so their times show no order.
	case a.Info.Size == 0 || b.Info.Size == 0:
		return 0
	}
	return byTime
}

// arrange sorts rotated files from oldest to newest, and sets their series and stray fields. A series is the files that
// are named in the same way. Modification times decide only how different series interleave.
func arrange(set []Sibling) {
	slices.SortStableFunc(set, byName)
	series := map[string][]Sibling{}
	// For each naming pattern, these hold the lowest and the latest number of the current run of nearby
	// numbers.
	lowest, last := map[string]int{}, map[string]int{}
	for i, s := range slices.Backward(set) {
		if n := s.number(); n >= 0 {
			if n-last[s.series] > maxStep {
				lowest[s.series] = n
			}
			last[s.series] = n
			s.stray = lowest[s.series] > 0
			s.series += strconv.Itoa(lowest[s.series])
		}
		set[i], series[s.series] = s, append(series[s.series], s)
	}
	for _, files := range series {
		if len(files) > 1 && (files[0].number() < 0 || !lowestIsOldest(files)) {
			slices.Reverse(files)
		}
	}
	slices.SortStableFunc(set, func(a, b Sibling) int { return a.Info.ModTime.Compare(b.Info.ModTime) })
	for i, s := range set {
		set[i], series[s.series] = series[s.series][0], series[s.series][1:]
	}
}

// lowestIsOldest reports whether a program counts its files upward. The files are sorted from the lowest number to the
// highest. The times of their first records decide if they all agree, because copying a directory changes the files' ages.
func lowestIsOldest(files []Sibling) bool {
	ages := 0
	for i := 1; i < len(files); i++ {
		ages += byAge(files[i], files[i-1])
	}
	upward := ages > 0
	// The first pair of records normally confirms the ages, so that no further file is opened.
	var previous time.Time
	contradicted := false
	for _, s := range files {
		if s.Info.Size == 0 { // It is also 0 if only the names are known.
			continue
		}
		began := s.firstTime()
		if began.IsZero() {
			return upward
		}
		if !previous.IsZero() && !began.Equal(previous) {
			if began.After(previous) == upward {
				return upward
			}
			contradicted = true
		}
		previous = began
	}
	return upward != contradicted
}

// continues reports whether s belongs to the same series of rotated files as o, which means that they are
// named in the same way. A .backup file of logrotate belongs to any series.
func (s Sibling) continues(o *Sibling) bool {
	return s.series == o.series || strings.HasSuffix(s.tag, ".backup") || strings.HasSuffix(o.tag, ".backup") && !s.stray
}

// inOrder returns the rotated files from oldest to newest. It gives each its series, which is the pattern of
// its name, and its peers, the number of files in that series. A file is displaced if a newer one has the same
// number, as when a stale app.log.1.gz lies beside app.log.1. Its modification time then gives its order.
func inOrder(files []*Sibling) (sorted []*Sibling) {
	var set []Sibling
	for _, s := range files {
		if !s.displaced {
			set = append(set, *s)
		}
	}
	arrange(set)
	peers := map[string]int{}
	for _, s := range set {
		peers[s.series]++
	}
	for i := range set {
		set[i].peers = peers[set[i].series]
		sorted = append(sorted, &set[i])
	}
	for _, s := range filter(files, func(s *Sibling) bool { return s.displaced }) {
		i := slices.IndexFunc(sorted, func(o *Sibling) bool {
			return strings.HasPrefix(o.series, s.series) && !o.stray && o.modified() >= s.modified()
		})
		if i >= 0 {
			s.series, s.peers = sorted[i].series, sorted[i].peers
			sorted = slices.Insert(sorted, i, s)
		}
	}
	return sorted
}

// after returns the rotated files that are newer than s and named in the same way.
func (l *listing) after(s *Sibling) []*Sibling {
	return filter(l.files[slices.Index(l.files, s)+1:], func(o *Sibling) bool { return o.continues(s) })
}

// since returns the oldest rotated file that was modified after the Unix time nanos, and the newer files that are named
// in the same way.
func (l *listing) since(nanos int64) []*Sibling {
	s := l.oldestOriginal(filter(l.files, func(s *Sibling) bool { return s.modified() > nanos && !s.stray && !(s.infix && s.number() >= 0) }))
	if s == nil {
		return nil
	}
	return append([]*Sibling{s}, l.after(s)...)
}

// nextIsMissing reports whether s is numbered and the file with the next number is missing.
func (l *listing) nextIsMissing(s *Sibling) bool {
	n := s.number()
	if n < 0 {
		return false
	}
	series := filter(l.files, func(o *Sibling) bool { return o.series == s.series })
	i := slices.Index(series, s)
	// If s is displaced, a newer file has taken its number. Rotations then neither renumber nor delete s, and its
	// number proves nothing. They delete the files that are not displaced, oldest first. The successor of s is
	// therefore known to exist only if such a file is older than s.
	if s.displaced {
		return !slices.ContainsFunc(series[:i], func(o *Sibling) bool { return !o.displaced })
	}
	for between, o := range series[i+1:] {
		if !o.displaced {
			return max(n-o.number(), o.number()-n) > 1+between
		}
	}
	// s is the newest file of its series. That is expected if its number is 0 or 1, or if the numbers count upward and
	// n-1 exists.
	return n > 1 && !slices.ContainsFunc(series, func(o *Sibling) bool { return o.number() == n-1 })
}
