package recordfmt

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"
	"sync"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// table is the csv or tsv format.
type table struct {
	opts    *Options
	comma   byte     // the separator of cells
	columns []string // the headings
	given   bool     // the user named the columns; otherwise they are the keys of the first record
	fields  filter.Fields

	walker    walker
	visitor   func(key, value []byte) // the method value t.visit, kept to avoid an allocation for each record
	columnOf  map[string]int          // each key's column; unused if the user named the columns
	next      int                     // the probable column of the record's next key
	values    [][]byte
	omitted   []string // the keys that had no column, in order of appearance
	isOmitted map[string]bool
	quoted    int64  // the number of cells that got a leading quote
	row       []byte // a buffer for a row before it is escaped for a terminal
	cell      []byte
	safe      []byte // a buffer for a cell that was made safe for spreadsheets
}

func newTable(o *Options, fields []string) (*table, error) {
	t := &table{opts: o, comma: ',', given: len(fields) > 0, columnOf: map[string]int{}, isOmitted: map[string]bool{}}
	if o.Format == "tsv" {
		t.comma = '\t'
	}
	t.visitor = t.visit
	for _, text := range fields {
		if _, err := t.fields.AddPrinted(text); err != nil {
			return nil, err
		}
		t.columns = append(t.columns, ColumnName(text))
	}
	return t, nil
}

// heading appends the column names. If none were given, they are the keys of rec.
func (t *table) heading(dst []byte, rec *Record) ([]byte, error) {
	if !t.given {
		if err := t.walker.load(rec); err != nil {
			return dst, err
		}
		var columns []string
		clear(t.columnOf)
		isObject := t.walker.members(func(key, _ []byte) {
			name := string(jsonl.AppendUnescaped(nil, key))
			if _, there := t.columnOf[name]; !there {
				t.columnOf[name] = len(columns)
				columns = append(columns, name)
			}
		})
		if !isObject {
			return dst, errNoObject
		}
		if len(columns) == 0 {
			return dst, errors.New("is an empty object, so it has no columns")
		}
		t.columns, t.values = columns, make([][]byte, len(columns))
	}
	begin := len(dst)
	if t.opts.Prefix != NoPrefix {
		name := map[Prefix]string{OffsetPrefix: "offset", IDPrefix: "id"}[t.opts.Prefix]
		dst = append(append(dst, name...), t.comma)
	}
	for i, name := range t.columns {
		if i > 0 {
			dst = append(dst, t.comma)
		}
		dst = t.appendText(dst, []byte(name))
	}
	return t.escapeRow(dst, begin), nil
}

// escapeRow escapes the row dst[begin:] for a terminal, if Options.Visible is set. Tabs
// in a tsv row only separate columns, so they stay.
func (t *table) escapeRow(dst []byte, begin int) []byte {
	if !t.opts.Visible {
		return dst
	}
	t.row = append(t.row[:0], dst[begin:]...)
	dst, rest := dst[:begin], t.row
	for i := bytes.IndexByte(rest, '\t'); i >= 0 && t.comma == '\t'; i = bytes.IndexByte(rest, '\t') {
		dst = append(AppendVisible(dst, rest[:i]), '\t')
		rest = rest[i+1:]
	}
	return AppendVisible(dst, rest)
}

var errNoObject = errors.New("is not an object, so it has no column names")

func (t *table) append(dst []byte, rec *Record) ([]byte, error) {
	values, err := t.find(rec)
	if err != nil {
		return dst, err
	}
	begin := len(dst)
	if t.opts.Prefix != NoPrefix {
		dst = append(rec.appendPrefix(dst, t.opts.Prefix), t.comma)
	}
	for i, raw := range values {
		if i > 0 {
			dst = append(dst, t.comma)
		}
		dst = t.appendValue(dst, raw)
	}
	if len(dst) == begin && t.comma == ',' {
		dst = append(dst, `""`...) // many readers skip an empty line
	}
	return t.escapeRow(dst, begin), nil
}

// find returns the values of the columns, nil where one is missing.
func (t *table) find(rec *Record) ([][]byte, error) {
	if t.given {
		return rec.find(&t.fields)
	}
	if err := t.walker.load(rec); err != nil {
		return nil, err
	}
	clear(t.values)
	t.next = 0
	if !t.walker.members(t.visitor) {
		return nil, cmp.Or(jsonl.CheckStrict(rec.json(), -1), errNoObject)
	}
	return t.values, nil
}

// visit stores a member of the record in its column. It tries the next column first, because most
// records have their keys in column order.
func (t *table) visit(key, value []byte) {
	if t.next < len(t.columns) && string(key) == t.columns[t.next] {
		t.values[t.next] = value
		t.next++
		return
	}
	if bytes.IndexByte(key, '\\') >= 0 {
		t.cell = jsonl.AppendUnescaped(t.cell[:0], key)
		key = t.cell
	}
	i, there := t.columnOf[string(key)]
	if there {
		t.values[i] = value
		t.next = i + 1
	} else if len(t.omitted) < MaxOmitted && !t.isOmitted[string(key)] {
		t.isOmitted[string(key)] = true
		t.omitted = append(t.omitted, string(key))
	}
}

// distinct removes duplicates, and keeps the order.
func distinct(names []string) (out []string) {
	seen := make(map[string]bool, len(names))
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			out = append(out, name)
		}
	}
	return out
}

// appendValue appends the cell of a raw JSON value, which is nil if it is missing.
func (t *table) appendValue(dst, raw []byte) []byte {
	switch {
	case len(raw) == 0 || raw[0] == 'n':
		return dst
	case raw[0] == '"' && len(raw) > 1:
		raw = raw[1 : len(raw)-1]
		if bytes.IndexByte(raw, '\\') >= 0 {
			t.cell = jsonl.AppendUnescaped(t.cell[:0], raw)
			return t.appendText(dst, t.cell)
		}
		// A string without escapes has no quotes or control characters. If it starts with a
		// letter or digit, only a separator or a trailing space can need more than a copy.
		if len(raw) > 0 && (raw[0] >= 'A' || raw[0]-'0' < 10) && raw[len(raw)-1] != ' ' && bytes.IndexByte(raw, t.comma) < 0 {
			return append(dst, raw...)
		}
		return t.appendText(dst, raw)
	case raw[0] == '{' || raw[0] == '[':
		t.cell = jsonl.AppendCompact(t.cell[:0], raw)
		return t.appendText(dst, t.cell)
	}
	return append(dst, raw...)
}

// appendText appends the cell of a decoded string.
func (t *table) appendText(dst, text []byte) []byte {
	if !t.opts.RawCells && isFormula(text) {
		t.safe = append(append(t.safe[:0], '\''), text...)
		text = t.safe
		t.quoted++
	}
	switch {
	case t.comma == ',':
		return appendCSV(dst, text)
	case !t.opts.RawCells && len(text) > 0 && text[0] == '"':
		// Spreadsheets read a leading quote in TSV as they do in CSV.
		t.safe = AppendTSV(t.safe[:0], text)
		return appendCSV(dst, t.safe)
	}
	return AppendTSV(dst, text)
}

// appendCSV quotes text as RFC 4180 requires, and also if it is empty or has space around it.
func appendCSV(dst, text []byte) []byte {
	if !needsQuotes(text) {
		return append(dst, text...)
	}
	dst = append(dst, '"')
	for {
		i := bytes.IndexByte(text, '"')
		if i < 0 {
			break
		}
		dst = append(append(dst, text[:i]...), `""`...)
		text = text[i+1:]
	}
	return append(append(dst, text...), '"')
}

func needsQuotes(text []byte) bool {
	if len(text) == 0 || jsonl.IsSpace(text[0]) || jsonl.IsSpace(text[len(text)-1]) {
		return true
	}
	return indexAny(text, ',', '"', '\n', '\r') < len(text)
}

// AppendTSV appends text as one tsv cell, escaping tabs, newlines, carriage returns and backslashes.
func AppendTSV(dst, text []byte) []byte {
	for {
		i := indexAny(text, '\t', '\n', '\r', '\\')
		if dst = append(dst, text[:i]...); i == len(text) {
			return dst
		}
		dst, text = append(dst, '\\', tsvEscapes[text[i]]), text[i+1:]
	}
}

var tsvEscapes = [...]byte{'\t': 't', '\n': 'n', '\r': 'r', '\\': '\\'}

// harmless matches what may follow +, - or @ in a cell: nothing, a word or a
// number. None of them can call a function or name another document.
var harmless = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([\pL\pM\pN_]*|(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?)$`)
})

// isFormula reports whether a spreadsheet could run text as a formula.
func isFormula(text []byte) bool {
	if len(text) == 0 {
		return false
	}
	switch text[0] {
	case '=', '\t', '\r': // a spreadsheet may skip a tab or CR before a formula
		return true
	case '+', '-', '@':
		return !harmless().Match(text[1:])
	}
	return false
}
