package query

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"sort"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// This file warns if Query.Grep matches a line of the input, but not the record that is made from it by removing a
// prefix or by converting logfmt.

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
		if q.Grep.occursIn(record) || !q.filterSelects(record, cmp.Or(m.Name, in.name)) {
			continue
		}
		if at, ok := m.TimeOf(record, q.Times.Field); ok && !q.Times.Holds(at) {
			continue
		}
		in.hidMatch = true
		if in.source.opts.Framing == Logfmt {
			in.run.notices.warn(notice.PatternLogfmt, in.path, "patterns are matched against the JSON form of each line of logfmt, %s", q.Grep.source.adviseJSON(record))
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

// logfmtPair matches a pattern that consists of one pair of logfmt. Its groups are the key and the value.
var logfmtPair = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([\w.-]+)="?([^="|]*)"?$`) })

// adviseJSON completes the sentence that the patterns are matched against JSON. It names the pattern that finds record
// in place of one such as user=bob. If there is none, it quotes the record.
func (s *grepSource) adviseJSON(record []byte) string {
	for _, pattern := range s.patterns {
		pair := logfmtPair().FindStringSubmatch(pattern)
		if pair == nil {
			continue
		}
		for _, layout := range [...]string{`"%s":"%s"`, `"%s":%s`, `"%s":"%s`} {
			meant := fmt.Sprintf(layout, pair[1], pair[2])
			m, err := grep.Compile([]string{meant}, &s.opts)
			if err == nil && m.Selects(record) != s.opts.Invert {
				return fmt.Sprintf("so %s misses some records; try %s", human.ShellQuote(pattern), human.ShellQuote(meant))
			}
		}
	}
	return `so they miss some records; write a pair as "key":"value", to match a record such as ` + human.Excerpt(record)
}
