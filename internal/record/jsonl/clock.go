package jsonl

import (
	"bytes"
	"slices"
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

// parseRFC3339 is the fast path for the most common format. It leaves everything
// else to parseClockIn, including February 29.
func parseRFC3339(s []byte) (time.Time, bool) {
	if len(s) < 20 || s[4] != '-' || s[7] != '-' || s[10] != 'T' || s[13] != ':' || s[16] != ':' {
		return time.Time{}, false
	}
	two := func(i int) int {
		if a, b := s[i]-'0', s[i+1]-'0'; a <= 9 && b <= 9 {
			return int(a*10 + b)
		}
		return 10000 // out of every range
	}
	year, month, day, hour, minute, second := two(0)*100+two(2), two(5), two(8), two(11), two(14), two(17)
	if year > 9999 || month > 12 || day < 1 || day > monthDays[month] || hour > 23 || minute > 59 || second > 59 {
		return time.Time{}, false
	}
	end := len(s) - 1 // of the fraction
	if s[end] != 'Z' {
		end -= 5
		h, m := two(end+1), two(end+4)
		if end < 19 || s[end] != '+' && s[end] != '-' || s[end+3] != ':' || h > 23 || m > 59 {
			return time.Time{}, false
		}
		if s[end] == '-' {
			h, m = -h, -m
		}
		hour, minute = hour-h, minute-m
	}
	nanos := 0
	if end > 19 {
		fraction := s[20:end]
		var ok bool
		if nanos, ok = atoi(fraction); !ok || s[19] != '.' || len(fraction) > 9 {
			return time.Time{}, false
		}
		for range 9 - len(fraction) {
			nanos *= 10
		}
	}
	return time.Date(year, time.Month(month), day, hour, minute, second, nanos, time.UTC), true
}

var monthDays = [...]int{0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}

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
		for ; digits(s, 0) > 2; s = s[2:] {
			text = append(text, s[0], s[1], ':')
		}
	}
	return parseClockIn(append(text, s...), loc)
}

// parseClockIn reads a date with an optional time of day and zone. The default zone is loc.
func parseClockIn(text []byte, loc *time.Location) (time.Time, bool) {
	if n := len(text); n >= len(time.ANSIC) && text[3] == ' ' && text[7] == ' ' && text[n-5] == ' ' {
		// Reorder "Mon Jan  2 15:04:05 MST 2006" to "02 Jan 2006 15:04:05 MST".
		day := []byte{text[8], text[9]}
		if day[0] == ' ' {
			day[0] = '0'
		}
		text = slices.Concat(day, text[3:7], text[n-5:], text[10:n-5])
	}
	c := clock{text: text}
	day, ok := c.date()
	if !ok {
		return time.Time{}, false
	}
	if c.end() {
		return wallTime(day, loc), true
	}
	c.must("Tt :")
	wall := day.Add(c.hours())
	if c.end() {
		return wallTime(wall, loc), !c.bad
	}
	t := wall.Add(-c.zone(wall, loc))
	return t, !c.bad && c.end()
}

// date reads 2026-01-02, 2026/01/02, Apache's 02/Jan/2026 or HTTP's Fri, 02 Jan 2026.
// It returns midnight in UTC.
func (c *clock) date() (time.Time, bool) {
	var year, month, day int
	if len(c.text) > 4 && isDigit(c.text[3]) {
		year = c.number(4, 0, 9999)
		sep := c.text[4:5]
		if sep[0] != '-' && sep[0] != '/' {
			return time.Time{}, false
		}
		c.pos++
		month = c.number(2, 1, 12)
		c.must(string(sep))
		day = c.number(2, 1, 31)
	} else {
		day, month, year = c.dayFirst()
	}
	if c.bad {
		return time.Time{}, false
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	// time.Date moves an invalid day, such as April 31, into the next month.
	return t, t.Day() == day
}

// dayFirst reads a date whose month is a name. It ignores a leading weekday.
func (c *clock) dayFirst() (day, month, year int) {
	if len(c.text) > 5 && string(c.text[3:5]) == ", " {
		c.pos = 5
	}
	day = c.number(2, 1, 31)
	if c.bad || c.end() {
		c.bad = true
		return 0, 0, 0
	}
	sep := string(c.text[c.pos : c.pos+1])
	c.must("/ -")
	month = c.monthName()
	c.must(sep)
	return day, month, c.number(4, 0, 9999)
}

const monthNames = "JanFebMarAprMayJunJulAugSepOctNovDec"

func (c *clock) monthName() int {
	if len(c.text)-c.pos >= 3 {
		for i := 0; i < len(monthNames); i += 3 {
			if string(c.text[c.pos:c.pos+3]) == monthNames[i:i+3] {
				c.pos += 3
				return i/3 + 1
			}
		}
	}
	c.bad = true
	return 0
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

// hours reads hours, minutes, and optional seconds with a fraction. A leap second counts
// as the following second.
func (c *clock) hours() time.Duration {
	d := time.Duration(c.number(2, 0, 23)) * time.Hour
	c.must(":")
	d += time.Duration(c.number(2, 0, 59)) * time.Minute
	if !c.take(":") {
		return d
	}
	d += time.Duration(c.number(2, 0, 60)) * time.Second
	if c.take(".,") {
		d += c.fraction()
	}
	return d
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
	c.takeAll(" ")
	west := !c.end() && c.text[c.pos] == '-'
	if !c.take("+-") {
		start := c.pos
		for !c.end() && isLetter(c.text[c.pos]) {
			c.pos++
		}
		ahead, ok := abbreviationOffset(c.text[start:c.pos], wall, loc)
		c.bad = c.bad || !ok
		return ahead
	}
	ahead = time.Duration(c.number(2, 0, 23)) * time.Hour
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
