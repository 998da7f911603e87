package filter

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

var (
	sizePattern    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?i:([kmgtp])(i?)b?|b)$`) })
	versionPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[vV]?(\d{1,15}(?:\.\d{1,15}){0,3})(-[\w.-]+)?(?:\+[\w.-]+)?$`)
	})
	clockPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d+:[0-5]\d:[0-5]\d(?:\.\d+)?$`) })
	versionPart  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d{1,15}|.`) })
	versionKey   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)version|release|(\b|_)v(er)?\b`) })
)

// quantity returns a JSON number that has the order of the duration, size or version in a raw
// string, or nil if the string holds none.
func (c conversion) quantity(value []byte) []byte {
	if kindOf(value) != kindString {
		return nil
	}
	text := string(jsonl.AppendUnescaped(nil, inside(value)))
	switch c {
	case toDuration:
		// Two parts, as in 9:30, are not read, because they may be hours and minutes, or minutes and seconds.
		if hours, rest, _ := strings.Cut(text, ":"); rest != "" && clockPattern().MatchString(text) {
			text = hours + "h" + rest[:2] + "m" + rest[3:] + "s"
		}
		text = strings.ReplaceAll(text, " ", "")
		d, err := time.ParseDuration(text) // unlike ParseAge, this accepts a negative duration
		if err != nil && strings.ContainsAny(text, "wd") {
			d, err = human.ParseAge(text)
		}
		if err == nil {
			return strconv.AppendInt(nil, int64(d), 10)
		}
	case toSize:
		if m := sizePattern().FindStringSubmatch(text); m != nil {
			n, err := strconv.ParseFloat(m[1], 64)
			for range strings.Index("kmgtp", strings.ToLower(m[2])) + len(m[2]) {
				n *= float64(1000 + 24*len(m[3]))
			}
			// Rounding makes 1.1kB equal 1100B.
			if number := strconv.AppendFloat(nil, n, 'f', 0, 64); err == nil && number[0] != '+' {
				return number
			}
		}
	case toVersion:
		// Each of four parts gets 15 digits. The last digit puts a prerelease before its release.
		if m := versionPattern().FindStringSubmatch(text); m != nil {
			number := []byte("1" + strings.Repeat("0", 4*15) + "1")
			for i, part := range strings.Split(m[1], ".") {
				copy(number[1+15*(i+1)-len(part):], part)
			}
			if m[2] != "" {
				// The name of the prerelease becomes the fraction. A run of digits in it sorts by
				// its value.
				number = append(number[:len(number)-1], "0."...)
				for _, part := range versionPart().FindAllString(m[2], -1) {
					if '0' <= part[0] && part[0] <= '9' {
						number = fmt.Appendf(number, "1%015s", part)
					} else {
						number = fmt.Appendf(number, "2%03d", part[0])
					}
				}
			}
			return number
		}
	}
	return nil
}

// reading is one way to interpret a literal, such as a duration or a version. number is the
// literal's value under that conversion, and is nil for a time.
type reading struct {
	conversion
	number []byte
	zone   *jsonl.DefaultZone // with toTime, reads the times that have no zone
}

// findReadings returns the meanings, likeliest first, of the value that e compares a field with.
func (e *expr) findReadings(loc *time.Location) (all []reading) {
	literal := &e.right
	if e.op < opEqual || e.op > opGreaterEqual || !e.left.isPath || e.left.convert != asIs || literal.isTime {
		return nil
	}
	_, isTime := jsonl.ValueTime(literal.raw)
	switch {
	case literal.isPath,
		isTime && literal.kind == kindString && numeral.Of(literal.raw) == nil && (e.op.orders() || strings.Contains(literal.text, ":")),
		isTime && UnixUnit(literal.raw) != 0 && NamesTime(formatPath(e.left.path)):
		zone := jsonl.NewDefaultZone(loc)
		literal.time, _ = zone.ValueTime(literal.raw)
		return []reading{{conversion: toTime, zone: zone}}
	case !e.op.orders() || literal.kind != kindString:
		return nil
	}
	if _, err := jsonl.ParseLevel(literal.text); err == nil {
		return []reading{{conversion: toNamedLevel, number: toNamedLevel.apply(literal.raw)}}
	}
	likely := []conversion{toNumber, toDuration, toSize, toVersion}
	if versionKey().MatchString(formatPath(e.left.path)) { // "1.10" is also a number
		slices.Reverse(likely)
	}
	for _, c := range likely {
		if number := c.apply(literal.raw); number != nil && (c != toVersion || SuggestsVersion(literal.raw)) {
			all = append(all, reading{conversion: c, number: number})
		}
	}
	return all
}

// SuggestsVersion reports whether a raw string that version() can read is likely to be a version.
// That takes a dot or a v, which "500" and "2026-03" lack.
func SuggestsVersion(raw []byte) bool { return bytes.ContainsAny(raw, ".vV") }

// meantOrder compares value with right, the other operand of e, by their meaning. It uses the first
// of e.readings that can read value, and returns that conversion and the order. The conversion is
// asIs if none fits.
func (e *expr) meantOrder(value, right []byte) (conversion, int) {
	if e.right.isPath {
		return e.meantOrderOfFields(value, right)
	}
	if e.right.kind == kindNumber {
		if unit := UnixUnit(value); unit == 0 || unit == UnixUnit(right) {
			return asIs, 0
		}
	}
	for _, r := range e.readings {
		if r.conversion == toDuration && len(value) == len(right) {
			if colon := bytes.IndexByte(right, ':'); colon > 0 && value[colon] == ':' {
				return asIs, 0 // Times of day in one form have the order of their text, which is much faster to compare.
			}
		}
		if r.conversion == toTime {
			if t, ok := r.zone.ValueTime(value); ok {
				return toTime, t.Compare(e.right.time)
			}
		} else if kindOf(value) == kindString {
			if number := r.apply(value); number != nil {
				return r.conversion, CompareNumbers(number, r.number)
			}
		}
	}
	return asIs, 0
}

// meantOrderOfFields is meantOrder for two strings of a record, which may hold numbers or times.
func (e *expr) meantOrderOfFields(a, b []byte) (conversion, int) {
	if kindOf(a) != kindString || kindOf(b) != kindString {
		return asIs, 0
	}
	hasClock := numeral.LeadingDigits(a[1:]) > 0 && bytes.IndexByte(a, ':') >= 0
	if !hasClock && (!e.op.orders() || !bytes.ContainsAny(a, "0123456789")) {
		return asIs, 0
	}
	if !hasClock {
		if x, y := numeral.Of(a), numeral.Of(b); x != nil && y != nil {
			return toNumber, CompareNumbers(x, y)
		}
	}
	zone := e.readings[0].zone
	if x, ok := zone.ValueTime(a); ok {
		if y, ok := zone.ValueTime(b); ok {
			return toTime, x.Compare(y)
		}
	}
	return asIs, 0
}
