package rotation

import (
	"cmp"
	"slices"

	"example.com/jlq/internal/storage/position"
)

// This file finds, among a log's present files, the rotated files that existed when a fingerprint was taken. It trusts
// their content more than their times, because an edit or a copy of the directory changes the times.

// orient corrects the order of numbered files in l, such as app.log.1 and app.log.2, if p, the point at which a reader
// stopped, shows that they are sorted the wrong way round. descending reports that the lowest number is known to be the
// newest. doubt describes an order that had to be guessed.
func (l *listing) orient(p readPoint) (descending bool, doubt error) {
	series := map[string][]*Sibling{}
	for _, s := range filter(l.files, (*Sibling).counted) {
		series[s.series] = append(series[s.series], s)
	}
	for _, files := range series {
		if len(files) < 2 {
			continue
		}
		upward, known := p.direction(files)
		descending = descending || known && !upward
		if upward && !known && files[0].modified() > p.Modified && len(filter(files, p.matches)) > 1 && !p.sameFile(files[0]) {
			doubt = doubtf("%s: only file times show that %s is the oldest file; if they were changed, records may be missed or repeated", l.path, files[0].name())
		}
		if upward == countsUp(files) {
			continue
		}
		if !known {
			doubt = doubtf("%s: %s was not read, because its number is that of an older file; if the numbers count upward, its records were missed", l.path, files[len(files)-1].name())
		}
		rest := len(files)
		for i, s := range l.files {
			if slices.Contains(files, s) {
				rest--
				l.files[i] = files[rest]
			}
		}
	}
	return descending, doubt
}

// counted reports whether s is ordered by a rotation count in its name, as app.log.2 is.
func (s *Sibling) counted() bool { return s.number() >= 0 && !s.stray && !s.displaced }

func countsUp(series []*Sibling) bool { return series[0].number() < series[len(series)-1].number() }

// direction reports whether higher numbers are newer among files such as app.log.1 and app.log.2. known reports that p,
// the point at which a reader stopped, proves the answer. The files are in the order that their ages suggest.
func (p readPoint) direction(files []*Sibling) (upward, known bool) {
	if upward = countsUp(files); !upward && p.Before.Descending {
		return false, true
	}
	holders := prefer(filter(files, func(s *Sibling) bool { return p.matches(s) || p.Empty && p.sameInode(s) }), p.sameFile)
	if upward && len(holders) > 1 {
		holders = filter(holders, func(s *Sibling) bool { return p.fit(s) == Fits })
	}
	at, previous := only(holders), only(filter(files, p.previousHead().matches))
	switch {
	case at != nil && previous != nil && at != previous:
		return previous.number() < at.number(), true
	case !upward || p.Before.Descending:
		return false, p.Before.Descending
	case at == files[0] && at.number() <= 1 && p.Before.HeadBytes > 0:
		// The reader's file had a predecessor, but has the number 0 or 1. If higher numbers were newer, no lower number
		// would be left for that predecessor.
		return false, false
	}
	// If higher numbers are newer, the files numbered below the reader's were finished before the reader stopped. A
	// later write to one of them therefore proves that lower numbers are newer.
	lower := files[:max(0, slices.Index(files, cmp.Or(at, previous)))]
	known = slices.ContainsFunc(lower, func(s *Sibling) bool { return s.modified() > max(p.Modified, p.Before.Modified) })
	return !known, known
}

// only returns the single element of files, or nil.
func only(files []*Sibling) *Sibling {
	if len(files) != 1 {
		return nil
	}
	return files[0]
}

// predecessor returns the file that directly precedes the one that m identifies, or nil. That was the newest rotated
// file when a reader saved m.
func (l *listing) predecessor(m Fingerprint) *Sibling {
	head := m.previousHead()
	var alike []*Sibling
	for _, s := range slices.Backward(l.files) {
		if head.matches(s) {
			if m.Before.includes(s) {
				return s
			}
			alike = append(alike, s)
		}
	}
	if len(alike) == 0 && m.Before.Descending {
		return l.editedPredecessor(m)
	}
	// The predecessor's modification time has changed. Its first bytes still identify it, unless other files share them as
	// a header.
	s := only(prefer(alike, func(s *Sibling) bool { return !s.lone() }))
	if s == nil || m.matches(s) || l.current != nil && head.matches(l.current) {
		return nil
	}
	return s
}

// editedPredecessor finds the file that was the newest rotated file when a reader saved m, if an edit has changed its first
// bytes. Rotation deletes the oldest files first, so while an older, unchanged file exists, the wanted file should
// directly follow the newest of those. The result is nil if there is no such file.
func (l *listing) editedPredecessor(m Fingerprint) *Sibling {
	for _, older := range slices.Backward(filter(l.files, (*Sibling).counted)) {
		if older.modified() > m.Before.Modified {
			continue
		}
		s := cmp.Or(l.after(older)...)
		if s == nil || older.modified() == m.Before.Modified || l.nextIsMissing(older) || s.Compressed && !older.Compressed || m.matches(s) || m.sameFile(s) {
			return nil
		}
		return s
	}
	return nil
}

// upTo reports whether s and last are the same file, or s is an older file with the same name pattern. It reports false
// if last is nil.
func (l *listing) upTo(last, s *Sibling) bool {
	if last == nil || !s.continues(last) {
		return false
	}
	// If someone decompressed last, rotations no longer renumber it. A newer, compressed file can then get a higher
	// number, and wrongly sort before last.
	passed := last.number() > 1 && !last.Compressed && s.Compressed && s.modified() > last.modified()
	return !passed && slices.Index(l.files, s) <= slices.Index(l.files, last)
}

// withoutBystanders returns l without the files that appeared after a reader saved m, but do not continue the log.
// Those are backups of older files, and other logs with names like app.2.log.
func (l *listing) withoutBystanders(m Fingerprint) *listing {
	view := *l
	view.files = filter(l.files, func(s *Sibling) bool {
		if s.modified() <= max(m.Modified, m.Before.Modified) || m.sameInode(s) {
			return true
		}
		prior := filter(l.files, m.Before.includes)
		if len(prior) == 0 || s.isEmpty() {
			return true
		}
		if s.infix && s.number() >= 0 && m.Empty && !slices.ContainsFunc(prior, func(o *Sibling) bool { return o.infix || o.lone() }) {
			return false
		}
		return s.number() >= 0 || !slices.ContainsFunc(prior, func(o *Sibling) bool {
			return !s.continues(o) && s.peers <= o.peers && isPrefix(s, o) && isPrefix(o, s)
		})
	})
	return &view
}

// wentBack reports whether the current file is the one that preceded the file that m identifies, as after an older copy
// of the directory was restored.
func (l *listing) wentBack(m Fingerprint) bool {
	head := m.previousHead()
	return l.current != nil && head.matches(l.current) && m.First != "" && position.Check(firstLine(l.current.head())) != m.First &&
		!slices.ContainsFunc(l.files, head.matches)
}
