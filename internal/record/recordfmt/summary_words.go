package recordfmt

import (
	"bytes"
	"cmp"
	"slices"
	"unicode"

	"example.com/jlq/internal/record/jsonl"
)

// appendWordsNear appends the words in the objects around the node text, the best first. It omits those that the summary
// already shows. dst must be empty.
func (s *Summarizer) appendWordsNear(dst []int, text int) []int {
	o := &s.outline
	if len(o.nodes) == 0 {
		return dst
	}
	path := append(make([]int, 0, maxDepth+1), text) // from the record's own member down to the text
	for path[0] > 0 && o.parent(path[0]) != 0 {
		path = slices.Insert(path, 0, o.parent(path[0]))
	}
	var leaders []int // the outermost first
	for _, member := range path {
		object := o.parent(member)
		// A nearer member hides a word with the same key, even if it is no word itself. The text of a reply must not stand
		// under the author of the post.
		dst = s.dropHidden(dst, object)
		begin := len(dst)
		for _, id := range o.words {
			if o.nodes[id].parent == object && !s.shows(id) && o.suitsHeading(id, s.excerpts[0].node) {
				dst = append(dst, id)
			}
		}
		if object == 0 {
			continue
		}
		leader := o.leader(dst[begin:], member)
		if leader == none {
			continue
		}
		leaders = append(leaders, leader)
		if object == path[0] && o.message == none && leader < member { // as in "message":{"role":"user","content":…}
			dst = o.dropEnvelope(dst, object, text)
		}
	}

	// Each object has one word before any has a second, or the arguments of a call would crowd out its name. The innermost
	// element of an array is the first, because it is the call or the turn itself.
	slices.Reverse(leaders)
	if i := slices.IndexFunc(leaders, func(id int) bool { return o.nodes[o.parent(id)].index != none }); i > 0 {
		leader := leaders[i]
		leaders = slices.Insert(slices.Delete(leaders, i, i+1), 0, leader)
	}
	place := func(id int) int {
		if i := slices.Index(leaders, id); i >= 0 {
			return i
		}
		return len(leaders)
	}
	slices.SortFunc(dst, func(a, b int) int { return cmp.Or(cmp.Compare(place(a), place(b)), o.compareWords(a, b)) })
	return dst
}

// leader returns the string among words that most likely names member, or none. The words must be in the object that has
// member. Writers put a name or a speaker right before its content, so the nearest string before member wins, and then
// the nearest after it. Strings with digits come last, because they are mostly IDs and versions.
func (o *outline) leader(words []int, member int) int {
	if member <= 0 {
		return none
	}
	m := &o.nodes[member]
	best, bestRank, bestDistance := none, 0, 0
	for _, id := range words {
		n, raw := &o.nodes[id], o.value(id)
		if raw[0] != '"' {
			continue
		}
		rank, distance := 0, max(m.from-n.end, n.from-m.end)
		if slices.ContainsFunc(raw, isDigit) {
			rank += 2
		}
		if n.start > m.start {
			rank++
		}
		if best == none || rank < bestRank || rank == bestRank && distance < bestDistance {
			best, bestRank, bestDistance = id, rank, distance
		}
	}
	return best
}

// dropEnvelope removes the strings of the record's root from words. The root wraps the object inner, which describes the
// node text itself, so those strings are mostly the same in every record. The one right before inner stays if text is a
// member of inner and the string adds something, because it may be the name of a call whose arguments inner holds.
func (o *outline) dropEnvelope(words []int, inner, text int) []int {
	in := &o.nodes[inner]
	namesInner := func(id int) bool {
		repeated := func(other int) bool { return other != id && bytes.Equal(o.value(other), o.value(id)) }
		return o.parent(text) == inner && o.next(o.nodes[id].end) == in.from &&
			!bytes.Equal(o.excerpt(id).raw, in.key) && !slices.ContainsFunc(o.words, repeated)
	}
	return slices.DeleteFunc(words, func(id int) bool { return o.parent(id) == 0 && o.value(id)[0] == '"' && !namesInner(id) })
}

// dropHidden removes each of words whose key is also that of a member of object.
func (s *Summarizer) dropHidden(words []int, object int) []int {
	o := &s.outline
	if len(words) == 0 || o.value(object)[0] != '{' {
		return words
	}
	hidden := make(map[string]bool)
	for _, id := range words {
		hidden[string(o.nodes[id].key)] = false
	}
	jsonl.Members(o.value(object), func(key, value []byte) {
		if was, ok := hidden[string(key)]; ok && !was && !s.namesExcerpt(value) {
			hidden[string(key)] = true
		}
	})
	return slices.DeleteFunc(words, func(id int) bool { return hidden[string(o.nodes[id].key)] })
}

// wordsOfLine returns the words for a summary of one line, the best first. A long text leaves no room there for a call
// that follows it, so the call's name comes first. That is only so if the two have the same speaker, which is when no word
// describes the text alone. The next call overwrites the result.
func (s *Summarizer) wordsOfLine() []int {
	o := &s.outline
	if !s.apart() || len(s.wordsOf(0, false)) > 0 {
		return s.near[0]
	}
	text, argument := o.nodes[s.excerpts[0].node], s.excerpts[1].node
	isCall := o.inLaterElement(argument, text) && o.nodes[argument].depth > text.depth
	own := s.wordsOf(1, false)
	if !isCall || len(own) == 0 {
		return s.near[0]
	}
	s.words = append(own[:1], s.near[0]...)
	return s.words
}

// wordsOf returns the words near excerpt i that describe the other excerpt too, or else those that do not. The two
// excerpts must be apart. The next call overwrites the result.
func (s *Summarizer) wordsOf(i int, shared bool) []int {
	s.words = s.words[:0]
	for _, id := range s.near[i] {
		if slices.Contains(s.near[1-i], id) == shared {
			s.words = append(s.words, id)
		}
	}
	return s.words
}

// shows reports whether a word is an excerpt or the level, or only repeats the key of an excerpt.
func (s *Summarizer) shows(word int) bool {
	raw := s.outline.value(word)
	return first(raw) == first(s.entry.RawLevel) || s.namesExcerpt(raw) || slices.ContainsFunc(s.excerpts, func(e excerpt) bool { return e.node == word })
}

// namesExcerpt reports whether a stored value is the key of an excerpt, as in "type":"text".
func (s *Summarizer) namesExcerpt(raw []byte) bool {
	return len(raw) > len(`""`) && raw[0] == '"' && slices.ContainsFunc(s.excerpts, func(e excerpt) bool {
		return e.node != none && bytes.Equal(s.outline.nodes[e.node].key, raw[1:len(raw)-1])
	})
}

// suitsHeading reports whether a word is short, is a name, or is a path beside the node main, such as the file that a
// text is for.
func (o *outline) suitsHeading(word, main int) bool {
	raw := o.value(word)
	return len(raw) <= maxShortWord || o.parent(word) != 0 && isName(raw) || isPath(raw) && o.parent(word) == o.parent(main)
}

// isName reports whether a JSON string looks like the name of a function, such as "get_current_weather_forecast".
func isName(raw []byte) bool {
	const maxName = 64 + len(`""`)
	foreign := func(r rune) bool { return !unicode.IsLetter(r) && r != '_' && r != '-' }
	return len(raw) <= maxName && !bytes.ContainsFunc(raw[1:len(raw)-1], foreign)
}

// compareWords orders the words around one text, the most telling first. Numbers come last. Otherwise a word that is
// nearer to the text wins, then true, which often marks an error, and then a word that is short enough for a category.
func (o *outline) compareWords(a, b int) int {
	rank := func(id int) (rank int) {
		const maxCategory = 18
		const perLevel = 3
		raw := o.value(id)
		switch {
		case isNumber(raw[0]):
			rank = perLevel * (maxDepth + 1)
		case len(raw) > maxCategory:
			rank = 2
		case raw[0] == '"':
			rank = 1
		}
		return rank - perLevel*o.nodes[id].depth
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
}
