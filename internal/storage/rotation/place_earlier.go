package rotation

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// Earlier is the cursor of one log, which [Places] replace once their reader selects several. Releases up to 0.8.0 also
// wrote it for wildcards. It has one position, and counts every file before that as read.
type Earlier struct {
	Cursor string // the cursor of a partition or topic; the other exported fields are then zero

	Log      string // the name of the current file, of a dated log or of a family
	Position Position
	Offset   uint64 // as in a Place
	Last     string // as in a Place

	dir     string // the directory of the log; valid if related is set
	related bool   // a selected file belongs to the family of Log
	own     *Place // the place in the file of the position
}

// places returns the places that e shows: that of its position, and that of the rotated file which it had left.
func (e *Earlier) places(entries []Entry) (places []*Place) {
	if e.Log == "" {
		e.own = &Place{Kind: Partition, Cursor: e.Cursor}
		return []*Place{e.own}
	}
	i := slices.IndexFunc(entries, func(entry Entry) bool { return Family(filepath.Base(entry.Path)) == Family(e.Log) })
	e.related = i >= 0
	if e.related {
		e.dir, _ = filepath.Split(entries[i].Path)
	}
	e.own = &Place{Position: e.Position, Offset: e.Offset, Last: e.Last, Unread: true}
	left := &Place{Position: Position{Fingerprint: e.Position.Left.Fingerprint, Byte: e.Position.Left.Size}, Finished: true}
	if e.Position.Name == "" {
		left.RotatedFrom = e.Log
	}
	for _, p := range []*Place{e.own, left} {
		p.Path = e.dir + cmp.Or(p.Name, e.Log)
		p.Name, p.Before, p.Left = "", priorFiles{}, Left{}
		if p.Check == overwritten {
			p.Check = ""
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
	if own := e.own.listed; own != nil && Family(own.name()) == Family(e.Log) {
		e.dir, _ = filepath.Split(own.Path)
	}
	log, p := e.Log, e.Position
	if dated := Dated(log); dated != "" && p.Name == "" {
		log, p = dated, p.InDated(log)
	}
	isAhead := e.ahead(v.FS, log, p)
	decided = map[*Place]bool{}
	var passed int
	var changed []string
	for _, place := range places {
		s := place.listed
		dir, name := filepath.Split(s.Path)
		if !place.isNew || !place.Unread || place.Kind == Partition || dir != e.dir || Family(name) != Family(e.Log) {
			continue
		}
		decided[place] = true
		if isAhead(s) {
			continue
		}
		place.Skip()
		place.Finished = true
		if !v.implied[s] {
			passed++
		}
		if writtenSincePassed := p.Name != "" && s.modified() > p.Before.Modified && !s.Compressed; writtenSincePassed {
			changed = append(changed, name)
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

// ahead returns a test of whether a reader with the cursor e had yet to come to a file. log is the name of the rotated or
// dated log of e, and p is the position in that log.
func (e *Earlier) ahead(fsys vfs.FS, log string, p Position) func(*Sibling) bool {
	// That reader went through a rotated or dated log in the order of the names. In any other family it ordered the files
	// by their contents, and its position then has the name of its file.
	byNames := e.Position.Name == "" || isDated(e.Log) && Holds(e.Position.Name, e.Log)
	remaining := map[string]bool{log: true}
	if byNames {
		files, _, err := Remaining(fsys, e.dir+log, p.Fingerprint)
		byNames = err == nil
		for _, s := range files {
			remaining[plainName(s.name())] = true
		}
	}
	own, beganInFirstFile := e.own.listed, e.Position.Before.Modified == 0
	return func(s *Sibling) bool {
		writtenSince := max(s.created, s.modified()) > p.Modified && !s.Compressed
		inLog := s.name() == log || Holds(s.name(), log)
		switch {
		case beganInFirstFile && writtenSince && !Holds(s.name(), e.Log):
			return true
		case !byNames || !inLog:
			return p.precedes(own, s)
		case remaining[plainName(s.name())]:
			return true
		}
		// Some programs go on from app.log to app.log.1, although that looks like the name of an older file.
		return !isDated(log) && own != nil && own.name() == log && own.overtakenBy(s)
	}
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
		// Programs compress their older files first. Of a compressed and a plain file, the plain one is therefore the later.
		return own.Compressed
	}
	return cmp.Or(cmp.Compare(own.born(), s.born()), cmp.Compare(own.modified(), s.modified()), CompareNames(own.Path, s.Path)) < 0
}
