package recordfmt

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

const (
	// longRecord is the size in bytes above which [Options.Summarize] replaces a record.
	longRecord = 1000
	// briefLine is the width in columns of a summary that takes one line.
	briefLine = 200
)

// brief is the format that summarizes each record. On a terminal it has a heading and up to two rows:
//
//	2026-03-04 05:06:07Z role=assistant type=tool_use name=shell [… 1.1 kB]
//	    command: find . -type f -name '*.md' -newer go.mod
//	    description: Look for recent documentation
//
// Elsewhere it has one line.
type brief struct {
	opts       *Options
	summarizer Summarizer
	used       bool // the latest record of the layout was summarized
}

// replaces reports whether rec, which the layout would otherwise show as it is stored, is to be summarized instead. A
// line of a text log is not, but a torn record is. A service's record is summarized only if it is huge.
func (b *brief) replaces(rec *Record) bool {
	if !b.opts.Summarize || len(rec.Data) <= longRecord || len(rec.Data) <= hugeText && serviceEntry(rec.Data).Level != 0 {
		return false
	}
	return rec.Checked || bytes.HasPrefix(rec.json(), []byte("{")) || jsonl.CheckStrict(rec.json(), -1) == nil
}

func (b *brief) append(dst []byte, rec *Record) ([]byte, error) { return b.summarize(dst, rec), nil }

func (b *brief) summarize(dst []byte, rec *Record) []byte {
	const minRows = 40 // the fewest columns that hold a time and a size
	o, s := b.opts, &b.summarizer
	b.used = true
	if o.OnSummary != nil {
		o.OnSummary()
	}
	s.palette = o.Palette
	s.load(rec.Data, o.Find)

	width, room := briefLine, briefLine
	if o.Width > 0 {
		width = max(o.Width, minRows)
		room = max(width-rec.Margin, minRows)
	}
	if len(s.outline.nodes) == 0 || s.fitsWhole(room) { // a line that is not JSON has no heading
		return s.appendLine(dst, room)
	}
	if o.Width > 0 && rec.Margin > 0 && width-rec.Margin < minRows { // the terminal would break the heading at any character
		dst = append(dst, '\n')
		room = width
	}
	if at, ok := rec.Origin.TimeOf(rec.json(), o.TimeField); ok {
		stamp := at.In(o.Zone).Format("2006-01-02 15:04:05Z07:00")
		dst = append(o.Palette.paint(dst, timeText, stamp), ' ')
		room -= len(stamp) + 1
	}
	if o.Width == 0 {
		return s.appendLine(dst, room)
	}
	return s.appendRows(dst, room, width)
}
