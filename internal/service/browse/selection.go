package browse

import (
	"cmp"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/query"
)

// selection is the filter that the user can change. A record must have all pairs and words, and match the expression.
type selection struct {
	pairs   []pair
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

// parseSelection parses "TERMS", "EXPR" or "TERMS && EXPR". A term is a pair, a word, or a phrase in double quotes.
// The expression is the end of text. known holds the sorted paths of fields that records have.
func parseSelection(text string, known []string) (*selection, error) {
	s := &selection{}
	for rest := strings.TrimLeft(text, " "); rest != ""; rest = strings.TrimLeft(rest, " ") {
		at := len(text) - len(rest)
		if p, ok := cutPair(rest, known); ok {
			s.pairs, rest = append(s.pairs, p), rest[len(p.text):]
			continue
		}
		word, following, _ := strings.Cut(rest, " ")
		switch {
		case rest == strings.TrimLeft(text, " ") && isExpression(rest):
			s.expr = rest
			return s, nil
		case word == "&&" && isExpression(following):
			s.expr = strings.TrimLeft(following, " ")
			return s, nil
		case slices.Contains(operators, word):
			return nil, &filter.Error{Expr: text, Position: at, Reason: "an expression starts with a .field or a function; to search for " + word + ", quote it"}
		case word[0] == '"':
			quoted, err := strconv.QuotedPrefix(rest)
			if err == nil {
				word, err = strconv.Unquote(quoted)
			}
			if err != nil {
				return nil, &filter.Error{Expr: text, Position: at, Reason: "the phrase has no closing quote, or an invalid escape"}
			}
			following = rest[len(quoted):]
		}
		rest = following
		if word != "" {
			s.words = append(s.words, word)
		}
	}
	return s, nil
}

var operators = []string{"==", "=", "!=", "<", "<=", ">", ">=", "=~", "&&", "||"}

func isExpression(text string) bool {
	text = strings.TrimLeft(text, " ")
	return strings.IndexAny(text, ".(!") == 0 || slices.ContainsFunc(filter.Calls(), func(name string) bool { return strings.HasPrefix(text, name) })
}

// text reverses parseSelection.
func (s *selection) text() string {
	var parts []string
	for _, p := range s.pairs {
		parts = append(parts, p.text)
	}
	for _, word := range s.words {
		if strings.ContainsAny(word, ` "=`) || isExpression(word) || slices.Contains(operators, word) {
			word = strconv.Quote(word)
		}
		parts = append(parts, word)
	}
	if s.expr != "" && parts != nil {
		parts = append(parts, "&&")
	}
	if isExpression(s.expr) {
		parts = append(parts, s.expr)
	} else if s.expr != "" { // such as 5 < .a, from --where
		parts = append(parts, "("+s.expr+")")
	}
	return strings.Join(parts, " ")
}

// condition returns the expression with the conditions of the pairs, or "" if there are neither.
func (s *selection) condition() string {
	expr := s.expr
	for _, p := range s.pairs {
		expr = conjoin(expr, p.condition())
	}
	return expr
}

// learn extends the pairs to the way in which a valid record spells them. s must then be compiled.
func (s *selection) learn(record []byte) {
	s.pairs = slices.Clone(s.pairs) // a task may be reading them
	for i := range s.pairs {
		s.pairs[i].learn(record)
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
	for _, word := range s.words {
		grep, err := compileShown([]string{word}, query.GrepOptions{Fixed: true, IgnoreCase: true})
		if err != nil {
			return err
		}
		private.Of(q).AddGrep(grep)
	}
	if s.expr != "" {
		s.typed, err = query.CompileFilter(s.expr, s.now)
		q.Filter = s.typed
	}
	if s.pairs != nil && err == nil {
		q.Filter, err = query.CompileFilter(s.condition(), s.now)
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
	s, err := parseSelection(text, m.knownFields())
	if err != nil {
		return err
	}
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
	return m.push(s)
}

// narrow adds a condition to the filter.
func (m *Model) narrow(condition string) error {
	old := m.selection
	if old.related != "" {
		return errors.New("the records of --related cannot be filtered further; press r or & to replace the filter")
	}
	return m.push(&selection{pairs: old.pairs, words: old.words, expr: conjoin(old.expr, condition)})
}

// conjoin adds a condition to an expression, which may be empty.
func conjoin(expr, condition string) string {
	switch {
	case expr == "":
		return condition
	case strings.Contains(expr, "||") || slices.Contains(strings.FieldsFunc(expr, notLetter), "or"):
		expr = "(" + expr + ")"
	}
	return expr + " && " + condition
}

func notLetter(r rune) bool { return !unicode.IsLetter(r) }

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
