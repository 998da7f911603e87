package browse

import (
	"cmp"
	"slices"
	"time"

	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
)

// placedRow is a row on the screen.
type placedRow struct {
	index int // the row's index among the loaded rows
	top   int // the line of the list at which the row starts; negative if its start is scrolled out of view
	lines []Line
}

// listHeight returns the number of lines for rows.
func (m *Model) listHeight() int {
	return max(1, m.height-m.stripHeight()-len(m.format.header())-m.footerHeight())
}

// layout returns the visible rows. The selected one is whole, and no line stays empty that a row could fill.
func (m *Model) layout() []placedRow {
	w, f := &m.window, m.format
	r, cursor := w.selected()
	if r == nil {
		return nil
	}
	if err := f.choose(w.rows); err != nil {
		m.complain(err)
	}
	height := m.listHeight()
	f.measure(w.rows[max(0, cursor-height):min(len(w.rows), cursor+height)], len(m.config.Logs) > 1)
	place := func(i int) placedRow {
		return placedRow{index: i, lines: f.lines(w.rows[i], m.search, height)}
	}

	// Tops count from the selected row until the first visible line is known.
	placed := []placedRow{place(cursor)}
	top, bottom := 0, len(placed[0].lines)
	fillUp := func(to int) int {
		for top > to && placed[0].index > 0 {
			p := place(placed[0].index - 1)
			top -= len(p.lines)
			p.top = top
			placed = slices.Insert(placed, 0, p)
		}
		return max(top, to)
	}
	first := fillUp(-min(max(w.above, 0), height-bottom))
	for i := cursor + 1; bottom < first+height && i < len(w.rows); i++ {
		p := place(i)
		p.top = bottom
		bottom += len(p.lines)
		placed = append(placed, p)
	}
	first = fillUp(min(first, bottom-height))
	for i := range placed {
		placed[i].top -= first
	}
	return placed
}

// listLines returns the header and the rows.
func (m *Model) listLines() []Line {
	placed := m.layout()
	lines := make([]Line, m.listHeight())
	_, cursor := m.window.selected()
	for _, p := range placed {
		for i, line := range p.lines {
			if p.index == cursor && i == 0 {
				line = line.inverted(DefaultColor)
			}
			if y := p.top + i; y >= 0 && y < len(lines) {
				lines[y] = line
			}
		}
	}
	if placed == nil {
		copy(lines, Line{styled(m.whyEmpty(), faint)}.wrap(m.width))
	}
	return append(m.format.header(), lines...)
}

func (m *Model) whyEmpty() string {
	switch {
	case m.goal != nil && m.snap.copying && time.Since(m.busySince) > quietTime:
		return "Waiting for more of the input. Esc shows what has arrived."
	case m.Busy():
		return ""
	case !m.exhausted(after) || !m.exhausted(before):
		return "The read stopped before it found a record. Move up or down to continue it."
	case len(m.selection.words) > 0:
		return `No record has these words. To compare a field, start with a dot: .service == "web"`
	case m.selection.query.Filter != nil, m.selection.query.Grep != nil:
		return "No record matches the filter."
	case m.live():
		return "Waiting for records."
	case m.snap.End.Counted() && m.snap.Records() == 0 && m.config.Query.Range == query.Range{}:
		return "The log is empty."
	}
	return "The range has no records."
}

// selectedTop returns the line of the list at which the selected row starts.
func (m *Model) selectedTop() int {
	_, cursor := m.window.selected()
	for _, p := range m.layout() {
		if p.index == cursor {
			return p.top
		}
	}
	return m.window.above
}

// selectedTime returns the time of the selected row, or of the nearest one before it, or zero.
func (m *Model) selectedTime() time.Time {
	if r, cursor := m.window.selected(); r != nil {
		for _, r := range slices.Backward(m.window.rows[:cursor+1]) {
			if !r.time.IsZero() {
				return r.time
			}
		}
	}
	return time.Time{}
}

// scroll moves the selection by n rows, and shows it at the given line.
func (m *Model) scroll(n, above int) {
	toward := after
	if n < 0 {
		toward = before
		m.pause()
	}
	m.halted[toward.job()] = false
	w := &m.window
	const farRows = 300 // more are not loaded page by page
	if distance := max(n, -n); distance > farRows && len(w.rows) > 0 {
		m.skip(toward, distance, above)
		return
	}
	if n*w.pending < 0 {
		w.pending = 0
	}
	w.step(n)
	w.above = above
}

// skip selects the nth row on one side, or the last one there, without loading those between.
func (m *Model) skip(s side, n, above int) {
	if s == after {
		n-- // a jump selects the row after its place
	}
	at, all := m.window.placeOf(s), m.selection.all()
	m.jump(anyPart, above, func(t *task) (paging.Place, error) {
		t.query.Reverse = s == before
		page, err := t.snap.Read(t.ctx, paging.Request{Query: t.query, At: at, Limit: uint64(n), Gaps: all}, func(*paging.Item) bool { return true })
		return page.End, err
	})
}

// move moves the selection by n rows, and scrolls only as far as that requires.
func (m *Model) move(n int) {
	_, cursor := m.window.selected()
	above := cmp.Compare(n, 0) * m.height
	for _, p := range m.layout() {
		if p.index == cursor+n {
			above = p.top
		}
	}
	m.scroll(n, above)
}

// page scrolls by n rows toward one side. If n is 0, it scrolls to the first row there that is not wholly visible.
func (m *Model) page(s side, n int) {
	_, cursor := m.window.selected()
	placed := m.layout()
	first, last, height := cursor, cursor, m.listHeight()
	for _, p := range placed {
		if p.top >= 0 && p.top+len(p.lines) <= height {
			first, last = min(first, p.index), max(last, p.index)
		}
	}
	switch {
	case n > 0 && s == after:
		m.scroll(n, m.selectedTop())
	case n > 0:
		m.scroll(-n, m.selectedTop())
	case s == after:
		m.scroll(last+1-cursor, 0)
	default:
		m.scroll(first-1-cursor, m.height)
	}
}

// shift scrolls sideways by n cells, while any visible row has text left.
func (m *Model) shift(n int) {
	f, widest := m.format, 0
	for _, p := range m.layout() {
		widest = max(widest, f.content(m.window.rows[p.index])[0].width())
	}
	if !f.wrap && (n < 0 || f.left+m.width-f.gutterWidth() < widest) {
		f.left = max(0, min(f.left+n, widest))
	}
}
