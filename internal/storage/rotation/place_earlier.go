package rotation

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/position"
)

// Earlier is the cursor of one log, which [Places] replace once their reader selects several. Releases up to 0.8.0 also
// wrote it for wildcards. It has one position, and counts every file before that as read.
type Earlier struct {
	Log   string // the name of the current file, of a dated log or of a family; empty for a partition or topic
	Place Place  // has the Cursor, or the Position, Offset and Last

	dir     string // the directory of the log; valid if related is set
	related bool   // a selected file belongs to the family of Log
	own     *Place // the place in the file of the position; nil if that was empty
}

// places returns the places that e shows.
func (e *Earlier) places(entries []Entry) (places []*Place) {
	e.own = new(e.Place)
	if e.Log == "" {
		return []*Place{e.own}
	}
	i := slices.IndexFunc(entries, func(entry Entry) bool { return Family(filepath.Base(entry.Path)) == Family(e.Log) })
	e.related = i >= 0
	if e.related {
		e.dir, _ = filepath.Split(entries[i].Path)
	}
	for _, p := range []*Place{e.own, {Position: Position{Fingerprint: e.Place.Left.Fingerprint, Byte: e.Place.Left.Size}, Finished: true}} {
		p.Path, p.Unread = e.dir+cmp.Or(p.Name, e.Log), p == e.own
		p.Name, p.Before, p.Left = "", priorFiles{}, Left{}
		if p.Check == overwritten {
			p.Check = ""
		}
		if p != e.own && e.Place.Name == "" {
			p.Name = e.Log
		}
		if p.Head != "" && !p.Empty {
			places = append(places, p)
		}
	}
	return places
}

// check fails if e, which may be nil, belongs to none of the selected logs.
func (e *Earlier) check(v *survey) error {
	switch {
	case e == nil, e.related, v.placeOf[v.fileOf[e.own]] != nil:
		return nil
	case e.Log == "":
		return fmt.Errorf("%w: it was saved in a partition or topic that is not among these logs", position.ErrDiverged)
	}
	return fmt.Errorf("%w: it was saved in %q", position.ErrDiverged, e.Log)
}

// skipPassed skips the new places of the files before the position of e, which may be nil, and says how many there are.
// It returns the places that e has decided about.
func (e *Earlier) skipPassed(v *survey, places []*Place) (decided map[*Place]bool) {
	if e == nil || !e.related {
		return nil
	}
	p, own := e.Place.Position, e.own.listed
	if own != nil && Family(own.name()) == Family(e.Log) {
		e.dir, _ = filepath.Split(own.Path)
	}
	// Names ordered the files of a rotated or dated log. Contents ordered those of a family, and the cursor then has a name.
	log, byNames := e.Log, p.Name == "" || isDated(e.Log) && Holds(p.Name, e.Log)
	if dated := Dated(log); dated != "" && p.Name == "" {
		log, p = dated, p.InDated(log)
	}
	later := map[string]bool{log: true}
	if byNames {
		files, _, err := Remaining(v.FS, e.dir+log, p.Fingerprint)
		byNames = err == nil
		for _, s := range files {
			later[plainName(s.name())] = true
		}
	}
	decided = map[*Place]bool{}
	var passed int
	var changed []string
	for _, place := range places {
		s := place.listed
		if !place.isNew || !place.Unread || place.IsPartition() || familyOf(s.Path) != e.dir+Family(e.Log) {
			continue
		}
		decided[place] = true
		// If no file preceded that of the cursor, one that was written since cannot have been read.
		unread := e.Place.Before.Modified == 0 && max(s.created, s.modified()) > p.Modified && !s.Compressed && !Holds(s.name(), e.Log)
		if !byNames || s.name() != log && !Holds(s.name(), log) {
			unread = unread || p.precedes(own, s)
		} else {
			unread = unread || later[plainName(s.name())] || !isDated(log) && own != nil && own.name() == log && own.overtakenBy(s)
		}
		if unread {
			continue
		}
		place.Skip()
		place.Finished = true
		if !v.implied[s] {
			passed++
		}
		if p.Name != "" && s.modified() > p.Before.Modified && !s.Compressed {
			changed = append(changed, s.name())
		}
	}
	if changed != nil {
		v.Notify(notice.Newf(notice.RecordsMissed, e.dir+log, "%s changed or arrived after reading had reached %s; any records that were added there were missed", strings.Join(changed, ", "), p.Name))
	}
	if passed > 0 {
		v.Notify(notice.Newf(notice.FileRotated, e.dir+log, "the cursor now has a place in each file; %s before its earlier position counted as read", human.Count(passed, "file")))
	}
	return decided
}

// precedes reports whether a reader that had stopped at p, in a file of a family, would have gone on to s. own is the
// file of p, or nil if that is gone or was empty.
func (p Position) precedes(own, s *Sibling) bool {
	if own == nil {
		return s.modified() >= p.Modified && s.modified() > p.Before.Modified
	}
	if !own.untimed() && !s.untimed() && !own.began.Equal(s.began) {
		return own.began.Before(s.began)
	}
	if own.Compressed != s.Compressed {
		// A file that was written and compressed after the reader stopped can only follow a file that is compressed too.
		return own.Compressed
	}
	return cmp.Or(cmp.Compare(own.born(), s.born()), cmp.Compare(own.modified(), s.modified()), CompareNames(own.Path, s.Path)) < 0
}
