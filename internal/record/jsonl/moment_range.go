package jsonl

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrNoRange means that a text is not two times with a colon between them.
var ErrNoRange = errors.New("not a range of times")

// SplitMoments divides T1:T2 or T1:@T2 into two texts, each of which is empty or valid for [ParseMoment]. Times contain
// colons, so the separator is a colon that has a time, or nothing, on each side. T1:end is the same as T1:. If there is no
// such colon, the error says which side is ambiguous, or else is [ErrNoRange]. If several colons give a range that does
// not end before it starts, the error lists two.
func SplitMoments(text string, now time.Time) (from, to string, err error) {
	parse := func(side string) (time.Time, error) {
		if side == "" {
			return time.Time{}, nil
		}
		t, err := ParseMoment(side, now)
		// One or two digits are part of a time of day, not seconds since 1970.
		if len(side) <= 2 || err != nil && !errors.As(err, new(guessError)) {
			return t, ErrNoRange
		}
		return t, err
	}
	if strings.HasSuffix(text, ":end") {
		text = strings.TrimSuffix(text, "end")
	}
	err = ErrNoRange
	foundOrdered := false
	for i := strings.LastIndexByte(text, ':'); i >= 0 && text != ":"; i = strings.LastIndexByte(text[:i], ':') {
		left, right := text[:i], text[i+1:]
		if right != "@" {
			right = strings.TrimPrefix(right, "@")
		}
		start, leftErr := parse(left)
		end, rightErr := parse(right)
		ordered := right == "" || !end.Before(start)
		switch {
		case leftErr == ErrNoRange || rightErr == ErrNoRange:
		case leftErr != nil || rightErr != nil:
			if err == ErrNoRange {
				err = cmp.Or(leftErr, rightErr)
			}
		case ordered && foundOrdered:
			return "", "", fmt.Errorf("the range has two readings; write @%s:@%s or @%s:@%s", left, right, from, to)
		case ordered || err != nil:
			from, to, err = left, right, nil
			foundOrdered = ordered
		}
	}
	return from, to, err
}

// EndsError means that two valid times do not make a range. That can depend on the zone in which they are read.
type EndsError struct{ Reason string }

func (e *EndsError) Error() string { return e.Reason }

// CheckEnds returns an [*EndsError] if the range between two texts is probably not the one that was meant. Either both are
// the same date, so that the range is empty, or the end is a time of today although the start names another date.
// It returns nil if either text is not valid for [ParseMoment].
func CheckEnds(from, to string, now time.Time) error {
	start, fromErr := ParseMoment(from, now)
	end, toErr := ParseMoment(to, now)
	if fromErr != nil || toErr != nil {
		return nil
	}
	start = start.In(now.Location())
	date, today := start.Format(time.DateOnly), now.Format(time.DateOnly)
	switch {
	case start.Equal(end) && isDate(from) && isDate(to):
		next := time.Date(start.Year(), start.Month(), start.Day()+1, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
		return &EndsError{fmt.Sprintf("the range is empty, because both ends mean the start of %s; for that whole day, end it at %s", date, next)}
	case date != today && IsTimeOfDay(to) && namesDate(from):
		return &EndsError{fmt.Sprintf("the range starts on %s, but its end %s has no date; write '%[1]s %[2]s', or '%[3]s %[2]s' for today", date, to, today)}
	}
	return nil
}

// isDate reports whether text, which is valid for [ParseMoment], is a date without a time of day.
func isDate(text string) bool {
	_, named := namedDays[text]
	_, basic := parseBasic([]byte(text), time.UTC)
	c := clock{text: plainSpaces([]byte(text))}
	_, dated := c.date()
	return named || basic && len(text) == len("20060102") || dated && c.end() && !strings.Contains(text, ":")
}

// namesDate reports whether text, which is valid for [ParseMoment], has a date. An age or a Unix time has none.
func namesDate(text string) bool {
	_, named := namedDays[text]
	_, basic := parseBasic([]byte(text), time.UTC)
	_, dated := (&clock{text: plainSpaces([]byte(text))}).date()
	return named || basic || dated
}
