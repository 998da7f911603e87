package recordfmt

import (
	"bytes"
	"iter"
	"slices"
	"strconv"
	"unicode/utf8"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// Finder yields the start and end of each match of a pattern in a stored record, in order.
type Finder func(record []byte) iter.Seq2[int, int]

// Summarizer shortens a record to its main text, a few short values near that text, and its size. It knows no keys but
// those of a level and a message, and a summary depends on no other record. It takes time in proportion to the record,
// and a bounded amount of memory.
//
// The zero value is ready to use. A Summarizer is not safe for concurrent use.
type Summarizer struct {
	palette  Palette
	outline  outline
	excerpts []excerpt   // what the summary shows of the current record: one or two
	near     [2][]int    // for each excerpt, the words that describe it, the best first
	entry    jsonl.Entry // zero unless the current record has a level and a message

	// The remaining fields are buffers.
	words, chosen []int // indexes in outline.nodes
	label, flat   []byte
}

const (
	minWidth  = 24 // the fewest columns that hold a size and some text
	maxValues = 3  // the most short values in a heading
	maxKey    = 40 // the most columns of a key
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
	return o.load(record, -1, nil) && len(o.texts) > 0 && o.inArray(o.texts[0])
}

// serviceEntry returns the parts of a record that has both a level and a message. For any other record they are zero.
func serviceEntry(record []byte) jsonl.Entry {
	if entry := jsonl.Detect(record); entry.Level != 0 && entry.Message != nil {
		return entry
	}
	return jsonl.Entry{}
}

// load chooses the excerpts of a record, and the words that describe them.
func (s *Summarizer) load(record []byte, find Finder) {
	o := &s.outline
	s.entry = serviceEntry(record)
	start, end := firstMatch(record, find)
	whole := excerpt{node: none, raw: bytes.TrimSuffix(jsonl.SkipBOM(record), []byte("\r"))}
	s.excerpts = s.excerpts[:0]
	isJSON := o.load(record, start, s.entry.Message)
	if !isJSON {
		s.entry = jsonl.Entry{}
	}
	switch {
	case start >= 0 && (!isJSON || o.hit == none):
		bom := len(record) - len(jsonl.SkipBOM(record))
		whole.start, whole.end = min(max(start-bom, 0), len(whole.raw)), min(max(end-bom, 0), len(whole.raw))
		s.excerpts = append(s.excerpts, whole)
	case start >= 0:
		s.excerpts = append(s.excerpts, s.aroundMatch(start, end, find))
		// A match in an ID or a key says little about its record. A text at the top, such as a message, describes all of it.
		hit := o.value(o.hit)
		inText := hit[0] == '"' && isText(hit)
		if len(o.texts) > 0 && o.texts[0] != o.hit && (!inText || o.message != none || o.nodes[o.texts[0]].depth == 1) {
			s.excerpts = append(s.excerpts, o.excerpt(o.texts[0]))
		}
	case len(o.texts) > 0:
		for _, text := range o.texts {
			s.excerpts = append(s.excerpts, o.excerpt(text))
		}
		if argument := o.argumentAfterText(); argument != none {
			s.excerpts = append(s.excerpts, o.excerpt(argument))
		}
	default:
		// A message may be one word, and the arguments of a call one path.
		if word := o.deepestWord(o.words); word != none && (o.inArray(word) || len(record) > briefLine) {
			s.excerpts = append(s.excerpts, o.excerpt(word))
		} else {
			s.excerpts = append(s.excerpts, whole)
		}
	}
	s.near[0] = s.appendWordsNear(s.near[0][:0], s.excerpts[0].node)
	if s.apart() {
		s.near[1] = s.appendWordsNear(s.near[1][:0], s.excerpts[1].node)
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
	o := &s.outline
	if s.fitsWhole(width) {
		dst, _ = s.appendExcerpt(dst, &s.excerpts[0], width)
		return dst
	}
	size := s.sizeMark()
	room := width - utf8.RuneCountInString(size) - 1 // Each of its characters takes one column.
	dst, used := s.appendValues(dst, s.wordsOfLine(), room*2/5)
	room -= used

	// The short values describe the first text. A second one must belong to the same object, be the message of the whole
	// record, or be a later turn, whose label then names its own speaker.
	const gap, minText = "  ", 30
	second, isReply, reserved := len(s.excerpts) > 1 && !s.apart(), false, 0
	if len(s.excerpts) > 1 {
		id := s.excerpts[1].node
		isReply = s.apart() && o.inLaterElement(id, o.nodes[s.excerpts[0].node])
		second = second || isReply || id == o.message
		if id == o.message && room >= 3*minText {
			reserved = room/3 + len(gap)
		}
	}
	dst, used = s.appendLabeled(dst, 0, false, room-reserved)
	room -= used + len(gap)
	if second && room >= minText {
		dst, _ = s.appendLabeled(append(dst, gap...), 1, isReply, room)
	}
	return s.palette.paint(append(dst, ' '), metaText, size)
}

// appendRows appends the summary as a heading of at most room columns, and one or two rows of at most width columns. The
// heading ends with place, which may be "", if there is room for it.
func (s *Summarizer) appendRows(dst []byte, place string, room, width int) []byte {
	words, apart := s.near[0], s.apart()
	if apart {
		// A value near only one of the texts, such as its speaker, would seem to describe the other too.
		words = s.wordsOf(0, true)
	}
	end, full := s.headingEnds(place, room)
	dst, used := s.appendValues(dst, words, room-cells.Width(end))
	if used+cells.Width(full) <= room {
		end = full
	}
	dst = s.palette.paint(dst, metaText, end)

	width -= len(rowIndent)
	if len(s.excerpts) == 1 && s.excerpts[0].start == s.excerpts[0].end {
		return s.appendWrapped(append(dst, "\n"+rowIndent...), width)
	}
	for i := range s.excerpts {
		dst, _ = s.appendLabeled(append(dst, "\n"+rowIndent...), i, apart, width)
	}
	return dst
}

// headingEnds returns two ends for a heading of room columns: the one for which the values must leave room, and the one
// with both the size and place. The size of a short record says less than a value such as its error, so it gives way.
func (s *Summarizer) headingEnds(place string, room int) (least, full string) {
	size := s.sizeMark()
	if place == "" || cells.Width(place) > room {
		return size, size
	}
	full = size + " " + place
	if len(s.outline.text) <= longRecord || cells.Width(full) > room {
		return place, full
	}
	return full, full
}

// fitsWhole reports whether the only excerpt is the stored line, and has at most width columns. Nothing is then left out.
func (s *Summarizer) fitsWhole(width int) bool {
	e := &s.excerpts[0]
	if e.node != none {
		return false
	}
	var more bool
	s.flat, more = appendFlat(s.flat[:0], e.raw, false, width)
	return !more && cells.Width(s.flat) <= width
}

// apart reports whether there are two excerpts from different objects or arrays.
func (s *Summarizer) apart() bool {
	e := s.excerpts
	return len(e) > 1 && s.outline.parent(e[0].node) != s.outline.parent(e[1].node)
}

func (s *Summarizer) sizeMark() string {
	return "[" + ellipsis + " " + human.Bytes(int64(len(s.outline.text))) + "]"
}

// appendValues appends the record's level, if it has a message too, and the first of words, each as "key=value ". It
// returns the columns that they take, which are at most room.
func (s *Summarizer) appendValues(dst []byte, words []int, room int) (_ []byte, used int) {
	if level := &levelStyles[s.entry.Level]; s.entry.Level != 0 && len(level.label) < room {
		dst, used = append(s.palette.paint(dst, level.class, level.label), ' '), len(level.label)+1
	}
	s.chosen = s.chosen[:0]
	for _, id := range words {
		key, value := s.pair(id)
		if n := cells.Width(key) + cells.Width(value) + len("= "); used+n <= room {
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

// pair returns the key and the value of a short value, as they are shown. Both are read-only, and valid until the next call.
func (s *Summarizer) pair(id int) (key, value []byte) {
	const maxValue = 32 // columns; only a path is longer, and its end says the most
	key, value = s.outline.nodes[id].key, s.outline.excerpt(id).raw
	if showsAsStored(key, maxKey) && showsAsStored(value, maxValue) {
		return key, value
	}
	s.flat = appendKey(s.flat[:0], key)
	n := len(s.flat)
	s.flat, _ = appendFlat(s.flat, value, true, 2*maxWord)
	s.flat = keepEnd(append(s.flat[:n], bytes.Trim(s.flat[n:], lineBreak)...), n, maxValue)
	return s.flat[:n], s.flat[n:]
}

// showsAsStored reports whether raw fits in width columns and has nothing to decode, escape or trim.
func showsAsStored(raw []byte, width int) bool {
	return len(raw) <= width && wordPrefix(raw) == len(raw)
}

// appendLabeled appends the label and the text of excerpt i in at most width columns, and returns the columns that they take.
func (s *Summarizer) appendLabeled(dst []byte, i int, apart bool, width int) (_ []byte, used int) {
	dst, used = s.appendLabel(dst, i, apart, width/2)
	dst, n := s.appendExcerpt(dst, &s.excerpts[i], width-used)
	return dst, used + n
}

// appendLabel appends "key: " for excerpt i in at most width columns, and returns the columns that it takes. If the two
// excerpts are apart, the label is the whole path and the words that describe only this one, as in "turns[2].say (robot): ".
func (s *Summarizer) appendLabel(dst []byte, i int, apart bool, width int) (_ []byte, used int) {
	o, e := &s.outline, &s.excerpts[i]
	if !e.labeled {
		return dst, 0
	}
	s.label = s.appendPath(s.label[:0], e.node, apart)
	if apart {
		const maxWords = 2
		other := o.nodes[s.excerpts[1-i].node].start
		words := slices.DeleteFunc(s.wordsOf(i, false), func(id int) bool {
			// A word in an object around both texts would seem to tell them apart. It does so only if it is beside this one.
			p := o.parent(id)
			aroundBoth := p != o.parent(e.node) && o.nodes[p].start <= other && other < o.nodes[p].end
			return aroundBoth || o.value(id)[0] != '"' || len(o.value(id)) > maxShortWord && !isName(o.value(id))
		})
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
	return append(s.palette.paint(dst, keyText, string(s.label)), ": "...), cells.Width(s.label) + len(": ")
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
	begin := len(dst)
	dst, more := appendFlat(dst, key, true, maxKey)
	return keepStart(dst, begin, maxKey, more)
}
