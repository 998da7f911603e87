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

func (m *Model) showsHistogram() bool {
	return m.stripBands() != nil && m.survey.histogram != nil && len(m.survey.buckets) > 0
}

const bandLabelWidth = len("error  ")

// margin returns the width of the labels and totals before the bars.
func (h *histogram) margin() int { return bandLabelWidth + len(ui.Int(h.total[allBand])) }

// positionInStrip returns the position that a column of the screen stands for.
func (m *Model) positionInStrip(x int) string {
	if h := m.survey.histogram; m.showsHistogram() {
		return "@" + h.timeOf(x-h.margin(), m.width-h.margin()).Format(time.RFC3339Nano)
	}
	return fmt.Sprintf("%d%%", 100*x/m.width)
}

// stripLines returns the histogram, and an axis that marks the selected record. Each band has its own scale.
func (m *Model) stripLines() []Line {
	shown, h := m.stripBands(), m.survey.histogram
	lines := make([]Line, len(shown))
	if !m.showsHistogram() {
		if shown != nil && m.surveyWithheld() {
			lines[len(lines)-1] = Line{styled("H computes the histogram, which reads the whole log.", faint)}
		}
		mark := -1
		if fraction, ok := m.fraction(); ok {
			mark = int(fraction * float64(m.width-1))
		}
		return append(lines, axis(m.width, mark, nil))
	}

	margin := h.margin()
	cells := h.cells(m.width - margin)
	levels := []rune(" ▁▂▃▄▅▆▇")
	for i, b := range shown {
		highest := max(1, slices.MaxFunc(cells, func(x, y bandCounts) int { return cmp.Compare(x[b], y[b]) })[b])
		var bars []rune
		for _, c := range cells { // rounds up, so that a single error shows
			bars = append(bars, levels[(c[b]*uint64(len(levels)-1)+highest-1)/highest])
		}
		label := bandLabels[b]
		lines[i] = Line{styled(fmt.Sprintf("%-5s %*d ", label.text, margin-bandLabelWidth, h.total[b]), faint), styled(string(bars), label.Style)}
	}

	first, last := time.UnixMilli(h.first).In(m.config.Zone), time.UnixMilli(h.last).In(m.config.Zone)
	layout, mark := "2006-01-02 15:04", -1
	if first.Format(time.DateOnly) == last.Format(time.DateOnly) {
		layout = time.TimeOnly
	}
	if at := m.selectedTime(); !at.IsZero() {
		mark = h.cellOf(at.UnixMilli(), len(cells))
	}
	label := func(cell int) string { return h.timeOf(cell, len(cells)).In(m.config.Zone).Format(layout) }
	return append(lines, append(Line{spaces(margin)}, axis(len(cells), mark, label)...))
}

// axis returns a rule with a mark in one cell, unless mark is negative. label, if not nil, gives
// the text for a tick. The mark displaces any tick that it touches.
func axis(width, mark int, label func(cell int) string) Line {
	const tickGap = 4
	cells := slices.Repeat([]rune{'─'}, width)
	for cell := 0; label != nil && cell < width; {
		tick := []rune("└" + label(cell) + " ")
		if end := cell + len(tick); end <= width && (mark <= cell || mark >= end-1) {
			copy(cells[cell:], tick)
		}
		cell += len(tick) + tickGap
	}
	if mark < 0 {
		return Line{styled(string(cells), faint)}
	}
	return Line{styled(string(cells[:mark]), faint), styled("▲", strong), styled(string(cells[mark+1:]), faint)}
}
