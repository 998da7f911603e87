// Package settings converts a log's settings to and from flag values and jlq-config.json.
package settings

import (
	"fmt"
	"iter"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
)

// Values holds the segment limits and retention settings of a log. Zero means that a setting is unset. The
// fields must match those of partition.Config, so that the two types are convertible. So must the JSON keys, which
// jlq-mirror.json stores.
type Values struct {
	SegmentBytes   int64         `json:"segment_bytes"`
	SegmentRecords uint64        `json:"segment_records"`
	SegmentAge     time.Duration `json:"segment_age_ns"`
	MaxBytes       int64         `json:"keep_bytes"`
	MaxRecords     uint64        `json:"keep_records"`
	MaxSegments    int           `json:"keep_segments"`
	MaxAge         time.Duration `json:"max_age_ns"`
	MaxHeldBytes   int64         `json:"max_held_bytes"`
	MaxHeldAge     time.Duration `json:"max_held_age_ns"`
	Compress       bool          `json:"compress"`
	SearchIndex    bool          `json:"search_index"`
}

// Mask is a set of settings. Bit i stands for field i of [Values].
type Mask uint32

const all = ^Mask(0)

// NeedSegments selects the settings that have no meaning in a log without segments: the three segment limits,
// keep-segments, compress and search-index.
const NeedSegments Mask = 1<<0 | 1<<1 | 1<<2 | 1<<5 | 1<<9 | 1<<10

// Limits selects the settings that let retention drop records, or more of them: the three keep limits, max-age and the
// two max-held limits.
const Limits Mask = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8

// field is a setting's flag name and a pointer to its value.
type field struct {
	name  string
	value any
}

// fields returns the fields of c that are in set.
func (c *Values) fields(set Mask) iter.Seq2[Mask, field] {
	return func(yield func(Mask, field) bool) {
		for i, f := range []field{ // The order must be that of the fields of Values.
			{"segment-bytes", &c.SegmentBytes}, {"segment-records", &c.SegmentRecords}, {"segment-age", &c.SegmentAge},
			{"keep-bytes", &c.MaxBytes}, {"keep-records", &c.MaxRecords}, {"keep-segments", &c.MaxSegments}, {"max-age", &c.MaxAge},
			{"max-held-bytes", &c.MaxHeldBytes}, {"max-held-age", &c.MaxHeldAge}, {"compress", &c.Compress},
			{"search-index", &c.SearchIndex},
		} {
			if s := Mask(1) << i; set&s != 0 && !yield(s, f) {
				return
			}
		}
	}
}

// String returns the flag names of the settings in s, such as "keep-bytes,max-age".
func (s Mask) String() string {
	var names []string
	for _, f := range new(Values).fields(s) {
		names = append(names, f.name)
	}
	return strings.Join(names, ",")
}

// Set parses text as the value of the settings in s. The syntax is that of the
// flags, such as "64M", "1000", "7d" or "true". "0" unsets any setting. After an
// error, c is unchanged.
func (c *Values) Set(s Mask, text string) (err error) {
	next := *c
	for _, f := range next.fields(s) {
		switch v := f.value.(type) {
		case *int64:
			*v, err = human.ParseSize(text, 0, math.MaxInt64)
		case *time.Duration:
			*v, err = human.ParseAge(text)
		case *uint64:
			*v, err = strconv.ParseUint(text, 10, 64)
			if err != nil {
				err = fmt.Errorf("%q is not a number of records", text)
			}
		case *int:
			*v, err = strconv.Atoi(text)
			if err != nil || *v < 0 {
				err = fmt.Errorf("%q is not a number of segments", text)
			}
		case *bool:
			*v, err = strconv.ParseBool(text)
			if err != nil {
				err = fmt.Errorf("%q is not true or false", text)
			}
		}
		if err != nil {
			return err
		}
	}
	*c = next
	return nil
}

// Get returns the first nonzero setting in s, in the syntax of [Values.Set]. It
// returns "" if there is none.
func (c Values) Get(s Mask) string {
	for _, f := range c.fields(s) {
		var text string
		switch v := f.value.(type) {
		case *int64:
			text = human.Size(*v)
		case *time.Duration:
			text = human.Age(*v)
		case *uint64:
			text = strconv.FormatUint(*v, 10)
		case *int:
			text = strconv.Itoa(*v)
		case *bool:
			text = strconv.FormatBool(*v)
		}
		if text != "0" && text != "false" {
			return text
		}
	}
	return ""
}

// Among returns the settings in s that are nonzero.
func (c Values) Among(s Mask) (set Mask) {
	for one := range c.fields(s) {
		if c.Has(one) {
			set |= one
		}
	}
	return set
}

// Stricter returns the limits in s that c has, and that other lacks or sets higher.
func (c Values) Stricter(s Mask, other Values) (set Mask) {
	for one := range c.fields(s) {
		i := bits.TrailingZeros32(uint32(one))
		mine, theirs := reflect.ValueOf(c).Field(i), reflect.ValueOf(other).Field(i)
		lower := mine.CanInt() && mine.Int() < theirs.Int() || mine.CanUint() && mine.Uint() < theirs.Uint()
		if !mine.IsZero() && (theirs.IsZero() || lower) {
			set |= one
		}
	}
	return set
}

// With returns c with the settings in s taken from other.
func (c Values) With(s Mask, other Values) Values {
	to, from := reflect.ValueOf(&c).Elem(), reflect.ValueOf(other)
	for i := range to.NumField() {
		if s&(1<<i) != 0 {
			to.Field(i).Set(from.Field(i))
		}
	}
	return c
}

// Has reports whether any setting in s is nonzero.
func (c Values) Has(s Mask) bool { return c.Get(s) != "" }
