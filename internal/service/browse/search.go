package browse

import (
	"math"
	"strings"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
)

// search is the pattern of / or ?.
type search struct {
	text      string
	grep      *query.Grep // for stored records
	highlight *query.Grep // for text on the screen, which is already decoded
	side      side
}

// searchFor starts a search. Empty text repeats the last one.
func (m *Model) searchFor(text string, s side) error {
	if text == "" && m.search != nil {
		text = m.search.text
	} else if text == "" {
		return nil
	}
	grep, err := query.CompileGrep([]string{text}, &query.GrepOptions{IgnoreCase: true, Decoded: true})
	if err != nil {
		return err
	}
	highlight, err := query.CompileGrep([]string{text}, &query.GrepOptions{IgnoreCase: true})
	if err != nil {
		return err
	}
	m.search = &search{text, grep, highlight, s}
	m.searchAgain(false)
	return nil
}

// searchAgain goes to the next match.
func (m *Model) searchAgain(opposite bool) {
	pattern := m.search
	if pattern == nil {
		m.say("There is no search yet; press / or ?.")
		return
	}
	s := pattern.side
	if opposite {
		s = 1 - s
	}
	if p := m.panel(); p != nil {
		if !p.find(pattern.highlight, s) {
			m.say("No unfolded line matches %s.", pattern.text)
		}
		return
	}
	m.find(s, target{
		absent:  "No record matches " + pattern.text + ".",
		narrow:  func(q *query.Query) { private.Of(q).AddGrep(pattern.grep) },
		matches: func(record []byte) (Line, bool) { return excerpt(record, pattern.grep) },
	})
}

// findError goes to the next record whose level is error or worse.
func (m *Model) findError(s side) {
	where := grammar.Where{Level: jsonl.LevelError}
	if m.selection.expr != "" {
		where.Exprs = []string{m.selection.expr}
	}
	both, err := where.Compile(m.selection.now)
	if err != nil {
		m.complain(err)
		return
	}
	m.find(s, target{
		absent:  "No record has the level error or fatal.",
		narrow:  func(q *query.Query) { q.Filter = both },
		matches: func(record []byte) (Line, bool) { return nil, jsonl.Detect(record).Level >= jsonl.LevelError },
	})
}

// target describes the records that a search looks for.
type target struct {
	absent  string
	matches func(record []byte) (message Line, ok bool)
	narrow  func(*query.Query) // lets the engine skip other records, which is faster
}

// find selects the nearest target on one side. At the end of the log, it continues at the other end.
func (m *Model) find(s side, wanted target) {
	at := m.window.placeOf(s)
	if at == nil {
		return
	}
	m.pause()
	m.goal = nil
	m.start(jobSeek, "searching", func(t *task) (Update, error) {
		// In a merge, only the records between the targets show how far the other logs have come.
		// With Related, a narrower query would select other values.
		if t.query.Reverse = s == before; len(t.snap.End) == 1 && t.query.Related == "" {
			wanted.narrow(&t.query)
		}
		var hit *row
		var message Line
		rows := t.newRowMaker()
		read := func(within *paging.Snapshot, from paging.Place) (paging.Page, error) {
			return within.Read(t.ctx, paging.Request{Query: t.query, At: from, Limit: math.MaxUint64}, func(item *paging.Item) bool {
				var ok bool
				if message, ok = wanted.matches(item.Data); ok {
					hit = rows.make(item)
				}
				return !ok
			})
		}
		page, err := read(t.snap.Snapshot, at)
		if hit == nil && err == nil {
			rest := *t.snap.Snapshot
			from, to, note := rest.Start, &rest.End, "Continued at the start. "
			if s == before {
				from, to, note = rest.End, &rest.Start, "Continued at the end. "
			}
			if rest.End.Counted() {
				*to = page.Start
			}
			page, err = read(&rest, from)
			message = append(Line{styled(note, warning)}, message...)
		}
		if hit == nil {
			return func() { m.say("%s", wanted.absent) }, err
		}
		return func() {
			m.show(hit, page.End)
			m.message = message
		}, err
	})
}

// show selects a row. at is the place on either side of it.
func (m *Model) show(hit *row, at paging.Place) {
	for _, shown := range m.layout() {
		if r := m.window.rows[shown.index]; r.log() == hit.log() && r.From == hit.From {
			m.window.cursor, m.window.above = shown.index, shown.top
			return
		}
	}
	at[hit.log()] = hit.From
	m.moveTo(at, m.height/3)
	m.window.add(after, hit)
}

// excerpt returns the first match with the text around it, because the row may not show that part.
func excerpt(record []byte, pattern *query.Grep) (Line, bool) {
	const around = 20 // bytes
	part := func(from, to int) string {
		return strings.ToValidUTF8(string(record[max(from, 0):min(to, len(record))]), "")
	}
	for start, end := range pattern.Find(record) {
		end = min(end, start+2*around)
		return Line{styled("…"+part(start-around, start), faint), styled(part(start, end), matched), styled(part(end, end+around)+"…", faint)}, true
	}
	return nil, false
}
