package filter

import (
	"bytes"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"unicode"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
	"example.com/jlq/internal/record/rare"
)

// Watch runs a filter for one query and warns if the filter does not fit the records.
// It is safe for concurrent use.
//
// Workers that read ahead write what they find to [Notes], which the query passes to
// [Watch.Observe] in reading order. The warnings therefore do not depend on scheduling.
type Watch struct {
	filter *Filter
	*findings
}

// findings is what a query has learned about how its filter fits the records, and which warnings it
// has given. All inputs of the query share it.
type findings struct {
	// Selects, if not nil, reports whether a record meets the query's conditions other than the filter. Only such records
	// count in the warnings about levels. It is called from several goroutines at once.
	Selects func(line []byte) bool
	// WarnLog, if not nil, receives the warnings that concern a single log, instead of warn. Set
	// Selects and WarnLog before the first record.
	WarnLog func(log int, warning error)
	// Logs, if not nil, returns the records of each log, newest first, for a query that reads only a part of them. A field
	// that these records have is not reported as absent. Logs is called only before such a warning, and once for a field.
	Logs func() []iter.Seq[[]byte]

	probes []*Filter // for each field of the filter, a filter that tests whether it exists
	all    fieldSet  // the set of all fields of the filter
	// given is the initial value of the field known below. It marks as present those fields of the filter whose absence
	// needs no warning.
	given facts
	live  bool // the input may never end, so warnings are given as soon as possible
	warn  func(error)

	patterns *grep.Watch // decides which regular expressions deserve a warning

	// Only CaughtUp uses these.
	backlogRead bool // CaughtUp has been called before
	judged      bool // enough records have been sampled, so CaughtUp has nothing more to report

	// Workers read these without the lock, to skip work that is no longer needed.
	known   atomic.Pointer[facts] // what the records so far have shown about each field
	sampled atomic.Bool           // no more sample records are needed

	mu              sync.Mutex // guards the fields below
	samples         [][]byte   // the first records, from which a replacement for an absent field is suggested
	budget          sampleBudget
	examples        [factCount]string   // for each kind of warning about a value's type, the first value that caused it
	levels          map[int]*levelTally // the records with an uncertain level, by the number of their log
	warned          [factCount]bool
	warnedBackspace bool
	warnedAbsent    fieldSet // the fields that have been reported as absent
	optional        fieldSet // the fields that only records outside the query have
}

// sampleBudget counts sample records and their bytes.
type sampleBudget struct{ records, bytes int }

func (b *sampleBudget) add(line []byte) { b.records, b.bytes = b.records+1, b.bytes+len(line) }
func (b *sampleBudget) spent() bool     { return b.records >= 1024 || b.bytes >= 256<<10 }

// Notes holds what one worker has learned from consecutive records about possible mistakes in the filter, such as
// absent fields. The zero value is empty.
type Notes struct {
	Log int // identifies the log of the records, if the query has several

	// Complete makes the worker note every finding, even those that the query has already made. The notes can then be saved
	// with [Notes.Detach] and used in another query. Complete notes hold no sample records.
	Complete bool

	watch    *Watch
	levels   levelTally
	patterns grep.Evidence
	list     []note
	known    facts
	budget   sampleBudget
	position int // the byte position of the current line in its block
}

type note struct {
	position int
	facts    facts
	example  string
	sample   []byte
}

// Watch returns a Watch that calls warn once for each kind of problem. If live is set,
// the input may never end, so it warns as soon as it can instead of in [Watch.Finish].
// Calls of warn do not overlap.
func (f *Filter) Watch(live bool, warn func(error)) *Watch {
	w := &Watch{f, &findings{live: live, warn: warn, levels: map[int]*levelTally{}, patterns: grep.NewWatch(f.doubts)}}
	if live {
		w.patterns.Endless()
	}
	known := new(facts)
	for _, field := range f.fields {
		o := *field.uses[0].operand
		o.slot = 0
		if o.convert != toLevel {
			o.convert = asIs
		}
		probe := &Filter{root: &expr{op: opExists, left: o, indirect: true}, slots: 1}
		probe.tree.add(o.path[:len(o.path)-len(o.rest)], 0)
		probe.required = probe.root.requiredLiterals()
		w.probes, w.all = append(w.probes, probe), w.all|field.bit
		if field.optional {
			known[present] |= field.bit
		}
	}
	w.given = *known
	w.known.Store(known)
	return w
}

// Scan is [Filter.Scan], and adds its findings to notes.
func (w *Watch) Scan(block []byte, checked bool, notes *Notes, yield func(start, end int, err error) bool) {
	first := len(notes.list)
	notes.watch = w
	notes.known.add(w.knownTo(notes))
	if notes.known[present] != w.all {
		w.findFields(block, notes)
	}
	w.filter.scan(block, checked, notes, yield)
	slices.SortStableFunc(notes.list[first:], func(a, b note) int { return a.position - b.position })
}

// Match is [Filter.Match] or, if checked is set, [Filter.MatchChecked]. It adds its
// findings to notes. If notes is nil, it observes them at once.
func (w *Watch) Match(line []byte, checked bool, notes *Notes) (bool, error) {
	if notes == nil {
		notes = &Notes{known: *w.known.Load()}
		defer w.Observe(notes)
	} else if notes.watch == nil || notes.known[present] != w.all {
		notes.known.add(w.knownTo(notes))
	}
	notes.watch = w
	if notes.known[present] != w.all {
		w.findFields(jsonl.SkipBOM(line), notes)
	}
	return w.filter.match(line, checked, notes)
}

// findFields searches block for the fields that no record had so far. The filter's own
// pass cannot do this, because its prefilter skips most lines.
func (w *Watch) findFields(block []byte, notes *Notes) {
	sampleEnd := 0
	for i, probe := range w.probes {
		field := &w.filter.fields[i]
		if notes.known[present]&field.bit != 0 {
			continue
		}
		found := len(block)
		if field.word.text == "" || field.word.occursIn(block) {
			probe.Scan(block, true, func(start, end int, err error) bool {
				line := jsonl.SkipBOM(block[start:end])
				if err != nil || jsonl.CheckStrict(line, -1) != nil {
					return true
				}
				found = start
				shown, value := field.firstValue(line, block[start:])
				notes.add(note{position: start, facts: shown, example: human.Excerpt(value)})
				return false
			})
		}
		sampleEnd = max(sampleEnd, found)
	}
	for start := 0; start < sampleEnd && !notes.Complete && !notes.budget.spent() && !w.sampled.Load(); {
		end := rare.OrEnd(bytes.IndexByte(block[start:], '\n'), start, block)
		if line := jsonl.SkipBOM(block[start:end]); jsonl.CheckStrict(line, -1) == nil {
			notes.budget.add(line)
			notes.add(note{position: start, sample: bytes.Clone(line)})
		}
		start = end + 1
	}
}

// firstValue returns the field's value in line, the first record that has the field, and any sign that the filter
// expects another type or spelling. Later records cannot be relied on for this, because the prefilter may skip them.
// block starts with line.
func (f *field) firstValue(line, block []byte) (found facts, value []byte) {
	found = facts{present: f.bit}
	value = bytes.TrimSpace(line)
	for _, s := range f.path {
		value = s.child(value) // [] selects the first element here
	}
	quotesNumber := func(e *expr) bool {
		return e.comparesWith(func(o *operand) bool { return o.kind == kindString && numeral.Of(o.raw) != nil })
	}
	wantsScalar := func(e *expr) bool {
		return e.op == opMatch || e.op == opPrefix || e.op == opSuffix || e.left.convert != asIs ||
			e.comparesWith(func(o *operand) bool { return o.kind == kindString || o.kind == kindNumber })
	}
	wantsBoolean := func(e *expr) bool {
		return e.comparesWith(func(o *operand) bool { return TypeOf(o.raw) == Booleans })
	}
	wantsSpelling := func(e *expr) bool {
		return e.comparesWith(func(o *operand) bool { return o.kind > kindTrue && spellsBoolean(o.raw) })
	}
	switch k := kindOf(value); {
	case k > kindTrue && f.always(wantsBoolean) && spellsBoolean(value), TypeOf(value) == Booleans && f.always(wantsSpelling):
		found[otherType] = f.bit
	case k == kindNumber && f.always(quotesNumber):
		found[numberAsString] = f.bit
	case k == kindArray && !f.parent && f.always(wantsScalar):
		found[arrayAsScalar] = f.bit
	case f.misspellsLevels(line, value, block):
		found[otherLevels] = f.bit
	}
	return found, value
}

// misspellsLevels reports whether the filter compares the field with level names that the log spells differently. value
// must be the level of line. The spelling differs if all the names have another letter case than value, or if a record
// near the start of block has another name for one of those levels. A number differs from every name.
func (f *field) misspellsLevels(line, value, block []byte) bool {
	if !sameBytes(value, jsonl.Detect(line).RawLevel) {
		return false
	}
	letterCase := func(s []byte) [2]bool {
		return [2]bool{bytes.ContainsFunc(s, unicode.IsLower), bytes.ContainsFunc(s, unicode.IsUpper)}
	}
	var names []string
	var compared [jsonl.LevelFatal + 1]bool
	sameCase := false
	if !f.always(func(e *expr) bool {
		return e.comparesWith(func(o *operand) bool {
			level, err := jsonl.ParseLevel(o.text)
			names, compared[level] = append(names, string(o.raw)), true
			sameCase = sameCase || letterCase([]byte(o.text)) == letterCase(jsonl.AppendUnescaped(nil, value))
			return err == nil
		})
	}) {
		return false
	}
	for line := range bytes.Lines(block[:min(len(block), 64<<10)]) {
		if e := jsonl.Detect(line); compared[e.Level] && e.RawLevel != nil && !slices.Contains(names, string(e.RawLevel)) {
			return true
		}
	}
	return !sameCase
}

// sameBytes reports whether a and b start at the same place in a record.
func sameBytes(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && &a[0] == &b[0] }

func (n *Notes) add(found note) {
	n.known.add(&found.facts)
	n.list = append(n.list, found)
}

// addDoubts notes those doubts of an evaluated record on which its result depends.
func (n *Notes) addDoubts(root *expr, d *doc) {
	met := [...]fieldSet{
		spellingDoubts: d.doubts[otherSpelling], nullDoubts: d.doubts[missingBelow] | d.doubts[nullBelow],
		textDoubts: d.doubts[textOrder], timeDoubts: d.doubts[notTime],
		typeDoubts: d.doubts[otherType], unusableDoubts: d.doubts[unusable],
		conversionDoubts: d.doubts[unconverted], dateDoubts: d.doubts[dateOrder],
	}
	for class, fields := range met {
		if fields == 0 {
			continue
		}
		d.without = doubtClass(class)
		if v := root.judge(d); v.doubts.beyond(&n.known) {
			n.add(note{position: n.position, facts: v.doubts, example: human.Excerpt(v.example)})
		}
	}
	d.without = 0
}

// Observe moves the findings from notes to w, and gives the warnings that are due. Call it in reading order.
func (w *Watch) Observe(notes *Notes) {
	if notes.levels.first != nil {
		w.observeLevels(notes)
	}
	if notes.patterns != (grep.Evidence{}) || w.filter.backspace {
		w.patterns.Observe(notes.patterns)
		w.reportPatterns(false)
	}
	if len(notes.list) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	known := *w.known.Load()
	for _, n := range notes.list {
		if n.facts[present]&known[present] != 0 {
			continue // an earlier worker had the first value
		}
		known.add(&n.facts)
		for _, doubt := range valueDoubts {
			if n.facts[doubt] != 0 && w.examples[doubt] == "" {
				w.examples[doubt] = n.example
			}
		}
		var absent []absence
		if n.sample != nil && !w.budget.spent() {
			w.samples = append(w.samples, n.sample)
			w.budget.add(n.sample)
			// Comparing names is slow, so it is repeated only when the sample has doubled.
			if count := len(w.samples); w.live && (count&(count-1) == 0 || w.budget.spent()) {
				absent = w.absences(&known, false)
			}
			if w.budget.spent() {
				known[present] |= w.excused(&known) // stops the search for fields that need no warning
			}
		}
		if w.live && (n.sample == nil || absent != nil) {
			w.report(known, absent, " so far")
		}
	}
	notes.list = nil
	w.known.Store(&known)
	w.sampled.Store(w.budget.spent())
}

// CaughtUp tells w that a follower which saves its position has read all records so far. Such a follower may never
// reach [Watch.Finish], so CaughtUp gives the warnings on its first call, and again once enough records have been
// sampled. It does not judge by a few new records, because a field may just be rare. Calls must not overlap. w may be
// nil.
func (w *Watch) CaughtUp() {
	if w == nil || w.judged {
		return
	}
	w.judged = !w.WantsSamples()
	if w.judged || !w.backlogRead {
		w.Finish(true)
	}
	w.backlogRead = true
}

// Finish gives the remaining warnings. complete reports that the query read its whole
// range. Otherwise a field that it did not see may be in the other records.
func (w *Watch) Finish(complete bool) {
	w.reportPatterns(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	known := w.known.Load()
	var absent []absence
	if complete && len(w.samples) > 0 {
		absent = w.absences(known, true)
	}
	w.report(*known, absent, "")
	w.finishLevels()
}
