package browse

import (
	"maps"
	"slices"

	"example.com/jlq/internal/service/paging"
)

// side is a direction in the log.
type side int

const (
	after side = iota
	before
)

func (s side) opposite() side { return 1 - s }
func (s side) job() job       { return jobAfter + job(s) }

// window holds the loaded rows of the record list, which are a few pages around the selected row. Its arrays
// are indexed by side: after or before the rows.
type window struct {
	rows  []*row
	edges [2]paging.Place // where loading continues on each side; nil until a start has been chosen
	// exhausted is nil for a side that may have more rows. Otherwise it holds where the logs ended when that side ran out of
	// rows. If the logs have grown since then, the side may have rows again.
	exhausted [2]paging.Place

	// cursor is the index of the selected row. It is len(rows) while the next row is awaited,
	// and the last row then counts as selected.
	cursor  int
	pending int  // how many rows the selection must still move once they are loaded; negative is up
	above   int  // the number of screen lines to put above the selected row
	anchor  *row // the row that was selected before the filter changed; used while rows is empty
	// previous is where the rows started before the filter changed; the view returns there if the user cancels the reload.
	previous paging.Place
}

// selected returns the selected row and its index, or nil.
func (w *window) selected() (*row, int) {
	i := min(w.cursor, len(w.rows)-1)
	if i < 0 {
		return nil, 0
	}
	return w.rows[i], i
}

// placeOf returns the place on one side of the selected row.
func (w *window) placeOf(s side) paging.Place {
	at := maps.Clone(w.edges[before])
	if r, i := w.selected(); r != nil {
		for _, earlier := range w.rows[:i] {
			at[earlier.log()] = earlier.To
		}
		at[r.log()] = r.edge(s)
	}
	return at
}

// add extends the window by a row.
func (w *window) add(s side, r *row) {
	w.edges[s][r.log()] = r.edge(s)
	if s == after {
		w.rows = append(w.rows, r)
	} else {
		w.rows = slices.Insert(w.rows, 0, r)
		w.cursor++
	}
	if w.pending != 0 {
		w.step(0)
	}
}

// step moves the selection by n rows and by the pending ones, as far as there are rows.
func (w *window) step(n int) {
	if r, cursor := w.selected(); r != nil {
		wanted := cursor + w.pending + n
		w.cursor = min(max(wanted, 0), len(w.rows)-1)
		w.pending = wanted - w.cursor
	}
}

// drop removes the outermost row on one side.
func (w *window) drop(s side) {
	i := len(w.rows) - 1
	if s == before {
		i = 0
		w.cursor--
	}
	r := w.rows[i]
	w.edges[s][r.log()], w.exhausted[s] = r.edge(s.opposite()), nil
	w.rows = slices.Delete(w.rows, i, i+1)
}

// beyond returns the number of rows on one side of the cursor.
func (w *window) beyond(s side) int {
	if s == after {
		return len(w.rows) - w.cursor
	}
	return w.cursor
}

// moveTo empties the window and selects the first row after a place.
func (m *Model) moveTo(at paging.Place, above int) {
	m.reset(jobAfter, jobBefore, jobNumber)
	if m.selection.passEnd == nil {
		m.selection.passEnd = m.snap.End
	}
	m.window = window{edges: [2]paging.Place{maps.Clone(at), maps.Clone(at)}, above: above, anchor: m.window.anchor}
}

// exhausted reports whether the window has all rows on one side.
func (m *Model) exhausted(s side) bool {
	end := m.window.exhausted[s]
	return end != nil && (s == before || maps.Equal(end, m.snap.End))
}

// fillWindow keeps enough rows on both sides of the cursor for the next page key.
func (m *Model) fillWindow() {
	w, page := &m.window, min(2*m.height, paging.MaxSerial)
	if w.edges[after] == nil {
		return
	}
	if len(w.rows) > 0 && (m.follower.atEnd || m.exhausted(after) && w.cursor == len(w.rows)) {
		w.cursor, w.above = len(w.rows)-1, m.height
	}
	const manyLogs = 64
	oneAtATime := m.largeRecords || len(m.snap.End) > manyLogs // a read holds a block of each log
	for _, s := range []side{after, before} {
		if m.exhausted(s) && (w.pending > 0) == (s == after) {
			w.pending = 0
		}
		for w.beyond(s) > 3*page {
			m.stop(s.job())
			w.drop(s)
		}
		if w.beyond(s) < page && !m.exhausted(s) && m.may(s.job()) && !(oneAtATime && m.tasks[s.opposite().job()] != nil) {
			m.load(s, page)
		}
	}
}

// haltLoading stops the loading of rows, and the histogram, which would repeat that scan.
func (m *Model) haltLoading() {
	m.reset(jobAfter, jobBefore, jobSurvey)
	m.window.pending = 0
	m.halted[jobAfter], m.halted[jobBefore] = !m.exhausted(after), !m.exhausted(before)
	m.halted[jobSurvey] = m.survey.histogram == nil
}

// load adds up to n rows on one side. Each appears as soon as it is found.
func (m *Model) load(s side, n int) {
	at := maps.Clone(m.window.edges[s])
	all, label := m.selection.all(), "filtering"
	if all {
		label = "reading"
	}
	m.start(s.job(), label, func(t *task) (Update, error) {
		add := func(r *row) {
			t.post(func() {
				m.window.add(s, r)
				m.largeRecords = m.largeRecords || r.size > 1<<20
			})
		}
		for log, start := range t.snap.Start {
			if from, known := at[log]; known && s == after && t.snap.trimmed(log, from) {
				add(trimmedRow(log, t.snap.inputs[log].ID, from, start))
			}
		}
		rows := t.newRowMaker()
		t.query.Reverse = s == before
		page, err := t.snap.Read(t.ctx, paging.Request{Query: t.query, At: at, Limit: uint64(n), Gaps: all}, func(item *paging.Item) bool {
			add(rows.make(item))
			return true
		})
		return func() {
			maps.Copy(m.window.edges[s], page.End)
			switch {
			case !page.More:
				m.window.exhausted[s] = t.snap.End
			case s == after && m.follower.atEnd: // more than a page has arrived, so skip to the end
				m.moveTo(m.snap.End, m.height)
			}
		}, err
	})
}

// numberRows gives offsets to the rows that were loaded before their lines were counted.
func (m *Model) numberRows() {
	if !m.snap.End.Counted() || !m.may(jobNumber) {
		return
	}
	items := map[*row]paging.Item{}
	for _, r := range m.window.rows {
		if !r.From.Counted() {
			items[r] = r.Item
		}
	}
	if len(items) == 0 {
		return
	}
	m.start(jobNumber, "", func(t *task) (Update, error) {
		offsets := map[*row]uint64{}
		for r, item := range items {
			from, err := t.snap.Number(t.ctx, paging.LogOf(&item.Record), item.From)
			if err != nil {
				return nil, err
			}
			offsets[r] = from.Offset
		}
		return func() {
			for r, offset := range offsets {
				r.ID.Offset, r.From, r.To = offset, paging.Point{Offset: offset}, paging.Point{Offset: offset + 1}
			}
		}, nil
	})
}
