package query

import (
	"cmp"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
)

// This file warns if the patterns of Query.Grep were meant differently, or if JSON escapes hide a match from them.

// SharePatternWatch makes q use w, which must come from [privateGrep.Watch] of Query.Grep. The caller thus gets one
// warning for several queries. After the last of them, it must report the doubts that are still due.
func (q *privateQuery) SharePatternWatch(w *grep.Watch) { q.frontEnd.patterns = w }

// Watch returns a new watch of g for [privateQuery.SharePatternWatch].
func (g *privateGrep) Watch(dialect grep.Dialect) *grep.Watch { return g.matcher.Watch(dialect) }

// watchPatterns sets r.frontEnd.patterns, unless the caller or the query of which r is a pass has done that.
func (r *run) watchPatterns() {
	typed := r.Grep
	for typed != nil && typed.added {
		typed = typed.and
	}
	if r.frontEnd.patterns == nil && typed != nil && !r.notices.unheard {
		r.frontEnd.patterns, r.ownsPatterns = typed.matcher.Watch(grep.Plain), true
	}
	r.reportPatterns(r.source.path, "", false) // Some doubts need no evidence.
	if slices.ContainsFunc(r.inputs, (*input).pipe) {
		r.endlessPatterns()
	}
}

// endlessPatterns gives each warning about the patterns at once from now on, because the query may never end.
func (r *run) endlessPatterns() {
	if w := r.frontEnd.patterns; w != nil {
		w.Endless()
		r.reportPatterns(r.source.path, "", false)
	}
}

// patternEvidence is what some lines show about the doubts about Query.Grep.
type patternEvidence struct {
	grep.Evidence
	escaped string // the first line that matches only if its JSON escapes are decoded, or ""
}

func (e *patternEvidence) add(other patternEvidence) {
	e.Add(other.Evidence)
	e.escaped = cmp.Or(e.escaped, other.escaped)
}

// examinePatterns returns what some lines show about the doubts about Query.Grep. A line that Query.Filter rejects has
// not been missed. source is the value of the filter function source(), and selected says that one of the lines matches.
func (r *run) examinePatterns(lines []byte, source string, selected bool) (e patternEvidence) {
	if r.Grep == nil || r.frontEnd.patterns == nil {
		return e
	}
	// A Source.CountBy that caches its counts keeps looking even after the warning, unless a match clears the doubt. It
	// must not cache a block with a missed line, because later queries would skip that block and give no warning.
	again := r.parent.histogram != nil
	e.Evidence, e.escaped = r.frontEnd.patterns.Examine(lines, selected, again, func(line []byte) bool { return r.filterSelects(line, source) })
	return e
}

// observePatterns takes the evidence from the source with the given index, and sends the warnings that are due.
func (r *run) observePatterns(member int, e patternEvidence) {
	if e.Evidence != (grep.Evidence{}) {
		r.frontEnd.patterns.Observe(e.Evidence)
		r.reportPatterns(r.source.sources()[member].path, e.escaped, false)
	}
}

// reportPatterns sends the warnings that are due, as those of the log at path. escaped is a line whose JSON escapes
// hide a match, or "". ended says that the query has ended.
func (r *run) reportPatterns(path, escaped string, ended bool) {
	if r.frontEnd.patterns == nil {
		return
	}
	for _, doubt := range r.frontEnd.patterns.Due(ended && r.ownsPatterns) {
		var cause error = doubt
		if doubt.Code() == notice.MatchEscaped && escaped != "" {
			if search := filter.SearchFor(r.Grep.source.patterns, []byte(escaped)); search != "" {
				cause = &notice.Filterable{Err: doubt, Filter: search}
			}
		}
		r.notices.warn(doubt.Code(), path, "%w", cause)
		r.notices.reportCursorStart()
	}
}
