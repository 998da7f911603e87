package filter

import (
	"bytes"
	"errors"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

// regularExpr is the right side of =~.
type regularExpr struct {
	*regexp.Regexp
	doubt *grep.Doubt    // the sign that the pattern is literal text, or nil
	bit   grep.DoubtSet  // identifies doubt among those of the filter
	meant *regexp.Regexp // the correction that doubt proposes, or nil

	backspace bool // the string of the pattern has \b with a single backslash
}

// patternWarning is a warning about a regular expression.
type patternWarning struct{ error }

var errBackspace = errors.New(`\b in a string is a backspace; write \\b for a word boundary, or \u0008 for a backspace`)

// regexp reads a pattern.
func (p *parser) regexp() (*regularExpr, error) {
	p.space()
	start := p.pos
	text, err := p.text()
	if err != nil {
		return nil, err
	}
	if err := grep.CheckSize(text); err != nil {
		return nil, p.fail(start, "in the regular expression: %v", err)
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, p.fail(start, "%s in the regular expression: %s; for literal text, use contains()", e.Code, strconv.Quote(e.Expr))
	}
	if err != nil {
		return nil, p.fail(start, "%v", err)
	}
	p.steps += grep.Steps(tree)
	if p.steps > grep.MaxSteps {
		return nil, p.fail(start, "the regular expressions have %v", grep.ErrTooManySteps)
	}
	re, err := regexp.Compile(text)
	if err != nil {
		return nil, p.fail(start, "%v", err)
	}
	r := &regularExpr{Regexp: re}
	r.backspace = strings.Contains(text, "\b") && !strings.Contains(p.src[start:p.pos], `\u0008`)
	p.backspace = p.backspace || r.backspace
	p.suspect(r)
	return r, nil
}

// suspect looks for a sign that r is literal text. It stores any such doubt in r, and adds it to p.doubts.
func (p *parser) suspect(r *regularExpr) {
	doubt := grep.Suspect(r.String())
	if doubt == nil || len(p.doubts) == grep.MaxDoubts {
		return
	}
	meant, err := regexp.Compile(doubt.Meant)
	if err != nil {
		return // No record can be evidence for an invalid correction.
	}
	doubt.Quoted = true
	r.doubt, r.meant, r.bit = doubt, meant, 1<<len(p.doubts)
	p.doubts = append(p.doubts, doubt)
}

// matches reports whether r matches text, the content of a JSON string. It notes in evidence if text clears the doubt
// about r, or if it matches only the corrected pattern.
func (r *regularExpr) matches(text []byte, evidence *grep.Evidence) bool {
	if bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(nil, text)
	}
	if r.Match(text) {
		evidence.Matched |= r.bit
		return true
	}
	if r.meant != nil && bytes.Contains(text, r.doubt.Text) && r.meant.Match(text) {
		evidence.Missed |= r.bit
	}
	return false
}

// words returns the words that a string has if it matches r or the correction r.meant. A search index must not skip the
// latter, because they cause a warning.
func (r *regularExpr) words() *words.Need {
	need := words.Regexp(r.String(), false)
	if r.meant != nil {
		return words.Any(need, words.Regexp(r.meant.String(), false))
	}
	return need
}

// gnuEscape matches an escape that is an operator in GNU grep, but a literal character in RE2.
var gnuEscape = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|[^\\])(\\\\)*\\[|+?{<>]`) })

// ambiguity returns the reason why a strict filter must not select a record for which r has the given result, or nil.
// A pattern that matches less than its author expects selects too much under a negation.
func (r *regularExpr) ambiguity(result bool) error {
	wideLetter := func(c rune) bool { return c >= utf8.RuneSelf && unicode.IsLetter(c) }
	switch pattern := r.String(); {
	case r.backspace:
		return errBackspace
	case strings.Contains(pattern, `\b`) && strings.ContainsFunc(pattern, wideLetter):
		return errors.New(`\\b knows only ASCII letters; write (^|\\PL) before a word and (\\PL|$) after it`)
	case !result && strings.Contains(pattern, `\`) && gnuEscape().MatchString(pattern):
		return errors.New(`unlike in GNU grep, a backslash makes | + ? { < > literal; write an operator without it, and a literal character in brackets, such as [|]`)
	}
	return nil
}

// missedByGuess returns an error if the record d has the text of a pattern that does not match it. The records that
// the pattern does match may then be the wrong ones.
func (f *Filter) missedByGuess(d *doc) error {
	for e := range f.conditions() {
		if e.op == opMatch && d.patterns.Missed&e.pattern.bit != 0 {
			return &GuessError{flaw: flaw{cause: doubtedPattern}, filter: f, in: e, pattern: e.pattern.doubt}
		}
	}
	return nil
}

// reportPatterns gives the pending warnings about regular expressions. ended says that there are no more records.
func (w *Watch) reportPatterns(ended bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.filter.backspace && !w.warnedBackspace {
		w.warnedBackspace = true
		w.warn(patternWarning{errBackspace})
	}
	if doubt := w.patterns.Due(ended); doubt != nil {
		w.warn(patternWarning{doubt})
	}
}
