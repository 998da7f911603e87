package filter

import (
	"slices"

	"example.com/jlq/internal/record/numeral"
	"example.com/jlq/internal/record/words"
)

// Words returns the words that a matching record has, either as it is stored or in
// the result of [words.AppendRespelled].
func (f *Filter) Words() *words.Need { return f.root.words() }

func (e *expr) words() *words.Need {
	switch {
	case e.op == opAnd:
		return words.All(e.a.words(), e.b.words())
	case e.op == opOr:
		return words.Any(e.a.words(), e.b.words())
	case !e.left.isPath || e.left.computed || e.left.convert > toNumber:
		return nil
	}
	switch e.op {
	case opEqual, opIn:
		var choices []*words.Need
		for _, o := range e.others() {
			choices = append(choices, o.words())
		}
		return words.Any(choices...)
	case opMatch:
		return e.pattern.words()
	case opPrefix:
		return words.Template(string(e.text) + words.Wildcard)
	case opSuffix:
		return words.Template(words.Wildcard + string(e.text))
	case opContains:
		return words.Template(words.Wildcard + string(e.text) + words.Wildcard)
	}
	return nil
}

// words returns the words of a value that equals o.
func (o *operand) words() *words.Need {
	switch {
	case o.isPath || o.isTime:
	case o.kind == kindString:
		return words.Template(o.text)
	case o.kind == kindNumber:
		return words.Template(string(numeral.AppendPlain(nil, o.raw)))
	case o.kind == kindTrue || o.kind == kindFalse:
		return words.Template(string(o.raw))
	}
	return nil // null equals a missing field
}

// FinishSkipped is [Watch.Finish] for a query that skipped records by their words. It
// reports an absent field only if the records that were read suggest a replacement.
func (w *Watch) FinishSkipped() {
	w.reportPatterns(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	known := w.known.Load()
	absent := slices.DeleteFunc(w.absences(known, true), func(a absence) bool { return a.meant == nil })
	w.report(*known, absent, " that was read")
	w.finishLevels()
}
