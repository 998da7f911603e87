package rotation

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/base/filename"
)

// This file has what the names of two files show about them.

// dayNames are the names of weekdays and months, as strftime writes them in English.
const dayNames = `(?:Mon|Tues?|Wed(?:nes)?|Thu(?:rs)?|Fri|Sat(?:ur)?|Sun)(?:day)?|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec`

var (
	// dayNamePattern matches one of dayNames as a word of a name. Its groups have the characters around that word.
	dayNamePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|[^\pL])(?:` + dayNames + `)([^\pL]|$)`) })
	// dayPattern matches a date without its time of day, a Unix time, or one of dayNames.
	dayPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?:^|\D)(20\d\d[._-]?[01]\d(?:[._-]?[0-3]\d)?|[12]\d{9})|(?:^|[^\pL])(` + dayNames + `)(?:[^\pL]|$)`)
	})
	// dirDatePattern matches a date in the path of a directory.
	dirDatePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`20\d\d([._/\\T-]?\d\d)+`) })
)

// differsByName reports whether s is another file than that of p, whatever it holds. An export may repeat yesterday's rows,
// and yesterday's file may have been deleted.
func (v *survey) differsByName(p *Place, s *Sibling) bool {
	if s.modified() == p.Modified || p.hasCreationTime(s) || s.Path == p.Path {
		return false
	}
	oldDir, old := filepath.Split(plainName(p.Path))
	dir, name := filepath.Split(plainName(s.Path))
	if familyWithDays(old) != familyWithDays(name) {
		return false
	}
	oldDay, day := dayIn(old), dayIn(name)
	switch {
	case differInDate(oldDir, dir), oldDay != "" && day != oldDay:
		return true
	case name == old:
		return false
	case day != oldDay, slices.Contains(originalNames(name), old): // A rotation adds a date, or a number at the end.
		return false
	}
	oldNumbers, numbers := numbersIn(old), numbersIn(name)
	addsNumber := len(numbers) > len(oldNumbers)
	switch {
	case addsNumber && day != "": // Log4j adds a counter to the date.
		return false
	case addsNumber && !extends(name, old): // No rotation makes worker1-5.log from worker2.log.
		return true
	}

	// A rotation shifts a number to make room for another file. Most programs raise it. Log4j lowers it, but only in files
	// that no longer grow.
	madeRoom := (v.taken[oldDir+old] || v.taken[dir+old] || v.hasEmptyArchive(oldDir, old)) && !v.isLeftAsArchive(p)
	raised := addsNumber || len(numbers) == len(oldNumbers) && slices.CompareFunc(numbers, oldNumbers, CompareNames) > 0
	if raised {
		return !madeRoom && !(p.IsRotated() && day == "")
	}
	return !madeRoom || len(numbers) < len(oldNumbers) || p.endsBefore(s)
}

// extends reports whether name is old with text inserted at one point.
func extends(name, old string) bool {
	n := 0
	for n < min(len(name), len(old)) && name[n] == old[n] {
		n++
	}
	return strings.HasSuffix(name[n:], old[n:])
}

// hasEmptyArchive reports whether dir has an empty archive of the file name that is not selected. A search of a directory
// leaves out such a file, although it takes up the name.
func (v *survey) hasEmptyArchive(dir, name string) bool {
	return slices.ContainsFunc(v.unselectedIn(dir), func(s *Sibling) bool {
		if !s.Compressed || plainName(s.Path) != dir+name || v.excludes(s.Path) {
			return false
		}
		v.examine(s)
		return s.isEmpty()
	})
}

// isLeftAsArchive reports whether only the archive of the file of p, which an earlier listing has found, still has its name.
func (v *survey) isLeftAsArchive(p *Place) bool {
	return v.byPath[p.Path] == nil && slices.ContainsFunc(v.old, func(o *Place) bool {
		return o.Kind == Copy && o.First == p.First && v.fileOf[o] != nil && plainName(o.Path) == p.Path
	})
}

// hasDayName reports whether the file of p is named after a weekday or a month.
func (p *Place) hasDayName() bool { return dayNamePattern().MatchString(filepath.Base(p.Path)) }

// familyWithDays is like [Family], but also takes the name of a weekday or a month for a number.
func familyWithDays(name string) string {
	if strings.ToLower(name) != name { // The pattern is slow, and most names have no capital.
		name = dayNamePattern().ReplaceAllString(name, "${1}0$2")
	}
	return Family(name)
}

// dayIn returns the part of a name that says on which day its file was written, or "".
func dayIn(name string) string {
	if found := dayPattern().FindStringSubmatch(name); found != nil {
		return found[1] + found[2]
	}
	return ""
}

func numbersIn(name string) []string { return digits().FindAllString(name, -1) }

// hasLowerLastNumber reports whether the last number in the path a is lower than that in b, and the others are equal.
// Those may tell the logs of different hosts apart, as in web1-0.log and web2-0.log.
func hasLowerLastNumber(a, b string) bool {
	x, y := numbersIn(a), numbersIn(b)
	last := len(x) - 1
	return last >= 0 && len(x) == len(y) && slices.Equal(x[:last], y[:last]) && CompareNames(x[last], y[last]) < 0
}

// differInDate reports whether two directories are those of different days, as some programs start them.
func differInDate(a, b string) bool { return a != b && withoutDates(a) == withoutDates(b) }

func withoutDates(dir string) string { return dirDatePattern().ReplaceAllLiteralString(dir, dateMark) }

// originalNames returns the names of the files from which a rotation, a compression or a backup could have made one with
// the given name.
func originalNames(name string) (names []string) {
	plain := plainName(name)
	if plain == name {
		names = []string{name + ".gz", name + filename.ZstdExt, name + ".xz", name + ".bz2"}
	}
	for i := 1; i < len(name); i++ {
		if strings.IndexByte("._-~", name[i]) < 0 {
			continue
		}
		names = append(names, name[:i])
		if infixed := name[:i] + filepath.Ext(plain); i < len(plain) && infixed != name[:i] && Holds(name, infixed) {
			names = append(names, infixed)
		}
	}
	return names
}

// isBackupName reports whether a name ends as those of an editor's backups do.
func isBackupName(name string) bool {
	return slices.ContainsFunc(backupSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}
