package jsonl

import (
	"encoding/binary"
	"time"
)

// parseRFC3339 is the fast path for the most common format. It leaves everything else to parseClockIn.
func parseRFC3339(s []byte) (time.Time, bool) {
	return new(lastDate).parseRFC3339(s)
}

// lastDate holds the date of the previous timestamp, which the next one usually shares.
type lastDate struct {
	text    [len("2006-01-02T")]byte // the date and the byte after it, so that the zero value matches no timestamp
	seconds int64                    // the Unix time of that date's midnight in UTC
}

func (d *lastDate) parseRFC3339(s []byte) (time.Time, bool) {
	if len(s) < len("2006-01-02T15:04:05Z") || s[10] != 'T' {
		return time.Time{}, false
	}
	seconds, ok := d.wallSeconds(s)
	if !ok {
		return time.Time{}, false
	}

	end := len(s) - 1 // the end of the fraction, where the zone starts
	if s[end] != 'Z' {
		end -= 5
		zone := s[end:][:6]
		h, m := pair(zone[1], zone[2]), pair(zone[4], zone[5])
		if end < 19 || zone[0] != '+' && zone[0] != '-' || zone[3] != ':' || h > 23 || m > 59 {
			return time.Time{}, false
		}
		if offset := int64(h*3600 + m*60); zone[0] == '-' {
			seconds += offset
		} else {
			seconds -= offset
		}
	}
	nanos, ok := parseNanos(s[19:end])
	return time.Unix(seconds, nanos).UTC(), ok
}

// parseWall is the fast path for a time without a zone, such as Python's 2006-01-02 15:04:05,000. It reads that as UTC.
func (d *lastDate) parseWall(s []byte) (time.Time, bool) {
	if len(s) < len(time.DateTime) || s[10] != 'T' && s[10] != ' ' || !isDigit(s[len(s)-1]) {
		return time.Time{}, false
	}
	var nanos int64
	if fraction := s[len(time.DateTime):]; len(fraction) > 0 {
		n, ok := atoi(fraction[1:])
		if !ok || len(fraction) > len(nanosPerUnit) || fraction[0] != '.' && fraction[0] != ',' {
			return time.Time{}, false
		}
		nanos = int64(n * nanosPerUnit[len(fraction)-1])
	}
	seconds, ok := d.wallSeconds(s)
	return time.Unix(seconds, nanos).UTC(), ok
}

// wallSeconds reads the date and the time of day in the first 19 bytes of s as a Unix time. The caller checks the byte
// between them.
func (d *lastDate) wallSeconds(s []byte) (int64, bool) {
	if date := (*[len(d.text)]byte)(s); *date != d.text && !d.set(date) {
		return 0, false
	}
	clock, ok := threePairs(s[11:19], ':')
	hour, minute, second := clock&0xff, clock>>24&0xff, clock>>48
	return d.seconds + int64(hour*3600+minute*60+second), ok && hour <= 23 && minute <= 59 && second <= 59
}

// set stores the date in text in d. It returns false, and leaves d unchanged, if the date is
// invalid.
func (d *lastDate) set(text *[len("2006-01-02T")]byte) bool {
	date, ok := threePairs(text[2:10], '-')
	year, month, day := pair(text[0], text[1])*100+date&0xff, date>>24&0xff, date>>48
	if !ok || year > 9999 || month < 1 || month > 12 || day < 1 {
		return false
	}
	if day > daysBefore[month]-daysBefore[month-1] {
		if leap := year%4 == 0 && (year%100 != 0 || year%400 == 0); !leap || day != 29 {
			return false
		}
	}
	// years counts the years whose leap days precede the date. Adding one cycle of 400 years keeps
	// it positive.
	years := uint32(year) + 400
	if month <= 2 {
		years--
	}
	const epoch = 1970*365 + 2369/4 - 2369/100 + 2369/400 + 1
	days := year*365 + uint64(years/4-years/100+years/400) + daysBefore[month-1] + day
	d.text, d.seconds = *text, (int64(days)-epoch)*86400
	return true
}

// daysBefore has the days before each month of a common year, and before the next year.
var daysBefore = [...]uint64{0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365}

// threePairs parses three two-digit numbers with a separator between them, such as 15:04:05, as one
// 64-bit word. In the result, the numbers start at bits 0, 24 and 48.
func threePairs(s []byte, separator uint64) (numbers uint64, ok bool) {
	w := binary.LittleEndian.Uint64(s) ^ (0x3030_00_3030_00_3030 | separator<<40 | separator<<16)
	// The addition sets the high bit of a digit above 9, and of a separator that has not become 0.
	wrong := (w | (w + 0x7676_7f_7676_7f_7676)) & 0x8080_80_8080_80_8080
	return (w*10 + w>>8) & 0x00ff_00_00ff_00_00ff, wrong == 0
}

// pair returns the value of two digits. If either byte is not a digit, it returns 10000, which
// fails every range check.
func pair(a, b byte) uint64 {
	if a-'0' > 9 || b-'0' > 9 {
		return 10000
	}
	return uint64((a-'0')*10 + b - '0')
}

// parseNanos reads a fraction of a second: nothing, or a point and one to nine digits.
func parseNanos(s []byte) (nanos int64, ok bool) {
	if len(s) == 0 || len(s) > len(nanosPerUnit) || s[0] != '.' {
		return 0, len(s) == 0
	}
	n, ok := atoi(s[1:])
	return int64(n * nanosPerUnit[len(s)-1]), ok
}

// nanosPerUnit[n] is the number of nanoseconds that the last digit of an n-digit fraction stands
// for.
var nanosPerUnit = [...]int{1e9, 1e8, 1e7, 1e6, 1e5, 1e4, 1e3, 100, 10, 1}
