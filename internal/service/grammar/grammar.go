// Package grammar parses the arguments that the command line and the HTTP API share,
// so that both accept the same text.
package grammar

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Zone parses "local", the name of a time zone, or an offset from UTC. It never returns [time.Local] itself, which stands
// for a zone that nobody has named.
func Zone(text string) (*time.Location, error) {
	if strings.EqualFold(text, "local") {
		_ = time.Local.String() // This loads the zone, which must happen before it is copied.
		return new(*time.Local), nil
	}
	if named, err := time.LoadLocation(text); err == nil && text != "" {
		return named, nil
	}
	if t, err := time.Parse("Z07:00", text); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(text, offset), nil
	}
	return nil, fmt.Errorf("%q is not a time zone; use UTC, local, a name such as Europe/Berlin or an offset such as +02:00", text)
}

// GroupOffset converts a position that was parsed from text for package group. times
// supplies the settings of a search by time.
func GroupOffset(r query.Range, text string, times reader.TimeRange) (group.To, error) {
	if !r.Single {
		return group.To{}, fmt.Errorf("%s is a range; specify a single offset", text)
	}
	return GroupBound(r.From, times), nil
}

// GroupBound converts one end of a range for package group. times supplies the settings of a search by time.
func GroupBound(b query.Bound, times reader.TimeRange) group.To {
	switch b.Kind {
	case query.AtEnd:
		return group.ToEnd()
	case query.AtOffset:
		return group.ToOffset(b.N)
	case query.BeforeEnd:
		return group.ToLast(b.N)
	case query.AtTime:
		times.Since = b.Time
		return group.ToSince(times)
	}
	return group.ToStart()
}

// Field parses the name or path of exactly one field.
func Field(text string) (string, error) {
	fields, err := recordfmt.SplitFields(text)
	if len(fields) != 1 {
		return "", cmp.Or(err, errors.New("expected one field, such as trace_id"))
	}
	return fields[0], nil
}
