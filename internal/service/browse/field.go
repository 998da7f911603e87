package browse

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

// field is a value within a record that the user has selected, for example to filter by it.
type field struct {
	path     string // its path in filter syntax, such as .items[0].id; "" for the whole record
	anyPath  string // path with [] in place of each array index, such as .items[].id
	value    []byte
	text     bool // value is a line that is not JSON
	shadowed bool // its object repeats the key later, so filters cannot see this value
}

const (
	maxLiteral    = 4 << 10   // the bytes of a value in a filter
	maxClipboard  = 512 << 10 // terminals silently drop longer sequences
	topValues     = 200
	maxValueBytes = 24 << 20 // the memory for counting values
)

// pressOnField handles the keys that act on a field. It returns false for others.
func (m *Model) pressOnField(key string, f field) bool {
	var err error
	switch {
	case key == "y":
		if !f.text && f.value[0] == '"' && len(f.value) <= maxClipboard {
			f.value = []byte(unquote(f.value))
		}
		m.copy("the value", f.value)
	case len(key) > 1 || !strings.Contains("fxatr", key):
		return false
	case f.path == "":
		err = errors.New("this record has no fields")
	case f.shadowed:
		err = errors.New("the record repeats this key, and filters read only its last value")
	case key == "a":
		if err = m.format.toggleColumn(f.path); err == nil {
			m.panels = nil
		}
	case key == "t":
		m.openTopValues(f)
	case len(f.value) > maxLiteral:
		err = errors.New("the value is too long for a filter; press & and type some of its words")
	case key == "f":
		err = m.narrow(f.anyPath + " == " + f.literal())
	case key == "x" && f.anyPath != f.path:
		err = m.narrow("!(" + f.anyPath + " == " + f.literal() + ")")
	case key == "x":
		err = m.narrow(f.path + " != " + f.literal())
	default:
		err = m.showRelated(f)
	}
	if err != nil {
		m.complain(err)
	}
	return true
}

// literal returns the value for a filter. In JSON, an escape equals the character that it replaces.
func (f field) literal() string {
	return ui.Visible(recordfmt.Readable(string(jsonl.AppendCompact(nil, f.value))))
}

// showRelated replaces the filter, to show all records that share the value as for --related.
func (m *Model) showRelated(f field) error {
	if string(f.value) == "null" || string(f.value) == `""` {
		return errors.New(`null and "" cannot identify related records; press f to filter by this value`)
	}
	return m.push(&selection{expr: f.looselyEqual()})
}

// looselyEqual returns a condition for the value, in which 7 equals "7".
func (f field) looselyEqual() string {
	if unquoted := filter.Unquoted(f.value); unquoted[0] != '"' && !isContainer(unquoted) {
		return fmt.Sprintf(`%s in [%s, "%[2]s"]`, f.anyPath, unquoted)
	}
	return f.anyPath + " == " + f.literal()
}

// openTopValues shows the most frequent values of a field among the selected records.
func (m *Model) openTopValues(f field) {
	m.start(jobDetail, "counting values", func(t *task) (Update, error) {
		t.wholeLog = true
		if _, err := t.snap.Restrict(t.ctx, &t.query, t.snap.Start); err != nil {
			return nil, err
		}
		counts, err := t.snap.Source.CountBy(t.ctx, &t.query, &query.Grouping{By: []string{f.anyPath}, Top: topValues, MaxBytes: maxValueBytes})
		switch {
		case errors.Is(err, query.ErrTooManyGroups):
			return nil, fmt.Errorf("%s has too many values to count here; narrow the filter, or run 'jlq count'", f.anyPath)
		case err != nil:
			return nil, err
		case len(counts.Groups) == 0:
			return nil, fmt.Errorf("no selected record has %s", f.anyPath)
		}
		summary := fmt.Sprintf("  %s in %s", ui.Count(len(counts.Groups)+counts.Omitted, "value"), ui.Records(counts.Records))
		if counts.Omitted > 0 {
			summary += fmt.Sprintf("; the top %d", topValues)
		}
		p := &panel{
			title: Line{styled("Top values of "+f.anyPath, strong), styled(summary, faint)}, selects: true,
			keys:   "Enter filter, x exclude, r related, y copy, Esc back",
			layout: func(width int) []Line { return countLines(counts, width) },
		}
		p.press = func(key string) bool {
			f.value = []byte(counts.Groups[p.cursor].Values[0])
			if key == "Enter" {
				key = "f"
			}
			return key != "t" && m.pressOnField(key, f)
		}
		return func() { m.open(p) }, nil
	})
}

// countLines returns the count, the share, a bar and the value of each group.
func countLines(counts *query.Counts, width int) (lines []Line) {
	most, barWidth := counts.Groups[0].Count, width/8
	for _, g := range counts.Groups {
		share := 100 * float64(g.Count) / float64(cmp.Or(counts.Elements, counts.Records))
		bar := int((g.Count*uint64(barWidth) + most - 1) / most)
		value := abridge(nil, []byte(g.Values[0]), maxLiteral)
		line := Line{
			plain(fmt.Sprintf(" %*d %5.1f%% ", len(ui.Int(most)), g.Count, share)),
			styled(strings.Repeat("■", bar), keyword), spaces(barWidth - bar + 1), styled(recordfmt.Readable(string(value)), styleOf(value)),
		}
		if string(value) == "null" {
			line = append(line, styled(" or missing", faint))
		}
		lines = append(lines, line)
	}
	return lines
}

// copy sends text to the clipboard. It escapes the control characters that could act when pasted.
func (m *Model) copy(what string, text []byte) {
	if len(text) > maxClipboard {
		m.complain(fmt.Errorf("%s is %s, too large for a terminal's clipboard; press v, or use 'jlq get'", what, ui.Bytes(int64(len(text)))))
		return
	}
	var safe []byte
	for rest := text; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if unicode.IsControl(r) && !strings.ContainsRune("\t\n\r", r) {
			safe = recordfmt.AppendVisible(safe, rest[:size])
		} else {
			safe = append(safe, rest[:size]...)
		}
		rest = rest[size:]
	}
	if err := m.Host.Copy(safe); err != nil {
		m.complain(fmt.Errorf("%s may not be on the clipboard: %w", what, err))
		return
	}
	if len(safe) > len(text) {
		what += ", with control characters escaped,"
	}
	m.say("Sent %s to the terminal's clipboard (%s).", what, ui.Bytes(int64(len(safe))))
}
