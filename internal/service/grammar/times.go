package grammar

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/query"
)

// Time parses a TIME, with or without the @ of the offset syntax. A duration without
// a sign means that long before now, as in kubectl and docker. One with a plus sign is refused, because it could mean earlier or later.
func Time(text string, now time.Time) (time.Time, error) {
	if age, err := human.ParseAge(text); err == nil && age > 0 {
		if unsigned, plus := strings.CutPrefix(text, "+"); plus {
			return time.Time{}, fmt.Errorf("%q can mean an earlier or a later time; for %s ago, write -%[2]s; a later time needs a date or a time of day", text, unsigned)
		}
		return now.Add(-age), nil
	}
	return jsonl.ParseMoment(strings.TrimPrefix(text, "@"), now)
}

// interval is the two times of a range as they were written, without @. An open end is empty.
type interval struct{ from, to string }

// intervals returns since and until, and then the times of each range that has any. since and until also complete
// the open ends of the ranges.
func intervals(now time.Time, since, until string, ranges []string) []interval {
	flags := interval{strings.TrimPrefix(since, "@"), strings.TrimPrefix(until, "@")}
	all := []interval{flags}
	for _, text := range ranges {
		r, err := query.ParseRange(text, now)
		if err != nil || r.From.Kind != query.AtTime && r.To.Kind != query.AtTime {
			continue
		}
		_, times, _ := strings.Cut(text, "@")
		from, to := strings.TrimPrefix(times, "@"), "" // After a partition, the times have an @ of their own.
		if !r.Single {
			from, to, _ = jsonl.SplitMoments(from, now)
		}
		all = append(all, interval{cmp.Or(from, flags.from), cmp.Or(to, flags.to)})
	}
	return all
}

// CheckEnds applies [jsonl.CheckEnds] to the times since and until, and to the ranges whose open ends they complete. Texts
// that are empty, invalid or have no times are ignored.
func CheckEnds(now time.Time, since, until string, ranges ...string) error {
	for _, i := range intervals(now, since, until, ranges) {
		if err := jsonl.CheckEnds(i.from, i.to, now); err != nil {
			return err
		}
	}
	return nil
}

// TimeTexts returns each time among the arguments, which are as for [CheckEnds], as it was written. Some may be empty or repeated.
func TimeTexts(now time.Time, since, until string, ranges ...string) (texts []string) {
	for _, i := range intervals(now, since, until, ranges) {
		texts = append(texts, i.from, i.to)
	}
	return texts
}

// Ambiguous is a TIME argument that may have been meant differently: a small number or a time of day.
// The times of the log decide; see [Ambiguous.Remark].
type Ambiguous struct {
	text  string
	read  time.Time // the meaning that it has, in the user's zone
	isEnd bool      // it is the end of a range

	// AsOffset is advice for a user who meant a small number as an offset. %[1]s stands for the number.
	AsOffset string
}

// firstLikelyYear is the first year of an ordinary timestamp. A Unix time before it has at most nine digits.
const firstLikelyYear = 1990

// AmbiguousTimes returns the ambiguous times among the arguments, which are as for [CheckEnds].
func AmbiguousTimes(now time.Time, since, until string, ranges ...string) (found []Ambiguous) {
	for n, i := range intervals(now, since, until, ranges) {
		asOffset := "for offset %[1]s, leave out the @"
		if n == 0 {
			asOffset = "for an age, add a unit, as in %[1]sm; for an offset, use -o %[1]s"
		}
		var start time.Time
		for side, text := range []string{i.from, i.to} {
			read, err := Time(text, now)
			if err != nil {
				continue // The end is open.
			}
			a := Ambiguous{text: text, read: read.In(now.Location()), isEnd: side == 1, AsOffset: asOffset}
			// The start of a range shows which day its end is meant on, as in --since -3d --until 17:00.
			if a.isSmallNumber() || jsonl.IsTimeOfDay(text) && start.IsZero() {
				found = append(found, a)
			}
			start = a.read
		}
	}
	return found
}

// isSmallNumber excludes 0, which is the start of the log both as a time and as an offset.
func (a Ambiguous) isSmallNumber() bool {
	return strings.Trim(a.text, "0123456789") == "" && a.read.Year() < firstLikelyYear && a.read.Unix() > 0
}

// Remark says how the argument was read and what to write instead, or returns "" if it probably was read as it was meant.
// times are timestamps from both ends of the logs, and are empty if those are unknown.
func (a Ambiguous) Remark(times []time.Time) string {
	zone := a.read.Location()
	format := func(t time.Time) string { return t.In(zone).Format(time.RFC3339) }
	date := func(t time.Time) string { return t.In(zone).Format(time.DateOnly) }
	var first, last time.Time
	span := ""
	if len(times) > 0 {
		first, last = slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare)
		span = fmt.Sprintf(", and the log runs from %s to %s", format(first), format(last))
	}

	var meaning, advice string
	switch {
	case a.isSmallNumber():
		if span != "" && first.Year() < firstLikelyYear { // The log's own clock counts from 0.
			return ""
		}
		meaning, advice = "a Unix time", fmt.Sprintf(a.AsOffset, a.text)
	case span == "", !a.read.Before(first) && !a.read.After(last):
		return ""
	case !a.isEnd && a.read.Before(first) && date(first) == date(a.read), a.isEnd && a.read.After(last) && date(last) == date(a.read):
		return "" // The range has all records of the day, as with --since 00:00.
	default:
		day := last.In(zone)
		if onLast, err := Time(a.text, day); err == nil && onLast.After(last) && !onLast.AddDate(0, 0, -1).Before(first) {
			day = day.AddDate(0, 0, -1)
		}
		meaning, advice = "today", "give each time its date, as in "+human.ShellQuote(date(day)+" "+a.text)
		if date(day) == date(a.read) {
			advice = "if the time is meant in another zone, give that with --zone"
		}
	}
	return fmt.Sprintf("%s was read as %s (%s)%s; %s", a.text, meaning, format(a.read), span, advice)
}
