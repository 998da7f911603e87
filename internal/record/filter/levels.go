package filter

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// This file counts, for each log, the records whose level is uncertain and could change whether they match.

// The ways in which a level is uncertain. From unknownNumber on, the record states a level that cannot be used.
const (
	noLevel = iota
	unknownLevel
	unknownNumber
	ambiguousLevel
	rivalLevels
)

var levelProblems = [...]string{
	noLevel:        "no level",
	unknownLevel:   "an unknown level",
	unknownNumber:  "a level number that fits no scale",
	ambiguousLevel: "a level number that pino and Python read differently",
	rivalLevels:    "level fields that disagree",
}

// levelTally counts the records whose level is uncertain and could change the result of a filter.
type levelTally struct {
	counts [len(levelProblems)]uint64 // the number of records with each kind of problem
	// first is the first record with an unusable level, or else the first that was counted. It is set only in a worker's
	// tally.
	first []byte
	// advice is the part of the warning that shows such a record; set only in the total for a log.
	advice string
	warned bool
}

// unusable reports whether a counted record states a level that cannot be used.
func (t *levelTally) unusable() bool {
	return slices.Max(t.counts[unknownNumber:]) > 0
}

// levelError is a warning about records with an uncertain level.
type levelError struct {
	error
	unusable bool // some of them state a level that cannot be used
}

// statesNumber reports whether the unknown level of a record is a number, with or without quotes.
func statesNumber(record []byte) bool {
	_, _, raw, _ := jsonl.ReadLevel(record, nil)
	text := bytes.Trim(raw, `" `)
	if string(text) == "0" && (bytes.Contains(record, []byte("everityNumber")) || bytes.Contains(record, []byte("severity_number"))) {
		return false // OpenTelemetry writes 0 for a record without a level.
	}
	_, err := strconv.ParseFloat(string(text), 64)
	return err == nil && bytes.ContainsAny(text, "0123456789")
}

// doubtsLevel reports whether f has read a missing or ambiguous level in the evaluated record d, and does not expect that.
func (f *Filter) doubtsLevel(d *doc) bool {
	return d.levelRead && (d.found == 0 || d.rival != 0) && !f.expectsNoLevel
}

// levelProblem returns the way in which the level of d is uncertain, and whether another level would change the result of
// root. It overwrites d.found.
func (d *doc) levelProblem(root *expr, result bool) (problem int, matters bool) {
	problem, lowest, highest := noLevel, jsonl.LevelTrace, jsonl.LevelFatal
	if d.rival != 0 {
		if problem, lowest, highest = ambiguousLevel, d.rival, d.rival; d.hasOtherLevel {
			problem = rivalLevels
		}
	} else if d.hasRawLevel {
		problem = unknownLevel
	}
	for d.found = highest; root.eval(d) == result; d.found-- {
		if d.found == lowest {
			return problem, false
		}
	}
	if problem == unknownLevel && statesNumber(d.line()) {
		problem = unknownNumber
	}
	return problem, true
}

// addLevel counts the record d, whose level is missing or ambiguous, if another level would change the filter's result
// for it. It overwrites d.found.
func (n *Notes) addLevel(root *expr, d *doc, result bool) {
	problem, matters := d.levelProblem(root, result)
	if selects := n.watch.Selects; !matters || selects != nil && !selects(d.line()) {
		return
	}
	if n.levels.first == nil || problem >= unknownNumber && !n.levels.unusable() {
		n.levels.first = bytes.Clone(bytes.TrimSpace(d.line()))
	}
	n.levels.counts[problem]++
}

func (w *Watch) observeLevels(notes *Notes) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.levels[notes.Log]
	if t == nil {
		t = &levelTally{advice: w.filter.levelAdvice(notes.levels.first)}
		w.levels[notes.Log] = t
	} else if notes.levels.unusable() && !t.unusable() { // An earlier hint must not hide this.
		t.advice, t.warned = w.filter.levelAdvice(notes.levels.first), false
	}
	for i, n := range notes.levels.counts {
		t.counts[i] += n
	}
	if w.live && !t.warned {
		// How many records have arrived together is an accident, so the warning has no count.
		problem := noLevel
		if t.unusable() {
			problem = unknownNumber
		}
		problem += slices.IndexFunc(t.counts[problem:], func(n uint64) bool { return n > 0 })
		w.warnLevels(notes.Log, "records with "+levelProblems[problem])
	}
	notes.levels = levelTally{}
}

func (w *Watch) warnLevels(log int, records string) {
	t := w.levels[log]
	t.warned = true
	warning := levelError{errors.New(records + " could change the result" + t.advice), t.unusable()}
	if w.WarnLog != nil {
		w.WarnLog(log, warning)
	} else {
		w.warn(warning)
	}
}

// finishLevels gives the remaining warnings about levels.
func (w *Watch) finishLevels() {
	for _, log := range slices.Sorted(maps.Keys(w.levels)) {
		t := w.levels[log]
		if t.warned {
			continue
		}
		var parts []string
		for i, n := range t.counts {
			if n > 0 {
				parts = append(parts, human.Count(n, "record")+" with "+levelProblems[i])
			}
		}
		w.warnLevels(log, strings.Join(parts, " and "))
	}
}

// levelAdvice returns the end of a warning about uncertain levels. It shows line as an example, and suggests filters
// that say how to treat such records.
func (f *Filter) levelAdvice(line []byte) string {
	level, rival, raw, other := jsonl.ReadLevel(line, nil)
	if rival != 0 && other != nil {
		raw = other
	}
	path, value := findField(nil, line, raw)
	field, example := formatPath(path), human.Excerpt(line)
	if value != nil {
		example = human.Excerpt([]byte(field)) + " is " + human.Excerpt(value)
	}
	purpose := "to include them"
	var edits []edit
	for _, u := range f.levelUses() {
		e := u.in
		end := max(u.end, e.right.end)
		if e.op == opIn {
			for _, o := range e.list {
				end = o.end
			}
			end += strings.IndexByte(f.text[end:], ']') + 1
		}
		before, after := f.text[e.start:u.start], f.text[u.end:end]
		text := f.text[e.start:end] + " || "
		switch {
		case rival != 0 && other != nil:
			// The rival field decides in the records in which it names a level. If it holds a number, it decides in the
			// records that have the same number.
			has, lacks, holds := "level("+field+") != null && ", "level("+field+") == null", before+"level("+field+")"+after
			if jsonl.NamedLevel(other) == 0 {
				has, lacks, holds = field+" == "+string(other)+" && ", field+" != "+string(other), strconv.FormatBool(e.test(new(doc), levelNumber(rival), e.right.raw))
			}
			purpose, text = "to use that field", has+holds+" || "+lacks+" && "+f.text[e.start:end]
		case rival != 0:
			purpose, text = "if Python wrote them", e.pythonCondition(field, value)
		case jsonl.NamedLevel(value) != 0:
			purpose, text = "to use that field", fmt.Sprintf("level() != null && %slevel() == null && %slevel(%s)%s", text, before, field, after)
			if !e.test(new(doc), nil, e.right.raw) {
				text = strings.TrimPrefix(text, "level() != null && ")
			}
		case u.negated != e.test(new(doc), nil, e.right.raw):
			text = "" // the filter already includes such records
		case value != nil && human.Excerpt(value) == string(value) && !u.negated:
			text += field + " == " + string(value)
		case !u.negated:
			text += "level() == null"
		default:
			text = ""
		}
		if text == "" || !human.Printable(field) || rival != 0 && value == nil {
			edits = nil
			break
		}
		if e != f.root && (rival == 0 || other != nil) {
			text = "(" + text + ")"
		}
		edits = append(edits, edit{e.start, end, text})
	}
	advice := " (example: " + example + "); "
	if edits != nil {
		advice += purpose + ", use the filter " + human.ShellQuote(f.edited(edits)) + " instead; "
	}
	if rival != 0 && other != nil {
		return advice + "to keep the level " + level.String() + ", add the filter 'level() != null'"
	} else if rival != 0 {
		return advice + "to keep pino's reading, add the filter 'level() != null'"
	}
	return advice + "to omit them, add the filter 'level() != null'"
}

func (f *Filter) levelUses() []use {
	if i := slices.IndexFunc(f.fields, func(f field) bool { return f.name == LevelField }); i >= 0 {
		return f.fields[i].uses
	}
	return nil
}

// pythonCondition restates the condition e on level() as a condition on field, which holds Python's level numbers.
// value is an example of the field's values.
func (e *expr) pythonCondition(field string, value []byte) string {
	if kindOf(value) == kindString {
		field = "number(" + field + ")"
	}
	var numbers []string
	for i, l := range []jsonl.Level{jsonl.LevelDebug, jsonl.LevelInfo, jsonl.LevelWarn, jsonl.LevelError, jsonl.LevelFatal} {
		if e.test(new(doc), levelNumber(l), e.right.raw) {
			numbers = append(numbers, strconv.Itoa(10*(i+1)))
		}
	}
	switch {
	case numbers == nil:
		return "false"
	case e.op == opGreater || e.op == opGreaterEqual:
		return field + " >= " + numbers[0]
	}
	return field + " in [" + strings.Join(numbers, ", ") + "]"
}

var levelWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^"(debug|info|warn|warning|error|fatal)"$`) })

// suggestsLevel reports whether a key or a path looks like that of a level.
func suggestsLevel(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc([]string{"lev", "lvl", "sev", "prio"}, func(part string) bool { return strings.Contains(name, part) })
}

// findField returns the field of obj whose value is raw or, if raw is nil, the first one
// that evidently names a level. parent is the path of obj. value is nil if there is none.
func findField(parent []step, obj, raw []byte) (path []step, value []byte) {
	const maxDepth = 4
	jsonl.Members(obj, func(key, v []byte) {
		if value != nil {
			return
		}
		child := append(slices.Clip(parent), step{key: string(jsonl.AppendUnescaped(nil, key))})
		if sameBytes(v, raw) || raw == nil && len(v) > 3 && jsonl.NamedLevel(v) != 0 && (suggestsLevel(string(key)) || levelWord().Match(v)) {
			path, value = child, v
		} else if len(child) < maxDepth {
			path, value = findField(child, v, raw)
		}
	})
	return path, value
}
