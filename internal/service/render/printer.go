// Package render turns the results and events of a query into text for the
// command line: formatted records, grep output, field statistics and summaries of
// skipped records.
package render

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// maxReports is the number of bad records that are reported individually.
const maxReports = 20

// Printer writes records to stdout in a layout. Except for Fork and AppendSummary, it is not safe for
// concurrent use.
type Printer struct {
	Console *ui.Console
	Layout  *recordfmt.Layout
	Path    string                    // names the log in messages
	Valid   bool                      // the records that match the query are known to be valid JSON
	RawText bool                      // the records are unquoted strings from a jq program, which may span lines
	Prefix  func(query.Record) []byte // if not nil, returns the text that starts each line of a record

	highlight *query.Grep // finds the text to color, or nil
	own       scratch
	buf       []byte
	rejected  int
	printed   bool
	held      *heldRows // the rows that wait for the heading of their table; nil if rows are written at once
	// fields, if not nil, lists the fields of the first records. It is used to suggest a similar name if the user asks for
	// a field that is absent.
	fields *fieldstats.Profile

	settled atomic.Bool         // later records affect neither Layout nor fields, so workers may format them in parallel
	mu      sync.Mutex          // guards forks, and Layout in AppendSummary
	forks   []*recordfmt.Layout // the workers' copies of Layout
	quoted  atomic.Int64        // the cells to which workers gave a leading quote, in the records that they did not decline
}

// FormatError reports a record that the layout cannot show.
type FormatError struct{ Err error }

// Error returns the cause as text.
func (e *FormatError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *FormatError) Unwrap() error { return e.Err }

// Print writes one record. valid reports that it is known to be valid JSON. The error is a
// [*FormatError], wraps a [*recordfmt.KeyError], or comes from the output.
func (p *Printer) Print(rec *query.Record, valid bool) error {
	if !p.RawText || !p.Console.Out.Terminal {
		return p.print(rec, rec.Data, valid)
	}
	// On a terminal the layout would escape the newlines.
	for line := range bytes.SplitSeq(rec.Data, []byte{'\n'}) {
		if err := p.print(rec, line, false); err != nil {
			return err
		}
	}
	return nil
}

func (p *Printer) print(rec *query.Record, data []byte, valid bool) (err error) {
	p.buf, err = p.own.appendOutput(p.buf[:0], p, p.Layout, rec, data, valid)
	if _, noColumn := err.(*recordfmt.KeyError); noColumn {
		return fmt.Errorf("%s: %s: %w", p.Path, RecordName(rec.ID), err)
	} else if err != nil {
		return &FormatError{err}
	}

	const sampleRecords, samplePaths = 100, 1000
	if !p.printed && len(p.Layout.Unmet()) > 0 {
		p.fields = fieldstats.New(samplePaths)
	}
	p.printed = true
	if p.fields != nil && p.fields.Records() < sampleRecords {
		p.fields.Add(data)
	} else if !p.settled.Load() && p.Layout.Settled() {
		p.settled.Store(true)
	}
	_, err = p.Write(p.buf)
	return err
}

// Write writes the text that a formatter of [Printer.Fork] has made.
func (p *Printer) Write(text []byte) (int, error) {
	if p.held != nil {
		return p.held.write(text)
	}
	return p.Console.Out.Write(text)
}

// scratch holds the buffers that one goroutine needs to format records.
type scratch struct {
	rec               recordfmt.Record // kept here because a local variable would be allocated on the heap for each record
	text, highlighted []byte
}

// append appends data, which stands for rec, in a layout and with the prefixes of p.
func (s *scratch) append(dst []byte, p *Printer, layout *recordfmt.Layout, rec *query.Record, data []byte, valid bool) (_ []byte, err error) {
	s.rec = recordfmt.Record{
		Topic: rec.ID.Topic, Partition: rec.ID.Partition, Offset: rec.ID.Offset, Position: rec.Position,
		Data: data, Checked: valid || p.Valid && !rec.Context, Origin: jsonl.Origin(rec.Origin),
	}
	if p.Prefix == nil && p.highlight == nil {
		return layout.Append(dst, &s.rec)
	}
	var prefix []byte
	if p.Prefix != nil {
		prefix = p.Prefix(*rec)
		s.rec.Margin = p.margin(prefix)
	}
	s.text, err = layout.Append(s.text[:0], &s.rec)
	if err != nil {
		return dst, err
	}
	text := s.text
	if layout.Summarized() { // The rows below a heading need their whole width, and the match has its color.
		return append(append(dst, prefix...), text...), nil
	}
	if p.highlight != nil && !rec.Context {
		s.highlighted = appendHighlighted(s.highlighted[:0], text, p.highlight)
		text = s.highlighted
	}
	if p.Prefix == nil {
		return append(dst, text...), nil
	}
	for line := range bytes.Lines(text) {
		dst = append(append(append(dst, prefix...), bytes.TrimSuffix(line, []byte{'\n'})...), '\n')
	}
	return dst, nil
}

// margin returns the columns that the prefix of a line takes on a terminal.
func (p *Printer) margin(prefix []byte) int {
	if !p.Console.Out.Terminal {
		return 0
	}
	return ui.Width(string(grep.DropColors(nil, prefix)))
}

// AppendSummary appends a summary of rec without a final newline, if the layout summarizes that record. It reports
// whether it did. prefix is the text that precedes the summary on its line. AppendSummary is for a caller that prints the
// other records itself. It may be called concurrently, but not together with Print.
func (p *Printer) AppendSummary(dst, prefix []byte, rec *query.Record) (_ []byte, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own.rec = recordfmt.Record{
		Topic: rec.ID.Topic, Partition: rec.ID.Partition, Offset: rec.ID.Offset,
		Data: rec.Data, Origin: jsonl.Origin(rec.Origin), Margin: p.margin(prefix),
	}
	return p.Layout.AppendSummary(dst, &p.own.rec)
}

// Fork returns a formatter for a worker of [query.Source.Print], or nil while the first
// records still have to pass through Print. The formatter declines every record that needs
// a message, so that Print alone reports problems, in order. Fork may be called
// concurrently with itself and with Print.
func (p *Printer) Fork() query.Formatter {
	if !p.settled.Load() || p.RawText && p.Console.Out.Terminal { // only Print splits raw text into lines
		return nil
	}
	layout, err := p.Layout.Fork()
	if err != nil {
		return nil // Print still formats every record
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forks = append(p.forks, layout)
	var s scratch
	return func(dst []byte, rec *query.Record, valid bool) ([]byte, bool) {
		quoted := layout.Quoted()
		dst, err := s.appendOutput(dst, p, layout, rec, rec.Data, valid)
		accepted := err == nil
		if accepted && layout.Quoted() > quoted {
			p.quoted.Add(layout.Quoted() - quoted)
		}
		return dst, accepted
	}
}

// PrintJQ runs a jq program on one record that did not come from a query, and prints
// the results. A nil runner prints the record itself. The error comes from the runner or
// from Print.
func (p *Printer) PrintJQ(ctx context.Context, runner *jq.Runner, stored *query.Record) error {
	if runner == nil {
		return p.Print(stored, false)
	}
	rec := *stored
	runner.Note = func(kind, text string) { p.Console.Report("%s: %s: %s: %s", p.Path, RecordName(rec.ID), kind, text) }
	in := jq.Record{Data: rec.Data, Offset: rec.ID.Offset, Partition: rec.ID.Partition}
	if in.Offset != reader.UnknownOffset {
		in.ID = rec.ID.String()
	}
	p.RawText = runner.Raw
	var printErr error
	err := runner.Run(ctx, in, func(result []byte) bool {
		rec.Data = result
		printErr = p.Print(&rec, false)
		return printErr == nil
	})
	return cmp.Or(printErr, err)
}

// Reject reports a record that Print refused.
func (p *Printer) Reject(rec *query.Record, err error) {
	p.rejected++
	if p.rejected <= maxReports {
		p.Console.Report("%s: %s: not shown: %v", p.Path, RecordName(rec.ID), err)
	}
}

// Separate marks omitted records on a terminal. A pipe gets only records.
func (p *Printer) Separate() error {
	if !p.Console.Out.Terminal {
		return nil
	}
	_, err := p.Write(p.appendVerbatim(nil, "--\n"))
	return err
}

// Finish prints the header of a table without rows and the final warnings. It returns
// [query.ErrSkipped] if a record was rejected. Rows that were held must have been released.
func (p *Printer) Finish() error {
	err := p.Console.Out.WriteLine(p.Layout.Heading(nil), "")
	p.ReportMissingFields()
	if p.rejected > maxReports {
		p.Console.Report("%s: %d records were not shown", p.Path, p.rejected)
	}
	if err == nil && p.rejected > 0 {
		return query.ErrSkipped
	}
	return err
}

// ReportMissingFields warns of cells that were changed, and of requested fields that no printed record had. It
// suggests similar ones. The workers must have stopped.
func (p *Printer) ReportMissingFields() {
	if n := p.Layout.Quoted() + p.quoted.Load(); n > 0 {
		p.Console.Warn(notice.Newf(notice.CellsQuoted, p.Path, "put a ' before %s that a spreadsheet would run as a formula; to keep the text exact, add --raw-cells", ui.Count(n, "cell")))
	}
	if p.fields == nil {
		return
	}
	var names []string
	for _, f := range p.fields.Fields() {
		if name := strings.TrimPrefix(f.Path, "."); name != "" {
			names = append(names, name)
		}
	}
	unmet := p.Layout.Unmet()
	for _, fork := range p.forks {
		theirs := fork.Unmet()
		unmet = slices.DeleteFunc(unmet, func(field string) bool { return !slices.Contains(theirs, field) })
	}
	for _, field := range unmet {
		given, dotted := strings.CutPrefix(field, ".")
		// A path into an array is a guess only if the user wrote one, or if no other name is similar.
		inOtherArray := func(name string) bool { return strings.Contains(name, "[]") && !strings.Contains(given, "[]") }
		similar := cmp.Or(similarName(given, slices.DeleteFunc(slices.Clone(names), inOtherArray)), similarName(given, names))
		if similar != "" && dotted {
			similar = "." + similar
		}
		p.Console.Warn(notice.Newf(notice.FieldAbsent, p.Path, "no printed record has the field %s%s", ui.Visible(field), human.DidYouMean(similar)))
	}
}

// similarName returns the one of names that the field given most likely means, or "".
func similarName(given string, names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, given) || strings.HasSuffix(name, "."+given) }); i >= 0 {
		return names[i]
	}
	return human.Nearest(given, names)
}

// RecordName identifies a record in a message.
func RecordName(id topic.ID) string {
	switch {
	case id.Offset == reader.UnknownOffset:
		return "offset unknown"
	case id.Topic != "":
		return id.String()
	}
	return "offset " + ui.Int(id.Offset)
}
