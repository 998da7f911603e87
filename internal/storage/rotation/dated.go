package rotation

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A dated log has no current file. Its program starts a file with a new date in its name, as winston, Serilog and
// logback can, and never renames one. The names therefore identify and order the files. The path of such a log has
// dateMark in place of the date, as in app-{date}.log.

const dateMark = "{date}"

// datedPattern divides a name into the text before its date, the date with any time or counter that follows it, further
// text, a counter, and an extension. A logger adds a counter when a file is full: Serilog writes app-20260301_001.log,
// logback app-2026-03-01.1.log, and winston app-2026-03-01.log.1 or 2026-03-01-app.1.log.
var datedPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(|.*?\D)(20\d\d[._-]?\d\d(?:[._:T-]?\d)*Z?)(.*?)(\.\d+)?(\.[a-z]+)?$`)
})

// Dated returns the name of the dated log to which a file with the given name would belong, such as app-{date}.log for
// app-2026-03-01.log.gz. It returns "" if the name has no date. The name of a dated log is returned unchanged.
func Dated(name string) string {
	if isDated(name) {
		return name
	}
	log, _ := cutDate(plainName(name))
	return log
}

func isDated(path string) bool { return strings.Contains(filepath.Base(path), dateMark) }

// cutDate returns the name of the dated log for an uncompressed file's name, and the tag that orders the file in that
// log. Both are empty if the name has no date.
func cutDate(name string) (log, tag string) {
	if !strings.Contains(name, "20") { // This saves most of the time for a name without a date.
		return "", ""
	}
	parts := datedPattern().FindStringSubmatch(name)
	if parts == nil {
		return "", ""
	}
	return parts[1] + dateMark + parts[3] + parts[5], parts[2] + parts[4]
}

// UpTo returns a test that rejects the names of those files of the dated log at path that follow all of the named ones.
// A file such as app-2026-03-01.log.1 counts as a part of app-2026-03-01.log.
func UpTo(path string, named []string) func(name string) bool {
	base := filepath.Base(path)
	var last Sibling
	for _, file := range named {
		if s, ok := parseName(base, filepath.Base(file)); ok && byName(s, last) > 0 {
			last = s
			last.Path = plainName(file)
		}
	}
	return func(name string) bool {
		s, ok := parseName(base, name)
		return !ok || last.Path == "" || byName(s, last) <= 0 || strings.HasPrefix(name, last.name()+".")
	}
}

// InDated converts p, a position in a file called name that was read by itself, to one in the dated log of that file.
func (p Position) InDated(name string) Position {
	p.Name, p.Before, p.Left = plainName(name), priorFiles{Modified: p.Modified}, Left{}
	return p
}

// routeByName returns the route in a dated log. The reader's file has the name that p records, and may have been
// compressed since.
func (l *listing) routeByName(p readPoint) (r route) {
	own, ok := parseName(filepath.Base(l.path), p.Name)
	if !ok {
		return r
	}
	var replacement *Sibling
	for _, s := range l.files {
		order := byName(*s, own)
		if order == 0 && r.at == nil {
			if p.Empty || p.matches(s) && holdsPoint(s, p.fit(s)) {
				r.at = s
			}
			replacement, r.err = s, s.err
		} else if order >= 0 && (s.Info.Size > 0 || r.at == nil) {
			// A reader stays in its file while the later ones are empty, because the program may still be writing to it.
			r.later = append(r.later, s)
		}
	}
	if r.at == nil && replacement != nil {
		r.later = append([]*Sibling{replacement}, r.later...)
		return r
	}
	r.rotated, r.noSeries = true, r.at == nil
	return r
}

// holdsPoint reports whether a reader can continue in s, given how s compares with the bytes that it read last. A
// compressed file may end before them, because it lacks the lines that were written during the compression.
func holdsPoint(s *Sibling, fit Fit) bool { return fit == Fits || fit == Short && s.Compressed }

// behind returns the files of a dated log that precede the one that m identifies.
func (l *listing) behind(m Fingerprint) []*Sibling {
	own, ok := parseName(filepath.Base(l.path), m.Name)
	if !ok || !isDated(l.path) {
		return nil
	}
	return filter(l.files, func(s *Sibling) bool { return byName(*s, own) < 0 })
}

// writtenBehind returns a warning if a file that precedes the one that m identifies was written to since m was taken. It
// updates m, so that the write is reported once. It ignores the file in the parameter left, which is
// watched in another way, and compressed files, whose time may be that of their compression.
func (l *listing) writtenBehind(m *Fingerprint, left Left) error {
	var names []string
	known := m.Before
	// A file that arrives late may keep an old modification time. In a copy of the directory, every file is new.
	seesArrivals := known.Created != 0 && slices.ContainsFunc(l.files, m.sameInode)
	for _, s := range l.behind(*m) {
		changed := s.modified() > known.Modified || seesArrivals && s.created > known.Created
		if changed && s.Info.Size > 0 && !s.Compressed && s.name() != left.Name {
			names = append(names, s.name())
			m.Before.Modified, m.Before.Created = max(m.Before.Modified, s.modified()), max(m.Before.Created, s.created)
		}
	}
	if names == nil {
		return nil
	}
	return doubtf("%s: %s changed or arrived after reading had reached %s; any records that were added there were missed", l.path, strings.Join(names, ", "), cmp.Or(m.Name, "this file"))
}
