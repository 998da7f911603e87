package filter

import (
	"bytes"
	"fmt"

	"example.com/jlq/internal/base/human"
)

// This file handles the records that a filter cannot judge, because its result depends on a value with digits or on a
// level that it cannot use. A query reports them at its end. A consumer or an alert rule never reads a record again,
// so it needs an answer for each one.

// unusablePolicy says what a filter returns for a record that it cannot judge.
type unusablePolicy uint8

const (
	unusableIgnored unusablePolicy = iota // the result of the expression
	unusableFails
	unusableMatches
)

// FailingAtUnusable returns a copy of f that fails for a record that it cannot judge. [Code] gives the code of that error.
// A [Watch] does not also warn of the record.
func (f *Filter) FailingAtUnusable() *Filter { return f.with(unusableFails) }

// MatchingUnusable returns a copy of f that matches a record that it cannot judge. A [Watch] warns of the record.
func (f *Filter) MatchingUnusable() *Filter { return f.with(unusableMatches) }

func (f *Filter) with(policy unusablePolicy) *Filter {
	changed := *f
	changed.onUnusable = policy
	return &changed
}

// whyUnusable returns the reason why f cannot judge the evaluated record d, or nil if result holds. It takes a copy of d,
// which it evaluates again.
func (f *Filter) whyUnusable(d doc, result bool) error {
	if d.doubts[unusable] != 0 {
		d.without = unusableDoubts
		if v := f.root.judge(&d); v.doubts[unusable] != 0 {
			fields, example := v.doubts[unusable], human.Excerpt(v.example)
			return unusableError{fmt.Errorf("the filter cannot compare %s in %s%s", example, f.names(fields), f.unusableAdvice(fields, example))}
		}
		d.without = 0
	}
	if !f.doubtsLevel(&d) {
		return nil
	}
	problem, matters := d.levelProblem(f.root, result)
	if !matters || problem < unknownNumber {
		return nil
	}
	advice := f.levelAdvice(bytes.Clone(bytes.TrimSpace(d.line())))
	return levelError{fmt.Errorf("the filter cannot judge a record with %s%s", levelProblems[problem], advice), true}
}
