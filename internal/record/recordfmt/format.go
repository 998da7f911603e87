package recordfmt

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// Record is the input of a [Layout].
type Record struct {
	Topic     string // "" for a log outside a topic
	Partition int
	Offset    uint64 // may be UnknownOffset
	Position  int64  // the byte position in the records file; negative if unknown
	Data      []byte
	Checked   bool // Data is known to be valid JSON
	Origin    jsonl.Origin
	Margin    int // the terminal columns that precede the record on its first line
}

// find returns the values of fields in the record.
func (r *Record) find(fields *filter.Fields) ([][]byte, error) {
	fields.Origin = r.Origin
	return fields.Find(r.json(), r.Checked)
}

// UnknownOffset marks a record whose offset is not known.
const UnknownOffset = math.MaxUint64

// Names lists the formats other than templates.
var Names = []string{"raw", "json", "pretty", "log", "brief", "csv", "tsv"}

// Prefix selects what precedes each record.
type Prefix uint8

// A tab follows each prefix.
const (
	NoPrefix Prefix = iota
	OffsetPrefix
	IDPrefix
)

// Options configure a [Layout]. The zero value writes the stored bytes.
type Options struct {
	Format    string // one of Names, or a template; "" means raw, unless Human selects log
	Fields    string // the fields to show, separated by commas; "" means all
	Prefix    Prefix
	TimeField jsonl.TimeField // the field that holds a record's time; the zero value detects it
	Zone      *time.Location  // the zone in which the log format and %t show times; nil means time.Local
	Visible   bool            // escape terminal control characters
	Terminal  bool            // the output is a terminal, so the format "pretty" decodes the escapes of printable characters
	Human     bool            // if Format is "", use the format "log" for records that look like a service's log
	Palette   Palette
	RawCells  bool // csv and tsv cells are not made safe for spreadsheets
	NoNewline bool // omit the newline after each record

	// Find, if not nil, finds the matches of the user's pattern. The format "brief" shows the text around the first. On
	// a terminal, the format "log" cuts a long value around it.
	Find Finder
	// Width is the number of columns for the rows of the format "brief". If it is 0, a summary is one line.
	Width int
	// Summarize selects the format "brief" for each long record that would be shown as JSON, unless it has a level and a
	// message and is not huge. Once the layout has met such a record, that also applies to each that takes more than three
	// rows. Format and Fields must be "".
	Summarize bool
	// OnSummary, if not nil, is called for each summary. The forks of a layout may call it concurrently.
	OnSummary func()
	// CutHuge makes the format "log" cut a message or a string of several lines that would fill many screens.
	CutHuge bool
	// OnCut, if not nil, is called for each cut that CutHuge causes. The forks of a layout may call it concurrently.
	OnCut func()

	locate    bool // a summary on a terminal ends with the record's offset or ID
	nextWhole bool // Summarize and CutHuge do not apply to the next record
}

// form is one of the formats.
type form interface {
	// append appends a record without a newline. On error, dst is unchanged.
	append(dst []byte, rec *Record) ([]byte, error)
}

// Layout formats records for output. It is not safe for concurrent use; see [Layout.Fork].
type Layout struct {
	opts  Options
	form  form
	table *table // the same value as form if the format is csv or tsv; otherwise nil
	brief brief  // the format "brief", which may also stand in for form
	end   string // the text after each record
	began bool   // a record has been written, and so has any heading row
}

// New returns a layout. An invalid template or field is a [*SpotError].
func New(opts Options) (*Layout, error) {
	l := &Layout{opts: opts, end: "\n"}
	if opts.NoNewline {
		l.end = ""
	}
	if l.opts.Zone == nil {
		l.opts.Zone = time.Local
	}
	fields, err := SplitElementFields(opts.Fields)
	if err != nil {
		return l, err
	}
	o := &l.opts
	l.brief = brief{opts: o, metLong: new(atomic.Bool)}
	switch o.Format {
	case "", "raw", "json", "pretty":
		style := map[string]style{"json": compact, "pretty": indented}[o.Format]
		switch {
		case len(fields) > 0:
			l.form, err = newObject(o, fields, style)
		case o.Format == "" && o.Human:
			l.form = &value{opts: o, brief: &l.brief, log: &logView{opts: o, brief: &l.brief}}
		default:
			l.form = &value{opts: o, brief: &l.brief, style: style}
		}
	case "csv", "tsv":
		l.table, err = newTable(o, fields)
		l.form = l.table
	case "log":
		l.form, err = newLogView(o, &l.brief, fields)
	case "brief":
		if len(fields) > 0 {
			return l, fmt.Errorf("the format brief chooses its own fields; use raw, json, pretty, log, csv or tsv to select fields")
		}
		l.form = &l.brief
	default:
		if !strings.Contains(o.Format, "%") {
			return l, fmt.Errorf("unknown format; use %s, or a template such as '%%o %%v\\n'", strings.Join(Names, ", "))
		}
		if len(fields) > 0 || o.Prefix != NoPrefix {
			return l, fmt.Errorf("a template cannot be combined with a field list or a prefix; use %%{field}, %%o or %%i in the template")
		}
		l.end = ""
		l.form, err = newTemplate(o)
	}
	return l, err
}

// Settled reports whether the layout no longer depends on further records. The first records
// determine the heading, the columns and whether the log format is used.
func (l *Layout) Settled() bool {
	v, ok := l.form.(*value)
	return l.began && (!ok || v.log == nil || v.log.chosen)
}

// Fork returns a layout that continues l, for use on another goroutine. [Layout.Settled] must be
// true for l, unless its columns are growing. l may then be in use during the call. [Layout.Unmet] and [Layout.Quoted] cover only the
// fork's own records. A fork returns a [*KeyError] for a key to which l has not given a column.
func (l *Layout) Fork() (*Layout, error) {
	opts := l.opts
	v, ok := l.form.(*value)
	opts.Human = ok && v.log != nil
	fork, err := New(opts)
	if err != nil {
		return nil, err
	}
	if opts.Human {
		fork.form.(*value).log.chosen = true
	}
	fork.began = true
	fork.brief.metLong = l.brief.metLong
	if l.ColumnsAreKeys() {
		t := fork.table
		t.isFork, t.shared, t.growing = true, l.table.shared, l.table.growing
		t.setColumns(t.shared.load())
	}
	return fork, nil
}

// Raw reports whether Append appends only the stored bytes and a newline.
func (l *Layout) Raw() bool {
	v, ok := l.form.(*value)
	return ok && v.style == stored && !l.opts.Visible && l.opts.Prefix == NoPrefix && l.end == "\n"
}

// Offsets reports whether the offset of a record is shown.
func (l *Layout) Offsets() bool {
	t, ok := l.form.(*template)
	return l.opts.Prefix != NoPrefix || ok && (t.uses('o') || t.uses('i'))
}

// Positions reports whether the position of a record is shown.
func (l *Layout) Positions() bool {
	t, ok := l.form.(*template)
	return ok && t.uses('b')
}

// Unmet returns the requested fields that no record has had so far, spelled as the user gave them.
func (l *Layout) Unmet() []string {
	switch f := l.form.(type) {
	case *object:
		return f.fields.Unmet()
	case *table:
		return f.fields.Unmet()
	case *logView:
		return f.fields.Unmet()
	case *template:
		return distinct(f.fields.Unmet())
	}
	return nil
}

// Quoted returns the number of cells that got a leading quote, so that no spreadsheet runs them as formulas.
func (l *Layout) Quoted() int64 {
	if l.table == nil {
		return 0
	}
	return l.table.quoted
}

// Reads returns the fields that l looks up in each record: the requested ones or, for the log
// format, the level and the message. It must be called before Append.
func (l *Layout) Reads() []string {
	if v, ok := l.form.(*logView); ok && v.names == nil {
		return []string{"level()", "msg"}
	}
	return l.Unmet()
}

// Append appends a record, after the heading if it is the first. On error, dst is unchanged.
func (l *Layout) Append(dst []byte, rec *Record) ([]byte, error) {
	begin, margin := len(dst), rec.Margin
	l.brief.used = false
	var err error
	growing := l.table != nil && l.table.growing
	if !l.began && l.table != nil && !growing {
		if l.ColumnsAreKeys() {
			if err := l.AddColumns(rec); err != nil {
				return dst, err
			}
		}
		dst = l.table.heading(dst)
	}
	if l.opts.Prefix != NoPrefix && l.table == nil { // a table has a column for the prefix
		p := &l.opts.Palette
		dst = rec.appendPrefix(append(dst, p[metaText]...), l.opts.Prefix)
		if p[metaText] != "" {
			dst = append(dst, p[colorOff]...)
		}
		dst = append(dst, '\t')
		const tabStop = 8
		rec.Margin += len(dst) - begin - len(p[metaText]) - len(p[colorOff]) + tabStop - 1
		rec.Margin -= rec.Margin % tabStop
	}
	dst, err = l.form.append(dst, rec)
	rec.Margin = margin
	if err != nil {
		return dst[:begin], err
	}
	l.began = true
	if l.opts.nextWhole { // Fork reads the options concurrently once the first record is written.
		l.opts.nextWhole = false
	}
	if growing {
		return dst, nil
	}
	return append(dst, l.end...), nil
}

// Sample shows l a record of the log without printing it, so that [Options.Summarize] treats the first records like the later
// ones. It must be called before Append.
func (l *Layout) Sample(record []byte) { l.brief.noteLong(&Record{Data: record}) }

// KeepFirstWhole exempts the first record from [Options.Summarize] and [Options.CutHuge]. It must be called before Append.
func (l *Layout) KeepFirstWhole() { l.opts.nextWhole = true }

// LocateSummaries ends the heading of each summary on a terminal with the record's offset, or its ID in a topic. That
// does not apply if the offset is unknown, or if a prefix shows it. It must be called before Append.
func (l *Layout) LocateSummaries() { l.opts.locate = true }

// Summarized reports whether the latest call of Append has used the format "brief", which colors the match itself.
func (l *Layout) Summarized() bool { return l.brief.used }

// AppendSummary appends a summary of rec, without a prefix or a final newline, if [Options.Summarize] applies to it. It
// reports whether it did. It is for a caller that prints the other records itself.
func (l *Layout) AppendSummary(dst []byte, rec *Record) (_ []byte, ok bool) {
	if !l.brief.replaces(rec) {
		return dst, false
	}
	return l.brief.summarize(dst, rec), true
}

// Heading appends the heading row of a table, unless it has been written or the table has no columns.
func (l *Layout) Heading(dst []byte) []byte {
	if l.began || l.table == nil || len(l.table.columns) == 0 {
		return dst
	}
	l.began = true
	return l.table.heading(dst)
}

func (r *Record) appendPrefix(dst []byte, p Prefix) []byte {
	if p == IDPrefix {
		return r.appendID(dst)
	}
	return r.appendOffset(dst)
}

// json returns the record without a byte order mark, which joined files can have on any line.
func (r *Record) json() []byte { return jsonl.SkipBOM(r.Data) }

// SpotError reports where and why a template or field list is invalid.
type SpotError = filter.Error
