package recordfmt

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"sync"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// outline lists the values of a record that a summary may show. A text is a string with a space, or a longer one that is
// not ASCII, since some languages use no spaces. A reply is a text too, however short: it is a string that has the key of a
// text, in a later element of the same array. A word is a short member of an object: true, a number, or another string
// that is neither an ID nor a time. Inside an array, a name such as "Ann Lee" is a word, because it is usually a speaker.
//
// Of an array, an outline has only the last two elements, because a conversation ends with its newest part. It has the
// others too if the record would otherwise have no text.
type outline struct {
	text  []byte // the stored record
	nodes []node // the record, the values listed below, and their ancestors, in the order of the record

	// These are indexes in nodes.
	texts   []int // at most two texts, normally the first that differ
	words   []int
	hit     int // the innermost member or element that contains the position match, or none
	message int // the message of a service's record, which is then the first text; otherwise none

	match      int    // a position in text, or -1
	rawMessage []byte // the part of text that is the message, or nil
	earlier    []node // texts in elements that the walk leaves out, whose replies it lists
	everything bool   // the walk visits all elements of an array
	skipped    bool   // the walk has left out an element that could hold text
	numbers    bool   // some array holds numbers
}

// node is a value in a record.
type node struct {
	parent     int    // an index in outline.nodes; none for the record itself
	depth      int    // the number of its ancestors
	key        []byte // the stored key, if the parent is an object
	index      int    // the place in the parent if that is an array; otherwise none
	from       int    // the position of the key, or else of the value
	start, end int    // the bounds of the value
}

// none stands for a missing node or index.
const none = -1

const (
	maxDepth     = 32   // deeper values are not examined; each enclosing array costs one more pass over a value
	maxWords     = 1000 // further words are ignored, which bounds the memory
	maxWord      = 200  // the most stored bytes of a word
	maxShortWord = 26   // the most stored bytes of a word in a heading, with its quotes, unless it is a path
)

// load makes the outline of a record, and reports whether that is JSON. match is a position in the record, or -1. message
// is nil, or the part of the record that is to be its first text.
func (o *outline) load(record []byte, match int, message []byte) bool {
	*o = outline{text: record, nodes: o.nodes[:0], texts: o.texts[:0], words: o.words[:0], hit: none, message: none, match: match, rawMessage: message}
	json := jsonl.SkipBOM(record)
	if jsonl.CheckStrict(json, -1) != nil {
		return false
	}
	start := jsonl.SkipSpace(record, len(record)-len(json))
	hasText := func(everything bool) bool {
		o.nodes, o.texts, o.words, o.hit, o.message, o.everything = o.nodes[:0], o.texts[:0], o.words[:0], none, none, everything
		o.walk(node{parent: none, index: none, from: start, start: start})
		if o.message != none {
			o.texts = slices.Insert(o.texts[:min(len(o.texts), 1)], 0, o.message)
		}
		return len(o.texts) > 0
	}
	if hasText(false) || !o.skipped || !hasText(true) {
		return true
	}
	// Only earlier elements have texts. The last ones may still hold replies of one word.
	for _, id := range o.texts {
		o.earlier = append(o.earlier, o.nodes[id])
	}
	if !hasText(false) {
		hasText(true)
	}
	return true
}

// walk visits the value n, whose end is not yet known, and returns that end.
func (o *outline) walk(n node) (end int) {
	id := len(o.nodes)
	o.nodes = append(o.nodes, n)
	listed := n.parent == none
	switch c := o.text[n.start]; {
	case c == '{' && n.depth < maxDepth:
		end = o.walkObject(id)
	case c == '[' && n.depth < maxDepth:
		end = o.walkArray(id)
	default:
		end = jsonl.SkipValue(o.text, n.start)
		listed = o.list(id, o.text[n.start:end]) || listed
	}
	o.nodes[id].end = end
	if o.hit == none && n.from <= o.match && o.match < end {
		o.hit, listed = id, true
	}
	if !listed && len(o.nodes) == id+1 {
		o.nodes = o.nodes[:id]
	}
	return end
}

func (o *outline) walkObject(id int) (end int) {
	depth := o.nodes[id].depth + 1
	i := jsonl.SkipSpace(o.text, o.nodes[id].start+1)
	for o.text[i] != '}' {
		keyEnd := jsonl.SkipString(o.text, i)
		start := jsonl.SkipSpace(o.text, jsonl.SkipSpace(o.text, keyEnd)+1)
		i = o.next(o.walk(node{parent: id, depth: depth, key: o.text[i+1 : keyEnd-1], index: none, from: i, start: start}))
	}
	return i + 1
}

func (o *outline) walkArray(id int) (end int) {
	element := node{parent: id, depth: o.nodes[id].depth + 1}
	last := make([]node, 0, 2)
	i := jsonl.SkipSpace(o.text, o.nodes[id].start+1)
	for ; o.text[i] != ']'; element.index++ {
		element.from, element.start = i, i
		o.numbers = o.numbers || isNumber(o.text[i])
		if o.everything {
			i = o.next(o.walk(element))
			continue
		}
		if len(last) == cap(last) {
			if old := last[0]; old.start <= o.match && o.match < old.end {
				o.walk(old)
			} else if !isNumber(o.text[old.start]) {
				o.skipped = true
			}
			last = append(last[:0], last[1])
		}
		element.end = jsonl.SkipValue(o.text, i)
		last = append(last, element)
		i = o.next(element.end)
	}
	for _, element := range last {
		o.walk(element)
	}
	return i + 1
}

// next is given the end of a value. It returns the position of the following member or element, or of the closing bracket.
func (o *outline) next(i int) int {
	if i = jsonl.SkipSpace(o.text, i); o.text[i] == ',' {
		return jsonl.SkipSpace(o.text, i+1)
	}
	return i
}

// list adds a node with the value raw to the texts or the words, and reports whether it did.
func (o *outline) list(id int, raw []byte) bool {
	if first(raw) == first(o.rawMessage) {
		o.message = id
		return true
	}
	if raw[0] == '"' {
		reply := o.isReply(id) && !isEmpty(raw)
		if reply || isText(raw) && !o.isSpeaker(id, raw) {
			return o.listText(id, raw, reply)
		}
	}
	if o.nodes[id].key == nil || len(o.words) == maxWords || !isWord(raw) {
		return false
	}
	o.words = append(o.words, id)
	return true
}

// listText adds a node with the value raw to the texts if it is among the best two so far, and reports whether it did.
func (o *outline) listText(id int, raw []byte, reply bool) bool {
	// A text dominates a short line if it is most of the record, and many times as long. Length alone is no guide, because
	// a short command or question often precedes longer texts that matter less.
	dominates := func(text []byte, other int) bool {
		const maxLine, factor = 80, 8
		line := o.value(other)
		return len(text) > len(o.text)/2 && len(line) < min(maxLine, len(text)/factor) && !mayHaveNewline(line)
	}
	switch {
	case len(o.texts) == 1 && !reply && repeats(o.value(o.texts[0]), raw):
		return false
	case len(o.texts) < 2:
		o.texts = append(o.texts, id)
	case dominates(raw, o.texts[1]):
		o.texts[1] = id
	case dominates(o.value(o.texts[1]), o.texts[0]) && o.follows(id, o.nodes[o.texts[1]]):
		o.texts[0], o.texts[1] = o.texts[1], id
	default:
		return false
	}
	return true
}

// isReply reports whether a node follows one of the texts found so far.
func (o *outline) isReply(id int) bool {
	return slices.ContainsFunc(o.texts, func(text int) bool { return o.follows(id, o.nodes[text]) }) ||
		slices.ContainsFunc(o.earlier, func(text node) bool { return o.follows(id, text) })
}

// follows reports whether a node has the key and the depth of text, and is in a later element of the same array.
func (o *outline) follows(id int, text node) bool {
	n := &o.nodes[id]
	return n.depth == text.depth && bytes.Equal(n.key, text.key) && o.inLaterElement(id, text)
}

// inLaterElement reports whether a node and text are in different elements of one array, and text is in the earlier one.
func (o *outline) inLaterElement(id int, text node) bool {
	n := &o.nodes[id]
	if n.start <= text.start {
		return false
	}
	for o.nodes[n.parent].start > text.start {
		n = &o.nodes[n.parent]
	}
	return n.index != none
}

// isEmpty reports whether a JSON string holds nothing but white space.
func isEmpty(raw []byte) bool {
	for rest := raw[1 : len(raw)-1]; len(rest) > 0; {
		r, size := decodeChar(rest)
		if !isBlank(r) {
			return false
		}
		rest = rest[size:]
	}
	return true
}

func isNumber(first byte) bool { return first == '-' || isDigit(first) }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// isText reports whether a JSON string is a text. It examines only the string's start.
func isText(raw []byte) bool {
	// These count decoded bytes, apart from white space.
	const examined = 500
	const maxLabel = 12 // a name such as José, or four Chinese characters
	seen, spaced, ascii := 0, false, true
	for rest := raw[1 : len(raw)-1]; len(rest) > 0 && seen < examined; {
		if n := wordPrefix(rest[:min(len(rest), examined-seen)]); n > 0 {
			rest, seen = rest[n:], seen+n
		} else {
			r, size := decodeChar(rest)
			rest = rest[size:]
			if isBlank(r) {
				spaced = seen > 0
				continue
			}
			seen, ascii = seen+utf8.RuneLen(r), ascii && r < utf8.RuneSelf
		}
		if spaced || !ascii && seen > maxLabel {
			return !isTime(raw)
		}
	}
	return false
}

// isSpeaker reports whether a node with the value raw is a name in an object inside an array.
func (o *outline) isSpeaker(id int, raw []byte) bool {
	return len(raw) <= maxShortWord && o.nodes[id].key != nil && o.inArray(id) && properName().Match(raw)
}

// properName matches a JSON string of two or three capitalized words, such as "Ann Lee".
var properName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^"\p{Lu}\p{Ll}[\pL.'-]*( \p{Lu}[\pL.'-]*){1,2}"$`)
})

// isTime reports whether a JSON string is a date or a Unix time.
func isTime(raw []byte) bool {
	const minTime, maxTime = len("2026-01-02"), 48 // a shorter number is a count, even if blanks pad it
	if len(raw) < minTime || len(raw) > maxTime || !slices.ContainsFunc(raw, isDigit) {
		return false
	}
	var buf [maxTime]byte
	if len(bytes.TrimSpace(jsonl.AppendUnescaped(buf[:0], raw[1:len(raw)-1]))) < minTime {
		return false
	}
	_, ok := jsonl.ValueTime(raw)
	return ok
}

// hasGeneratedID reports whether raw has the start of a UUID, or a long run of letters and digits as in
// call_9f8a7b6c5d4e3f2a. Such a run has 16 characters of which the first, the ninth or the last is a digit.
func hasGeneratedID(raw []byte) bool {
	const long, uuidStart = 16, len("01234567-89ab-")
	run := 0 // the letters and digits that end at i
	for i, c := range raw {
		if isDigit(c) || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' {
			run++
			if run >= long && slices.ContainsFunc([]byte{raw[i+1-long], raw[i+1-long/2], c}, isDigit) {
				return true
			}
			continue
		}
		run = 0
		if c == '-' && i+1 >= uuidStart {
			id := raw[i+1-uuidStart : i]
			if id[8] == '-' && isLowerHex(id[:8]) && isLowerHex(id[9:]) {
				return true
			}
		}
	}
	return false
}

func isLowerHex(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return !isDigit(c) && (c < 'a' || c > 'f') })
}

// isWord reports whether a value that is not a text is a word.
func isWord(raw []byte) bool {
	const maxNumber = 9 // bytes; a longer number is an ID, a time or a measurement
	const minID = 16
	switch {
	case raw[0] != '"':
		return raw[0] == 't' || isNumber(raw[0]) && len(raw) <= maxNumber
	case len(raw) > maxWord || isEmpty(raw) || isTime(raw):
		return false
	}
	return len(raw) < minID || isPath(raw) || !hasGeneratedID(raw)
}

func isPath(raw []byte) bool { return bytes.IndexByte(raw, '/') >= 0 }

// repeats reports whether the JSON string second repeats the start of first, or quotes a part of it.
func repeats(first, second []byte) bool {
	const sample, searched = 40, 4 << 10
	first, second = first[1:min(len(first)-1, searched)], second[1:min(len(second)-1, searched)]
	if bytes.Contains(first, second[:min(len(second), sample)]) {
		return true
	}
	return len(first) >= sample && bytes.Contains(second, first[:sample])
}

// value returns the stored value of a node.
func (o *outline) value(id int) []byte { return o.text[o.nodes[id].start:o.nodes[id].end] }

// excerpt returns the excerpt that shows a node from its start.
func (o *outline) excerpt(id int) excerpt {
	e := excerpt{node: id, raw: o.value(id), labeled: true}
	if e.raw[0] == '"' {
		e.raw, e.decoded = e.raw[1:len(e.raw)-1], true
	}
	return e
}

// parent returns the object or array that holds a node. For the record itself, and for none, it returns the record, or
// none if the record is not JSON.
func (o *outline) parent(id int) int {
	switch {
	case len(o.nodes) == 0:
		return none
	case id <= 0:
		return 0
	}
	return o.nodes[id].parent
}

func (o *outline) inArray(id int) bool {
	for id != none && o.nodes[id].index == none {
		id = o.nodes[id].parent
	}
	return id != none
}

// argumentAfterText returns the word that stands for a call after the only text, as when a sentence announces that a file
// will be read. Such a word is in a later element of the text's array, and is nested more deeply. It returns none if
// there is no such word.
func (o *outline) argumentAfterText() int {
	if len(o.texts) != 1 || o.message != none {
		return none
	}
	text := o.nodes[o.texts[0]]
	return o.deepestWord(slices.DeleteFunc(slices.Clone(o.words), func(id int) bool {
		return o.nodes[id].depth <= text.depth || !o.inLaterElement(id, text)
	}))
}

// deepestWord returns the longest of the most deeply nested strings among words. It returns none if no string is
// nested, or if the record has a list of numbers, which is then its real content.
func (o *outline) deepestWord(words []int) int {
	words = slices.DeleteFunc(slices.Clone(words), func(id int) bool { return o.nodes[id].depth < 2 || o.value(id)[0] != '"' })
	if o.numbers || len(words) == 0 {
		return none
	}
	length := func(id int) int {
		if id+1 < len(o.nodes) && bytes.Equal(o.excerpt(id).raw, o.nodes[id+1].key) {
			return 0 // the word only announces the next member, as in "type":"text","text":"hi"
		}
		return len(o.value(id))
	}
	slices.Reverse(words) // of equal words, the last is the newest
	return slices.MaxFunc(words, func(a, b int) int {
		return cmp.Or(cmp.Compare(o.nodes[a].depth, o.nodes[b].depth), cmp.Compare(length(a), length(b)))
	})
}
