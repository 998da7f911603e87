package query

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/storage/timesearch"
)

// SortKey is one key of Query.Sort. Numbers are ordered by value, also those in strings such as "900", and so are
// RFC 3339 times. Blank strings and "-" are less than any other value. Other values are ordered as in a [Filter]. Records in which
// the key is missing or null come last, in both directions.
type SortKey struct {
	// Field is named as in Grouping.By, or is one of these:
	//
	//	level()          the detected level, by severity
	//	level(FIELD)     the severity that a string names
	//	time()           the detected time, or that of Query.Times.Field
	//	time(FIELD)      a timestamp in any zone and precision
	//	number(FIELD)    only numbers, also those in strings
	//	duration(FIELD)  a string such as "1.5s", "20ms" or "9:30:00"
	//	size(FIELD)      a string such as "10MB" or "4 KiB"
	//	version(FIELD)   a string such as "v1.10.2"
	//
	// A function reads the same values as in a filter. Any other value counts as missing,
	// and a [Warning] event counts those.
	Field      string
	Descending bool
}

// sortKeyText matches a key and the comma after it. A quoted name may contain commas.
var sortKeyText = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)((?:"(?:[^"\\]|\\.)*"|[^,])*?)(?i::(asc|desc))?\s*,`)
})

// ParseSort parses the sort keys of the command line, such as "level():desc,user.id".
// Each is FIELD, FIELD:asc or FIELD:desc.
func ParseSort(text string) (keys []SortKey, err error) {
	for _, m := range sortKeyText().FindAllStringSubmatch(text+",", -1) {
		if err := recordfmt.CheckFieldLimits(len(keys), m[1]); err != nil {
			return nil, err
		}
		keys = append(keys, SortKey{strings.TrimSpace(m[1]), strings.EqualFold(m[2], "desc")})
	}
	if _, err := newKeyReader(keys, jsonl.TimeField{}); err != nil {
		return nil, err
	}
	return keys, nil
}

// reading is a way to interpret a value for sorting. The order of its constants matters: a warning to the user suggests
// the first one that fits the values.
type reading uint8

const (
	asStored reading = iota
	asNumber
	asDuration
	asSize
	asTime
	asVersion
	asLevel
)

var readingNames = [...]string{asNumber: "number", asDuration: "duration", asSize: "size", asTime: "time", asVersion: "version", asLevel: "level"}

// reading returns how the key is interpreted, and from which field it is read. field is empty for
// time().
func (k SortKey) reading() (_ reading, field string) {
	if k.Field == filter.LevelField {
		return asLevel, k.Field
	}
	for how := asNumber; how <= asLevel; how++ {
		if rest, ok := strings.CutPrefix(k.Field, readingNames[how]+"("); ok && strings.HasSuffix(rest, ")") {
			return how, strings.TrimSpace(rest[:len(rest)-1])
		}
	}
	return asStored, k.Field
}

// append interprets raw, a JSON value other than null, as how says, and appends its sort key to dst. It appends nothing
// if the value cannot be interpreted in that way. how is not asStored. zone reads a time, and may be nil.
func (how reading) append(dst, raw []byte, zone *jsonl.DefaultZone) []byte {
	switch how {
	case asTime:
		if t, ok := zone.ValueTime(raw); ok {
			return appendTimeOrder(dst, t)
		}
	default:
		if number := filter.Convert(readingNames[how], raw); number != nil {
			return filter.AppendOrder(dst, number)
		}
	}
	return dst
}

func appendTimeOrder(dst []byte, t time.Time) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, 1), uint64(t.Unix())^1<<63)
	return binary.BigEndian.AppendUint32(dst, uint32(t.Nanosecond()))
}

// keyReader turns the sort keys of a record into bytes that compare in the order of the
// sort. It is not safe for concurrent use.
type keyReader struct {
	columns   []keyColumn
	fields    filter.Fields
	timeField jsonl.TimeField
	zone      *jsonl.DefaultZone // that of timeField
	key       []byte
}

// keyColumn is one sort key, with its value in the record that was read last.
type keyColumn struct {
	name       string // the field; empty for time()
	descending bool
	rivaled    bool // the record has two fields that give different times or levels
	detected   bool // the key is time() or level()
	how        reading
	field      int         // the index in keyReader.fields, or -1 for time()
	value      []byte      // the JSON value; nil if it counts as missing
	held       filter.Held // what value holds, if it is a string that is sorted by value without a function
	unread     []byte      // the value that could not be interpreted or, for time() and level(), the whole record; otherwise nil
}

func newKeyReader(keys []SortKey, timeField jsonl.TimeField) (_ *keyReader, err error) {
	k := &keyReader{timeField: timeField, zone: jsonl.NewDefaultZone(jsonl.ZoneOf(timeField))}
	for _, key := range keys {
		how, field := key.reading()
		c := keyColumn{name: field, descending: key.Descending, detected: field == "" || field == filter.LevelField, how: how, field: -1}
		if field == "" && how != asTime {
			return nil, errors.New("expected the name of a field, such as latency_ms or number(.status):desc")
		} else if field != "" {
			if err := refuseCalls(field); err != nil {
				return nil, err
			}
			c.field, err = k.fields.Add(field)
			if err != nil {
				return nil, fmt.Errorf("the sort key %q: %w", key.Field, err)
			}
		}
		k.columns = append(k.columns, c)
	}
	return k, nil
}

// read sets k.key from a record, which it validates as JSON unless checked says that the caller has done so.
func (k *keyReader) read(rec *Record, checked bool) error {
	const missing = 255 // No key begins with this byte in either direction, so missing values sort last.
	k.fields.Origin = jsonl.Origin(rec.Origin)
	values, err := k.fields.Find(rec.Data, checked)
	if err != nil {
		return err
	}
	k.key = k.key[:0]
	for i := range k.columns {
		c, start := &k.columns[i], len(k.key)
		if c.field < 0 {
			t, ok, rivaled := k.fields.Origin.ReadTime(rec.Data, k.timeField)
			c.rivaled = rivaled
			if ok {
				c.value, k.key = rec.Data, appendTimeOrder(k.key, t)
			}
		} else {
			c.value = values[c.field]
			switch {
			case c.value == nil || c.value[0] == 'n':
			case c.how == asStored:
				k.key, c.held = filter.AppendSortOrder(k.key, c.value)
			case c.how == asTime && !k.timeField.HasOwnZone():
				if t, ok := k.fields.Origin.ValueTime(c.value, rec.Data, k.zone); ok {
					k.key = appendTimeOrder(k.key, t)
				}
			default:
				k.key, c.rivaled = c.how.append(k.key, c.value, k.zone), c.detected && k.fields.RivalLevel
			}
		}
		c.unread = nil
		if len(k.key) == start {
			if c.detected {
				c.unread = rec.Data
			} else if c.how != asStored && !filter.IsPlaceholder(c.value) {
				c.unread = c.value
			}
			c.value, k.key = nil, append(k.key, missing)
		} else if c.descending {
			filter.ReverseOrder(k.key[start:])
		}
	}
	return nil
}

// keyProfile describes the values of one sort key, so that the query can warn of an order that the
// user probably does not mean.
type keyProfile struct {
	values         uint64       // how many records have a value
	numbers, times uint64       // how many of those are numbers, with or without quotes, and RFC 3339 times
	types          filter.Types // the JSON types of the values that are sorted without a function, except quoted numbers
	// units has a bit for each unit, such as ms, in which a value that is sorted without a function could be a Unix
	// time.
	units   uint8
	blanks  uint64        // the number of strings that only stand for a missing value, such as "-"
	unread  stringProfile // values or records that the key's function, such as time(), cannot read
	rivaled stringProfile // records with two fields that give different times or levels
	dates   stringProfile // strings that are dates, but that only a time layout can read
	// strings has a profile for each kind of value that a string can hold, such as a duration or a size. The one at index
	// asStored is for all other text.
	strings [asLevel + 1]stringProfile

	previous []byte  // the string that was last classified
	how      reading // the kind of value that previous holds
}

// stringProfile describes strings that hold the same kind of value.
type stringProfile struct {
	count uint64
	// example is the string that sorts first. Unlike the first one seen, it does not depend on how the records were
	// divided among the workers.
	example []byte
	// shape is roughly the longest string with each digit replaced by 0. Strings of different shapes, such as "9s" and
	// "10s", may be in the wrong order if they are sorted as text, unless one shape is the beginning of the other.
	shape string
	mixed bool // two shapes differ, and neither is the beginning of the other
	// doubtful says that even strings of one shape may be in the wrong order, as times that start with the day may.
	doubtful bool
}

// add adds the value that c has just read from rec to the profile.
func (p *keyProfile) add(c *keyColumn, rec []byte) {
	const maxLength, maxRecord, enoughText = 64, 64 << 10, 1000
	raw := c.value
	if c.unread != nil {
		p.unread.add(c.unread[:min(len(c.unread), maxRecord)])
	}
	if raw == nil {
		return
	}
	if c.rivaled {
		p.rivaled.add(rec[:min(len(rec), maxRecord)])
	}
	p.values++
	if c.how != asStored {
		return
	}
	if c.held == filter.HeldNumber { // It adds no type, because some hexadecimal IDs are numbers by chance.
		p.numbers++
		p.units |= filter.UnixUnit(raw[1:])
		return
	}
	p.types |= filter.TypeOf(raw)
	p.units |= filter.UnixUnit(raw)
	if c.held == filter.HeldTime {
		p.times++
		return
	}
	if raw[0] != '"' {
		if raw[0] <= '9' {
			p.numbers++
		}
		return
	}
	if filter.IsPlaceholder(raw) {
		p.blanks++
	}
	// Classifying every string would take longer than the sort. Skip it for a long string, or if most values are
	// ordinary text. A string that differs from the previous one only in digits keeps that one's kind.
	text := p.strings[asStored].count - p.blanks
	if len(raw) > maxLength || text >= enoughText && text >= p.values/2 {
		p.how, p.previous = asStored, p.previous[:0]
	} else if !alike(raw, p.previous) {
		p.classify(raw, rec)
	}
	// Only the first strings are tested, which is enough to tell a field of dates.
	if p.values <= enoughText && filter.NeedsLayout(c.name, raw) {
		p.dates.add(raw)
	}
	p.strings[p.how].add(raw[:min(len(raw), maxLength)])
}

func (s *stringProfile) add(example []byte) {
	s.count++
	if s.count == 1 || bytes.Compare(example, s.example) < 0 {
		s.example = append(s.example[:0], example...)
	}
}

func (s *stringProfile) merge(from stringProfile) {
	if s.count == 0 {
		*s = from
	} else if from.count > 0 {
		s.count += from.count
		if bytes.Compare(from.example, s.example) < 0 {
			s.example = from.example
		}
		s.mixed = s.mixed || from.mixed
		s.addShape([]byte(from.shape), !from.doubtful)
	}
}

// addShape notes the results of [appendShape] for another string.
func (s *stringProfile) addShape(shape []byte, ordered bool) {
	n := min(len(shape), len(s.shape))
	s.mixed = s.mixed || s.shape[:n] != string(shape[:n])
	s.doubtful = s.doubtful || !ordered
	if len(shape) > n {
		s.shape = string(shape)
	}
}

// alike reports whether a and b differ only in digits. Digits of a final time zone offset must be
// equal too.
func alike(a, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	zone := max(len(a)-len(`+00:00"`), 0)
	for i, c := range a {
		if c != b[i] && (c-'0' > 9 || b[i]-'0' > 9 || i > zone && bytes.ContainsAny(a[zone:i], "+-")) {
			return false
		}
	}
	return true
}

// classify sets p.how to the kind of value that the JSON string raw holds, and notes whether sorting it as text among
// the earlier strings of that kind gives the right order. rec is the record that contains raw.
func (p *keyProfile) classify(raw, rec []byte) {
	var scratch [96]byte
	p.previous = append(p.previous[:0], raw...)
	p.how = asDuration
	for p.how < asLevel && (p.how == asVersion && !filter.SuggestsVersion(raw) || len(p.how.append(scratch[:0], raw, nil)) == 0) {
		p.how++
	}
	if p.how == asLevel && !bytes.Equal(jsonl.Detect(rec).RawLevel, raw) {
		p.how = asStored
	} else if s := &p.strings[p.how]; !s.mixed {
		s.addShape(appendShape(scratch[:0], raw, p.how))
	}
}

// appendShape appends what two strings must share for their text order to be the order of
// their values. ordered is false if even that is not enough.
func appendShape(dst, raw []byte, how reading) (_ []byte, ordered bool) {
	ordered = raw[1] != '-'
	if how == asTime || bytes.IndexByte(raw, ':') >= 0 {
		raw = raw[:len(raw)-1] // Without its closing quote, the shape is the beginning of that of a more precise time.
	}
	if how == asTime {
		raw, _, _ = bytes.Cut(raw, []byte(" m=")) // Go prints its monotonic clock after the zone.
		// Times sort as text only if they start with the year, have neither AM nor PM, and are in one zone.
		ordered = numeral.LeadingDigits(raw[1:]) >= len("2006") && !bytes.ContainsAny(raw, "Mm")
		zone := bytes.LastIndexAny(raw, "+-")
		if zone < len(`"2006-01-02`) {
			zone = bytes.LastIndexAny(raw, "0123456789") + 1 // The zone is a name, or there is none.
		}
		dst, raw = append(dst, raw[zone:]...), bytes.TrimSpace(raw[:zone])
	}
	for _, c := range raw {
		if '0' <= c && c <= '9' {
			c = '0'
		}
		dst = append(dst, c)
	}
	return dst, ordered
}

func (p *keyProfile) merge(other *keyProfile) {
	p.values, p.numbers, p.blanks = p.values+other.values, p.numbers+other.numbers, p.blanks+other.blanks
	p.times += other.times
	p.types |= other.types
	p.units |= other.units
	p.unread.merge(other.unread)
	p.rivaled.merge(other.rivaled)
	p.dates.merge(other.dates)
	for how, from := range other.strings {
		p.strings[how].merge(from)
	}
}

// doubt returns a warning if sorting by key probably does not give the order that the user means, or else nil. samples
// are the first records, from which it suggests a similar field name.
func (p *keyProfile) doubt(key SortKey, timeField jsonl.TimeField, samples [][]byte) error {
	how, field := key.reading()
	unread := fmt.Sprintf("%d of %d records have no usable %s, and were sorted last", p.unread.count, p.unread.count+p.values, readingNames[how])
	byLayout := func(example []byte) notice.Remedy {
		better := "time()"
		if key.Descending {
			better += ":desc"
		}
		return notice.Remedyf("to sort by time, %s %s", notice.Use(notice.Option("sort", better)), jsonl.SuggestLayouts(field, example))
	}
	switch example := p.unread.example; {
	case field == "" && p.unread.count > 0:
		return notice.Errorf("%s; %w", unread, timesearch.Explain(example, timeField))
	case field == filter.LevelField && p.unread.count > 0:
		return fmt.Errorf("%s (example: %s); to omit them, add the filter 'level() != null'", unread, human.Excerpt(example))
	case how == asTime && filter.NeedsLayout(field, example):
		return notice.Advise(fmt.Errorf("%s (example: %s is %s)", unread, field, human.Excerpt(example)), byLayout(example))
	case p.unread.count > 0:
		remedy := notice.Remedyf("to sort the values as they are, %s", notice.Use(notice.Option("sort", field)))
		return notice.Advise(fmt.Errorf("%s (example: %s is %s)", unread, field, human.Excerpt(example)), remedy)
	case field == "" && p.rivaled.count > 0:
		return timesearch.Doubt{Kind: timesearch.Rivaled, Rivaled: p.rivaled.count, Of: p.values, Example: p.rivaled.example}.Describe(timeField)
	case p.rivaled.count > 0:
		return notice.Errorf("%s, as in %s", describeRivalLevels(p.rivaled.count, p.values, human.Excerpt(p.rivaled.example)), notice.Option("sort", "level"))
	case p.dates.count > 0 && p.values > 1:
		return notice.Advise(fmt.Errorf("%s has dates, such as %s, that were sorted as text", field, human.Excerpt(p.dates.example)), byLayout(p.dates.example))
	case p.values > 0, field == "":
	default:
		return fmt.Errorf("no selected record has a value for %s, so it does not sort them%s", field, similarField(field, samples))
	}

	how, most := p.commonest()
	s := p.strings[how]
	switch {
	case how != asStored, most == 0 && key.Descending: // In descending order, "-" comes last, as a missing value does.
	case p.numbers > most:
		how = asNumber // The values are numbers with a few strings, such as "timeout", among them.
	case p.times > most:
		how = asTime
	}
	var problem string
	switch {
	case p.types&filter.Objects != 0:
		return fmt.Errorf("%s has objects, which were sorted as a whole, after any other type; sort by one of their members", field)
	case s.count > 0 && how != asStored && (s.mixed || s.doubtful || s.count != p.values):
		problem = fmt.Sprintf("strings, such as %q, that were sorted as text (%d of %d values)", bytes.Trim(s.example, `"`), s.count, p.values)
	case p.types.Mixed():
		return fmt.Errorf("%s has %v, which were sorted by type first", field, p.types)
	case bits.OnesCount8(p.units) > 1 && filter.NamesTime(field):
		how, problem = asTime, "Unix times in different units"
	default:
		return nil
	}
	better := readingNames[how] + "(" + field + ")"
	if _, err := filter.ParsePath("." + field); err == nil && !strings.ContainsAny(field, ".[") {
		better = readingNames[how] + "(." + field + ")" // Suggest the spelling that a filter uses.
	}
	if how == asLevel {
		better = filter.LevelField
	}
	if key.Descending {
		better += ":desc"
	}
	remedy := notice.Remedyf("to sort by %s, %s", readingNames[how], notice.Use(notice.Option("sort", better)))
	return notice.Advise(fmt.Errorf("%s has %s", field, problem), remedy)
}

// misordered reports whether the key's strings are times, durations or sizes in forms that text order cannot compare.
// Other doubts get only a warning: an IP address looks like a version, a switch port like a date, and text order groups
// the levels.
func (p *keyProfile) misordered() bool {
	how, most := p.commonest()
	switch s := &p.strings[how]; {
	case how == asTime && p.times > 0 && strings.Contains(s.shape, ":"):
		return true // RFC 3339 times are sorted in UTC, which need not be the zone of the other times of day.
	case how == asTime, how == asDuration, how == asSize:
		return s.mixed && most > 1 && most > p.numbers // A few hexadecimal IDs, such as "12d", are durations by chance.
	}
	return false
}

// commonest returns the kind of value that most of the strings that are sorted as text hold, and their number.
func (p *keyProfile) commonest() (how reading, most uint64) {
	most = p.strings[asStored].count - p.blanks
	for other := asDuration; other <= asLevel; other++ {
		if n := p.strings[other].count; n > most {
			how, most = other, n
		}
	}
	return how, most
}
