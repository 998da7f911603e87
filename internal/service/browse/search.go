package browse

import (
	"math"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
)

// search is a text pattern that the user has entered with the key / or ?.
type search struct {
	text      string
	grep      *query.Grep // matches stored records, as grammar.CompileShown does
	highlight *query.Grep // matches text on the screen, which has no color codes
	side      side
}

// searchFor starts a search, and goes to its nth match. Empty text repeats the last search.
func (m *Model) searchFor(text string, s side, n int) error {
	if text == "" && m.search != nil {
		text = m.search.text
	} else if text == "" {
		return nil
	}
	// Text such as a[0] or C:\tmp is rarely meant as a regular expression, so it also matches literally.
	patterns := []string{regexp.QuoteMeta(text)}
	if _, err := regexp.Compile(text); err == nil && text != patterns[0] {
		patterns = append(patterns, text)
	}
	stored, err := grammar.CompileShown(patterns, query.GrepOptions{IgnoreCase: true})
	if err != nil {
		return err
	}
	highlight, err := query.CompileGrep(patterns, &query.GrepOptions{IgnoreCase: true})
	if err != nil {
		return err
	}
	m.search = &search{text, stored, highlight, s}
	m.searchAgain(false, n)
	return nil
}

// searchAgain goes to the nth match from the selection.
func (m *Model) searchAgain(opposite bool, n int) {
	pattern := m.search
	if pattern == nil {
		m.say("There is no search yet; press / or ?.")
		return
	}
	s := pattern.side
	if opposite {
		s = s.opposite()
	}
	if p := m.panel(); p != nil {
		for range min(n, len(p.lines)) {
			if !p.find(pattern, s) {
				m.say("Nothing in this view matches %s.", pattern.text)
				break
			}
		}
		return
	}
	wanted := target{
		nth:     n,
		absent:  "No record matches " + pattern.text + ".",
		narrow:  func(q *query.Query) { private.Of(q).AddGrep(pattern.grep) },
		matches: func(rec *query.Record) (Line, bool) { return excerpt(rec.Data, pattern.grep) },
	}
	if pattern.mayMatchOnlyRows() {
		layout, err := newLogLayout(&m.config, recordfmt.Palette{})
		if err != nil {
			m.complain(err)
			return
		}
		var short, text []byte
		summaries, room, timeField := m.format.summaries, m.format.summaryRoom(), timesearch.Range(m.config.Query.Times).TimeField()
		wanted.narrow = nil
		wanted.matches = func(rec *query.Record) (Line, bool) {
			value := jsonValue(rec.Data)
			if message, ok := excerpt(rec.Data, pattern.grep); ok || value == nil {
				return message, ok
			}
			if summaries {
				// The values in a summary depend on its width, so it gets about that of its row.
				at, _ := (*jsonl.Origin)(&rec.Origin).TimeOf(value, timeField)
				if message, ok := excerpt([]byte(summarize(value, room.beside(at), nil)), pattern.highlight); ok {
					return message, true
				}
			}
			short = abridge(short[:0], grep.DropColors(nil, value), rowBytes)
			if text, err = layout.Append(text[:0], &recordfmt.Record{Data: short, Checked: true, Origin: jsonl.Origin(rec.Origin)}); err != nil {
				return Line{styled(err.Error(), failure)}, true
			}
			return excerpt(text, pattern.highlight)
		}
	}
	m.find(s, wanted)
}

// mayMatchOnlyRows reports whether the pattern resembles a level, a time or a pair in a row,
// which the stored JSON can spell differently. Only such a search pays for formatting each record.
func (s *search) mayMatchOnlyRows() bool {
	return strings.ContainsAny(s.text, "=:") || firstMatch(s.highlight, []byte("TRACE DEBUG INFO NOTE WARN ERROR FATAL")) >= 0
}

// firstMatch returns the position of the first match in text, or -1.
func firstMatch(pattern *query.Grep, text []byte) int {
	for start := range pattern.Find(text) {
		return start
	}
	return -1
}

// findError goes to the nth record on one side whose level is error or worse.
func (m *Model) findError(s side, n int) {
	where := grammar.Where{Level: jsonl.LevelError}
	if expr := m.selection.condition(); expr != "" {
		where.Exprs = []string{expr}
	}
	both, err := where.Compile(m.selection.now)
	if err != nil {
		m.complain(err)
		return
	}
	m.find(s, target{
		nth:     n,
		absent:  "No record has the level error or fatal.",
		narrow:  func(q *query.Query) { q.Filter = both },
		matches: func(rec *query.Record) (Line, bool) { return nil, jsonl.Detect(rec.Data).Level >= jsonl.LevelError },
	})
}

// target describes the records that a search looks for.
type target struct {
	nth     int    // which of them to select; 1 is the nearest
	absent  string // the message to show if there is no such record
	matches func(*query.Record) (message Line, ok bool)
	narrow  func(*query.Query) // restricts a query so that it skips other records, which is faster; may be nil
}

// find selects a target on one side. At the end of the log, it continues at the other end.
func (m *Model) find(s side, wanted target) {
	if m.window.edges[s] != nil {
		m.pause()
		m.setGoal(&goal{needs: wholeFiles, relative: true, start: func() { m.startFind(s, wanted) }})
	}
}

func (m *Model) startFind(s side, wanted target) {
	at := m.window.placeOf(s)
	m.goal = nil
	if m.snap.copying || m.snap.cut || m.snap.outdated || m.outdated() {
		wanted.absent += " The input has not been read to its end."
	}
	m.start(jobSeek, "searching", func(t *task) (Update, error) {
		rows := t.newRowMaker()
		// In a merge, only the records between the targets show how far the other logs have come.
		// With Related, a narrower query would select other values.
		t.query.Reverse = s == before
		if wanted.narrow != nil && len(t.snap.End) == 1 && t.query.Related == "" {
			wanted.narrow(&t.query)
		}
		var hit *row
		var message Line
		found := 0
		read := func(within *paging.Snapshot, from paging.Place) (paging.Page, error) {
			return within.Read(t.ctx, paging.Request{Query: t.query, At: from, Limit: math.MaxUint64}, func(item *paging.Item) bool {
				var ok bool
				message, ok = wanted.matches(&item.Record)
				if ok {
					found++
				}
				if found == wanted.nth {
					hit = rows.make(item)
				}
				return hit == nil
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
		if hit == nil && found > 0 {
			return func() { m.say("Fewer than %d records match.", wanted.nth) }, err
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
		var text []byte
		for i := max(from, 0); i < min(to, len(record)); {
			r, size := utf8.DecodeRune(record[i:])
			if isContainer(record) { // other text has no escapes
				r, size = nextRune(record[i:])
			}
			i += size
			if unicode.IsSpace(r) || r == utf8.RuneError {
				r = ' '
			}
			text = utf8.AppendRune(text, r)
		}
		return string(text)
	}
	record = grep.DropColors(nil, record)
	for start, end := range pattern.Find(record) {
		end = min(end, start+2*around)
		return Line{styled("…"+part(start-around, start), faint), styled(part(start, end), matched), styled(part(end, end+around)+"…", faint)}, true
	}
	return nil, false
}
