package jsonl

import (
	"strings"

	"example.com/jlq/internal/base/notice"
)

// TimeField says where a record has its time, and how that is read. The zero value detects the field and the layout, and
// reads a time without a zone in [time.Local]. Values that were made alike are equal.
type TimeField struct {
	// Name is a key or, if there is no such key, a path with dots. If it is empty, the field is detected in each record. A
	// suffix such as @Asia/Kolkata or @+05:30 gives the zone of values that have no zone or an ambiguous abbreviation.
	Name   string
	Format TimeFormat
}

// TimeFormat says how the values of a time field are read. [WithLayout] and [WithZone] set it.
type TimeFormat struct {
	layout string       // a format of strftime; empty if it is detected
	zone   *DefaultZone // nil for the machine's zone, and if the field's name has its own
}

// layoutField returns the time field that has a name and a layout of strftime, which it does not check.
func layoutField(name, layout string) TimeField {
	return TimeField{Name: name, Format: TimeFormat{layout: layout}}
}

// Layout returns the layout of f as a format of strftime, or "" if it has none.
func (f TimeField) Layout() string { return f.Format.layout }

// IsDefaultField reports whether field has neither a name nor a layout. It may have a zone.
func IsDefaultField(field TimeField) bool { return field.Name == "" && field.Format.layout == "" }

// DetectsTime reports whether field has no name, so that [Time] detects the time field of each record.
func DetectsTime(field TimeField) bool { return field.Name == "" }

// GuessesYear reports whether field has a layout without a year, whose times depend on today's date.
func GuessesYear(field TimeField) bool {
	parts, _ := layoutParts(field.Layout()) // WithLayout has checked it
	return field.Layout() != "" && !parts["year"]
}

// TimeFlags returns the flags that select field, quoted for a shell.
func TimeFlags(field TimeField) string { return TimeOptions(field).Flags }

// TimeOptions returns the options that select field, for use in advice.
func TimeOptions(field TimeField) notice.Remedy {
	var options []notice.Remedy
	if field.Name != "" {
		options = append(options, notice.Option("time-field", field.Name))
	}
	if field.Layout() != "" {
		options = append(options, notice.Option("time-layout", field.Layout()))
	}
	return notice.Join(options, " ")
}

// Encode returns f as search indexes and the catalogs of buckets store it: the name and, if there is a layout, a NUL and
// the layout. It omits the zone of [WithZone], because each reader has its own.
func (f TimeField) Encode() string {
	if f.Layout() == "" {
		return f.Name
	}
	return f.Name + "\x00" + f.Layout()
}

// DecodeTimeField is the inverse of [TimeField.Encode].
func DecodeTimeField(stored string) TimeField {
	name, layout, _ := strings.Cut(stored, "\x00")
	return layoutField(name, layout)
}
