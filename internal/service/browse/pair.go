package browse

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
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

// leftOut counts the records that show all pairs of a filter, but that it does not select. Most have a pair as
// text in their message. It is a [query.Aggregator].
type leftOut struct {
	pairs    []pair
	asText   []*query.Grep // for each pair
	selected *query.Filter

	count uint64
	novel []byte // a record from which a pair can learn, or nil
}

// findLeftOut reads the records that t.query is restricted to.
func (t *task) findLeftOut(s *selection) (*leftOut, error) {
	empty := leftOut{pairs: s.pairs}
	if s.pairs == nil {
		return &empty, nil
	}
	q := t.query
	q.Filter, t.wholeLog = s.typed, false
	for _, p := range s.pairs {
		asText, candidate := p.patterns()
		exact, err := compileShown([]string{asText}, query.GrepOptions{})
		if err != nil {
			return nil, err
		}
		quick, err := compileShown([]string{candidate}, query.GrepOptions{})
		if err != nil {
			return nil, err
		}
		empty.asText = append(empty.asText, exact)
		private.Of(&q).AddGrep(quick)
	}
	var err error
	empty.selected, err = query.CompileFilter((&selection{pairs: s.pairs}).condition(), s.now)
	if err != nil {
		return nil, err
	}
	found, _, err := query.Aggregate(t.ctx, t.snap.Source, &q, func() *leftOut { return new(empty) })
	return found, err
}

// Add implements [query.Aggregator].
func (l *leftOut) Add(record []byte) {
	selected, invalid := l.selected.Match(record)
	if selected {
		return
	}
	novel := false
	for i, p := range l.pairs {
		var shown, changed bool
		if invalid == nil {
			shown, changed = p.learn(bytes.TrimSpace(jsonl.SkipBOM(record)))
		}
		if !shown && firstMatch(l.asText[i], record) < 0 {
			return
		}
		novel = novel || changed
	}
	l.count++
	if novel && l.novel == nil {
		l.novel = bytes.Clone(bytes.TrimSpace(jsonl.SkipBOM(record)))
	}
}

// Merge implements [query.Aggregator].
func (l *leftOut) Merge(other *leftOut) {
	l.count += other.count
	if l.novel == nil {
		l.novel = other.novel
	}
}

// Reset implements [query.Aggregator].
func (l *leftOut) Reset() { l.count, l.novel = 0, nil }

// noteLeftOut extends the filter to a new spelling of its pairs, or else tells the user what it leaves out.
func (m *Model) noteLeftOut(l *leftOut) {
	s := m.selection
	if l.novel != nil {
		s.learn(l.novel)
		if err := s.compile(&m.config); err != nil {
			m.complain(err)
			return
		}
		m.choose(s)
		return
	}
	if l.count > 0 && m.survey.leftOut == 0 {
		m.say("Other records show this as text, or under a repeated key. To select by text, use quotes: %q", s.pairs[0].text)
	}
	m.survey.leftOut += l.count
}
