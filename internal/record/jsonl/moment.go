package jsonl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
)

const momentHelp = "use RFC 3339 (2026-01-02T15:04:05Z), a date, a time of day (15:04), unix seconds, ms, µs or ns, a relative time (-3h, 3h ago), now, today or yesterday"

// namedDays has the distance of each day from today.
var namedDays = map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}

var shortUnits = map[string]string{"second": "s", "sec": "s", "minute": "m", "min": "m", "hour": "h", "hr": "h", "day": "d", "week": "w"}

// ParseMoment parses a time on a command line: any format of [Time], a time of day, a
// relative time (-3h, 2d ago, 1 week ago), now, or the midnight that starts today,
// yesterday or tomorrow. The default zone is that of now. It refuses a text that has two readings, such as 10.03.26
// or 02/03/2026, and a date without a year.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	switch {
	case text == "":
		return time.Time{}, errors.New("missing time after @; " + momentHelp)
	case text == "now":
		return now, nil
	case text[0] == '-':
		return parseAgo(text[1:], now)
	case strings.HasSuffix(text, " ago"):
		text = strings.TrimSuffix(text, " ago")
		number, unit, _ := strings.Cut(text, " ")
		if short, ok := shortUnits[strings.TrimSuffix(strings.TrimSpace(unit), "s")]; ok {
			text = number + short
		}
		return parseAgo(text, now)
	case isYear(text):
		return time.Time{}, refuseGuess("%q looks like a year; use %s-01-01, or %s.0 for the unix second", text, text, text)
	}
	if err := checkDotted(text); err != nil {
		return time.Time{}, err
	}
	year, month, day := now.Date()
	midnight := time.Date(year, month, day, 0, 0, 0, 0, time.UTC) // as a wall-clock time
	if days, ok := namedDays[text]; ok {
		return wallTime(midnight.AddDate(0, 0, days), now.Location()), nil
	}
	if t, ok := parseBasic([]byte(text), now.Location()); ok {
		return t, nil
	}
	if t, ok := parseUnix([]byte(text)); ok {
		if resemblesDate(text, t, now) || isShortDate(text, t) {
			return time.Time{}, refuseGuess("%q looks like an incomplete or invalid date; use a form such as 2026-01-02T15:04, or %s.0 for the unix time", text, text)
		}
		return t, nil
	}
	if t, ok := parseClockIn([]byte(text), now.Location()); ok {
		return t, nil
	}
	if since, ok := timeOfDay(text); ok {
		return wallTime(midnight.Add(since), now.Location()), nil
	}
	return time.Time{}, cmp.Or(explainGuess(text, now), fmt.Errorf("%q is not a time; %s", text, momentHelp))
}

// NeedsZone reports whether text is valid for [ParseMoment], and means another instant in another zone.
func NeedsZone(text string, now time.Time) bool {
	here, err := ParseMoment(text, now.UTC())
	there, _ := ParseMoment(text, now.In(someZone)) // It is valid in both zones or in none.
	return err == nil && !here.Equal(there)
}

// guessError refuses a text that is meant as a time, but could be read only by guessing.
type guessError struct{ error }

func refuseGuess(format string, args ...any) error { return guessError{fmt.Errorf(format, args...)} }

// unclearForms matches the start of 02/03/2026, the start of a numeric date without a year, and the end of 9.30pm.
var unclearForms = sync.OnceValue(func() (forms struct{ yearLast, noYear, dottedClock *regexp.Regexp }) {
	forms.yearLast = regexp.MustCompile(`^(\d\d?)[/-](\d\d?)[/-](\d{4}|\d\d)($|[ ,T:])`)
	forms.noYear = regexp.MustCompile(`^\d\d?([/-]\d\d?|\.\d\d?\.)($|[ ,T])`)
	forms.dottedClock = regexp.MustCompile(`(?i)(?:^|[ T])(\d\d?)\.([0-5]\d)( ?[ap]m)?$`)
	return forms
})

// explainGuess returns the reason why a text that resembles a date or a time of day cannot be read, or nil.
func explainGuess(text string, now time.Time) error {
	forms := unclearForms()
	if m := forms.yearLast.FindStringSubmatch(text); m != nil {
		if len(m[3]) == 2 {
			return refuseGuess("%q is ambiguous, because the order of day, month and year differs between countries; write a date as in 2026-01-31", text)
		}
		var dates []string
		for _, layout := range []string{"2 1 2006", "1 2 2006"} {
			if date, err := time.Parse(layout, strings.Join(m[1:4], " ")); err == nil {
				dates = append(dates, date.Format(time.DateOnly))
			}
		}
		if dates != nil {
			return refuseGuess("%q has an ambiguous form, because the order of day and month differs between countries; write %s", text, strings.Join(slices.Compact(dates), " or "))
		}
	}
	if forms.noYear.MatchString(text) || namesDayWithoutYear(text) {
		return refuseGuess("%q has no year; write a date as in %s", text, now.Format(time.DateOnly))
	}
	if m := forms.dottedClock.FindStringSubmatch(text); m != nil {
		return refuseGuess("%q has a dot in its time of day; write %s:%s%s", text, m[1], m[2], m[3])
	}
	return nil
}

// namesDayWithoutYear reports whether text is a date such as "Mar 2" or "Monday, 2nd March", with an optional time of day.
func namesDayWithoutYear(text string) bool {
	const gap = " ,./-"
	c := clock{text: plainSpaces([]byte(text))}
	c.name(weekdayNames)
	c.takeAll(gap)
	month := c.name(monthNames)
	c.takeAll(gap)
	c.dayOfMonth()
	if month == 0 && !c.bad {
		c.takeAll(gap)
		month = c.name(monthNames)
	}
	if month == 0 || c.bad {
		return false
	}
	c.takeAll(gap + "T")
	c.word("at ")
	return c.end() || IsTimeOfDay(string(c.text[c.pos:]))
}

// checkDotted refuses numbers with dots that can be read in two ways. Dots separate the parts of a date in much of Europe,
// but also those of a time of day, and they start the fraction of a Unix time.
func checkDotted(text string) error {
	if !strings.Contains(text, ".") {
		return nil
	}
	// A colon may separate a date from its time of day, or the two ends of a range.
	last := text[strings.LastIndexByte(text, ':')+1:]
	if _, isClock := timeOfDay(last); isClock && fitsLayout(last, "2.1.06", "1.2.06", "06.1.2") {
		return refuseGuess("%q can be a date or a time of day; write a date as in 2026-01-31, and a time of day as in 15:04:05", last)
	}
	// A day need not exist in its month, because a mistyped date is no Unix time either.
	left, right, _ := strings.Cut(text, ".")
	isDay := func(part string) bool { return fitsLayout(part, "2") }
	isMonth := func(part string) bool { return fitsLayout(part, "1") }
	if isDay(left) && isDay(right) || isYear(left) && isMonth(right) || isMonth(left) && isYear(right) || len(right) == 2 && fitsLayout(text, "15.04") {
		unix := text + strings.Repeat("0", max(1, 3-len(right)))
		return refuseGuess("%q can be a part of a date, a time of day or a unix time; use a form such as 2026-01-31 or 15:04, or %s for the unix time", text, unix)
	}
	return nil
}

// fitsLayout reports whether text is a valid time in any of the layouts of [time.Parse].
func fitsLayout(text string, layouts ...string) bool {
	return slices.ContainsFunc(layouts, func(layout string) bool {
		_, err := time.Parse(layout, text)
		return err == nil
	})
}

// timeOfDay parses a time without a date, such as 17:00, as the time since midnight.
func timeOfDay(text string) (time.Duration, bool) {
	c := clock{text: plainSpaces([]byte(text))}
	since := c.hours()
	return since, !c.bad && c.end()
}

// IsTimeOfDay reports whether text is a time without a date, which [ParseMoment] takes to be today's.
func IsTimeOfDay(text string) bool {
	_, ok := timeOfDay(text)
	return ok
}

// isYear reports whether text is a year from 1900 to 2099. As Unix seconds it would be
// in the first hour of 1970, which is an unlikely meaning.
func isYear(text string) bool {
	return len(text) == 4 && strings.Trim(text, "0123456789") == "" && (text[:2] == "19" || text[:2] == "20")
}

// resemblesDate reports whether a number that parseBasic rejects, such as 202603 or
// 20260230, was probably meant as a date. unix is its value as a Unix time.
func resemblesDate(text string, unix, now time.Time) bool {
	if len(text) < 6 || digits([]byte(text), 0) < len(text) || !isYear(text[:4]) || text[4:6] == "00" {
		return false
	}
	switch len(text) {
	case 6, 17:
		return text[4:6] <= "12"
	case 8, 12, 14:
		return true
	case 10:
		// 2026030310 is also a second in 2034, which is the likelier meaning by then.
		_, ok := parseBasic([]byte(text+"00"), time.UTC)
		return ok && text[0] == '2' && unix.After(now.AddDate(1, 0, 0))
	}
	return false
}

// isShortDate reports whether a number is also a date that has a two-digit year or ends with its year, such as 260310 or
// 10032026. unix is its value as a Unix time, which is the likelier meaning if it is a plausible timestamp.
func isShortDate(text string, unix time.Time) bool {
	if Plausible(unix) || digits([]byte(text), 0) < len(text) {
		return false
	}
	yearLast := len(text) >= 8 && isYear(text[4:8]) && fitsLayout(text, "02012006", "01022006", "020120061504", "010220061504")
	return yearLast || fitsLayout(text, "060102", "020106", "010206", "060102150405")
}

// parseAgo subtracts a duration in the syntax of [human.ParseAge] from now.
func parseAgo(text string, now time.Time) (time.Time, error) {
	d, err := human.ParseAge(text)
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(-d), nil
}
