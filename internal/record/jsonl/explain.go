package jsonl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
)

const (
	candidateDepth = 4 // levels of nesting that ExplainNoTime searches
	maxCandidates  = 5 // the most suggestions that ExplainNoTime makes
)

// datePattern matches text that looks like a date, such as 3/2/26 or 02-MAR-26. It also matches a time of day that
// follows another number, as in "Mar 2 10:15".
var datePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\d[-/]\w+[-/]\d|\d\.\d\d?\.\d\d|\d[^\d:.][^:]*\d:\d\d`)
})

// resemblesTime reports whether a raw value that cannot be parsed appears to include a date.
func resemblesTime(raw []byte) bool { return len(raw) <= 200 && datePattern().Match(raw) }

// HasUnusedTime reports whether a record in which [Time] finds no time appears to have one anyway. That time is either
// in a format that cannot be read, or in one of several fields among which Time cannot choose.
func HasUnusedTime(rec []byte, field TimeField) (unused bool) {
	obj, _ := soleValue(SkipBOM(rec))
	if !DetectsTime(field) {
		_, raw, _ := namedTime(obj, field)
		return raw != nil && raw[0] != 'n'
	}
	layout := field.Layout()
	d := timeDetector{record: obj, layout: layout}
	if !d.walk(obj, timeFields()) {
		return false
	}
	unused = d.unreadable != nil || d.guesses > 1 || d.known.raw != nil
	membersUntil(obj, &unused, func(key, value []byte) {
		if len(value) < len(`"3/2/26"`) || unused {
			return
		}
		_, isNumber := parseUnix(unquote(value))
		_, kind := fieldTime(key, value, layout, time.UTC)
		if kind == timestamp && !isNumber {
			unused = true
		} else if timeFields().child(key) != nil || namesTime(string(key)) {
			// A number in a field such as response_time may be a duration in nanoseconds, although it reads as a Unix time.
			unused = kind == timestamp && !hasSuffixFold(key, "time") || kind == notTime && resemblesTime(value)
		}
	})
	return unused
}

// NoTime explains why a record has no time. Its texts are safe to print on a terminal.
type NoTime struct {
	Cause      string
	Remedy     notice.Remedy
	OtherField bool // the first suggestion of Remedy is to read the time from a particular field
}

// Err returns the cause followed by the remedy.
func (n NoTime) Err() error { return notice.Advise(errors.New(n.Cause), n.Remedy) }

// ExplainNoTime says why [Time] finds no time in a sample record, and which options would find one. It quotes a value
// that cannot be parsed, and suggests layouts for it and fields that hold a timestamp. sample may be nil.
func ExplainNoTime(sample []byte, field TimeField) NoTime {
	obj, _ := soleValue(SkipBOM(sample))
	named, layout := field.Name, field.Layout()
	var candidates []TimeField // the fields to suggest, each with its layout
	var badField string        // the field that should hold the time, but whose badValue cannot be parsed
	var badValue []byte
	suggest := func(name, layout string) {
		candidate := layoutField(name, layout)
		if human.Printable(TimeFlags(candidate)) && len(name) <= 100 && len(candidates) < maxCandidates && !slices.Contains(candidates, candidate) {
			candidates = append(candidates, candidate)
		}
	}
	var dates []TimeField // the candidates that lack a time of day
	var search func(obj []byte, prefix string, depth int)
	search = func(obj []byte, prefix string, depth int) {
		Members(obj, func(key, value []byte) {
			name := prefix + string(AppendUnescaped(nil, key))
			known := timeFields().child([]byte(name))
			isKnown := known != nil && known.role != parentRole
			_, isNumber := parseUnix(unquote(value))
			switch _, kind := fieldTime(key, value, layout, time.UTC); {
			case kind == timestamp && (!isNumber || namesTime(name)), kind != notTime && isKnown:
				before := len(candidates)
				suggest(name, layout)
				if len(value) <= len(`"2006-01-02"`) && (!isNumber || len(unquote(value)) == len("20060102")) {
					dates = append(dates, candidates[before:]...)
				}
				return
			case isKnown && badValue == nil, (isKnown || namesTime(name)) && value[0] == '"' && resemblesTime(value) && !resemblesTime(badValue):
				badField, badValue = name, value
			}
			if depth > 1 {
				search(value, name+".", depth-1)
			}
		})
	}
	search(obj, "", candidateDepth)

	cause := "looked for " + strings.Join(standardTimes[:], ", ") + " and the other fields in 'jlq help loggers'"
	if d := (timeDetector{record: obj, layout: layout}); d.walk(obj, timeFields()) && len(candidates) > 1 && (d.guesses > 1 || d.contested) {
		cause = "several fields hold a time"
	}
	if named != "" {
		cause, badValue = fmt.Sprintf("looked for %q", named), nil
		badField, _ = cutZone(named)
		if _, raw, kind := namedTime(obj, field); kind == notTime {
			badValue = raw
		}
		if i := strings.LastIndexByte(badField, '@'); i > 0 && badField[i-1] != '.' && badValue == nil {
			example := TimeOptions(TimeField{Name: badField[:i] + "@+01:00"})
			return NoTime{Cause: cause, Remedy: notice.Remedyf("%q is not a known zone; use a name such as Europe/Berlin or an offset, as in %s", badField[i+1:], example)}
		}
	}
	useField := notice.Use(notice.Option("time-field", "FIELD"))
	advice := notice.Remedyf("%s to name the timestamp field", useField)
	if named != "" {
		advice = notice.Remedyf("the record has no such field")
	}
	if badValue != nil {
		text := string(AppendUnescaped(nil, unquote(badValue)))
		cause = fmt.Sprintf("cannot parse %.100q in field %q", text, badField)
		if layout != "" {
			cause += fmt.Sprintf(" with the layout %q", layout)
		}
		advice = notice.Remedyf("see 'jlq help time', and name another field with %s or give the format with %s",
			notice.Option("time-field", "FIELD"), notice.Option("time-layout", "LAYOUT"))
		if regexp.MustCompile(`^\[?\d\d?:\d\d[\d:.,]* ?[A-Za-z]*([+-][\d:]+)?\]?$`).MatchString(text) {
			cause += ": a time of day needs a date"
			advice = notice.Remedyf("%s to name a field that has both", useField)
			candidates = slices.DeleteFunc(candidates, func(c TimeField) bool { return slices.Contains(dates, c) })
		}
		fields := candidates
		candidates = nil
		if _, kind := fieldTime(nil, badValue, layout, someZone); kind != notTime {
			cause += ": the zone abbreviation is ambiguous or unknown"
			advice = notice.Remedyf("give the zone or UTC offset, as in %s", TimeOptions(layoutField(badField+"@+01:00", layout)))
			for word := range strings.FieldsSeq(text) {
				for _, zone := range ambiguousZones[word] {
					suggest(badField+"@"+zone, layout)
				}
			}
		} else {
			if named == "" && (len(fields) > 0 || timeFields().child([]byte(badField)) == nil) {
				named = badField // The suggestion names the field, because a layout alone might select another one.
			}
			for _, fitting := range layoutsFor(badValue) {
				suggest(named, fitting)
			}
			candidates = append(candidates, fields...)
		}
	}
	if len(candidates) == 0 {
		return NoTime{Cause: cause, Remedy: advice}
	}
	var choices []notice.Remedy
	for _, candidate := range candidates {
		choices = append(choices, TimeOptions(candidate))
	}
	return NoTime{Cause: cause, Remedy: notice.Remedyf("try %s", notice.Join(choices, " or ")), OtherField: !DetectsTime(candidates[0])}
}

// SuggestLayouts returns the options that read the time from field, which holds dates like the raw JSON value. If such a
// date can be read in several ways, as with 01/02/2026, it offers a layout for each.
func SuggestLayouts(field string, raw []byte) notice.Remedy {
	field = strings.TrimPrefix(field, ".")
	layouts := layoutsFor(raw)
	if layouts == nil {
		layouts = []string{"LAYOUT"}
	}
	options := TimeOptions(layoutField(field, layouts[0]))
	for _, layout := range layouts[1:] {
		options = notice.Remedyf("%s or %s", options, human.ShellQuote(layout))
	}
	return options
}

// layoutsFor returns the common strftime layouts that can parse a raw JSON value, at most one for each form of date.
func layoutsFor(raw []byte) (layouts []string) {
	dates := []string{"%b %d", "%a %b %d", "%d %b", "%d %b %y", "%a, %d %b %y", "%A, %d-%b-%y", "%b %d, %y", "%m%d"}
	for _, order := range []string{"%d/%m/%Y", "%m/%d/%Y", "%d/%m/%y", "%m/%d/%y", "%y/%m/%d", "%d/%b/%y", "%d/%m", "%m/%d"} {
		dates = append(dates, order, strings.ReplaceAll(order, "/", "-"), strings.ReplaceAll(order, "/", "."))
	}
	rests := []string{""}
	for _, gap := range []string{" ", ", ", "T", ":", " - "} {
		for _, hours := range []string{"%H:%M:%S", "%H:%M", "%H:%M:%S:%f", "%H.%M.%S", "%I:%M:%S %p", "%I:%M %p", "%I.%M.%S %p"} {
			rests = append(rests, gap+hours, gap+hours+" %z")
		}
	}
	for _, date := range dates {
		i := slices.IndexFunc(rests, func(rest string) bool {
			_, ok := parseLayout(raw, date+rest, someZone)
			return ok
		})
		if i >= 0 && resemblesTime(raw) {
			layouts = append(layouts, date+rests[i])
		}
	}
	return layouts
}

// DigitsLayout returns the layout that reads a raw JSON number such as 20260312 as a date. It returns "" unless that
// date is from 1990 to 2099.
func DigitsLayout(raw []byte) string {
	layout := map[int]string{8: "%Y%m%d", 12: "%Y%m%d%H%M", 14: "%Y%m%d%H%M%S", 15: "%Y%m%d%H%M%S%f"}[min(digits(unquote(raw), 0), 15)]
	if t, ok := parseLayout(raw, layout, time.UTC); !ok || !Plausible(t) {
		return ""
	}
	return layout
}

// namesTime reports whether a large number in the named field is more likely a time than an ID.
func namesTime(name string) bool {
	lower := "." + strings.ToLower(name)
	return strings.HasSuffix(name, "At") || strings.Contains(lower, "time") || slices.ContainsFunc(
		[]string{"stamp", "date", "created", "updated", "epoch", "_at", "_ts", ".ts"},
		func(suffix string) bool { return strings.HasSuffix(lower, suffix) })
}

// FieldWithTime returns the name of a top-level field of rec that holds a timestamp in [from, to], or "". A time
// without a zone is in that of the time field field.
func FieldWithTime(rec []byte, field TimeField, from, to time.Time) (name string) {
	obj, _ := soleValue(SkipBOM(rec))
	found := false
	membersUntil(obj, &found, func(key, value []byte) {
		if t, kind := fieldTime(key, value, "", ZoneOf(field)); kind == timestamp && !t.Before(from) && !t.After(to) {
			name, found = string(AppendUnescaped(nil, key)), true
		}
	})
	return name
}
