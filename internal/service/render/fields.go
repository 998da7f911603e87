package render

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
)

// FieldsReport is the output of stat --fields. Its JSON form is that of --json.
type FieldsReport struct {
	Log     string `json:"log"`
	Records uint64 `json:"records"`
	Invalid uint64 `json:"invalid,omitempty"` // lines that are not JSON; not included in Records
	// Unpathed counts the values that the report omits, because the log has too many different fields, or the path of
	// their field is too long.
	Unpathed uint64        `json:"unpathed,omitempty"`
	Fields   []fieldReport `json:"fields"`
}

// fieldReport holds the statistics of one field of a log's records.
type fieldReport struct {
	Path     string                   `json:"path"`
	Records  uint64                   `json:"records"`
	Coverage float64                  `json:"coverage"` // the fraction of all records that have the field, from 0 to 1
	Values   uint64                   `json:"values"`
	Types    map[string]uint64        `json:"types"`
	Distinct uint64                   `json:"distinct"`
	About    bool                     `json:"distinct_estimated,omitempty"`
	Common   []valueReport            `json:"counts,omitempty"`
	Examples []json.RawMessage        `json:"examples,omitempty"`
	Number   *bounds[json.RawMessage] `json:"number,omitempty"`
	Text     *bounds[string]          `json:"string,omitempty"`
	Time     *bounds[string]          `json:"time,omitempty"`
	Length   *bounds[uint64]          `json:"length,omitempty"` // the lengths of the shortest and longest array value

	field fieldstats.Field
}

type valueReport struct {
	Value json.RawMessage `json:"value"`
	Count uint64          `json:"count"`
}

// bounds are the smallest and the largest value.
type bounds[T any] struct {
	Min T `json:"min"`
	Max T `json:"max"`
}

// NewFieldsReport summarizes the profile of a log.
func NewFieldsReport(log string, p *fieldstats.Profile) *FieldsReport {
	r := &FieldsReport{Log: log, Records: p.Records(), Unpathed: p.Unpathed(), Fields: []fieldReport{}}
	for _, f := range p.Fields() {
		r.Fields = append(r.Fields, newFieldReport(f, r.Records))
	}
	return r
}

func newFieldReport(f fieldstats.Field, records uint64) fieldReport {
	r := fieldReport{
		Path: f.Path, Records: f.Records, Coverage: float64(f.Records) / float64(records), Values: f.Values,
		Types: map[string]uint64{}, Distinct: f.Distinct, About: f.About, field: f,
	}
	for t, n := range f.Types {
		if n > 0 {
			r.Types[fieldstats.Type(t).String()] = n
		}
	}
	for _, v := range f.Common {
		r.Common = append(r.Common, valueReport{json.RawMessage(v.Raw), v.Count})
	}
	for _, v := range f.Examples {
		r.Examples = append(r.Examples, json.RawMessage(v.Raw))
	}
	if f.Least != "" {
		r.Number = &bounds[json.RawMessage]{json.RawMessage(f.Least), json.RawMessage(f.Most)}
	}
	if f.Has(fieldstats.String) {
		r.Text = &bounds[string]{f.First.Text, f.Final.Text}
	}
	if f.Early != "" {
		r.Time = &bounds[string]{f.Early, f.Late}
	}
	if f.Has(fieldstats.Array) {
		r.Length = &bounds[uint64]{f.Shortest, f.Longest}
	}
	return r
}

// Text formats the report as a table.
func (r *FieldsReport) Text() string {
	t := ui.NewTable("lrrlrl")
	t.Add("field", "records", "of all", "types", "distinct", "values")
	for i := range r.Fields {
		if i == 0 && r.Fields[0].Types["object"] == r.Records {
			continue // omit the root if every record is an object
		}
		f := &r.Fields[i]
		t.Add(ui.TruncateLeft(recordfmt.Readable(f.Path), shownPath), ui.Int(f.Records), shareText(f.Records, r.Records), f.typesText(), f.distinctText(), f.valuesText())
	}
	text := fmt.Sprintf("%s: %s, %s\n", r.Log, ui.Records(r.Records), ui.Count(uint64(max(0, len(r.Fields)-1)), "field"))
	if len(r.Fields) > 1 {
		text += t.Text("")
	}
	if r.Unpathed > 0 {
		text += fmt.Sprintf("%s not shown: the limits are %d fields and %d bytes per path\n", ui.Count(r.Unpathed, "value"), fieldstats.MaxPaths, fieldstats.MaxPathBytes)
	}
	return text
}

// shareText formats n/all as 100%, 12.5% or <0.1%. It never rounds up to 100%.
func shareText(n, all uint64) string {
	percent := float64(n) / float64(max(all, 1)) * 100
	switch {
	case n == all:
		return "100%"
	case percent < 0.1:
		return "<0.1%"
	}
	return strconv.FormatFloat(min(percent, 99.9), 'f', 1, 64) + "%"
}

// typesText names the types, the most frequent first, with numbers where there
// are several.
func (f *fieldReport) typesText() string {
	type counted struct {
		name  string
		count uint64
	}
	var all []counted
	for t, n := range f.field.Types {
		name := fieldstats.Type(t).String()
		if fieldstats.Type(t) == fieldstats.String && f.Time != nil {
			name = "time"
		}
		if n > 0 {
			all = append(all, counted{name, n})
		}
	}
	slices.SortStableFunc(all, func(a, b counted) int { return cmp.Compare(b.count, a.count) })
	if len(all) == 1 {
		return all[0].name
	}
	texts := make([]string, len(all))
	for i, c := range all {
		texts[i] = c.name + " " + ui.Int(c.count)
	}
	return strings.Join(texts, ", ")
}

func (f *fieldReport) distinctText() string {
	switch {
	case f.Distinct == 0:
		return ""
	case !f.About:
		return ui.Int(f.Distinct)
	}
	unit := uint64(1) // an estimate is rounded to two significant digits
	for f.Distinct/unit >= 100 {
		unit *= 10
	}
	return "~" + ui.Int(min((f.Distinct+unit/2)/unit*unit, f.Values))
}

const (
	// shownValues is how many values are shown of a field that has few.
	shownValues = 5
	// shownLetters is how much is shown of one of them.
	shownLetters = 32
	// shownRow is about how much is shown of all values.
	shownRow = 80
	// shownPath is how much is shown of a path: its end.
	shownPath = 60
)

// valuesText shows the values where they are few, else the smallest and the
// largest of each kind.
func (f *fieldReport) valuesText() string {
	// Values that differ only in their escapes look alike once they are decoded, so they are shown as one.
	var common []valueReport
	for _, v := range f.Common {
		v.Value = recordfmt.AppendReadable(nil, v.Value)
		if i := slices.IndexFunc(common, func(c valueReport) bool { return bytes.Equal(c.Value, v.Value) }); i >= 0 {
			common[i].Count += v.Count
		} else {
			common = append(common, v)
		}
	}
	slices.SortStableFunc(common, func(a, b valueReport) int { return cmp.Compare(b.Count, a.Count) })
	if n := len(common); n == 1 || n > 1 && (n <= shownValues && common[0].Count > 1 || f.Time == nil && f.Number == nil) {
		text := "" // as many values, with their counts, as fit in a row
		for i, v := range common {
			one := truncate(string(v.Value), shownLetters) + " ×" + ui.Int(v.Count)
			if i == shownValues || i > 0 && len(text)+len(one) > shownRow {
				return text + ", …"
			}
			if i > 0 {
				text += ", "
			}
			text += one
		}
		return text
	}
	var texts []string
	if f.Length != nil {
		texts = append(texts, fmt.Sprintf("%d to %s", f.Length.Min, ui.Count(f.Length.Max, "element")))
	}
	if f.Number != nil {
		texts = append(texts, between(string(f.Number.Min), string(f.Number.Max)))
	}
	switch {
	case f.Time != nil:
		texts = append(texts, between(f.Time.Min, f.Time.Max))
	case f.Text != nil:
		first, final := f.field.First.Quoted(), f.field.Final.Quoted()
		text := between(first, final)
		if first != final && filter.NeedsLayout(f.Path, []byte(first)) {
			text += " as text"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func between(least, most string) string {
	if least == most {
		return truncate(least, shownLetters)
	}
	return truncate(least, shownLetters) + " to " + truncate(most, shownLetters)
}

// truncate shortens text to at most the given number of characters.
func truncate(text string, most int) string {
	letters := []rune(text)
	if len(letters) <= most {
		return text
	}
	return string(letters[:most-1]) + "…"
}
