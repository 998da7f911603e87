package filter

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/pattern"
)

// Fields extracts several fields of a record in one pass. It is not safe for
// concurrent use.
type Fields struct {
	// Origin describes the record of the next call of Find.
	Origin jsonl.Origin
	// RivalLevel reports that the level of the record in the last call of Find was ambiguous. It is
	// set only if [LevelField] is one of the fields.
	RivalLevel bool

	paths [][]step
	tree  node // paths, merged by their common prefixes
	doc   doc
	takes []take   // for each field, the key, path or function that supplies its value
	found [][]byte // the value of each field in the latest record
	texts []string // the name of each field, as given to Add
	met   []bool   // for each field, whether any record had it
	unmet int      // the number of fields that no record had
	level bool     // one of the fields is LevelField

	// indirect means that found must be filled field by field. Otherwise field i is simply path i, and
	// found shares its memory with doc.slots.
	indirect bool

	structure jsonl.Structure
	sequences jsonl.Sequences
	// sequence is what is cached about records with the same top-level keys as the latest one, or nil. Its Data field
	// holds a []wantedMember.
	sequence *jsonl.Sequence

	// A single key near the start of a large record is found sooner by skipping to it than by scanning
	// the whole record. One record in 256 is sampled to choose between the two.
	scans bool  // the latest sample favored a scan
	calls uint8 // counts the calls of Find; a record is sampled when it is 0
}

// wantedMember is a top-level member of a record at which some of the wanted paths start.
type wantedMember struct {
	index int   // the member's position in the record
	node  *node // the tree of the paths below it
}

// take says where the value of one field comes from: a key or a path in the record, a function, or the
// detected level. A name such as a.b is both a key and a path, and the key wins.
type take struct {
	// literal and path are indexes in Fields.paths, for the field's name read as a single key and as a path. Each is -1
	// if the name is not read in that way.
	literal, path int
	function      function
	// level is set if the requested field is the function level(), which gives the record's detected log level.
	level    bool
	computed []byte // the latest value of the function, the level or the elements, as JSON

	// If the field stands for the elements of an array, array is the index in Fields.paths of the path before the first
	// [], and within holds the path after each []. Otherwise within is nil.
	array  int
	within [][]step
}

// function appends the JSON value that it computes from a valid record to dst. It
// appends nothing if the record has no such value.
type function func(dst, rec []byte, origin *jsonl.Origin) []byte

// The names of the functions, which can stand wherever a field is expected.
const (
	LevelField  = "level()"  // the detected level, such as "warn"
	SourceField = "source()" // the name in the record's [jsonl.Origin]

	PatternField = "pattern()" // the detected message, with its variable parts masked
)

var fieldFunctions = map[string]function{
	SourceField: func(dst, _ []byte, origin *jsonl.Origin) []byte {
		if origin.Name == "" {
			return dst
		}
		return jsonl.AppendQuoted(dst, origin.Name)
	},
	PatternField: func(dst, rec []byte, _ *jsonl.Origin) []byte {
		if message := jsonl.Detect(rec).Message; message != nil {
			if kindOf(message) == kindArray {
				text, _ := jsonl.AppendMessage(nil, message)
				message = jsonl.AppendQuoted(nil, string(text))
			}
			return pattern.Append(dst, message)
		}
		return dst
	},
}

// Add adds a field and returns its index. If text begins with a dot, it is a
// filter path: .user.id, ."odd key", .a[0]. Otherwise it is a key or, in records
// without that key, a dotted path such as user.id or user-info.id. It may also be
// a function, such as [LevelField]. An invalid path is an [*Error].
func (f *Fields) Add(text string) (int, error) { return f.add(text, nil) }

// AddPrinted is like [Fields.Add], but a path may contain [], which stands for each element of an array. The field's
// value is then one array of all the values at that path, and is missing if there are none. A key that is spelled with
// the brackets still wins.
func (f *Fields) AddPrinted(text string) (int, error) { return f.add(text, splitAtElements(text)) }

// add adds a field. parts, if there are several, are the paths before, between and after each [] of text.
func (f *Fields) add(text string, parts [][]step) (int, error) {
	t := take{literal: -1, path: -1, function: fieldFunctions[text], level: text == LevelField}
	if len(parts) > 1 {
		t.array, t.within = f.slot(parts[0]), parts[1:]
	}
	path, err := ParsePath(text)
	switch {
	case t.function != nil || t.level:
	case strings.HasPrefix(text, ".") && t.within != nil:
	case strings.HasPrefix(text, "."):
		if err != nil {
			return 0, err
		}
		t.path = f.slot(path)
	case text == "":
		return 0, &Error{Expr: text, Reason: "expected a field name"}
	default:
		t.literal = f.slot([]step{{key: text}})
		if path := loosePath(text); len(path) > 1 {
			t.path = f.slot(path)
		}
	}
	f.takes, f.texts, f.met = append(f.takes, t), append(f.texts, text), append(f.met, false)
	f.unmet++
	f.sequences = jsonl.Sequences{} // the cached members lack the new field
	f.level = f.level || t.level
	twoReadings := min(t.literal, t.path) >= 0
	ownSlot := max(t.literal, t.path) == len(f.takes)-1
	f.indirect = f.indirect || twoReadings || !ownSlot || t.within != nil
	f.doc.slots = make([][]byte, len(f.paths))
	f.found = f.doc.slots
	if f.indirect {
		f.found = make([][]byte, len(f.takes))
	}
	return len(f.takes) - 1, nil
}

func (f *Fields) slot(path []step) int {
	slot := intern(&f.paths, path)
	f.tree.add(path, slot)
	return slot
}

// Find returns the raw value of each field, or nil for a missing one. It
// validates rec unless checked is set. The values are valid until the next call.
func (f *Fields) Find(rec []byte, checked bool) ([][]byte, error) {
	rec = jsonl.SkipBOM(rec)
	switch {
	case !checked:
		if err := f.structure.Check(rec); err != nil {
			return nil, err
		}
	case f.tree.expected > 1 || f.level || f.scans && f.calls > 0:
		f.structure.Scan(rec)
	case f.calls == 0 && len(f.tree.keys) > 0:
		f.structure.Scan(rec)
		f.scans = f.scanPays(rec)
	default:
		f.structure.Reset()
	}
	f.calls++
	f.sequence = f.sequences.Find(rec, &f.structure)
	if len(f.paths) > 0 && !f.read(rec) {
		return nil, broken(rec)
	}
	if f.indirect {
		f.fillFound(rec)
	}
	if f.unmet > 0 {
		for i, value := range f.found {
			if value != nil && !f.met[i] {
				f.met[i] = true
				f.unmet--
			}
		}
	}
	return f.found, nil
}

// fillFound sets found from the slots and the functions.
func (f *Fields) fillFound(rec []byte) {
	for i := range f.takes {
		t := &f.takes[i]
		f.found[i] = nil
		if t.function != nil {
			t.computed = t.function(t.computed[:0], rec, &f.Origin)
			if len(t.computed) > 0 {
				f.found[i] = t.computed
			}
		} else if t.level {
			level, rival := f.sequence.Level(rec, &f.structure)
			f.RivalLevel = rival != 0
			if level != 0 {
				t.computed = jsonl.AppendQuoted(t.computed[:0], level.String())
				f.found[i] = t.computed
			}
		}
		if t.literal >= 0 {
			f.found[i] = f.doc.slots[t.literal]
		}
		if f.found[i] == nil && t.path >= 0 {
			f.found[i] = f.doc.slots[t.path]
		}
		if f.found[i] == nil && t.within != nil {
			t.computed = appendElements(t.computed[:0], f.doc.slots[t.array], t.within)
			if len(t.computed) > 0 {
				t.computed[0] = '['
				t.computed = append(t.computed, ']')
				f.found[i] = t.computed
			}
		}
	}
}

// appendElements appends the value at within[0] in each element of array, each after a comma. If there are more paths,
// each such value is an array to which they apply in turn.
func appendElements(dst, array []byte, within [][]step) []byte {
	if kindOf(array) != kindArray {
		return dst
	}
	for value := range jsonl.Elements(array) {
		for _, s := range within[0] {
			value = s.child(value)
		}
		if len(within) > 1 {
			dst = appendElements(dst, value, within[1:])
		} else if value != nil {
			dst = append(append(dst, ','), value...)
		}
	}
	return dst
}

// scanPays estimates whether skipping to the wanted key of rec costs more than a scan of all of it.
func (f *Fields) scanPays(rec []byte) bool {
	end := 0
	for i := range f.structure.Len() {
		if _, end = f.structure.Value(rec, i); f.doc.child(&f.tree, f.structure.Key(rec, i)) != nil {
			break
		}
	}
	// The costs are in scanned values, of which there is about one for each comma.
	const skipCost, searchCost, bytesPerValue = 2, 6, 256
	before, after := bytes.Count(rec[:end], []byte{','}), bytes.Count(rec[end:], []byte{','})
	return end > 0 && skipCost*before+searchCost >= after+len(rec)/bytesPerValue
}

// read fills f.doc.slots from rec, and returns false if rec is malformed. It looks up the top-level keys only once for
// all records that have the same keys.
func (f *Fields) read(rec []byte) bool {
	d, s := &f.doc, &f.structure
	clear(d.slots)
	if f.sequence == nil || f.tree.wanted {
		return d.read(&f.tree, rec, s)
	}
	d.plain = s.Plain(rec)
	members, ok := f.sequence.Data.([]wantedMember)
	if !ok {
		for i := range s.Len() {
			if n := d.child(&f.tree, s.Key(rec, i)); n != nil {
				// The last of duplicate keys wins.
				members = slices.DeleteFunc(members, func(m wantedMember) bool { return m.node == n })
				members = append(members, wantedMember{i, n})
			}
		}
		f.sequence.Data = members
	}
	for _, m := range members {
		if start, end := s.Value(rec, m.index); m.node.leaf() {
			d.slots[m.node.slot] = rec[start:end:end]
		} else if d.value(m.node, rec, start) < 0 {
			return false
		}
	}
	return true
}

// Time is [jsonl.Origin.ReadTime] for rec, which must be the record of the latest call of Find.
func (f *Fields) Time(rec []byte, field jsonl.TimeField) (t time.Time, ok, rivaled bool) {
	if f.sequence == nil || !f.Origin.Time.IsZero() {
		return f.Origin.ReadTime(rec, field)
	}
	t, raw, rivaled := f.sequence.FindTime(jsonl.SkipBOM(rec), &f.structure, field)
	return t, raw != nil, rivaled
}

// Unmet returns the fields that no record had so far, as they were given to Add.
func (f *Fields) Unmet() (texts []string) {
	for i, met := range f.met {
		if !met {
			texts = append(texts, f.texts[i])
		}
	}
	return texts
}

// ParsePath parses a filter path such as .a.b[0]. The error is an [*Error].
func ParsePath(text string) ([]step, error) {
	path, err := ParseElementPath(text)
	if err == nil && slices.ContainsFunc(path, func(s step) bool { return s.any }) {
		err = &Error{Expr: text, Position: max(0, strings.Index(text, "[]")), Reason: "[] works only in filters, counts and printed fields; use [0] for the first element"}
	}
	return path, err
}

// ParseElementPath is like [ParsePath], but allows [].
func ParseElementPath(text string) ([]step, error) {
	p := &parser{src: text}
	if !strings.HasPrefix(text, ".") {
		return nil, p.fail(0, "a path must begin with a dot")
	}
	o, err := p.path()
	if err == nil && p.pos < len(text) {
		err = p.fail(p.pos, "unexpected %s after the path", quoted(text[p.pos:]))
	}
	return o.path, err
}

// loosePath parses a path without a leading dot, such as user.id. If text is not valid in a filter, as with
// user-info.id, it is split at its dots. The result is nil if a part is empty.
func loosePath(text string) []step {
	if p, err := ParsePath("." + text); err == nil {
		return p
	}
	var p []step
	for key := range strings.SplitSeq(text, ".") {
		if key == "" { // text can only be a single key
			return nil // it can only be a name
		}
		p = append(p, step{key: key})
	}
	return p
}
