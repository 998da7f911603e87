package jq

import (
	"bytes"
	"encoding/json"
)

// The JSON text of a computed number can lose information. The float 3 is printed like the integer 3, but unlike the
// integer it is rounded in a large product. And gojq negates a 0 from a record to -0, but not a computed integer 0. The
// evaluator therefore remembers the latest computed numbers by the address of their text, which also saves parsing them
// again.

// computed is a number that the program has produced, together with its JSON text.
type computed struct {
	number
	text []byte
}

// misleading reports whether gojq would get another value by parsing c.text, as it does for zero and for a whole float.
func (c *computed) misleading() bool { return c.value == 0 || c.float && c.whole() }

const ringSize = 16

// computedRing holds the latest numbers that a program has computed for one record. They are kept because their text
// can lose information, such as that 3 is a float.
type computedRing struct {
	entries [ringSize]computed
	added   uint // counts all numbers, including those that were overwritten
	lost    bool // an overwritten entry held a number that its text does not describe exactly
}

func (r *computedRing) used() []computed { return r.entries[:min(r.added, ringSize)] }

func (r *computedRing) find(v []byte) (_ number, ok bool) {
	for i := len(r.used()) - 1; i >= 0; i-- {
		if c := &r.entries[i]; &c.text[0] == &v[0] {
			return c.number, true
		}
	}
	return number{}, false
}

// remember records that text stands for n.
func (e *evaluator) remember(text []byte, n number) {
	r := &e.computed
	c := &r.entries[r.added%ringSize]
	r.lost = r.lost || r.added >= ringSize && c.misleading()
	c.number, c.text = n, text
	r.added++
}

// recall returns the computed number whose text is v, if it is remembered. If it is not, v may still be a copy of a
// computed number whose text loses information. The evaluator then becomes unsure, so that gojq takes over.
func (e *evaluator) recall(v []byte) (n number, ok bool) {
	if e.computed.added == 0 || within(view(v), view(e.record)) {
		return n, false
	}
	if n, ok = e.computed.find(v); ok || bytes.IndexByte(v, '.') >= 0 {
		return n, ok
	}
	for _, c := range e.computed.used() {
		e.unsure = e.unsure || e.computed.lost || c.misleading() && bytes.Equal(c.text, v)
	}
	return n, false
}

// decodeNumber returns gojq's value for the number v, whose characters are also in text.
func (e *evaluator) decodeNumber(v []byte, text string) any {
	switch n, ok := e.recall(v); {
	case ok && n.float:
		return n.value
	case ok && n.value == 0:
		return 0
	}
	return json.Number(text)
}
