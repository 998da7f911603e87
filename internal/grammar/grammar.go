// Package grammar parses the arguments that the command line and the HTTP API share,
// so that both accept the same text.
package grammar

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Time parses a TIME, with or without the @ of the offset syntax. A duration without
// a sign means that long before now, as in kubectl and docker.
func Time(text string, now time.Time) (time.Time, error) {
	if age, err := jsonl.ParseAge(text); err == nil && age > 0 {
		return now.Add(-age), nil
	}
	return jsonl.ParseMoment(strings.TrimPrefix(text, "@"), now)
}

// Zone parses "local", the name of a time zone, or an offset from UTC.
func Zone(text string) (*time.Location, error) {
	if strings.EqualFold(text, "local") {
		return time.Local, nil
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

// Where is a filter expression and a least level. Either can be zero.
type Where struct {
	Expr  string
	Level jsonl.Level
}

// Text returns one expression for both conditions.
func (w Where) Text() string {
	level := fmt.Sprintf("level() >= %q", w.Level)
	switch {
	case w.Level == 0:
		return w.Expr
	case w.Expr == "":
		return level
	}
	return "(" + w.Expr + ") && " + level
}

// Compile compiles both conditions. The position of a syntax error refers to Expr.
func (w Where) Compile(now time.Time) (*query.Filter, error) {
	compiled, err := query.CompileFilter(cmp.Or(w.Expr, w.Text()), now)
	if err == nil && w.Level != 0 {
		return query.CompileFilter(w.Text(), now)
	}
	return compiled, err
}

// GroupOffset converts a position that was parsed from text for package group. times
// supplies the settings of a search by time.
func GroupOffset(r query.Range, text string, times reader.TimeRange) (group.To, error) {
	if !r.Single {
		return group.To{}, fmt.Errorf("%s is a range; specify a single offset", text)
	}
	switch r.From.Kind {
	case query.AtEnd:
		return group.ToEnd(), nil
	case query.AtOffset:
		return group.ToOffset(r.From.N), nil
	case query.BeforeEnd:
		return group.ToLast(r.From.N), nil
	case query.AtTime:
		times.Since = r.From.Time
		return group.ToSince(times), nil
	}
	return group.ToStart(), nil
}
