package browse

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/service/ui"
)

var bandLabels = [bands]Span{{"error", Style{Color: Red}}, {"warn", warning}, {"all", keyword}}

// stripBands returns the lines of bars that suit the records and the screen.
func (m *Model) stripBands() []band {
	const minHeight, minWidth = 16, 40
	switch {
	case !m.format.timed || m.height < minHeight || m.width < minWidth:
		return nil
	case m.format.leveled:
		return []band{errorBand, warnBand, allBand}
	}
	return []band{allBand}
}

func (m *Model) stripHeight() int { return len(m.stripBands()) + 1 }

// stripLines returns the histogram, and an axis that marks the selected record. Each band has its own scale.
func (m *Model) stripLines() []Line {
	shown, h := m.stripBands(), m.survey.histogram
	lines := make([]Line, len(shown))
	if shown == nil || h == nil || len(h.buckets) == 0 {
		if shown != nil && m.surveyWithheld() {
			lines[len(lines)-1] = Line{styled("H computes the histogram, which reads the whole log.", faint)}
		}
		mark := -1
		if fraction, ok := m.fraction(); ok {
			mark = int(fraction * float64(m.width-1))
		}
		return append(lines, axis(m.width, mark, "", ""))
	}

	digits := len(ui.Int(h.total[allBand]))
	margin := len("error  ") + digits
	cells := h.cells(m.width - margin)
	levels := []rune(" ▁▂▃▄▅▆▇")
	for i, b := range shown {
		highest := max(1, slices.MaxFunc(cells, func(x, y bandCounts) int { return cmp.Compare(x[b], y[b]) })[b])
		var bars []rune
		for _, c := range cells { // rounds up, so that a single error shows
			bars = append(bars, levels[(c[b]*uint64(len(levels)-1)+highest-1)/highest])
		}
		label := bandLabels[b]
		lines[i] = Line{styled(fmt.Sprintf("%-5s %*d ", label.text, digits, h.total[b]), faint), styled(string(bars), label.Style)}
	}

	first, last := time.UnixMilli(h.first).In(m.config.Zone), time.UnixMilli(h.last).In(m.config.Zone)
	layout, mark := "2006-01-02 15:04", -1
	if first.Format(time.DateOnly) == last.Format(time.DateOnly) {
		layout = time.TimeOnly
	}
	if at := m.selectedTime(); !at.IsZero() {
		mark = h.cellOf(at.UnixMilli(), len(cells))
	}
	return append(lines, append(Line{spaces(margin)}, axis(len(cells), mark, first.Format(layout), last.Format(layout))...))
}

// axis returns a rule with a label at each end and, unless mark is negative, a mark in that cell.
// A label moves aside for the mark.
func axis(width, mark int, first, last string) Line {
	cells := slices.Repeat([]rune{'─'}, width)
	if n := len(first) + 2; first != "" && 3*n <= width {
		start, end := 0, width
		if mark < n {
			start = mark + 1
		} else if mark >= width-n {
			end = mark
		}
		copy(cells[start:], []rune(" "+first+" "))
		copy(cells[end-n:], []rune(" "+last+" "))
	}
	if mark < 0 {
		return Line{styled(string(cells), faint)}
	}
	return Line{styled(string(cells[:mark]), faint), styled("▲", strong), styled(string(cells[mark+1:]), faint)}
}
