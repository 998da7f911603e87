package browse

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/timesearch"
)

// rowFormat lays out the rows of the record list. A row has a gutter with the offset, then any columns, and
// then the record in the log format. In a table, the log format is left out, or a summary takes its place.
type rowFormat struct {
	log       *recordfmt.Layout
	columns   []column
	fields    *filter.Fields // extracts the values of the columns from a record
	zone      *time.Location
	width     int // of the screen, in cells
	table     bool
	summaries bool // the table shows a summary of each record, and only the columns that the user has chosen
	wrap      bool
	left      int // how many screen cells the rows are scrolled sideways

	sampled        int  // the number of records from which the format was chosen
	fixed          bool // the user has chosen the columns
	timed, leveled bool // some record so far had a time; some record had a level

	nameWidth, sourceWidth int // the gutter's widths in screen cells: for the offset or ID, and for the record's origin
}

// column shows one field of each record in the list. Widths are in screen cells.
type column struct {
	field  string
	widest int // the width of the widest value or heading so far
	width  int
}

const (
	sampleRows   = 20 // are enough to choose the format
	narrowColumn = 24 // a wider column is shortened if the screen is full
	minHeading   = 14 // a longer name is shortened to the width of its values
	columnGap    = 2
	maxSource    = 18 // characters
)

func newLogLayout(c *Config, palette recordfmt.Palette) (*recordfmt.Layout, error) {
	return recordfmt.New(recordfmt.Options{Format: "log", TimeField: timesearch.Range(c.Query.Times).TimeField(), Zone: c.Zone, Visible: true, Palette: palette, NoNewline: true})
}

func newRowFormat(c *Config) (*rowFormat, error) {
	log, err := newLogLayout(c, recordfmt.Colors)
	f := &rowFormat{log: log, zone: c.Zone, fixed: len(c.Columns) > 0}
	return f, cmp.Or(err, f.setColumns(c.Columns))
}

func (f *rowFormat) setColumns(names []string) error {
	fields, columns := new(filter.Fields), []column(nil)
	for _, name := range names {
		if _, err := fields.Add(name); err != nil {
			return err
		}
		columns = append(columns, column{field: name, widest: heading(name, minHeading).Width()})
	}
	f.fields, f.columns = fields, columns
	return nil
}

func (c column) shows(path string) bool { return c.field == path || "."+c.field == path }

// heading returns the end of a field's name, in about width cells.
func heading(field string, width int) Span {
	return styled(ui.TruncateLeft(recordfmt.Readable(strings.TrimPrefix(field, ".")), width), strong)
}

// toggleColumn adds or removes the column of a path.
func (f *rowFormat) toggleColumn(path string) error {
	var names []string
	for _, c := range f.columns {
		if !c.shows(path) {
			names = append(names, c.field)
		}
	}
	f.fixed = true
	if len(names) < len(f.columns) {
		return f.setColumns(names)
	}
	return f.setColumns(append([]string{path}, names...)) // the end of a table may be out of view
}

// choose decides between the log format, a table and summaries, until it has seen enough rows. A table can still turn
// into summaries later, because a transcript often starts with records that have no text.
func (f *rowFormat) choose(rows []*row) error {
	var records [][]byte
	logLike, nested := 0, 0
	for _, r := range rows {
		f.timed, f.leveled = f.timed || !r.time.IsZero(), f.leveled || r.level != 0
		if r.valid {
			records = append(records, r.shown())
		}
		if r.logLike {
			logLike++
		}
		if r.nested {
			nested++
		}
	}
	mostlyNested := 2*nested > len(records)
	switch {
	case f.sampled < min(len(records), sampleRows):
		f.sampled, f.table = len(records), 4*logLike < len(records)
		f.summaries = f.table && mostlyNested
	case f.table && !f.summaries && mostlyNested && len(records) >= sampleRows:
		f.summaries = true
	default:
		return nil
	}
	switch {
	case f.fixed:
		return nil
	case f.table && !f.summaries:
		return f.setColumns(usefulFields(records))
	}
	return f.setColumns(nil)
}

// measure widens the gutter and the columns for rows. They never shrink, so the text stays in place.
func (f *rowFormat) measure(rows []*row, several bool) {
	several = several || f.sourceWidth > 0 || slices.ContainsFunc(rows, func(r *row) bool {
		return r.Gap == nil && rows[0].Gap == nil && r.Origin.Name != rows[0].Origin.Name
	})
	for _, r := range rows {
		f.nameWidth = max(f.nameWidth, plain(r.name()).Width())
		if several {
			f.sourceWidth = max(f.sourceWidth, sourceOf(r).Width())
		}
		for i, cell := range f.cells(r) {
			_, used := cells.Start(cell.text, f.width)
			f.columns[i].widest = max(f.columns[i].widest, used)
		}
	}
	// The columns of a table share the room that is left.
	spare := f.width - f.gutterWidth() + columnGap
	for i := range f.columns {
		c := &f.columns[i]
		c.width = min(c.widest, narrowColumn)
		spare -= c.width + columnGap
	}
	for grown := f.table && !f.summaries; grown; {
		grown = false
		for i := range f.columns {
			if c := &f.columns[i]; spare > 0 && c.width < c.widest {
				c.width++
				spare--
				grown = true
			}
		}
	}
}

func sourceOf(r *row) Span {
	return styled(ui.TruncateLeft(r.Origin.Name, maxSource), Style{Color: Magenta})
}

// cells returns the text of each column, or nil if r has none of their fields.
func (f *rowFormat) cells(r *row) []Span {
	if !r.valid || len(f.columns) == 0 {
		return nil
	}
	f.fields.Origin = jsonl.Origin(r.Origin)
	values, err := f.fields.Find(r.shown(), true)
	if err != nil || !slices.ContainsFunc(values, func(v []byte) bool { return v != nil }) {
		return nil // the row then shows the record itself
	}
	cells := make([]Span, len(values))
	for i, value := range values {
		if value != nil {
			cells[i] = cellOf(value)
		}
	}
	return cells
}

func (f *rowFormat) gutterWidth() int { return f.sourceWidth + min(f.sourceWidth, 1) + f.nameWidth + 1 }

// showsColumns is false for a wrapped table, whose rows show all fields instead.
func (f *rowFormat) showsColumns() bool { return len(f.columns) > 0 && !(f.table && f.wrap) }

// join aligns one cell for each column.
func (f *rowFormat) join(cells []Span) (line Line) {
	for i, c := range f.columns {
		if f.table && !f.summaries && i == len(f.columns)-1 {
			return append(line, cells[i], spaces(c.width-cells[i].Width()))
		}
		line = append(append(line, Line{cells[i]}.fit(c.width)...), spaces(columnGap))
	}
	return line
}

// header returns the names of the columns, or nothing.
func (f *rowFormat) header() []Line {
	if !f.showsColumns() {
		return nil
	}
	var names []Span
	for _, c := range f.columns {
		names = append(names, heading(c.field, c.width))
	}
	return []Line{append(Line{spaces(f.gutterWidth())}, f.join(names).skip(f.left)...)}
}

// content returns the lines of a row without the gutter, before they are wrapped or scrolled.
func (f *rowFormat) content(r *row) []Line {
	var first Line
	record := r.shown()
	if problem := r.problem(); r.Gap != nil || r.suspect {
		first = Line{styled("["+problem+"] ", failure)}
	} else if problem != "" {
		first = Line{styled("["+problem+"] ", warning)}
	}
	switch cells := f.cells(r); {
	case r.Gap != nil:
		return []Line{append(first, plain(r.Gap.Err.Error()))}
	case !r.valid:
		return []Line{append(first, textLines(string(record), Style{})[0]...)}
	case f.table && f.wrap:
		if lines := fieldLines(record); lines != nil {
			lines[0] = append(first, lines[0]...)
			return lines
		}
	case f.summaries:
		if cells == nil {
			cells = make([]Span, len(f.columns))
		}
		return []Line{f.summaryLine(append(f.join(cells), first...), r)}
	case !f.showsColumns(), f.table && cells == nil:
	case f.table:
		return []Line{slices.Concat(first, f.join(cells), f.otherFields(record))}
	case cells == nil:
		first = append(f.join(make([]Span, len(f.columns))), first...)
	default:
		first = append(f.join(cells), first...)
	}
	text, err := f.log.Append(nil, &recordfmt.Record{Data: record, Checked: true, Origin: jsonl.Origin(r.Origin)})
	if err != nil {
		return []Line{append(first, styled(err.Error(), failure))}
	}
	var lines []Line
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case lines == nil:
			lines = []Line{append(first, parseColored(line)...)}
		case f.wrap:
			lines = append(lines, parseColored(line))
		default:
			lines[0] = append(append(lines[0], styled(" ↵ ", faint)), parseColored(strings.TrimLeft(line, " "))...)
		}
	}
	return lines
}

// lines returns at most height lines for a row.
func (f *rowFormat) lines(r *row, s *search, height int) (lines []Line) {
	for _, line := range f.content(r) {
		line = line.highlight(s)
		if f.wrap {
			lines = append(lines, line.wrap(f.width-f.gutterWidth())...)
		} else {
			lines = append(lines, line.skip(f.left))
		}
	}
	if len(lines) > height {
		lines = append(lines[:height-1], Line{styled("… Enter shows the whole record", faint)})
	}
	name := styled(r.name(), faint)
	gutter := append(Line{sourceOf(r)}.fit(f.sourceWidth), spaces(f.gutterWidth()-f.sourceWidth-name.Width()-1), name, spaces(1))
	for i, line := range lines {
		lines[i] = append(gutter, line...).fit(f.width)
		gutter = Line{spaces(f.gutterWidth())}
	}
	return lines
}
