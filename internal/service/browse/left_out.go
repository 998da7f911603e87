package browse

import (
	"bytes"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/query"
)

// leftOut counts the records that show all pairs of a filter, but that it does not select. Most have a pair as
// text in their message. It is a [query.Aggregator].
type leftOut struct {
	pairs    []grammar.Pair
	asText   []*query.Grep // for each pair
	selected *query.Filter

	count uint64
	novel []byte // a record from which a pair can learn, or nil
}

// findLeftOut reads the records that t.query is restricted to.
func (t *task) findLeftOut(s *selection) (*leftOut, error) {
	empty := leftOut{pairs: s.pairs}
	if s.pairs == nil {
		return &empty, nil
	}
	q := t.query
	q.Filter, t.wholeLog = s.typed, false
	for _, p := range s.pairs {
		asText, candidate := pairPatterns(p)
		exact, err := grammar.CompileShown([]string{asText}, query.GrepOptions{})
		if err != nil {
			return nil, err
		}
		quick, err := grammar.CompileShown([]string{candidate}, query.GrepOptions{})
		if err != nil {
			return nil, err
		}
		empty.asText = append(empty.asText, exact)
		private.Of(&q).AddGrep(quick)
	}
	var err error
	empty.selected, err = query.CompileFilter((&selection{pairs: s.pairs}).condition(), s.now)
	if err != nil {
		return nil, err
	}
	found, _, err := query.Aggregate(t.ctx, t.snap.Source, &q, func() *leftOut { return new(empty) })
	return found, err
}

// Add implements [query.Aggregator].
func (l *leftOut) Add(record []byte) {
	selected, invalid := l.selected.Match(record)
	if selected {
		return
	}
	novel := false
	for i, p := range l.pairs {
		var shown, changed bool
		if invalid == nil {
			shown, changed = learnPair(&p, bytes.TrimSpace(jsonl.SkipBOM(record)))
		}
		if !shown && firstMatch(l.asText[i], record) < 0 {
			return
		}
		novel = novel || changed
	}
	l.count++
	if novel && l.novel == nil {
		l.novel = bytes.Clone(bytes.TrimSpace(jsonl.SkipBOM(record)))
	}
}

// Merge implements [query.Aggregator].
func (l *leftOut) Merge(other *leftOut) {
	l.count += other.count
	if l.novel == nil {
		l.novel = other.novel
	}
}

// Reset implements [query.Aggregator].
func (l *leftOut) Reset() { l.count, l.novel = 0, nil }

// noteLeftOut extends the filter to a new spelling of its pairs, or else tells the user what it leaves out.
func (m *Model) noteLeftOut(l *leftOut) {
	s := m.selection
	if l.novel != nil {
		s.learn(l.novel)
		if err := s.compile(&m.config); err != nil {
			m.complain(err)
			return
		}
		m.choose(s)
		return
	}
	if l.count > 0 && m.survey.leftOut == 0 {
		m.say("Other records show this as text, or under a repeated key. To select by text, use quotes: %q", s.pairs[0].Text)
	}
	m.survey.leftOut += l.count
}
