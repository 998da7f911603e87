package query

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// SortKey is one key of Query.Sort. Values are ordered as in a [Filter]. Records in which
// the key is missing or null come last, in both directions.
type SortKey struct {
	// Field is named as in Grouping.By, or is one of these:
	//
	//	level()          the detected level, by severity
	//	level(FIELD)     the severity that a string names
	//	time()           the detected time, or that of Query.Times.Field
	//	time(FIELD)      a timestamp in any zone and precision
	//	number(FIELD)    a number, even if it is in a string
	//	duration(FIELD)  a string such as "1.5s" or "20ms"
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
		keys = append(keys, SortKey{strings.TrimSpace(m[1]), strings.EqualFold(m[2], "desc")})
	}
	if _, err := newKeyReader(keys, ""); err != nil {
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
// if the value cannot be interpreted in that way.
func (how reading) append(dst, raw []byte) []byte {
	switch how {
	case asStored:
		return filter.AppendOrder(dst, raw)
	case asTime:
		if t, ok := jsonl.ValueTime(raw); ok {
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
	timeField string
	key       []byte
}

// keyColumn is one sort key, with its value in the record that was read last.
type keyColumn struct {
	name       string // the field; empty for time()
	descending bool
	rivaled    bool // the record has two fields that give different times or levels
	detected   bool // the key is time() or level()
	how        reading
	field      int    // the index in keyReader.fields, or -1 for time()
	value      []byte // the JSON value; nil if it counts as missing
	unread     []byte // the value that could not be interpreted or, for time() and level(), the whole record; otherwise nil
}

func newKeyReader(keys []SortKey, timeField string) (_ *keyReader, err error) {
	k := &keyReader{timeField: timeField}
	for _, key := range keys {
		how, field := key.reading()
		c := keyColumn{name: field, descending: key.Descending, detected: field == "" || field == filter.LevelField, how: how, field: -1}
		if field == "" && how != asTime {
			return nil, errors.New("expected the name of a field, such as latency_ms or number(.status):desc")
		} else if field != "" {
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
			if c.value != nil && c.value[0] != 'n' {
				k.key, c.rivaled = c.how.append(k.key, c.value), c.detected && k.fields.RivalLevel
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
