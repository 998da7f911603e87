package timesearch

import "example.com/jlq/internal/base/notice"

// The first part of a log that foundNearEnd tries has this many records, or bytes in a search by position.
const nearEndRecords, nearEndBytes = 256, 64 << 10

// foundNearEnd looks for the last Notes.Last records of the range in ever larger parts at the end of the log. If one has
// enough, it sets s.found to the spans in that part. That is exact in any order, because an earlier record cannot be among
// the last. It gives up at any error, damage or doubt, which the survey of the whole log then reports.
func (s *Search) foundNearEnd() bool {
	// With an open start, the lines before the first timestamp of a part would count as in the range.
	if s.Notes.Last == 0 || s.Since.IsZero() || s.Scan || s.Damaged || s.Notes.Zones != nil {
		return false
	}
	const growth = 8 // All parts together are at most a seventh of the log.
	size := uint64(nearEndRecords)
	if s.File != nil {
		size = nearEndBytes
	}
	for ; size <= (s.End-s.Start)/growth; size *= growth {
		part, notes, noticed := *s, *s.Notes, false
		part.Notes, part.Scan = &notes, true
		part.Notify = func(*notice.Notice) { noticed = true }
		var err error
		part.Start, err = s.align(s.End-size, s.End)
		if err != nil {
			return false
		}
		if part.Start == s.End {
			continue // The part lies within one long line.
		}
		if part.survey(false) != nil || noticed || notes.Doubt.Matters {
			return false
		}
		missing := notes.Last
		for i := 0; i < len(part.found) && missing > 0 && err == nil; i++ {
			err = part.walk(part.found[i].From, part.found[i].To, false, func(p probe) bool {
				if p.timed {
					missing--
				}
				return missing > 0
			})
		}
		if err != nil {
			return false
		}
		if missing == 0 {
			s.found = part.found
			return true
		}
	}
	return false
}
