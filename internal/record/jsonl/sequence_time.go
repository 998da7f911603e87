package jsonl

import "time"

// timePlan caches which top-level member (key and value) can hold a record's timestamp. It applies to all records that
// have the same keys.
type timePlan struct {
	member  int     // the member's index; -1 if there is none, or if the values must decide between several
	parents []uint8 // the indexes of the members that may contain nested times
	date    lastDate
}

func planTime(rec []byte, s *Structure) timePlan {
	p := timePlan{member: -1}
	for i := range s.Len() {
		switch f := timeFields().child(s.Key(rec, i)); {
		case f == nil, f.role == fallbackTimeRole && !f.mayBeOwn():
		case f.role == parentRole:
			p.parents = append(p.parents, uint8(i))
		case p.member >= 0, f.role != timeRole, f.key == "timestampSeconds": // timestampSeconds needs timestampNanos too
			return timePlan{member: -1}
		default:
			p.member = i
		}
	}
	return p
}

// TimeMember returns the index of the only member that can hold the detected time of rec, or -1. If that member's value
// is in RFC 3339 and is not the zero time, it is the record's time, and no other field disagrees with it.
func (q *Sequence) TimeMember(rec []byte, s *Structure) int {
	if q == nil {
		return -1
	}
	for _, i := range q.time.parents {
		if isContainer(rec[s.members[i][2]]) {
			return -1
		}
	}
	return q.time.member
}

// FindTime is like the function [FindTime]. rivaled reports that another field could hold the record's time and
// disagrees with t.
func (q *Sequence) FindTime(rec []byte, s *Structure, field TimeField) (t time.Time, raw []byte, rivaled bool) {
	if i := q.TimeMember(rec, s); i >= 0 && IsDefaultField(field) {
		raw = s.Raw(rec, i)
		if t, ok := q.time.date.parseRFC3339(unquote(raw)); ok && !t.IsZero() {
			return t, raw, false
		}
		if t, kind := fieldTime(s.Key(rec, i), raw, "", time.UTC); kind == timestamp {
			return inDefaultZone(t, raw, field), raw, false
		}
	}
	t, raw, rival := findTime(rec, field)
	return t, raw, rival != nil
}
