package rotation

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
)

// keepGone is how long the place of a missing log is kept, because the log may return, as after a mount.
const keepGone = 30 * 24 * time.Hour

// fate is what has become of a file that is no longer selected.
type fate int

const (
	retired  fate = iota // nothing suggests a loss
	drained              // it was deleted while a reader had it open, and so may have been a later file
	lost                 // it may have had unread records
	replaced             // another file has its path, and there was no rotation
)

// reportGone returns the places that are no longer selected, and reports those whose records may be lost. Unless
// Update.Restart is set, it takes the new place from a file that has replaced one in use.
func (v *survey) reportGone(logs *families) (gone []*Place) {
	var lostPaths []string
	restarted := map[string]bool{} // the paths whose files were replaced in this update
	for _, p := range v.old {
		s, file := v.byPath[p.Path], v.fileOf[p]
		if selected := file != nil && v.placeOf[file] == p; selected || file == nil && p.Kind == Copy {
			continue
		}
		if v.isSetAside(p) {
			gone = append(gone, p)
			continue
		}
		// A follower remembers one replaced file for each path, because a program may replace its file at every write.
		if expired := p.Gone != 0 && time.Since(time.Unix(p.Gone, 0)) > keepGone; expired || p.replaced && restarted[p.Path] {
			continue
		}
		gone = append(gone, p)
		mayBeUnreadable := s != nil && s.content != nil && s.err != nil
		if p.Gone != 0 || v.unsure[p] || mayBeUnreadable {
			continue
		}
		switch v.fateOf(p, s, logs) {
		case drained:
			v.Notify(notice.Newf(notice.RecordsMissed, p.Path, "the file was deleted; if a later one was deleted too before it could be read, records were missed"))
		case lost:
			if p.hadUnreadLines() {
				v.Notify(notice.Newf(notice.RecordsLost, p.Path, "the file is gone, with records that had not been read"))
			} else {
				lostPaths = append(lostPaths, p.Path)
			}
		case replaced:
			p.Close()
			if !v.Restart {
				delete(v.placeOf, s)
				v.failures = append(v.failures, fmt.Errorf("%s: %w", p.Path, ErrReplaced))
				continue
			}
			// The place is kept, because a transfer may yet deliver the rotated file. Its inode now belongs to another.
			cause := lostByRewrite(p.Path)
			if p.hadUnreadLines() {
				cause = loss{cause}
			}
			v.Notify(MissedNotice(p.Path, cause))
			p.replaced, p.Inode, p.Unread, restarted[p.Path] = true, 0, false, true
		}
		p.Gone = time.Now().Unix()
	}
	if len(lostPaths) > 0 {
		text := "the log is gone"
		if len(lostPaths) > 1 {
			text = fmt.Sprintf("this log and %d more are gone", len(lostPaths)-1)
		}
		v.Notify(notice.Newf(notice.RecordsMissed, lostPaths[0], "%s; any records that had not been read were missed", text))
	}
	return gone
}

// reportOvertaken warns of each log whose current file may have expired since the last update, although a listed file
// continues its place. If only a header was read, every later file does. Retention deletes the oldest files first, so any
// older file that remains rules that out. It must run before the places have moved.
func (v *survey) reportOvertaken() {
	changed := map[string][]*Sibling{} // by family
	for _, s := range v.files {
		if s.content != nil {
			dir, name := filepath.Split(s.Path)
			changed[dir+Family(name)] = append(changed[dir+Family(name)], s)
		}
	}
	lostOlder, keptOlder := map[string]bool{}, map[string]bool{} // by the path of the log
	for _, p := range v.old {
		switch dir, _ := filepath.Split(p.Path); {
		case !p.IsRotated() || p.Gone != 0:
		case v.isSetAside(p) || v.isSurelyFound(p, changed):
			keptOlder[dir+p.RotatedFrom] = true
		case p.Kind != Copy:
			lostOlder[dir+p.RotatedFrom] = true
		}
	}
	for _, p := range v.old {
		if lostOlder[p.Path] && !keptOlder[p.Path] && p.Gone == 0 && v.fileOf[p] != nil && !v.isSurelyFound(p, changed) {
			v.Notify(notice.Newf(notice.RecordsMissed, p.Path,
				"the file that was last read begins like the later ones, and no older file remains; if it was rotated and deleted, its other records were missed"))
		}
	}
}

// isSurelyFound reports whether p has a file, and more than a header shows that it is the right one. An inode shows that
// only under a new name, because copytruncate keeps it. changed has the files that have changed, by directory and family.
func (v *survey) isSurelyFound(p *Place, changed map[string][]*Sibling) bool {
	s := v.fileOf[p]
	switch {
	case s == nil:
		return false
	case s.modified() == p.Modified, s.Path != p.Path && p.hasInode(s), s.Path == p.Path && Dated(s.name()) != "":
		return true
	}
	return !slices.ContainsFunc(changed[familyKey(p)], func(o *Sibling) bool { return o != s && p.heldBy(o) })
}

// hadUnreadLines reports whether reading stopped before the end that the file of p had when it was last seen.
func (p *Place) hadUnreadLines() bool {
	if p.Compressed() { // Its size says nothing about the position.
		return p.Unread && p.Byte == 0 && p.Offset == 0
	}
	return p.Unread && p.Kind == Lines && p.Byte < p.Size
}

// fateOf judges the place p, whose file was not found. s is the file that now has its path, or nil.
func (v *survey) fateOf(p *Place, s *Sibling, logs *families) fate {
	if v.hasExpiredInTurn(p, logs) {
		return retired
	}
	family, rotated := logs.size(p.Path), logs.isRotated(p)
	newUnderOtherName := family.added > 1 || family.added == 1 && (s == nil || s.Info.Size == 0)
	// Where names of days go round, the deletion of an old file is routine, and says nothing of the later ones.
	mayHaveMissedFile := newUnderOtherName && !p.hasDayName()
	if p.open != nil {
		// A reader that has the file open misses none of it, unless it was truncated.
		info, err := p.open.Stat()
		switch {
		case err != nil || p.open.State().Rewritten:
		case p.isDone() || info.Links > 0 || s == nil && !mayHaveMissedFile:
			return retired
		case s == nil:
			return drained
		}
	}
	if s == nil {
		lastArchive := p.Compressed() && !p.Unread && !mayHaveMissedFile // It was read, and an archive does not grow.
		if p.isDone() || lastArchive {
			return retired
		}
		return lost
	}
	namesAreReused := family.old > 1 || rotated
	heldByOlderFile := v.placeOf[s] != nil && !v.placeOf[s].isNew
	isOtherUndatedFile := Dated(s.name()) == "" && s.content != nil && !p.sameInode(s)
	mayHaveShifted := isOtherUndatedFile && (family.old > 1 || v.hasEmptySuccessor(p, logs))
	mayBeRecompressed := p.Kind == Skipped && s.content != nil && p.matches(s)
	switch {
	case p.isDone() && namesAreReused, mayBeRecompressed, heldByOlderFile && v.hasReplacedEqualFile(p):
		return retired
	case v.wasShiftedOut(p, logs):
		return retired
	case newUnderOtherName, rotated, heldByOlderFile, mayHaveShifted, v.isOfLastWeek(p, logs): // Each is a sign of a rotation.
		return lost
	}
	return replaced
}

// hasExpiredInTurn reports whether the file of p was read, and its log still has a later, empty file that existed at the
// last update. Retention deletes the oldest files first, so it cannot have deleted one that was written since.
func (v *survey) hasExpiredInTurn(p *Place, logs *families) bool {
	if p.Unread || p.SeenUntil < p.Modified {
		return false
	}
	dir, name := filepath.Split(p.Path)
	log := cmp.Or(p.RotatedFrom, logs.logOf(name), Dated(name))
	isLaterEmptyFile := func(s *Sibling) bool {
		in, _ := filepath.Split(s.Path)
		return in == dir && v.placeOf[s] == nil && p.Modified <= s.modified() && s.modified() <= p.SeenUntil && Holds(s.name(), log)
	}
	// A search of a directory does not select empty rotated files.
	return log != "" && (slices.ContainsFunc(v.files, isLaterEmptyFile) || slices.ContainsFunc(v.unselectedIn(dir), isLaterEmptyFile))
}

// hasReplacedEqualFile reports whether the file of p was read, and a rotation has shifted it to the name of an equal,
// finished file, whose place it continues. That happens to files with only a header. Only the finished one is gone.
func (v *survey) hasReplacedEqualFile(p *Place) bool {
	return !p.Unread && slices.ContainsFunc(v.old, func(q *Place) bool {
		tookTime := q.Modified == p.Modified && q.previousTime != q.Modified
		return q.listed != nil && q.isDone() && tookTime && q.Size == p.Size && q.Head == p.Head
	})
}

// wasShiftedOut reports whether the file of p was read, and a rotation has shifted a later file of its log, which remains.
// That shows that the log had already moved on at the last update, even if the modification times did not.
func (v *survey) wasShiftedOut(p *Place, logs *families) bool {
	return !p.Unread && slices.ContainsFunc(v.old, func(q *Place) bool {
		if !q.wasListed || q.listed == nil || q.Path == q.previous || v.byPath[q.previous] == nil {
			return false
		}
		wasCurrent := q.RotatedFrom == p.RotatedFrom && filepath.Base(q.previous) == p.RotatedFrom
		wasLower := CompareNames(q.previous, q.Path) < 0 && (q.Path == p.Path || hasLowerLastNumber(q.Path, p.Path))
		hasPassed := hasLowerLastNumber(q.previous, p.Path) && hasLowerLastNumber(p.Path, q.Path)
		return (wasCurrent || wasLower || hasPassed) && logs.of(q.previous) == logs.of(p.Path)
	})
}

// hasEmptySuccessor reports whether an empty file of the family of p was begun after the last write to the file of p.
// A rotation leaves such a file, which has no place and so does not count in the size of the family.
func (v *survey) hasEmptySuccessor(p *Place, logs *families) bool {
	return slices.ContainsFunc(v.files, func(s *Sibling) bool {
		return s.Info.Mode.IsRegular() && s.Info.Size == 0 && s.modified() > p.Modified && logs.of(s.Path) == logs.of(p.Path)
	})
}

// isOfLastWeek reports whether the file of p is named after a weekday or a month, and another of its family was written
// later. Its program then uses the name again, even if a late write has kept the file from counting as finished.
func (v *survey) isOfLastWeek(p *Place, logs *families) bool {
	return p.hasDayName() && slices.ContainsFunc(v.old, func(o *Place) bool {
		return o.listed != nil && o.Modified > p.Modified && logs.of(o.Path) == logs.of(p.Path)
	})
}
