package browse

import (
	"slices"
	"time"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/recordfmt"
)

// This file shows records whose text lies in nested arrays, where columns would show only their IDs.

// summarize returns a record on one line of at most width cells. It shows the first match of find, which may be nil.
func summarize(record []byte, width int, find recordfmt.Finder) string {
	return string(new(recordfmt.Summarizer).AppendLine(nil, grep.DropColors(nil, record), width, find))
}

// summaryLine returns the time and the summary of a row, after lead.
func (f *rowFormat) summaryLine(lead Line, r *row) Line {
	if f.timed {
		lead = slices.Concat(lead, Line{f.summaryTime(r.time), spaces(1)})
	}
	if r.size > rowBytes {
		return append(lead, plain(r.summary))
	}
	return append(lead, plain(summarize(r.Data, f.width-f.gutterWidth()-lead.width(), r.find)))
}

// summaryTime returns a time, or as many spaces if it is zero. A narrow screen has no room for the date.
func (f *rowFormat) summaryTime(t time.Time) Span {
	const wideScreen = 100
	layout := "2006-01-02 15:04:05Z07:00"
	if f.width < wideScreen {
		layout = time.TimeOnly
	}
	text := styled(t.In(f.zone).Format(layout), faint)
	if t.IsZero() {
		return spaces(text.Width())
	}
	return text
}

// summaryRoom is an estimate of the screen cells in a row that is not loaded yet.
type summaryRoom struct {
	total int // after the gutter
	time  int // the part of total that a time takes
}

func (f *rowFormat) summaryRoom() summaryRoom {
	gutter := f.gutterWidth()
	if f.nameWidth == 0 { // no row has been measured yet
		gutter = len("12345 ")
	}
	return summaryRoom{total: f.width - gutter, time: f.summaryTime(time.Time{}).Width() + 1}
}

// beside returns the cells that are left for the summary of a record with the time t, which may be zero.
func (r summaryRoom) beside(t time.Time) int {
	if t.IsZero() {
		return r.total
	}
	return r.total - r.time
}
