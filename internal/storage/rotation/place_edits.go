package rotation

import (
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
)

// reportEdits warns of each new file that seems to be an edited form of one that was read, as sed -i leaves it. It knows
// two cases: a finished file that was replaced, and a file that has become the editor's backup. After other edits, lines
// can be repeated without a warning. It must run after the places have moved, and before any is marked as gone.
func (v *survey) reportEdits(logs *families) {
	added := map[string][]*Place{} // by family
	for _, s := range v.changed {
		if q := v.placeOf[s]; q != nil && q.Unread && !v.First {
			added[logs.of(q.Path)] = append(added[logs.of(q.Path)], q)
		}
	}
	if len(added) == 0 {
		return
	}
	for _, p := range v.old {
		vanished := v.fileOf[p] == nil && p.Gone == 0 && p.Kind != Partition && p.Kind != Copy && p.isDone() && !v.isSetAside(p)
		backedUp := p.listed != nil && p.Path != p.previous && v.hasBackupName(p)
		if !vanished && !backedUp {
			continue
		}
		for _, q := range added[logs.of(p.previous)] {
			if vanished && v.isInPlaceOf(q, p, logs) || backedUp && sharesRecords(p.listed, q.listed) {
				v.Notify(notice.New(notice.RecordsMissed, q.Path,
					doubtf("%s: the file seems to be an edited or restored form of one that was read, so records may be repeated", q.Path)))
			}
		}
	}
}

// isInPlaceOf reports whether the new file of q stands where the finished file of p has vanished, although no rotation
// would have put it there.
func (v *survey) isInPlaceOf(q, p *Place, logs *families) bool {
	sameName := pathKey(p) == pathKey(q)
	if sameName && Dated(filepath.Base(p.Path)) != "" {
		return true // No program uses a date again.
	}
	if p.IsRotated() && q.RotatedFrom == p.RotatedFrom && (sameName || rotationCount(q) > rotationCount(p)) {
		// A rotation adds files only in front of those that were read.
		return slices.ContainsFunc(v.old, func(o *Place) bool {
			if o.listed == nil || o.Kind != Lines || o.LogName() != q.RotatedFrom || filepath.Dir(o.Path) != filepath.Dir(q.Path) {
				return false
			}
			inFront := !o.IsRotated() || rotationCount(o) >= 0 && rotationCount(o) < rotationCount(q)
			// A file that a transfer delivers late is older than o. And if o had only a header, it may itself have become q.
			return inFront && q.Modified > o.previousTime && o.fit(q.listed) != Fits
		})
	}
	// A program may reuse a few names in turn, but then only a header, which other files have too, stays the same.
	isHeader := slices.ContainsFunc(v.old, func(o *Place) bool { return o != p && o.Kind != Copy && o.First == p.First })
	return sameName && (q.First == p.First && !isHeader || v.isOutOfTurn(q, p, logs))
}

// isOutOfTurn reports whether the file of q has taken the name of a weekday or a month from that of p before a program
// would use it again: too few days have passed, and an older file of the family is still unchanged.
func (v *survey) isOutOfTurn(q, p *Place, logs *families) bool {
	const mostOfWeek = 5 * 24 * time.Hour
	// A transfer that does not keep times gives its files about the same one, in any order.
	const longestTransfer = time.Hour
	return p.hasDayName() && time.Duration(q.Modified-p.Modified) < mostOfWeek && slices.ContainsFunc(v.old, func(o *Place) bool {
		return o.listed != nil && time.Duration(p.Modified-o.Modified) > longestTransfer && logs.of(o.Path) == logs.of(p.Path)
	})
}

// rotationCount returns the number in the name of a rotated file, such as 2 for app.log.2. It is -1 for other files.
func rotationCount(p *Place) int {
	s, _ := parseName(p.LogName(), filepath.Base(p.Path))
	return s.number()
}

// hasBackupName reports whether the file of p, which was just renamed, has got a suffix that the log's rotation does not
// seem to give: a word, or a date in a form that no other file has.
func (v *survey) hasBackupName(p *Place) bool {
	old, name := filepath.Base(p.previous), filepath.Base(p.Path)
	if p.Kind != Lines || p.Compressed() || !slices.Contains(originalNames(name), old) {
		return false
	}
	own, rotated := parseName(old, name)
	return !rotated || own.number() < 0 && !slices.ContainsFunc(v.old, func(o *Place) bool {
		other, rotated := parseName(old, filepath.Base(o.previous))
		return rotated && other.series == own.series
	})
}

// sharesRecords reports whether s seems to be o after an edit.
func sharesRecords(o, s *Sibling) bool {
	if len(sharedLines(o, s)) > 0 {
		return isVersion(o, s)
	}
	// An edit may have changed the first line, or all. The signs of that are weak, so they count only beside an editor's suffix.
	began := o.firstTime()
	return isBackupName(o.name()) && (agreeAfter(o, s, 0) || !began.IsZero() && began.Equal(s.firstTime()))
}
