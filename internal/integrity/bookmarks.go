package integrity

import (
	"math"
	"slices"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/position"
)

// Bookmark is a saved position, such as that of a consumer group. Its last record is the one before that position. If
// a repair changes or moves that record, it says where reading must continue so that no record is skipped.
type Bookmark struct {
	Saved position.Position

	// Repair sets these.
	Next   uint64 // the offset at which to continue, if Reason is set
	Check  string // the check of the record before Next; "" unless the last record was found there
	Reason string // why the position must be saved again; "" if it stays valid
}

// placeBookmarks finds the new places of the bookmarks whose last record lies in a changed part of the segment. count
// is the number of offsets of a sealed segment, and otherwise 0.
func (p *planner) placeBookmarks(bookmarks []*Bookmark, count uint64) {
	if !p.matched && p.renumbers() {
		p.doubts = []doubt{{span: span{int64(p.renumbering.from), math.MaxInt64}}}
	}
	changed, _ := p.sums.Changed.Ranges(func(checksum.Block) bool { return true })
	var edited []span
	for _, r := range p.regions {
		edited = append(edited, r.old)
	}
	for _, b := range changed {
		edited = append(edited, span{int64(b.First), int64(b.Next)})
	}
	for _, d := range p.damages {
		edited = append(edited, span{int64(d.first), int64(d.first + d.slots)})
	}

	type search struct {
		*Bookmark
		doubt
		doubtful    bool
		last        int64 // the record that was consumed last
		first, most int64 // of the records that match the bookmark's check, the first, and the latest that is not after last; -1 for none
	}
	var searches []search
	for _, b := range bookmarks {
		if b.Saved.Offset <= p.Base || count > 0 && b.Saved.Offset > p.Base+count {
			continue
		}
		s := search{Bookmark: b, last: int64(b.Saved.Offset - p.Base - 1), first: -1, most: -1}
		s.doubt, s.doubtful = p.doubtAt(s.last)
		if i := slices.IndexFunc(edited, func(e span) bool { return e.from <= s.last && s.last < e.to }); i >= 0 && !s.doubtful && b.Saved.Check != "" {
			s.span = edited[i]
		}
		if s.len() > 0 {
			searches = append(searches, s)
		}
	}
	if len(searches) == 0 {
		return
	}
	record := int64(0)
	for data := range p.splicedRecords {
		check := ""
		for i := range searches {
			s := &searches[i]
			if record < s.from || record >= s.to || data == nil {
				continue
			}
			if check == "" {
				check = position.Check(data)
			}
			if check == s.Saved.Check && s.first < 0 {
				s.first = record
			}
			if check == s.Saved.Check && record <= s.last {
				s.most = record
			}
		}
		record++
	}

	for _, s := range searches {
		next, reason := s.last+1, "its last record was changed"
		switch {
		case s.doubtful && s.first >= 0 && !s.reordered:
			// If several records are equal, continuing after the first one skips none.
			if s.first == s.last {
				continue
			}
			next, reason, s.Check = s.first+1, "its last record has moved", s.Saved.Check
		case s.last >= int64(p.records) && !p.matched && !p.renumbers():
			continue // The log is truncated before the bookmark.
		case s.doubtful:
			next, reason = s.from, "the records around its offset may have moved, so it may get some again"
		case s.most == s.last:
			continue
		case s.first < 0 && !p.matched && slices.ContainsFunc(p.damages, func(d damage) bool { return int64(d.first) <= s.last && s.last < int64(d.first+d.slots) }):
			continue // Its last record is lost, but a blank line matches any check, so the bookmark stays valid.
		case s.most >= 0 && !p.matched:
			next, reason = s.most+1, "its last record seems to have moved"
		case s.first >= 0 && !p.matched:
			next, reason = s.last, "its last record seems to have changed places with a later one"
		}
		s.Next, s.Reason = p.Base+uint64(next), reason
	}
}
