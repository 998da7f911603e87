package filter

import (
	"errors"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// Filter is a compiled expression. It is immutable.
type Filter struct {
	text     string
	now      time.Time // the time from which relative times count
	root     *expr
	tree     node      // all paths that the filter reads
	slots    int       // the number of values that are extracted or computed for each record
	required []literal // every matching line contains one of these, so other lines are skipped; nil skips none
	fields   []field   // the distinct paths, which warnings refer to

	doubts    []*grep.Doubt // the signs that a regular expression in the filter is literal text
	backspace bool          // one of them has \b with a single backslash

	calls          []call             // the functions, such as source(), whose values the filter needs
	origin         jsonl.Origin       // supplies the value of source(), and can show that times are in UTC
	zone           *jsonl.DefaultZone // reads the values that are compared with a time, such as @-3h; nil if the expression has none
	expectsNoLevel bool               // a condition tests whether the record has a level, so records without one cause no warning

	strict bool     // a match that rests on a guess is an error
	absent fieldSet // in a strict filter, the fields that are tested for null although no record has them

	onUnusable unusablePolicy

	levelFirst bool                              // the first condition is on level(), so the level alone may decide the result
	byLevel    [jsonl.LevelFatal + 1]levelResult // the result for each level, where the level alone decides it
}

// Compile compiles an expression. Times such as @-3h are relative to now. The
// error is an [*Error].
func Compile(expr string) (*Filter, error) { return CompileAt(expr, time.Now()) }

// CompileAt is like Compile with a given current time. Times without a zone use
// its zone, both in the expression and in the records.
func CompileAt(text string, now time.Time) (*Filter, error) {
	return CompileForZone(text, now, now.Location())
}

// CompileForZone is like CompileAt, but reads the records' times without a zone in recordZone.
func CompileForZone(text string, now time.Time, recordZone *time.Location) (*Filter, error) {
	if err := CheckLength(text); err != nil {
		return nil, err
	}
	p := &parser{src: text, now: now, recordZone: recordZone}
	if p.rest() == "" {
		return nil, p.fail(p.pos, `the expression is empty; use true to match every record`)
	}
	root, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.rest() != "" {
		return nil, p.unexpected()
	}
	f := &Filter{text: text, now: now, root: root, slots: len(p.paths), calls: p.calls, doubts: p.doubts, backspace: p.backspace, zone: p.zone}
	for slot, path := range p.paths {
		if !slices.ContainsFunc(f.calls, func(c call) bool { return c.slot == slot }) {
			f.tree.add(path, slot)
		}
	}
	f.collectFields()
	f.joinSpellings()
	f.required = root.requiredLiterals()
	f.levelFirst = root.startsWithLevel()
	for l := jsonl.LevelTrace; l <= jsonl.LevelFatal; l++ {
		f.byLevel[l] = root.resultFor(l)
	}
	return f, nil
}

// UseZoneOf makes f read the times of field in its own zone, if its name has the form FIELD@ZONE. It changes f and all
// its copies, so call it before the first record.
func (f *Filter) UseZoneOf(field jsonl.TimeField) {
	name, loc := field.CutZone()
	if loc == nil {
		return
	}
	for e := range f.conditions() {
		var keys []string
		for _, s := range e.left.path {
			keys = append(keys, s.key)
		}
		if e.right.isTime && strings.Join(keys, ".") == name {
			e.right.zone, e.right.ownZone = jsonl.NewDefaultZone(loc), true
		}
	}
}

// String returns the source text of the expression.
func (f *Filter) String() string { return f.text }

// OnlyValidates reports whether the expression is the constant true, which every valid
// record matches.
func (f *Filter) OnlyValidates() bool { return f.root.op == opTrue }

// Match reports whether line matches the filter. line has no newline and is not
// modified. If it is not one JSON value, Match returns an error, usually a
// [*jsonl.SyntaxError].
func (f *Filter) Match(line []byte) (bool, error) { return f.match(line, false, nil) }

// MatchChecked is Match for a line that is known to be valid JSON. It reports
// invalid JSON only in the part of the line that it reads.
func (f *Filter) MatchChecked(line []byte) (bool, error) { return f.match(line, true, nil) }

func (f *Filter) match(line []byte, checked bool, notes *Notes) (bool, error) {
	line = jsonl.SkipBOM(line)
	if checked && !f.May(line) {
		return false, nil
	}
	s := lineScanners.Get().(*lineScanner)
	defer lineScanners.Put(s)
	s.start(!checked)
	if !checked {
		if err := s.structure.Check(line); err != nil || !f.May(line) {
			return false, err
		}
	}
	return f.decide(line, s, notes)
}

// errBroken means that the skipping scanner rejected a valid line, which is a
// bug.
var errBroken = errors.New("record cannot be read")

// inlineSlots is how many paths a filter may have before matching allocates.
const inlineSlots = 8

// decide evaluates the filter on line, which is the current line of s. If
// notes is not nil, it receives the doubts that decided the result.
func (f *Filter) decide(line []byte, s *lineScanner, notes *Notes) (bool, error) {
	if f.levelFirst {
		if result := f.resultFor(s.findRoles(line)); result.known {
			return result.matches, nil
		}
	}
	var inline [inlineSlots + 1][]byte
	slots := inline[:]
	if f.slots > inlineSlots {
		slots = make([][]byte, f.slots+1)
	}
	slots[len(slots)-1] = line
	d := doc{slots: slots, scanner: s, origin: &f.origin}
	if f.slots > len(f.calls) && !d.read(&f.tree, line, &s.structure) {
		return false, broken(line)
	}
	for _, c := range f.calls {
		slots[c.slot] = c.function(nil, line, &f.origin)
	}
	ok := f.root.eval(&d)
	if d.broken {
		return false, broken(line)
	}
	if f.strict && f.zone != nil && f.zone.Assumed() {
		if guess := f.findLocalTime(&d); guess != nil {
			return false, guess
		}
	}
	if f.strict && d.patterns.Missed != 0 {
		if err := f.missedByGuess(&d); err != nil {
			return false, err
		}
	}
	if ok && f.strict {
		if guess := f.findGuess(f.root, &d, true); guess != nil {
			return false, guess
		}
	}
	var unjudged error
	if f.onUnusable != unusableIgnored && (d.doubts[unusable] != 0 || f.doubtsLevel(&d)) {
		unjudged = f.whyUnusable(d, ok)
	}
	if unjudged != nil && f.onUnusable == unusableFails {
		return false, unjudged
	}
	if notes != nil {
		notes.patterns.Add(d.patterns)
	}
	if notes != nil && d.doubts.beyond(&notes.known) {
		notes.addDoubts(f.root, &d)
	}
	if notes != nil && f.doubtsLevel(&d) {
		notes.addLevel(f.root, &d, ok)
	}
	return ok || unjudged != nil, nil
}

// broken returns the error for a line that could not be parsed.
func broken(line []byte) error {
	if err := jsonl.CheckStrict(line, -1); err != nil {
		return err
	}
	return errBroken
}
