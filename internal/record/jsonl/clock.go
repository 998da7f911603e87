package jsonl

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clock parses a date and a time of day from left to right. [time.Parse] tries only one
// layout at a time, and a record may have any of a dozen.
type clock struct {
	text []byte
	pos  int
	bad  bool
}

// parseBasic reads a date without separators in the years 1900 to 2099, such as
// 20260302, 202603020800 or 20260302T080000Z. It rejects 10, 13, 16 and 19 digits,
// which are the lengths of Unix times.
func parseBasic(s []byte, loc *time.Location) (time.Time, bool) {
	n := digits(s, 0)
	if n != 8 && n != 12 && n != 14 || !isYear(string(s[:4])) || n < 14 && n < len(s) && s[n] == '.' {
		return time.Time{}, false
	}
	var buf [64]byte
	text := append(buf[:0], s[0], s[1], s[2], s[3], '-', s[4], s[5], '-', s[6], s[7])
	if s = s[8:]; len(s) > 0 {
		text = append(text, 'T')
		if strings.IndexByte("Tt _-", s[0]) >= 0 {
			s = s[1:]
		}
		if len(s) == 2 {
			return parseClockIn(append(text, s[0], s[1], ':', '0', '0'), loc)
		}
		if n := digits(s, 0); n > 2 && n%2 == 1 {
			return time.Time{}, false
		}
		for ; digits(s, 0) > 2; s = s[2:] {
			text = append(text, s[0], s[1], ':')
		}
	}
	return parseClockIn(append(text, s...), loc)
}

// parseClockIn reads a date with an optional time of day and zone. The default zone is loc.
func parseClockIn(text []byte, loc *time.Location) (time.Time, bool) {
	c := clock{text: plainSpaces(text)}
	day, ok := c.date()
	if !ok {
		return time.Time{}, false
	}
	if c.end() {
		return wallTime(day, loc), true
	}
	if !c.take("Tt:_-") {
		c.take(",")
		c.must(" ")
		c.takeAll(" ")
		_ = c.word("at ") || c.word("- ")
	}
	wall := day.Add(c.hours())
	if c.end() {
		return wallTime(wall, loc), !c.bad
	}
	t := wall.Add(-c.zone(wall, loc))
	return t, !c.bad && c.end()
}

// plainSpaces replaces the no-break spaces that JavaScript, Java and .NET write before AM and PM.
func plainSpaces(text []byte) []byte {
	for _, space := range [...]string{"\u202f", "\u00a0"} {
		if bytes.IndexByte(text, space[0]) >= 0 {
			text = bytes.ReplaceAll(text, []byte(space), []byte(" "))
		}
	}
	return text
}

// date reads a date and returns its midnight in UTC. It accepts only unambiguous forms: the year
// must have four digits, and the date must start with the year, name the month, or have dots as in
// 2.3.2026.
func (c *clock) date() (time.Time, bool) {
	const gap = " ,./-"
	if c.name(weekdayNames) > 0 {
		c.takeAll(" ,.")
	}
	var year, month, day int
	switch n := digits(c.text, c.pos) - c.pos; {
	case n == 4:
		year = c.number(4, 0, 9999)
		c.must("-/. ")
		sep := string(c.text[c.pos-1 : c.pos])
		if month = c.name(monthNames); month == 0 {
			month, c.bad = c.upTo(2, 1, 12), c.bad || sep == " "
		}
		c.must(sep)
		day = c.upTo(2, 1, 31)
	case n > 0:
		day = c.dayOfMonth()
		dotted := c.take(".")
		c.takeAll(gap)
		if month = c.name(monthNames); month == 0 {
			month = c.upTo(2, 1, 12)
			c.bad = c.bad || !dotted || !c.take(".")
		}
		c.takeAll(gap)
		year = c.number(4, 0, 9999)
	default:
		if month = c.name(monthNames); month == 0 {
			return time.Time{}, false
		}
		c.takeAll(gap)
		day = c.dayOfMonth()
		end := c.pos
		c.takeAll(gap)
		if digits(c.text, c.pos) == c.pos+4 {
			year = c.number(4, 0, 9999)
			break
		}
		// The year follows the time of day: Mon Jan  2 15:04:05 MST 2006.
		for c.pos < len(c.text) && (c.text[c.pos-1] != ' ' || digits(c.text, c.pos) != c.pos+4) {
			c.pos++
		}
		if year = c.number(4, 0, 9999); !c.bad {
			c.text, c.pos = slices.Concat(c.text[:c.pos-5], c.text[c.pos:]), min(end, c.pos-5)
		}
	}
	if c.bad {
		return time.Time{}, false
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	// time.Date moves an invalid day, such as April 31, into the next month.
	return t, t.Day() == day
}

// dayOfMonth reads 2, 02 or 2nd.
func (c *clock) dayOfMonth() int {
	day := c.upTo(2, 1, 31)
	c.bad = c.bad || digits(c.text, c.pos) > c.pos
	_ = c.word("st") || c.word("nd") || c.word("rd") || c.word("th")
	return day
}

var (
	monthNames   = strings.Fields("january february march april may june july august september october november december")
	weekdayNames = strings.Fields("monday tuesday wednesday thursday friday saturday sunday")
)

// name reads one of names, or an abbreviation of at least three letters, and returns its index plus
// 1. If no name comes next, it reads nothing and returns 0.
func (c *clock) name(names []string) int {
	n := 0
	for c.pos+n < len(c.text) && isLetter(c.text[c.pos+n]) {
		n++
	}
	for i := 0; i < len(names) && n >= 3; i++ {
		if n <= len(names[i]) && c.word(names[i][:n]) {
			return i + 1
		}
	}
	return 0
}

// word consumes the lower-case text w, in any case.
func (c *clock) word(w string) bool {
	for i := range len(w) {
		if c.pos+i >= len(c.text) || c.text[c.pos+i] != w[i] && (!isLetter(w[i]) || c.text[c.pos+i]|0x20 != w[i]) {
			return false
		}
	}
	c.pos += len(w)
	return true
}

// wallTime reinterprets wall, a UTC time, as a wall-clock time in loc. For a time that a
// clock change repeats or skips, it uses the offset from before the change.
func wallTime(wall time.Time, loc *time.Location) time.Time {
	if loc == time.UTC {
		return wall
	}
	_, before := wall.Add(-24 * time.Hour).In(loc).Zone()
	_, after := wall.Add(24 * time.Hour).In(loc).Zone()
	first := wall.Add(-time.Duration(before) * time.Second)
	if _, now := first.In(loc).Zone(); now == before {
		return first.UTC()
	}
	second := wall.Add(-time.Duration(after) * time.Second)
	if _, now := second.In(loc).Zone(); now == after {
		return second.UTC()
	}
	return first.UTC()
}

func (c *clock) end() bool { return c.pos == len(c.text) }

// number reads n digits, whose value must be from lo to hi.
func (c *clock) number(n, lo, hi int) int {
	if len(c.text)-c.pos < n {
		c.bad = true
		return 0
	}
	v, ok := atoi(c.text[c.pos : c.pos+n])
	if !ok || v < lo || v > hi {
		c.bad = true
	}
	c.pos += n
	return v
}

// upTo is like number, but also accepts fewer than n digits.
func (c *clock) upTo(n, lo, hi int) int {
	return c.number(max(1, min(n, digits(c.text, c.pos)-c.pos)), lo, hi)
}

// take consumes the next byte if it is in set.
func (c *clock) take(set string) bool {
	for i := 0; i < len(set) && !c.end(); i++ {
		if set[i] == c.text[c.pos] {
			c.pos++
			return true
		}
	}
	return false
}

// must is like take, but fails the parse if there is no such byte.
func (c *clock) must(set string) {
	if !c.take(set) {
		c.bad = true
	}
}

// hours reads hours, minutes, optional seconds with a fraction, and an optional AM or PM. A leap
// second counts as the following second.
func (c *clock) hours() time.Duration {
	hour, sep := c.upTo(2, 0, 23), ":"
	if c.take(".") { // Oracle and Db2 write 15.04.05
		sep = "."
	} else {
		c.must(sep)
	}
	start := c.pos
	minute := c.upTo(2, 0, 59)
	d := time.Duration(minute) * time.Minute
	if c.take(sep) {
		second := c.upTo(2, 0, 60)
		d += time.Duration(second) * time.Second
		if c.take(".,") {
			d += c.fraction()
		} else if c.take(":") {
			// Many winston configurations end in ":ms", which repeats the minute and the second.
			extra := c.text[c.pos:digits(c.text, c.pos)]
			if fraction := c.fraction(); string(extra) != strconv.Itoa(minute)+strconv.Itoa(second) {
				d, c.bad = d+fraction, c.bad || len(extra) != 3
			}
		}
	} else if sep == "." || c.pos == start+1 {
		c.bad = true // a text such as 15.04 is more likely a number, and 15:4 is cut short
	}
	if pm, ok := c.meridiem(); ok {
		hour = c.hourOfDay(hour, pm)
	}
	return d + time.Duration(hour)*time.Hour
}

// meridiem reads AM or PM after optional spaces. If there is neither, it reads nothing.
func (c *clock) meridiem() (pm, ok bool) {
	if c.end() {
		return false, false
	}
	start := c.pos
	c.takeAll(" ")
	pm = c.word("pm") || c.word("p.m.")
	if (pm || c.word("am") || c.word("a.m.")) && (c.end() || !isLetter(c.text[c.pos])) {
		return pm, true
	}
	c.pos = start
	return false, false
}

// hourOfDay converts from the 12-hour clock. It accepts 13 PM, which some layouts produce.
func (c *clock) hourOfDay(hour int, pm bool) int {
	if pm {
		return hour%12 + 12
	}
	c.bad = c.bad || hour > 12
	return hour % 12
}

// fraction reads a fraction of a second, and truncates it to nanoseconds.
func (c *clock) fraction() (d time.Duration) {
	end := digits(c.text, c.pos)
	if end == c.pos {
		c.bad = true
	}
	unit := time.Second
	for ; c.pos < end; c.pos++ {
		unit /= 10
		d += unit * time.Duration(c.text[c.pos]-'0')
	}
	return d
}

// zone reads the zone of the wall-clock time wall and returns its UTC offset. loc
// resolves an ambiguous abbreviation.
func (c *clock) zone(wall time.Time, loc *time.Location) (ahead time.Duration) {
	if i := bytes.IndexByte(c.text[c.pos:], '['); i > 0 && c.text[len(c.text)-1] == ']' && c.text[c.pos+i-1] != ' ' {
		c.text = c.text[:c.pos+i] // Java repeats the zone: +01:00[Europe/Paris]
	}
	if i := bytes.IndexByte(c.text[c.pos:], '('); i > 1 && c.text[len(c.text)-1] == ')' && c.text[c.pos+i-1] == ' ' {
		c.text = c.text[:c.pos+i-1] // JavaScript and mail repeat it too: GMT+0100 (Central European Standard Time)
	}
	c.takeAll(" ")
	start := c.pos
	for !c.end() && isLetter(c.text[c.pos]) {
		c.pos++
	}
	name := c.text[start:c.pos]
	west := !c.end() && c.text[c.pos] == '-'
	if len(name) > 0 && string(name) != "GMT" && string(name) != "UTC" || !c.take("+-") {
		ahead, ok := abbreviationOffset(name, wall, loc)
		c.bad = c.bad || !ok
		return ahead
	}
	width := 2
	if len(name) > 0 && digits(c.text, c.pos) == c.pos+1 { // GMT+1
		width = 1
	}
	ahead = time.Duration(c.number(width, 0, 23)) * time.Hour
	if c.take(":") || !c.end() && isDigit(c.text[c.pos]) {
		ahead += time.Duration(c.number(2, 0, 59)) * time.Minute
	}
	if c.take(" ") {
		// Go adds the zone's name and the monotonic clock: +0100 CET m=+0.5
		c.takeAll("ABCDEFGHIJKLMNOPQRSTUVWXYZ+-0123456789")
		if bytes.HasPrefix(c.text[c.pos:], []byte(" m=")) {
			c.pos = len(c.text)
		}
	}
	if west {
		return -ahead
	}
	return ahead
}

func (c *clock) takeAll(set string) {
	for c.take(set) {
	}
}
