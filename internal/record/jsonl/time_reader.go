package jsonl

import "time"

// TimeReader reads the times of consecutive records independently of the reader's zone, so that they can be stored. It is
// faster than [Time], because neighbors usually share their keys and their date. It is not safe for concurrent use.
type TimeReader struct {
	field     TimeField // the time field, with UTC as its default zone
	detects   bool      // field has neither a name nor a layout
	late      bool      // the previous record had its time after the members in which leadingTime looks
	date      lastDate
	structure Structure
	keys      Sequences
}

// NewTimeReader returns a reader of the times in field. It ignores the zone of [WithZone].
func NewTimeReader(field TimeField) *TimeReader {
	return &TimeReader{field: WithZone(field, time.UTC), detects: IsDefaultField(field)}
}

// Field returns the field for which [Time] gives the same times as r.
func (r *TimeReader) Field() TimeField { return r.field }

// Read is like [Origin.ReadTime] without an origin. local reports that the time has no zone. It is then read as UTC,
// unless the field has the form FIELD@ZONE.
func (r *TimeReader) Read(rec []byte) (t time.Time, ok, rivaled, local bool) {
	var keys *Sequence
	if n := len(rec); r.detects && n > 1 && rec[n-1] == '}' {
		if !r.late {
			if t, raw := leadingTime(rec, &r.date); raw != nil {
				return t, true, false, false
			}
		}
		r.structure.Scan(rec)
		keys = r.keys.Find(rec, &r.structure)
	}
	i := keys.TimeMember(rec, &r.structure)
	r.late = i > 1
	if i >= 0 {
		text := unquote(r.structure.Raw(rec, i))
		if t, ok := r.date.parseWall(text); ok && !t.IsZero() {
			return t, true, false, true
		}
		if t, ok := r.date.parseRFC3339(text); ok && !t.IsZero() {
			return t, true, false, false
		}
	}
	t, raw, rivaled := keys.FindTime(rec, &r.structure, r.field)
	return t, raw != nil, rivaled, lacksZone(t, raw, r.field)
}
