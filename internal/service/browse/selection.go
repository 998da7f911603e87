package browse

import (
	"cmp"
	"errors"
	"maps"
	"runtime"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
)

// selection is the filter that the user can change. A record must have all pairs and words, and match the expression.
type selection struct {
	pairs   []grammar.Pair
	words   []string
	expr    string
	related string // the field of --related: records that share its value with a match are selected too

	now   time.Time // the time from which relative times in expr count
	query query.Query
	typed *query.Filter // expr without the pairs; nil if expr is empty
	// passEnd is the end of the logs when the first rows were read. With --latest or --related, later records can
	// change which earlier ones are selected, so the rows are outdated once the logs grow beyond it.
	passEnd paging.Place
}

// short returns the parts of s that the user types.
func (s *selection) short() grammar.Short {
	return grammar.Short{Pairs: s.pairs, Words: s.words, Expr: s.expr}
}

func (s *selection) text() string { return s.short().String() }

// condition returns the expression with the conditions of the pairs, or "" if there are neither.
func (s *selection) condition() string { return s.short().Condition() }

// learn extends the pairs to the way in which a valid record spells them. s must then be compiled.
func (s *selection) learn(record []byte) {
	s.pairs = slices.Clone(s.pairs) // a task may be reading them
	for i := range s.pairs {
		learnPair(&s.pairs[i], record)
	}
}

// maxWorkers bounds the memory of a scan on a large machine.
const maxWorkers = 8

// compile sets s.query.
func (s *selection) compile(c *Config) (err error) {
	s.now, s.query = time.Now().In(c.Zone), c.Query
	q := &s.query
	q.Filter, q.Related = nil, s.related
	q.Workers = min(runtime.GOMAXPROCS(0), maxWorkers)
	private.Of(q).SetInteractive()
	private.Of(q).SetReads([]string{filter.LevelField, "msg"})
	if err := s.short().AddWords(q); err != nil {
		return err
	}
	if s.expr != "" {
		s.typed, err = query.CompileFilter(s.expr, s.now)
		q.Filter = s.typed
	}
	if s.pairs != nil && err == nil {
		q.Filter, err = query.CompileFilter(s.condition(), s.now)
	}
	if q.Filter != nil {
		private.Of(q.Filter).Compiled().UseZoneOf(jsonl.TimeField{Name: q.Times.Field})
	}
	return err
}

// all reports whether s selects every record of the range.
func (s *selection) all() bool { return s.query.Grep == nil && s.query.Filter == nil && !s.rereads() }

// rereads reports whether later records can change which of the earlier ones are selected.
func (s *selection) rereads() bool { return s.query.Latest != "" || s.related != "" }

// outdated reports whether the logs have grown since the passes of --latest or --related.
func (m *Model) outdated() bool {
	s := m.selection
	return s.rereads() && s.passEnd != nil && !maps.Equal(s.passEnd, m.snap.End)
}

// filterBy applies the text of the & prompt.
func (m *Model) filterBy(text string) error {
	short, err := grammar.ParseShort(text, m.knownFields())
	if err != nil {
		return err
	}
	s := &selection{pairs: short.Pairs, words: short.Words, expr: short.Expr}
	for _, r := range m.window.rows {
		if r.valid {
			s.learn(r.Data)
		}
	}
	err = s.compile(&m.config)
	if e, ok := errors.AsType[*filter.Error](err); ok {
		e.Expr, e.Position = text, min(e.Position+len(text)-len(s.expr), len(text))
	}
	if err != nil {
		return err
	}
	// Rows show levels, but words match the stored JSON.
	for _, word := range s.words {
		if level, err := jsonl.ParseLevel(word); err == nil {
			m.say("This matches the text %q. To select by level, use: level() >= %q", word, level)
		}
	}
	if short.Remark != "" {
		m.say("%s", short.Remark)
	}
	// A row can show a pair such as dir=~/src, so a doubtful term is applied all the same.
	if short.Doubt != nil {
		m.say("This may be a mistyped expression: %s", short.Doubt.Reason)
	}
	return m.push(s)
}

// narrow adds a condition to the filter.
func (m *Model) narrow(condition string) error {
	old := m.selection
	if old.related != "" {
		return errors.New("the records of --related cannot be filtered further; press r or & to replace the filter")
	}
	return m.push(&selection{pairs: old.pairs, words: old.words, expr: grammar.Conjoin(old.expr, condition)})
}

// push applies a new selection, from which Esc returns.
func (m *Model) push(s *selection) error {
	if err := s.compile(&m.config); err != nil {
		return err
	}
	m.earlier = append(m.earlier, m.selection)
	m.panels = nil
	if s.text() == "" {
		m.earlier = nil
	}
	m.remember("&", s.text())
	m.choose(s)
	return nil
}

// choose shows a compiled selection around the selected record.
func (m *Model) choose(s *selection) {
	private.Of(&s.query).SetInteractive() // discards the results of earlier passes
	s.passEnd = nil
	m.selection = s
	m.resetSurvey()
	m.recountNew()
	m.reset(jobAfter, jobBefore, jobNumber, jobDetail)
	m.notices.forgetFilter()
	above := m.selectedTop()
	anchor, _ := m.window.selected()
	anchor = cmp.Or(anchor, m.window.anchor)
	m.window = window{anchor: anchor, previous: m.window.placeOf(before)}
	switch {
	case m.goal != nil && !m.goal.relative:
		m.setGoal(m.goal)
	case anchor == nil || m.follower.atEnd:
		m.goToEnd()
	default:
		item := anchor.Item
		m.jump(anyPart, above, func(t *task) (paging.Place, error) { return t.snap.Before(t.ctx, &t.query, &item) })
	}
}
