package recordfmt

import (
	"bytes"
	"sync/atomic"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/record/jsonl"
)

const (
	// longRecord is the size in bytes above which [Options.Summarize] replaces a record.
	longRecord = 1000
	// summaryRows is the most rows of a summary on a terminal.
	summaryRows = 3
	// briefLine is the width in columns of a summary that takes one line.
	briefLine = 200
)

// brief is the format that summarizes each record. On a terminal it has a heading and up to two rows:
//
//	2026-03-04 05:06:07Z role=assistant type=tool_use name=shell [… 1.1 kB] offset 12
//	    command: find . -type f -name '*.md' -newer go.mod
//	    description: Look for recent documentation
//
// Elsewhere it has one line.
type brief struct {
	opts       *Options
	summarizer Summarizer
	used       bool // the latest record of the layout was summarized

	// metLong is set once the log has had a record that is summarized for its size. The forks of a layout share it.
	metLong *atomic.Bool
}

// replaces reports whether rec, which the layout would otherwise show as it is stored, is to be summarized instead. In a
// log with long records, that includes each record that is taller than a summary, because a mix is hard to read.
func (b *brief) replaces(rec *Record) bool {
	if !b.opts.Summarize || b.opts.nextWhole {
		return false
	}
	return b.noteLong(rec) || b.metLong.Load() && b.isTall(rec) && suitsSummary(rec)
}

// noteLong reports whether rec is summarized for its size, and if so sets b.metLong.
func (b *brief) noteLong(rec *Record) bool {
	long := len(rec.Data) > longRecord && suitsSummary(rec)
	if long {
		b.metLong.Store(true)
	}
	return long
}

// isTall reports whether the stored record takes more rows of the terminal than a summary may.
func (b *brief) isTall(rec *Record) bool {
	return b.opts.Width > 0 && rec.Margin+cells.Width(rec.Data) > summaryRows*b.opts.Width
}

// suitsSummary reports whether a summary may replace rec. It may not replace a line of a text log, but a torn record. It
// replaces a service's record only if that is huge.
func suitsSummary(rec *Record) bool {
	if len(rec.Data) <= hugeText && serviceEntry(rec.Data).Level != 0 {
		return false
	}
	return rec.Checked || bytes.HasPrefix(rec.json(), []byte("{")) || jsonl.CheckStrict(rec.json(), -1) == nil
}

// place returns how 'jlq get' finds rec, or "" if the summary is not to show that.
func (b *brief) place(rec *Record) string {
	switch {
	case !b.opts.locate || b.opts.Prefix != NoPrefix || rec.Offset == UnknownOffset:
		return ""
	case rec.Topic != "":
		return string(AppendVisible(nil, rec.appendID(nil)))
	}
	return string(rec.appendOffset([]byte("offset ")))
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
	return s.appendRows(dst, b.place(rec), room, width)
}
