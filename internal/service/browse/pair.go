package browse

import (
	"regexp"
	"slices"
	"strings"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/ui"
)

// maxSpellings limits the paths and the values that a pair learns.
const maxSpellings = 8

// learnPair adds to p the path and the value of each field that a valid record shows as that pair. A row does not show
// whether a dot is part of a key, or which colors a value has. learnPair reports whether there is such a field, and
// whether the pair has changed. It leaves the arrays of earlier copies of p intact.
func learnPair(p *grammar.Pair, record []byte) (shown, changed bool) {
	add := func(list []string, text string) []string {
		if len(list) >= maxSpellings || slices.Contains(list, text) {
			return list
		}
		changed = true
		return append(slices.Clip(list), text)
	}
	hasValue := func(value []byte) bool {
		return slices.ContainsFunc(p.Values, func(v string) bool { return filter.CompareValues([]byte(v), value) == 0 })
	}
	walkFields("", record, strings.Count(p.Label, ".")+1, func(path string, value []byte) bool {
		label := grammar.Label(path)
		if label == p.Label && hasValue(grep.DropColors(nil, value)) {
			shown = true
			p.Paths = add(p.Paths, ui.Visible(path))
			if !hasValue(value) {
				p.Values = add(p.Values, string(value))
			}
		}
		return value[0] == '{' && strings.HasPrefix(p.Label, label+".")
	})
	return shown, changed
}

// pairPatterns returns two regular expressions for a decoded record. The first matches the pair as text, but not within
// a longer one. The second is quick to search for, and matches all records that may show the pair as text or as a field.
func pairPatterns(p grammar.Pair) (asText, candidate string) {
	const before, after = `(^|[^\w.-])`, `[.-]*($|[^\w.-])`
	value := p.Values[0]
	if value[0] == '"' {
		value = unquote([]byte(value))
	}
	lastKey := p.Label[strings.LastIndexByte(p.Label, '.')+1:]
	literal := func(text string) string { return strings.ReplaceAll(regexp.QuoteMeta(text), "\n", `\s`) }
	candidate = literal(lastKey) + `("\s*:\s*|=)"?`
	if !isContainer([]byte(p.Values[0])) { // a stored array may have other spacing
		candidate += literal(value)
	}
	return before + literal(p.Text) + after, candidate
}
