package recordfmt

import (
	"bytes"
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
	given   bool     // the user named the columns; otherwise they are the keys of the records
	fields  filter.Fields

	walker   walker
	visitor  func(key, value []byte) // the method value t.visit, kept to avoid an allocation for each record
	columnOf map[string]int          // each key's column; unused if the user named the columns
	next     int                     // the probable column of the record's next key
	values   [][]byte
	newKeys  []string // the keys of the current record that have no column
	shared   *sharedColumns
	isFork   bool   // the table takes new columns only from shared
	growing  bool   // the heading is written last, so a new key gets a column
	quoted   int64  // the number of cells that got a leading quote
	row      []byte // a buffer for a row before it is escaped for a terminal
	cell     []byte
	safe     []byte // a buffer for a cell that was made safe for spreadsheets
}

func newTable(o *Options, fields []string) (*table, error) {
	t := &table{opts: o, comma: ',', given: len(fields) > 0, columnOf: map[string]int{}, shared: new(sharedColumns)}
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

// heading appends the column names and a newline.
func (t *table) heading(dst []byte) []byte {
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
	return append(t.escapeRow(dst, begin), '\n')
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
	if len(dst) == begin && !t.growing {
		dst = t.appendEmptyRow(dst)
	}
	return t.escapeRow(dst, begin), nil
}

// appendEmptyRow appends the text of a row whose only cell is empty.
func (t *table) appendEmptyRow(dst []byte) []byte {
	if t.comma == ',' {
		return append(dst, `""`...) // many readers skip an empty line
	}
	return dst
}

// find returns the values of the columns, nil where one is missing.
func (t *table) find(rec *Record) ([][]byte, error) {
	if t.given {
		return rec.find(&t.fields)
	}
	return t.findByKeys(rec)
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
