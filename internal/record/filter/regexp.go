package filter

import (
	"bytes"
	"errors"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

// regularExpr is the right side of =~.
type regularExpr struct {
	*regexp.Regexp
	doubt *grep.Doubt    // the sign that the pattern was meant differently, or nil
	bit   grep.DoubtSet  // identifies doubt among those of the filter
	meant *regexp.Regexp // the correction that doubt proposes, or nil
}

// regexp reads a pattern.
func (p *parser) regexp() (*regularExpr, error) {
	p.space()
	start := p.pos
	text, err := p.text()
	if err != nil {
		return nil, err
	}
	re, err := regexp.Compile(text)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, p.fail(start, "%s in the regular expression: %s; for literal text, use contains()", e.Code, strconv.Quote(e.Expr))
	}
	if err != nil {
		return nil, p.fail(start, "%v", err)
	}
	r := &regularExpr{Regexp: re}
	if !strings.Contains(p.src[start:p.pos], `\u0008`) { // That spelling of a backspace is deliberate.
		p.suspect(r)
	}
	return r, nil
}

// suspect looks for a sign that r was meant differently. It stores any such doubt in r, and adds it to p.doubts.
func (p *parser) suspect(r *regularExpr) {
	doubt := grep.Suspect(r.String(), grep.Quoted)
	if doubt == nil || len(p.doubts) == grep.MaxDoubts {
		return
	}
	if !doubt.Certain() {
		meant, err := regexp.Compile(doubt.Meant)
		if err != nil {
			return // No record can be evidence for an invalid correction.
		}
		r.meant = meant
	}
	r.doubt, r.bit = doubt, 1<<len(p.doubts)
	p.doubts = append(p.doubts, doubt)
}

// matches reports whether r matches text, the content of a JSON string. It notes in evidence if text clears the doubt
// about r, or if it matches only the corrected pattern.
func (r *regularExpr) matches(text []byte, evidence *grep.Evidence) bool {
	if bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(nil, text)
	}
	if r.Match(text) {
		if r.doubt != nil && r.doubt.Clearable() {
			evidence.Matched |= r.bit
		}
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

// missedByGuess returns an error if the record d shows that a pattern was meant as literal text, and no match can clear that
// doubt. The records that the pattern does match are then the wrong ones.
func (f *Filter) missedByGuess(d *doc) error {
	for e := range f.conditions() {
		if e.op == opMatch && d.patterns.Missed&e.pattern.bit != 0 && !e.pattern.doubt.Clearable() {
			return &GuessError{flaw: flaw{cause: doubtedPattern}, filter: f, in: e}
		}
	}
	return nil
}

// reportPatterns gives the pending warnings about regular expressions. ended says that there are no more records.
func (w *Watch) reportPatterns(ended bool) {
	for _, doubt := range w.patterns.Due(ended) {
		w.mu.Lock()
		w.warn(doubt)
		w.mu.Unlock()
	}
}
