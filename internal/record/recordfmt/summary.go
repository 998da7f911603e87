package recordfmt

import (
	"bytes"
	"iter"
	"slices"
	"strconv"

	"github.com/clipperhouse/displaywidth"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// Finder yields the start and end of each match of a pattern in a stored record, in order.
type Finder func(record []byte) iter.Seq2[int, int]

// Summarizer shortens a record to its main text, a few short values near that text, and its size. It knows no keys,
// and a summary depends on no other record. It takes time in proportion to the record, and a bounded amount of memory.
//
// The zero value is ready to use. A Summarizer is not safe for concurrent use.
type Summarizer struct {
	palette  Palette
	outline  outline
	excerpts []excerpt // what the summary shows of the current record: one or two

	// The remaining fields are buffers.
	near, chosen []int // indexes in outline.nodes
	label, flat  []byte
}

const (
	minWidth  = 24 // the fewest columns that hold a size and some text
	maxValues = 3  // the most short values in a heading
	rowIndent = "    "
)

// AppendLine appends a summary of record that takes one line of at most width terminal columns, or 24 if width is less.
// The line is valid UTF-8 without control characters, and has neither the record's time nor a newline. If find is not
// nil and has a match, the line shows the text around the first one. record need not be JSON.
func (s *Summarizer) AppendLine(dst, record []byte, width int, find Finder) []byte {
	s.load(record, find)
	return s.appendLine(dst, max(width, minWidth))
}

// TextInArray reports whether record is JSON whose main text lies inside an array, as in a transcript of a chat.
func (s *Summarizer) TextInArray(record []byte) bool {
	o := &s.outline
	return o.load(record, -1) && len(o.texts) > 0 && o.inArray(o.texts[0])
}

// load chooses the excerpts of a record.
func (s *Summarizer) load(record []byte, find Finder) {
	o := &s.outline
	start, end := firstMatch(record, find)
	whole := excerpt{node: none, raw: bytes.TrimSuffix(jsonl.SkipBOM(record), []byte("\r"))}
	s.excerpts = s.excerpts[:0]
	switch isJSON := o.load(record, start); {
	case start >= 0 && (!isJSON || o.hit == none):
		bom := len(record) - len(jsonl.SkipBOM(record))
		whole.start, whole.end = min(max(start-bom, 0), len(whole.raw)), min(max(end-bom, 0), len(whole.raw))
		s.excerpts = append(s.excerpts, whole)
	case start >= 0:
		s.excerpts = append(s.excerpts, s.aroundMatch(start, end, find))
		// A match in an ID or a key says little about its record. A text at the top, such as a message, describes all of it.
		hit := o.value(o.hit)
		inText := hit[0] == '"' && isText(hit)
		if len(o.texts) > 0 && o.texts[0] != o.hit && (!inText || o.nodes[o.texts[0]].depth == 1) {
			s.excerpts = append(s.excerpts, o.excerpt(o.texts[0]))
		}
	case len(o.texts) > 0:
		for _, text := range o.texts {
			s.excerpts = append(s.excerpts, o.excerpt(text))
		}
	default:
		// A message may be one word, and the arguments of a call one path.
		word := o.deepestWord()
		switch {
		case word != none && o.inArray(word):
			s.excerpts = append(s.excerpts, o.excerpt(word))
		case word != none && len(record) > briefLine: // the start of the JSON may not reach the word
			s.excerpts = append(s.excerpts, o.excerpt(word), whole)
		default:
			s.excerpts = append(s.excerpts, whole)
		}
	}
}

// firstMatch returns the bounds of the first match in record, or -1 twice. find may be nil.
func firstMatch(record []byte, find Finder) (start, end int) {
	if find != nil {
		for start, end := range find(record) {
			return start, end
		}
	}
	return -1, -1
}

// aroundMatch returns the excerpt for the match from start to end in the record. The excerpt is decoded text if the
// match can be seen there. A match in a key, in an escape or across values needs the stored JSON instead.
func (s *Summarizer) aroundMatch(start, end int, find Finder) excerpt {
	o := &s.outline
	n := &o.nodes[o.hit]
	e := o.excerpt(o.hit)
	first := n.start
	if e.decoded {
		first++
	}
	e.start, e.end = start-first, end-first
	visible := e.start >= 0 && e.end <= len(e.raw) && o.text[n.start] != '{' && o.text[n.start] != '['
	if visible && e.decoded {
		visible = charStart(e.raw, 0, e.start) == e.start && charStart(e.raw, e.start, e.end) == e.end
		if match := e.raw[e.start:e.end]; visible && bytes.IndexByte(match, '\\') >= 0 {
			at, _ := firstMatch(jsonl.AppendUnescaped(nil, match), find)
			visible = at >= 0
		}
	}
	if visible {
		return e
	}
	return excerpt{node: o.hit, raw: o.text[n.from:], start: start - n.from, end: end - n.from, continued: o.hit > 0}
}

// appendLine appends the summary as one line of at most width columns.
func (s *Summarizer) appendLine(dst []byte, width int) []byte {
	first := &s.excerpts[0]
	if s.fitsWhole(width) {
		dst, _ = s.appendExcerpt(dst, first, width)
		return dst
	}
	size := s.sizeMark()
	room := width - displaywidth.String(size) - 1
	dst, used := s.appendValues(dst, s.outline.parent(first.node), room*2/5)
	dst, n := s.appendLabeled(dst, first, false, room-used)
	// The short values describe the first text, so a second one must belong to the same object.
	const gap, minText = "  ", 30
	if room -= used + n + len(gap); len(s.excerpts) > 1 && !s.apart() && room >= minText {
		dst, _ = s.appendLabeled(append(dst, gap...), &s.excerpts[1], false, room)
	}
	return s.palette.paint(append(dst, ' '), metaText, size)
}

// appendRows appends the summary as a heading of at most room columns, and one or two rows of at most width columns.
func (s *Summarizer) appendRows(dst []byte, room, width int) []byte {
	o, first, apart := &s.outline, &s.excerpts[0], s.apart()
	around := o.parent(first.node)
	if apart {
		// A value near only one of the texts, such as its speaker, would seem to describe the other too.
		around = o.commonAncestor(first.node, s.excerpts[1].node)
	}
	size := s.sizeMark()
	dst, _ = s.appendValues(dst, around, room-displaywidth.String(size))
	dst = s.palette.paint(dst, metaText, size)

	width -= len(rowIndent)
	if len(s.excerpts) == 1 && first.start == first.end {
		return s.appendWrapped(append(dst, "\n"+rowIndent...), first, width)
	}
	for i := range s.excerpts {
		dst, _ = s.appendLabeled(append(dst, "\n"+rowIndent...), &s.excerpts[i], apart, width)
	}
	return dst
}

// fitsWhole reports whether the only excerpt is the stored line, and has at most width columns. Nothing is then left out.
func (s *Summarizer) fitsWhole(width int) bool {
	e := &s.excerpts[0]
	if e.node != none {
		return false
	}
	var more bool
	s.flat, more = appendFlat(s.flat[:0], e.raw, false, width)
	return !more && displaywidth.Bytes(s.flat) <= width
}

// apart reports whether there are two excerpts from different objects or arrays.
func (s *Summarizer) apart() bool {
	e := s.excerpts
	return len(e) > 1 && e[1].node != none && s.outline.parent(e[0].node) != s.outline.parent(e[1].node)
}

func (s *Summarizer) sizeMark() string {
	return "[" + ellipsis + " " + human.Bytes(int64(len(s.outline.text))) + "]"
}

// appendValues appends the best short values in the node around and its ancestors, each as "key=value ". It returns the
// columns that they take, which are at most room.
func (s *Summarizer) appendValues(dst []byte, around, room int) (_ []byte, used int) {
	o := &s.outline
	s.chosen = s.chosen[:0]
	for _, id := range s.wordsNear(around, none) {
		sameKey := func(other int) bool { return bytes.Equal(o.nodes[other].key, o.nodes[id].key) }
		if slices.ContainsFunc(s.chosen, sameKey) {
			continue
		}
		key, value := s.pair(id)
		if n := displaywidth.Bytes(key) + displaywidth.Bytes(value) + len("= "); used+n <= room {
			s.chosen, used = append(s.chosen, id), used+n
		}
		if len(s.chosen) == maxValues {
			break
		}
	}
	slices.Sort(s.chosen) // the order of the record
	for _, id := range s.chosen {
		key, value := s.pair(id)
		dst = append(s.palette.paint(dst, keyText, string(key)), '=')
		dst = append(append(dst, value...), ' ')
	}
	return dst, used
}

// wordsNear returns the short values of the node inner and of its ancestors below outer, the best first. It omits those
// that the excerpts already show. The next call overwrites the result.
func (s *Summarizer) wordsNear(inner, outer int) []int {
	o := &s.outline
	s.near = s.near[:0]
	for ; inner != outer; inner = o.nodes[inner].parent {
		for _, id := range o.words {
			if o.nodes[id].parent == inner && !s.shows(id) && o.suitsHeading(id, s.excerpts[0].node) {
				s.near = append(s.near, id)
			}
		}
	}
	slices.SortStableFunc(s.near, o.compareWords)
	return s.near
}

// shows reports whether a short value is an excerpt, or only repeats the key of one, as in type=text.
func (s *Summarizer) shows(word int) bool {
	o := &s.outline
	return slices.ContainsFunc(s.excerpts, func(e excerpt) bool {
		return e.node == word || e.node != none && bytes.Equal(o.nodes[e.node].key, o.excerpt(word).raw)
	})
}

// pair returns the key and the value of a short value, as they are shown. The next call overwrites both.
func (s *Summarizer) pair(id int) (key, value []byte) {
	const maxValue = 32 // columns; only a path is longer, and its end says the most
	s.flat = appendKey(s.flat[:0], s.outline.nodes[id].key)
	n := len(s.flat)
	s.flat, _ = appendFlat(s.flat, s.outline.excerpt(id).raw, true, 2*maxWord)
	s.flat = keepEnd(s.flat, n, maxValue)
	return s.flat[:n], s.flat[n:]
}

// appendLabeled appends the label and the text of e in at most width columns, and returns the columns that they take.
func (s *Summarizer) appendLabeled(dst []byte, e *excerpt, apart bool, width int) (_ []byte, used int) {
	dst, used = s.appendLabel(dst, e, apart, width/2)
	dst, n := s.appendExcerpt(dst, e, width-used)
	return dst, used + n
}

// appendLabel appends "key: " in at most width columns, and returns the columns that it takes. If the two excerpts are
// apart, the label is the whole path and the words that describe only this excerpt, as in "turns[2].say (robot): ".
func (s *Summarizer) appendLabel(dst []byte, e *excerpt, apart bool, width int) (_ []byte, used int) {
	if !e.labeled {
		return dst, 0
	}
	o := &s.outline
	s.label = s.appendPath(s.label[:0], e.node, apart)
	if apart {
		const maxWords = 2
		words := s.wordsNear(o.parent(e.node), o.commonAncestor(s.excerpts[0].node, s.excerpts[1].node))
		words = slices.DeleteFunc(words, func(id int) bool { return o.value(id)[0] != '"' || len(o.value(id)) > maxShortWord })
		words = words[:min(len(words), maxWords)]
		slices.Sort(words)
		separator := " ("
		for _, id := range words {
			_, value := s.pair(id)
			s.label, separator = append(append(s.label, separator...), value...), ", "
		}
		if len(words) > 0 {
			s.label = append(s.label, ')')
		}
	}
	if len(s.label) == 0 {
		return dst, 0
	}
	s.label = keepEnd(s.label, 0, width-len(": "))
	return append(s.palette.paint(dst, keyText, string(s.label)), ": "...), displaywidth.Bytes(s.label) + len(": ")
}

// appendPath appends the path of a node. Unless whole is set, the path starts at its last key.
func (s *Summarizer) appendPath(dst []byte, id int, whole bool) []byte {
	n := &s.outline.nodes[id]
	switch {
	case n.parent == none:
		return dst
	case n.index != none:
		dst = append(s.appendPath(dst, n.parent, whole), '[')
		return append(strconv.AppendInt(dst, int64(n.index), 10), ']')
	case whole && n.depth > 1:
		dst = append(s.appendPath(dst, n.parent, whole), '.')
	}
	return appendKey(dst, n.key)
}

// appendKey appends a stored key as it is shown.
func appendKey(dst, key []byte) []byte {
	const maxKey = 40 // columns
	begin := len(dst)
	dst, more := appendFlat(dst, key, true, maxKey)
	return keepStart(dst, begin, maxKey, more)
}
