package query

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// This file warns if a pattern of Query.Grep matches nothing, but would match as literal text.
// It also warns if they match a line of the input, but not the record that is made from it by removing a prefix or by
// converting logfmt.

// SharePatternWatch makes q use w, which must come from [privateGrep.Watch] of Query.Grep. The caller thus gets one
// warning for several queries. After the last of them, it must report the doubts that are still due.
func (q *privateQuery) SharePatternWatch(w *grep.Watch) { q.frontEnd.patterns = w }

// Watch returns a new watch of g for [privateQuery.SharePatternWatch].
func (g *privateGrep) Watch() *grep.Watch { return g.matcher.Watch() }

// watchPatterns sets r.frontEnd.patterns, unless the caller or the query of which r is a pass has done that.
func (r *run) watchPatterns() {
	typed := r.Grep
	for typed != nil && typed.added {
		typed = typed.and
	}
	if r.frontEnd.patterns == nil && typed != nil && !r.notices.unheard {
		r.frontEnd.patterns, r.ownsPatterns = typed.matcher.Watch(), true
	}
	if slices.ContainsFunc(r.inputs, (*input).pipe) {
		r.endlessPatterns()
	}
}

// endlessPatterns gives each warning about the patterns at once from now on, because the query may never end.
func (r *run) endlessPatterns() {
	if w := r.frontEnd.patterns; w != nil {
		w.Endless()
		r.reportPatterns(r.source.path, false)
	}
}

// examinePatterns returns what some lines show about the doubts about Query.Grep. A line that Query.Filter rejects has
// not been missed. source is the value of the filter function source(), and selected says that one of the lines matches.
func (r *run) examinePatterns(lines []byte, source string, selected bool) grep.Evidence {
	if r.Grep == nil || r.frontEnd.patterns == nil {
		return grep.Evidence{}
	}
	// A Source.CountBy that caches its counts keeps looking even after the warning, unless a match clears the doubt. It
	// must not cache a block with a missed line, because later queries would skip that block and give no warning.
	again := r.parent.histogram != nil
	return r.frontEnd.patterns.Examine(lines, selected, again, func(line []byte) bool { return r.filterSelects(line, Origin{Name: source}) })
}

// observePatterns takes the evidence from the source with the given index, and sends the warnings that are due.
func (r *run) observePatterns(member int, e grep.Evidence) {
	if e != (grep.Evidence{}) {
		r.frontEnd.patterns.Observe(e)
		r.reportPatterns(r.source.sources()[member].path, false)
	}
}

// reportPatterns sends the warnings that are due, as those of the log at path. ended says that the query has
// ended.
func (r *run) reportPatterns(path string, ended bool) {
	if r.frontEnd.patterns == nil {
		return
	}
	if doubt := r.frontEnd.patterns.Due(ended && r.ownsPatterns); doubt != nil {
		r.notices.warn(notice.PatternDoubtful, path, "%w", doubt)
		r.notices.reportCursorStart()
	}
}

// examineOriginals warns once if a line of c matched Query.Grep before it was converted, and no longer does. It ignores
// the records that the query would reject anyway.
func (in *input) examineOriginals(c chunk) {
	q := in.run.searcher()
	if q == nil || in.hidMatch {
		return
	}
	first := sort.Search(len(c.origins), func(i int) bool { return c.origins[i].Position >= c.position })
	for _, m := range c.origins[first:] {
		start := m.Position - c.position
		if start >= int64(len(c.Data)) {
			return
		}
		if m.Original == nil {
			continue
		}
		record, _, _ := bytes.Cut(c.Data[start:], newline)
		if q.Grep.occursIn(record) || !q.filterSelects(record, originOf(&m.Origin, in.name)) {
			continue
		}
		if at, ok := m.TimeOf(record, q.timeField()); ok && !q.Times.Holds(at) {
			continue
		}
		in.hidMatch = true
		if in.source.opts.Framing == Logfmt {
			in.run.notices.warn(notice.PatternLogfmt, in.path, `patterns are matched against the JSON form of each line of logfmt, so they miss some records; `+
				`write a pair as "key":"value", to match a record such as %s`, human.Excerpt(record))
			return
		}
		advice := notice.Remedyf("run a plain text search first and pipe its output")
		if m.Name != "" {
			service := notice.Option("where", "source() == "+string(jsonl.AppendQuoted(nil, m.Name)))
			advice = notice.Remedyf("to select a service, take it out of the pattern and %s, or %s", notice.Add(service), advice)
		}
		in.run.notices.warn(notice.InputAmbiguous, in.path, "line prefixes were removed before the search, and some lines match only with theirs; %s", advice)
		return
	}
}

// searcher returns the query whose Grep applies to the lines that r decodes. It returns nil if there is no Grep, or if
// nobody would receive a warning.
func (r *run) searcher() *Query {
	q := cmp.Or(r.parent.spoolsFor, &r.Query)
	if q.Grep == nil || r.notices.unheard {
		return nil
	}
	return q
}

// occursIn reports whether a pattern of g matches line, even if g selects the lines without a match.
func (g *Grep) occursIn(line []byte) bool { return g.matcher.Selects(line) != g.source.opts.Invert }
