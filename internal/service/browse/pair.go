package browse

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
)

// pair is a term of the filter such as http.status=200, which is typed as rows show a field. A row does not show
// whether a dot is part of a key, whether 200 is a string, or which colors the value has. A pair therefore
// stands for several paths and values, and learns more of them from the records that show it.
type pair struct {
	text   string   // as typed
	label  string   // the keys of the field, joined by dots
	paths  []string // in filter syntax
	values []string // as JSON
}

// maxSpellings limits the paths and the values that a pair learns.
const maxSpellings = 8

// labelOf returns the name that the log format gives to a path: .a."b.c" is a.b.c.
func labelOf(path string) string {
	var label []byte
	for text, i := []byte(path), 1; i < len(text); i++ {
		if text[i] == '"' {
			end := jsonl.SkipString(text, i)
			label = append(label, unquote(text[i:end])...)
			i = end - 1
		} else {
			label = append(label, text[i])
		}
	}
	return string(label)
}

// cutPair returns the pair with which text starts, if there is one. known holds the sorted paths of fields that
// records have. Only they can have a label that is no valid path, such as "user agent".
func cutPair(text string, known []string) (p pair, ok bool) {
	key, rest, _ := strings.Cut(text, "=")
	for _, path := range known {
		if label := labelOf(path); !strings.Contains(path, "[]") && (label == key || path[1:] == key) {
			p.label, p.paths = label, append(p.paths, path)
		}
	}
	if p.paths == nil && key != "" && !strings.Contains(key, " ") && !isExpression(key) {
		if _, err := filter.ParsePath("." + key); err == nil {
			p.label, p.paths = labelOf("."+key), []string{"." + key}
		}
	}
	value, _, _ := strings.Cut(rest, " ")
	if p.paths == nil || value == "" {
		return p, false
	}
	// A quoted string or an array may contain spaces.
	var whole json.RawMessage
	if json.NewDecoder(strings.NewReader(rest)).Decode(&whole) == nil && strings.HasPrefix(rest+" ", string(whole)+" ") {
		value = string(whole)
	}
	p.text = key + "=" + value
	if !utf8.ValidString(p.text) { // A filter cannot express it.
		return p, false
	}

	// The strings "7", "null" and "[1]" are shown without quotes.
	typed := jsonValue([]byte(value))
	if typed != nil {
		p.values = []string{string(filter.Unquoted(jsonl.AppendCompact(nil, typed))), string(typed)}
	}
	if typed == nil || typed[0] != '"' {
		p.values = append(p.values, string(jsonl.AppendQuoted(nil, value)))
	}
	p.values = slices.Compact(p.values)
	return p, true
}

// condition returns the expression that selects the records with the field.
func (p pair) condition() string {
	test := " == " + p.values[0]
	if len(p.values) > 1 {
		test = " in [" + strings.Join(p.values, ", ") + "]"
	}
	var choices []string
	for _, path := range p.paths {
		choice := path + test
		if p.values[0] == "null" { // a missing field also equals null
			choice = "exists(" + path + ") && " + choice
		}
		choices = append(choices, ui.Visible(choice))
	}
	if len(choices) == 1 {
		return choices[0]
	}
	return "(" + strings.Join(choices, " || ") + ")"
}

// learn adds the path and the value of each field that a valid record shows as the pair. It reports whether there
// is such a field, and whether the pair has changed. It leaves the arrays of earlier copies of p intact.
func (p *pair) learn(record []byte) (shown, changed bool) {
	add := func(list []string, text string) []string {
		if len(list) >= maxSpellings || slices.Contains(list, text) {
			return list
		}
		changed = true
		return append(slices.Clip(list), text)
	}
	walkFields("", record, strings.Count(p.label, ".")+1, func(path string, value []byte) bool {
		label := labelOf(path)
		if label == p.label && slices.Contains(p.values, string(grep.DropColors(nil, value))) {
			shown = true
			p.paths, p.values = add(p.paths, ui.Visible(path)), add(p.values, string(value))
		}
		return value[0] == '{' && strings.HasPrefix(p.label, label+".")
	})
	return shown, changed
}

// patterns returns two regular expressions for a decoded record. The first matches the pair as text, but not within
// a longer one. The second is quick to search for, and matches all records that may show the pair as text or as a field.
func (p pair) patterns() (asText, candidate string) {
	const before, after = `(^|[^\w.-])`, `[.-]*($|[^\w.-])`
	value := p.values[0]
	if value[0] == '"' {
		value = unquote([]byte(value))
	}
	lastKey := p.label[strings.LastIndexByte(p.label, '.')+1:]
	literal := func(text string) string { return strings.ReplaceAll(regexp.QuoteMeta(text), "\n", `\s`) }
	candidate = literal(lastKey) + `("\s*:\s*|=)"?`
	if !isContainer([]byte(p.values[0])) { // a stored array may have other spacing
		candidate += literal(value)
	}
	return before + literal(p.text) + after, candidate
}
