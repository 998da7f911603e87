package jsonl

import "time"

// Origin is the name and time of a record's source. They come from outside the record: from text before it on its line,
// from a wrapper such as Docker's, or from its file.
type Origin struct {
	Name string    // the pod, service or file, which filters read as source()
	Time time.Time // in UTC; zero if there is none
}

// TimeOf is like [Time], but gives the origin's time to a record that has none, and applies [Origin.Rezone] to any other.
// o may be nil.
func (o *Origin) TimeOf(rec []byte, field TimeField) (time.Time, bool) {
	t, ok, _ := o.ReadTime(rec, field)
	return t, ok
}

// ReadTime is like [Origin.TimeOf]. rivaled reports that another field could hold the record's time and disagrees with
// t. [ExplainRival] describes that conflict.
func (o *Origin) ReadTime(rec []byte, field TimeField) (t time.Time, ok, rivaled bool) {
	t, raw, rival := findTime(rec, field)
	if o.Replaces(rec, field, t, raw != nil) {
		return o.Time, true, false
	}
	return o.Rezone(t, raw, field), raw != nil, rival != nil
}

// Rezone takes the results of [FindTime] for field. It returns t, unless raw has no zone and the origin's time shows that it
// is in UTC, as it is in most containers. The zone of FIELD@ZONE is never replaced. o may be nil.
func (o *Origin) Rezone(t time.Time, raw []byte, field TimeField) time.Time {
	if o == nil || o.Time.IsZero() || len(raw) <= len(`"2006-01-02"`) {
		return t
	}
	z := defaultZone(field)
	if z.loc == time.UTC || field.HasOwnZone() {
		return t
	}
	wall, _ := fieldTime(nil, raw, field.Layout(), time.UTC)
	if lacksZone(wall, raw, field) && o.showsUTC(wall, z) {
		return t.Add(wall.Sub(z.instant(wall)))
	}
	return t
}

// ValueTime is like [DefaultZone.ValueTime] for the value raw of rec, but reads it in UTC if the origin's time shows that
// rec is written in UTC. The record's own time decides that if it has no zone, because another value may be far from
// the moment of writing. Otherwise raw itself decides. z may be nil.
func (o *Origin) ValueTime(raw, rec []byte, z *DefaultZone) (time.Time, bool) {
	if o.Time.IsZero() || z.IsUTC() || len(raw) <= len(`"2006-01-02"`) {
		return z.ValueTime(raw)
	}
	wall, ok := ValueTime(raw)
	if !ok || !lacksZone(wall, raw, TimeField{}) {
		return wall, ok
	}
	written, own := FindTime(rec, DetectedInUTC)
	if len(own) <= len(`"2006-01-02"`) || !lacksZone(written, own, TimeField{}) {
		written = wall
	}
	if o.showsUTC(written, z) {
		return wall, true
	}
	return z.instant(wall), true
}

// showsUTC reports whether wall, a time without a zone that was read as UTC, fits the origin's time better than in z.
func (o *Origin) showsUTC(wall time.Time, z *DefaultZone) bool {
	// The origin's time is taken after the record is written, and much later if the application buffers its output.
	delay := o.Time.Sub(wall)
	return delay > -timeTolerance && delay < wall.Sub(z.instant(wall)).Abs()/2
}

// Replaces reports whether the origin's time should be used for rec, instead of the results t and ok that [Time]
// returned for it. That is the case if rec has no time, or only an implausible number under the key time, which is
// probably a duration. Such a number under ts is kept, because it is the logger's own clock. A field that the user
// named is never replaced.
func (o *Origin) Replaces(rec []byte, field TimeField, t time.Time, ok bool) bool {
	if o == nil || o.Time.IsZero() || !DetectsTime(field) || ok && Plausible(t) {
		return false
	}
	value, _ := Field(rec, "time")
	_, isNumber := parseUnix(unquote(value))
	return !ok || isNumber
}

// Origins returns the origin of the record at a byte position, or nil if it has none. It must be
// safe for concurrent use.
type Origins func(position int64) (*Origin, error)

// ReadTime is like [Origin.ReadTime] for the record at position. find may be nil.
func (find Origins) ReadTime(rec []byte, field TimeField, position int64) (t time.Time, ok, rivaled bool, err error) {
	var o *Origin
	if find != nil {
		o, err = find(position)
	}
	t, ok, rivaled = o.ReadTime(rec, field)
	return t, ok, rivaled, err
}

// LoggedTime is like [Time], but accepts only a timestamp that a logger wrote. A field such as created_at or
// expire_time may not be the time of the event, so a caller should prefer the time that came with the record's
// protocol. A timestamp without a zone is read as UTC, so that what is stored does not depend on the machine.
func LoggedTime(object []byte) (time.Time, bool) {
	t, _, certain := loggedTime(object)
	return t, certain
}

// loggedTime is [LoggedTime], and also returns the raw value.
func loggedTime(object []byte) (t time.Time, raw []byte, certain bool) {
	if len(object) == 0 {
		return time.Time{}, nil, false
	}
	if t, raw := leadingTime(object, new(lastDate)); raw != nil {
		return t, raw, true
	}
	d := timeDetector{record: object}
	if !d.walk(object, timeFields()) || d.known.raw == nil {
		return time.Time{}, nil, false
	}
	certain = d.known.role == timeRole
	if d.contested || !certain {
		certain = d.settle() || certain
	}
	t, raw = refineTime(object, &d.known)
	return t, raw, certain
}
