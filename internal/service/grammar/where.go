package grammar

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/query"
)

// Where is the conditions that a record must all meet: filters and a least level. Either can be zero.
// A filter is an expression, or a [Short] without words.
type Where struct {
	Exprs []string
	Level jsonl.Level
}

// maxFilters limits Where.Exprs, each of which is compiled several times.
const maxFilters = 64

// Given reports whether there is a condition.
func (w Where) Given() bool { return len(w.Exprs) > 0 || w.Level != 0 }

// Text returns one expression for all conditions. It is valid if [Where.Compile] succeeds.
func (w Where) Text() string {
	var terms []string
	for _, text := range w.Exprs {
		if s, err := ParseFilter(text, false, time.Now()); err == nil {
			text = s.Condition()
		}
		if len(w.Exprs) == 1 && w.Level == 0 {
			return text
		}
		terms = append(terms, "("+text+")")
	}
	if w.Level != 0 {
		terms = append(terms, fmt.Sprintf("level() >= %q", w.Level))
	}
	return strings.Join(terms, " && ")
}

// Compile compiles all conditions. The position of a syntax error refers to one of Exprs, and that of an
// exceeded limit may refer to their conjunction.
func (w Where) Compile(now time.Time) (*query.Filter, error) {
	if len(w.Exprs) > maxFilters {
		reason := fmt.Sprintf("more than %d filters; join them with &&", maxFilters)
		return nil, &filter.Error{Expr: w.Exprs[maxFilters], Reason: reason}
	}
	for i, text := range w.Exprs {
		if _, err := ParseFilter(text, false, now); err != nil {
			return nil, err
		}
		// The filters share the limits of one expression. Checking them together whenever their number has doubled refuses
		// too much early, and keeps the time linear.
		if n := i + 1; n > 1 && n&(n-1) == 0 && n < len(w.Exprs) {
			if _, err := filter.CompileAt(Where{Exprs: w.Exprs[:n]}.Text(), now); err != nil {
				return nil, err
			}
		}
	}
	return query.CompileFilter(w.Text(), now)
}

// CompileFilter compiles one expression, or one [Short] without words.
func CompileFilter(text string, now time.Time) (*query.Filter, error) {
	return Where{Exprs: []string{text}}.Compile(now)
}

// ParseFilter parses and checks a filter. A valid expression is never read as the short form, and a term that looks
// like part of a mistyped expression is an error. So is a word, unless words is set. The error is a [*filter.Error].
func ParseFilter(text string, words bool, now time.Time) (Short, error) {
	_, notExpression := filter.CompileAt(text, now)
	if notExpression == nil {
		return Short{Expr: text}, nil
	}
	s, err := ParseShort(text, nil)
	syntax, _ := errors.AsType[*filter.Error](err)
	switch {
	case words && syntax != nil && syntax.Reason == tooManyTerms:
		return Short{}, err
	case s.Pairs == nil && (s.Words == nil || !words || err != nil):
		return Short{}, notExpression
	case s.Doubt != nil:
		return Short{}, s.Doubt
	case err != nil:
		return Short{}, err
	case s.Words != nil && !words:
		reason := `expected KEY=VALUE; quote a value that has spaces, as in 'msg="no route"' in a shell, or use grep to search for text`
		return Short{}, &filter.Error{Expr: text, Position: s.firstWord, Reason: reason}
	case s.Expr == "":
		return s, nil
	}
	_, err = filter.CompileAt(s.Expr, now)
	if e, ok := errors.AsType[*filter.Error](err); ok {
		e.Expr, e.Position = text, e.Position+len(text)-len(s.Expr)
	}
	return s, err
}
