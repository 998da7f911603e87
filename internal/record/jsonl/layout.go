package jsonl

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

var (
	// directives maps each conversion of strftime to the parts of a time that it gives.
	directives = map[string]string{
		"Y": "year", "y": "year", "m": "month", "b": "month", "B": "month", "h": "month", "d": "day", "e": "day", "j": "month day",
		"H": "hour", "k": "hour", "I": "hour 12", "l": "hour 12", "p": "AM/PM", "P": "AM/PM", "M": "minute", "S": "second",
		"f": "fraction", "L": "fraction", "N": "fraction", "z": "", "Z": "", "a": "", "A": "", "%": "",
		"F": "year month day", "D": "year month day", "T": "hour minute second", "R": "hour minute", "s": "year month day hour minute second",
	}
	composites = map[byte]string{'F': "%Y-%m-%d", 'D': "%m/%d/%y", 'T': "%H:%M:%S", 'R': "%H:%M"}

	// fromGoLayout converts a layout of package time to strftime. The first match wins, so an
	// element is listed before any that is a prefix of it.
	fromGoLayout = strings.NewReplacer(
		"January", "%B", "Jan", "%b", "Monday", "%A", "Mon", "%a", "MST", "%Z", "PM", "%p", "pm", "%p",
		"Z07:00", "%z", "Z0700", "%z", "Z07", "%z", "-07:00", "%z", "-0700", "%z", "-07", "%z",
		"_2006", "_%Y", "2006", "%Y", "002", "%j", "__2", "%j", "_2", "%d", "15", "%H",
		"01", "%m", "02", "%d", "03", "%I", "04", "%M", "05", "%S", "06", "%y", "1", "%m", "2", "%d", "3", "%I", "4", "%M", "5", "%S")
)

// layoutFlags may follow a %. They affect only how strftime pads.
const layoutFlags = "-_^:0369"

// WithLayout returns field with a layout in which [Time] reads its values. layout is a format of strftime or, if it has
// no %, of [time.Parse]. An empty layout leaves field unchanged.
func WithLayout(field TimeField, layout string) (TimeField, error) {
	if layout == "" {
		return field, nil
	}
	converted := layout
	if !strings.Contains(layout, "%") {
		// Drop the fraction from the layout, because %S also reads any fraction that follows the
		// seconds.
		converted = fromGoLayout.Replace(regexp.MustCompile(`5[.,](0+|9+)`).ReplaceAllString(layout, "5"))
	}
	parts, err := layoutParts(converted)
	switch {
	case err != nil:
	case strings.Contains(layout, "\x00"):
		err = errors.New("it contains a NUL character")
	case !parts["month"] || !parts["day"]:
		err = errors.New("it needs a month and a day")
	case parts["12"] && !parts["AM/PM"]:
		err = errors.New("it has a 12-hour clock without AM or PM; add %p, or use %H")
	case parts["minute"] && !parts["hour"]:
		err = errors.New("it has a minute without an hour")
	default:
		field.Format.layout = converted
		return field, nil
	}
	return TimeField{}, fmt.Errorf("%w (a layout looks like '%%d/%%m/%%Y %%H:%%M:%%S' or '02/01/2006 15:04:05'; see 'jlq help time')", err)
}

// layoutParts returns the parts of a time that a strftime layout gives.
func layoutParts(layout string) (map[string]bool, error) {
	parts := map[string]bool{}
	for rest := layout; strings.Contains(rest, "%"); {
		at := len(layout) - len(rest) + strings.IndexByte(rest, '%')
		rest = strings.TrimLeft(layout[at+1:], layoutFlags)
		_, size := utf8.DecodeRuneInString(rest)
		gives, ok := directives[rest[:size]]
		rest = rest[size:]
		where := fmt.Sprintf("%q at column %d of %q", layout[at:len(layout)-len(rest)], utf8.RuneCountInString(layout[:at])+1, layout)
		if !ok {
			return nil, fmt.Errorf("%s is not a known conversion", where)
		}
		for part := range strings.FieldsSeq(gives) {
			if parts[part] {
				return nil, fmt.Errorf("%s gives the %s a second time", where, part)
			}
			parts[part] = true
		}
	}
	return parts, nil
}

// layoutReader parses a text by a strftime layout, and holds the parts of the time that it has read
// so far.
type layoutReader struct {
	clock
	year, month, day, yearDay, hour, minute, second int
	fraction                                        time.Duration
	hasYear, hasMeridiem, pm                        bool
	unix, zone                                      []byte
}

// parseLayout reads a raw JSON value in a strftime layout. The default zone is loc.
func parseLayout(raw []byte, layout string, loc *time.Location) (time.Time, bool) {
	if len(raw) > 512 {
		return time.Time{}, false
	}
	var buf [64]byte
	r := layoutReader{clock: clock{text: bytes.TrimSpace(plainSpaces(AppendUnescaped(buf[:0], unquote(raw))))}}
	r.read(strings.TrimSpace(layout))
	if r.hasMeridiem {
		r.hour = r.hourOfDay(r.hour, r.pm)
	}
	if r.bad || !r.end() {
		return time.Time{}, false
	}
	if seconds, ok := parseDecimal(r.unix); ok {
		t := seconds.unix(seconds.point).Add(r.fraction)
		return t, unixKind(t) == timestamp
	}
	month, day := time.Month(max(r.month, 1)), cmp.Or(r.day, r.yearDay)
	date := time.Date(r.year, month, day, 0, 0, 0, 0, time.UTC)
	if !r.hasYear {
		// Choose the latest year in which the date is not in the future. A margin of two days
		// allows for zones and fast clocks. The last February 29 can be eight years back.
		latest := time.Now().UTC().AddDate(0, 0, 2)
		for r.year = latest.Year() + 1; r.year > latest.Year()-8; {
			r.year--
			if date = time.Date(r.year, month, day, 0, 0, 0, 0, time.UTC); !date.After(latest) && (r.day == 0 || date.Day() == r.day) {
				break
			}
		}
	}
	if date.Year() != r.year || r.day != 0 && date.Day() != r.day {
		return time.Time{}, false
	}
	wall := date.Add(time.Duration(r.hour*3600+r.minute*60+r.second)*time.Second + r.fraction)
	if r.zone == nil {
		return wallTime(wall, loc), true
	}
	zone := clock{text: r.zone}
	t := wall.Add(-zone.zone(wall, loc))
	return t, !zone.bad && zone.end()
}

// read consumes the text that layout describes.
func (r *layoutReader) read(layout string) {
	for layout != "" && !r.bad {
		verb, rest := layout[0], layout[1:]
		if layout = rest; verb == ' ' {
			r.takeAll(" ")
			continue
		} else if verb != '%' {
			r.must(string([]byte{verb}))
			continue
		}
		if rest = strings.TrimLeft(rest, layoutFlags); rest == "" {
			r.bad = true
			return
		}
		verb, layout = rest[0], rest[1:]
		if verb != '%' {
			r.takeAll(" ") // padding
		}
		start := r.pos
		switch verb {
		case 'Y':
			r.year, r.hasYear = r.number(4, 0, 9999), true
		case 'y':
			r.year, r.hasYear = 1969+(r.number(2, 0, 99)+31)%100, true
		case 'm':
			r.month = r.upTo(2, 1, 12)
		case 'b', 'B', 'h':
			r.month = r.name(monthNames)
			r.bad = r.month == 0
		case 'd', 'e':
			r.day = r.upTo(2, 1, 31)
		case 'j':
			r.yearDay = r.upTo(3, 1, 366)
		case 'a', 'A':
			r.bad = r.name(weekdayNames) == 0
		case 'H', 'k':
			r.hour = r.upTo(2, 0, 23)
		case 'I', 'l':
			r.hour = r.upTo(2, 0, 12)
		case 'p', 'P':
			r.pm, r.hasMeridiem = r.meridiem()
			r.bad = !r.hasMeridiem
		case 'M':
			r.minute = r.upTo(2, 0, 59)
		case 'S', 's':
			if verb == 'S' {
				r.second = r.upTo(2, 0, 60)
			} else {
				r.pos = min(digits(r.text, start), start+10)
				r.unix, r.bad = r.text[start:r.pos], r.pos == start
			}
			if digits(r.text, r.pos+1) > r.pos+1 && (layout == "" || layout[0] != r.text[r.pos]) && r.take(".,") {
				r.fraction = r.clock.fraction()
			}
		case 'f', 'L', 'N':
			r.fraction = r.clock.fraction()
		case 'z', 'Z':
			// The zone is parsed later, because the meaning of a name depends on the date. If the
			// layout has both, the offset of %z wins over the name of %Z.
			for !r.end() && isLetter(r.text[r.pos]) {
				r.pos++
			}
			offset := r.take("+-")
			for offset && (r.take("0123456789") || digits(r.text, r.pos+1) > r.pos+1 && r.take(":")) {
			}
			r.bad = r.pos == start
			if r.zone == nil || verb == 'z' {
				r.zone = r.text[start:r.pos]
			}
		case '%':
			r.must("%")
		default:
			r.bad = composites[verb] == ""
			layout = composites[verb] + layout
		}
	}
}
