package jsonl

import "time"

// Origin is what the prefix, envelope or file around a record says about it.
type Origin struct {
	Name string    // the pod, service or file; the value of source()
	Time time.Time // in UTC; zero if there is none
}

// TimeOf is like [Time], but gives the origin's time to a record that has none. A field
// that the user named has no substitute.
func (o *Origin) TimeOf(rec []byte, field string) (time.Time, bool) {
	t, ok := Time(rec, field)
	if ok || !DetectsTime(field) || o.Time.IsZero() {
		return t, ok
	}
	return o.Time, true
}
