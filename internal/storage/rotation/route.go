package rotation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file decides which file a reader was in, and which files follow it. It uses only a listing, and neither
// the file system nor the clock.

// copySlack applies to a log that is rotated by copying its file and then truncating it. It is how much older the copy
// may be than the last write to the original, which goes on receiving writes between the two steps.
const copySlack = time.Minute

// readPoint is the evidence of where a reader stopped: the [Fingerprint] that identifies its file, and a test of the
// bytes that it read last.
type readPoint struct {
	Fingerprint
	fit func(*Sibling) Fit // compares a file with what the reader read last
}

// route lists the files of a log that a reader has yet to read. For a route r, they are r.at, then r.later, and then the
// current file.
type route struct {
	at      *Sibling   // the file in which the reader stopped, or nil if it is gone
	later   []*Sibling // the rotated files that follow, without empty files and copies
	rotated bool       // the log was rotated since the reader stopped
	// noSeries is set if the file in which the reader stopped is not among those that are named like rotated files. The
	// list in later may then be incomplete.
	noSeries bool

	lost  error // records may be missing before the file r.at
	gap   error // records may be missing between r.at and the next file
	doubt error // a warning that r.at may be the wrong file
	err   error // a file on which the route depends cannot be read
}

// route finds the file in which a reader stopped, and the files after it.
//
// The old file is the one in which the reader stopped. The files that follow are those named like it, in the order of
// their names. In names such as app.log.1, the lowest number is the newest file, unless the predecessor of the old file
// has a lower number. The ages of the files decide only if nothing else shows their order. Content decides the other
// cases:
//
//   - If the current file begins with all of a rotated file, or with its first 64 KiB, that file is a
//     backup or an unfinished copytruncate. It is not read.
//   - If a name exists with and without compression and one file is a copy, the copy is not read.
//     Otherwise the modification time decides where the older file belongs in the order.
//   - A copy may begin like the current file, differ, and then agree again, or the two may share over 50
//     different first lines. If the current file still has the last line that was read, the copy is a
//     backup from before an edit, and a warning names it. Files that share only their first lines
//     have a header.
//   - If the log was replaced, the old file may survive only as a single uncompressed copy with a date.
//     The copy is a backup if the current file has its first two lines and the last line that was read,
//     and otherwise a rotated file. A warning names it, unless an edit stops the reader.
//   - If the next file begins with two or more lines of the old file, and no other rotated file does, it
//     may have been restored from a copy. It is read from its start, with a warning of repeats. If the
//     log has no other rotated file, only an edit or a next file without further lines causes the warning.
func (l *listing) route(p readPoint) (r route) {
	if isDated(l.path) {
		return l.routeByName(p)
	}
	descending, doubt := l.orient(p)
	l = l.withoutBystanders(p.Fingerprint)
	var versions []*Sibling
	if i := slices.IndexFunc(l.files, func(s *Sibling) bool { return p.sameInode(s) && p.matches(s) }); i >= 0 {
		r.at = l.files[i]
	} else if p.Head == "" {
		r.at = l.newestFit(p)
	} else if p.Empty {
		r = l.firstWritten(p.Fingerprint)
	} else {
		r, versions = l.findCopy(p)
	}
	if r.at == nil && !p.Empty && p.Head != "" {
		err := r.err
		r = l.outsideSeries(p, versions)
		if r.at == nil || r.at != l.current || !p.sameInode(r.at) {
			r.err = err // Keep the error of an unreadable rotated file, unless the reader's own file is still the current one.
		}
	} else if r.at != nil && r.at != l.current {
		r.rotated, r.later = true, l.distinct(l.after(r.at))
		r.gap = l.gapAfter(r.at, r.later, descending)
	}
	r.doubt = cmp.Or(r.doubt, doubt)
	return r
}

// newestFit finds the file of a reader that saved no hash of the file's first bytes. It returns the newest file that
// has the bytes that were read last, or else the current file.
func (l *listing) newestFit(p readPoint) *Sibling {
	if l.current != nil && len(l.files) > 0 && p.fit(l.current) != Fits {
		for _, s := range slices.Backward(l.files) {
			if p.fit(s) == Fits {
				return s
			}
		}
	}
	return l.current
}

// firstWritten finds where to continue for a reader that stopped in an empty file, which m identifies. That is the
// oldest file that has been written since.
func (l *listing) firstWritten(m Fingerprint) (r route) {
	// If m's file is still empty and unmodified, nothing was written to it, so the reader is still there. Check that
	// first, because compressing an older file can give it a time after m.
	if i := slices.IndexFunc(l.files, func(s *Sibling) bool { return m.sameInode(s) && s.modified() == m.Modified && s.isEmpty() }); i >= 0 {
		return route{at: l.files[i]}
	}
	previous := l.predecessor(m)
	files := filter(l.files, func(s *Sibling) bool {
		older := s.modified() < m.Modified || m.Before.Modified > m.Modified && s.modified() <= m.Before.Modified || l.upTo(previous, s)
		return m.sameInode(s) || !s.stray && !older && l.hasOwnRecords(s)
	})
	r.at = cmp.Or(l.oldestOriginal(files), l.current)
	// kept reports whether m's file may still exist. Compression changes the inode, so for a compressed file only the
	// time is compared.
	kept := l.current != nil && m.sameInode(l.current) || slices.ContainsFunc(l.files, func(s *Sibling) bool {
		return m.sameInode(s) || s.Compressed && !s.stray && s.Info.ModTime.Unix() >= m.Modified/int64(time.Second)
	})
	if !kept || l.mayHaveExpired(m) {
		r.lost = l.lostWhileEmpty()
	}
	if r.lost == nil && r.at != l.current && !m.sameInode(r.at) && previous == nil && m.HeadBytes > 0 && !r.at.isEmpty() {
		r.doubt = l.mayBeOlder(r.at)
	}
	return r
}

func (l *listing) lostWhileEmpty() error {
	return fmt.Errorf("%s: the file was empty when it was last read, and has since been replaced; if a file with later records was deleted or moved away, they were missed", l.path)
}

func (l *listing) mayBeOlder(s *Sibling) error {
	return doubtf("%s: %s is read as a new rotated file; if it is an older one that was changed, records are repeated", l.path, s.name())
}

// findCopy finds the rotated file that is a copy, with another inode, of the file in which the reader stopped. The
// result versions lists files that also match the reader's file, but seem to be backups of the current file.
func (l *listing) findCopy(p readPoint) (r route, versions []*Sibling) {
	inPlace := l.current != nil && p.sameInode(l.current)
	sameHead := l.current != nil && p.matches(l.current)
	stays := sync.OnceValue(func() bool { return sameHead && p.fit(l.current) == Fits })
	previous := sync.OnceValue(func() *Sibling { return l.predecessor(p.Fingerprint) })
	prior := func(s *Sibling) bool { return p.Before.includes(s) || l.upTo(previous(), s) }
	predatesEdit := func(s *Sibling) bool {
		if l.current == nil {
			return false
		}
		// A person probably copied s if no other file is named like it and the current file has a new inode. A rotation
		// that copies a file normally truncates the original, which keeps its inode.
		byHand := s.lone() && !inPlace && resembles(s, l.current)
		if isVersion(s, l.current) {
			return byHand || stays() && !isPrefix(l.current, s)
		}
		return byHand && stays()
	}
	var whole, short []*Sibling
	for _, s := range l.files {
		if s.modified() < p.Modified-int64(copySlack) || s.stray && sameHead {
			continue
		}
		fit := Differs
		switch {
		case !p.matches(s):
			if inPlace && !p.Before.includes(s) && p.beginsWith(s) && s.modified() <= p.Modified && !l.isBackup(s) {
				fit = Short
			}
		case p.sameFile(s) && !inPlace:
			fit = Fits
		case l.isBackup(s):
			if !s.lone() && repetitive(s) && p.Modified < s.modified() && s.modified() < l.current.modified() {
				// s looks like a backup, but may be a rotated file whose lines the program has written again.
				versions = append(versions, s)
			}
		case prior(s) && stays():
		default:
			fit = p.fit(s)
		}
		if s.modified() > p.Before.Modified {
			r.err = cmp.Or(r.err, s.err)
		}
		switch {
		case fit == Differs:
		case predatesEdit(s):
			versions = append(versions, s)
		case fit == Fits:
			whole = append(whole, s)
		case !prior(s) && (s.modified() <= p.Modified || !sameHead) && !stays():
			short = append(short, s) // The copy lacks the lines that were written just before the truncation.
		}
	}

	whole = prefer(whole, func(s *Sibling) bool { return s.modified() >= p.Modified })
	whole = prefer(whole, func(s *Sibling) bool { return p.sameFile(s) || !prior(s) })
	if regular := slices.IndexFunc(whole, func(s *Sibling) bool { return !s.lone() }); regular >= 0 && !stays() {
		whole = filter(whole, func(s *Sibling) bool { return !s.lone() || isPrefix(whole[regular], s) })
	}
	r.at = cmp.Or(l.oldestOriginal(whole), l.oldestOriginal(short))
	if r.at == nil || p.sameFile(r.at) {
		return r, versions
	}
	// r.at may be the wrong file if it matches only by a header that all files share. It may be a later file, or the file
	// that preceded the reader's, if that was modified. changed reports whether the preceding file may have been
	// modified.
	changed := func() bool {
		s := previous()
		if s == nil {
			return p.Before.HeadBytes > 0
		}
		return s.modified() < p.Before.Modified && inPlace && p.previousHead().matches(r.at)
	}
	if weak := len(whole) != 1 || p.mayBeHeader(r.at) || stays(); weak && l.mayHaveExpired(p.Fingerprint) {
		r.lost = fmt.Errorf("%s: %s begins like the file that was last read; if that was rotated and deleted, its other records were missed", l.path, r.at.name())
	} else if weak && changed() || len(whole) > 1 && whole[0].modified() > whole[1].modified() {
		r.doubt = l.mayBeOlder(r.at)
	} else if r.at.lone() && !r.at.Compressed && !inPlace {
		r.doubt = doubtf("%s: the file that was last read is gone, so its copy %s is read; if that is a backup, records may be missed or repeated", l.path, r.at.name())
	}
	return r, versions
}

// outsideSeries returns the route for a reader whose file is not among the rotated ones. That file is the
// current one, has an unknown name, or is gone. The files in versions are backups, which the route omits.
func (l *listing) outsideSeries(p readPoint, versions []*Sibling) route {
	m := p.Fingerprint
	previous := l.predecessor(m)
	newer := filter(l.since(max(m.Modified, m.Before.Modified)), func(s *Sibling) bool {
		return !slices.Contains(versions, s) && !m.Before.includes(s) && !l.upTo(previous, s) && (s.isEmpty() || !l.isBackup(s))
	})
	if l.wentBack(m) {
		newer = nil
	}
	r := route{noSeries: true, rotated: len(newer) > 0, later: l.distinct(newer)}
	// If the current file has the first bytes of the reader's file, it is that file, perhaps edited or restored. But if
	// newer rotated files have those bytes too, they are only a header. The bytes that were read last must then match as
	// well.
	same := l.current != nil && m.matches(l.current) && (!slices.ContainsFunc(newer, m.matches) || p.fit(l.current) == Fits)
	if !same || !m.sameInode(l.current) {
		if s := l.renamed(m.Inode); s != nil && m.matches(s) && m.sameInode(s) && !l.isBackup(s) {
			r.at, r.rotated = s, true
			return r
		}
	}
	if !same {
		return r
	}
	r = route{at: l.current, noSeries: true}
	sharesHead := func(s *Sibling) bool { return !s.lone() && !s.stray && m.matches(s) }
	if len(versions) > 0 {
		r.doubt = doubtf("%s: %s was not read, because it seems to be a backup; if it is a rotated file, the rest of it was missed", l.path, versions[0].name())
	} else if !m.sameInode(r.at) && (m.mayBeHeader(r.at) || slices.ContainsFunc(l.files, sharesHead)) || len(l.since(m.Modified)) > 1 && l.mayHaveExpired(m) {
		r.doubt = doubtf("%s: the file was replaced by one with the same first line; if it was rotated, the rest of the old file was missed", l.path)
	}
	return r
}

// mayHaveExpired reports whether the program that rotates the log may have deleted files that it rotated after a reader
// saved m. That program deletes the oldest first, so none is missing while the file that m identifies, or the one
// before it, exists.
func (l *listing) mayHaveExpired(m Fingerprint) bool {
	newer := filter(l.files, func(s *Sibling) bool { return s.modified() > m.Modified && !s.stray })
	if len(newer) == 0 || m.Before == (priorFiles{}) && m.previousHead().HeadBytes == 0 || slices.ContainsFunc(l.files, m.sameFile) {
		return false
	}
	previous := l.predecessor(m)
	newer = filter(newer, func(s *Sibling) bool { return s.isEmpty() && s.peers > 1 || !l.isBackup(s) })
	return !slices.ContainsFunc(l.files, func(s *Sibling) bool {
		// An older file proves that nothing expired only if it is named like the newer files. Otherwise it may be a
		// backup, which rotation never deletes.
		older := s == previous || s.modified() <= m.Modified
		return older && !s.displaced && (len(newer) == 0 || slices.ContainsFunc(newer, s.continues))
	})
}

// gapAfter returns a warning if records may be missing between two rotated files, the parameters at and later[0], and
// otherwise nil. The parameter ordered says that the order of numbered files is certain, whatever their ages.
func (l *listing) gapAfter(at *Sibling, later []*Sibling, ordered bool) error {
	after := l.after(at)
	for _, s := range append([]*Sibling{at}, after...) {
		if slices.Contains(later, s) {
			break
		} else if l.nextIsMissing(s) {
			return l.missingAfter(s)
		} else if s != at && !s.isEmpty() && !l.isBackup(s) {
			return doubtf("%s: %s was not read, because the next file begins with its content; if it is not a backup, its records were missed", l.path, s.name())
		}
	}
	for _, s := range l.files {
		newer := !s.stray && s.modified() > at.modified()
		if s.continues(at) {
			newer = !ordered && s.number() >= 0 && s.series == at.series && s.Compressed == at.Compressed && byAge(*s, *at) > 0 && !slices.Contains(after, s)
			newer = newer && (s.firstTime().IsZero() || !s.firstTime().Before(at.firstTime()))
		}
		copies := func(o *Sibling) bool { return o != s && o.continues(at) && isPrefix(s, o) }
		// Warn of a newer file s unless it is only a copy. Always warn if the reader's file (at) has a date in its
		// name, and more files are named like s than like it. The reader's file may then be a backup whose original is
		// gone, and s the real continuation.
		if newer && (at.number() < 0 && s.peers > at.peers || !l.isBackup(s) && !slices.ContainsFunc(l.files, copies)) {
			return fmt.Errorf("%s: %s was not read, because its name does not follow %s; if it is a later part of the log, its records were missed", l.path, s.name(), at.name())
		}
	}
	return nil
}

// missingAfter returns the warning for a gap in the numbers after s. The gap alone proves no loss, because the missing
// file may have been empty, or a transfer may yet deliver it. The loss is certain if the file exists in a format that
// cannot be read.
func (l *listing) missingAfter(s *Sibling) error {
	next := 0
	if after := l.after(s); len(after) > 0 {
		next = after[0].number()
	}
	unreadable := filter(l.traces(), func(o *Sibling) bool {
		return o.infix == s.infix && min(s.number(), next) < o.number() && o.number() < max(s.number(), next)
	})
	if len(unreadable) > 0 && !s.displaced {
		return l.lossOf(unreadable)
	}
	return fmt.Errorf("%s: a rotated file seems to be missing after %s; its records were not read", l.path, s.name())
}

// unreadableBetween returns a loss if a date between those of two files has only a file that cannot be read, such as
// a zip archive. The parameter next may be the current file.
func (l *listing) unreadableBetween(at, next *Sibling) error {
	if at == nil || at.tag == "" || at.number() >= 0 {
		return nil
	}
	var unreadable []*Sibling
	for _, s := range l.traces() {
		between := s.number() < 0 && byName(*at, *s) < 0 && (next == l.current || byName(*s, *next) < 0)
		if between && !slices.ContainsFunc(l.files, func(o *Sibling) bool { return o.tag == s.tag }) {
			unreadable = append(unreadable, s)
		}
	}
	if unreadable == nil {
		return nil
	}
	return l.lossOf(unreadable)
}

// lossOf returns the loss of the records in files whose format cannot be read.
func (l *listing) lossOf(unreadable []*Sibling) error {
	var names []string
	for _, s := range unreadable {
		names = append(names, s.name())
	}
	return loss{fmt.Errorf("%s: missed the records in %s; only plain, gzip, zstd, bzip2 and xz files can be read", l.path, strings.Join(names, ", "))}
}

func filter(files []*Sibling, keep func(*Sibling) bool) []*Sibling {
	return slices.DeleteFunc(slices.Clone(files), func(s *Sibling) bool { return !keep(s) })
}

// prefer returns the files that satisfy keep, or all files if none does.
func prefer(files []*Sibling, keep func(*Sibling) bool) []*Sibling {
	if kept := filter(files, keep); len(kept) > 0 {
		return kept
	}
	return files
}
