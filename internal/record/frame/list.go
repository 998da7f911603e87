package frame

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// listKeys are the names under which APIs return a list of results, in lower case.
var listKeys = []string{"items", "records", "events", "logevents", "value", "hits", "entries", "logs", "results", "data"}

func isListKey(key []byte) bool {
	return slices.Contains(listKeys, strings.ToLower(string(unquote(key))))
}

// list is an array among the members of an object, which may hold the records, as in {"items":[…]}.
type list struct {
	key   []byte // the member's key, with its quotes
	at    int    // the position of the opening bracket
	depth int    // the number of objects around the array
	rank  int    // how likely the array is to hold the records; the highest rank wins, and 0 never does
	// weak means that this array is never chosen as the one that holds the records. It still makes the choice of
	// another array of the same rank ambiguous.
	weak bool
}

// These ranks say how likely an array is to hold the records.
const (
	possibleList = iota + 1 // the array holds objects, or its key is one of listKeys
	namedList               // the array holds objects, and its key is one of listKeys
)

// nextMember parses the key that follows the brace or comma at data[i]. If the member's value is an array, l describes
// it. value is the position of the value. It is -1 if there is no member, and len(data) if more input is needed.
func nextMember(data []byte, i int) (l list, value int) {
	start := jsonl.SkipSpace(data, i+1)
	if start >= len(data) {
		return l, len(data)
	} else if data[start] != '"' {
		return l, -1
	}
	end := jsonl.SkipString(data, start)
	colon := jsonl.SkipSpace(data, end)
	if colon < len(data) && data[colon] != ':' {
		return l, -1
	}
	value = jsonl.SkipSpace(data, min(colon+1, len(data)))
	if !hasPrefix(data[value:], "[") {
		return l, value
	}
	l = list{key: data[start:end], at: value}
	first := jsonl.SkipSpace(data, value+1)
	if first == len(data) {
		return list{}, len(data)
	}
	if isListKey(l.key) {
		l.rank, l.weak = possibleList, data[first] != '{' && data[first] != ']'
	}
	if data[first] == '{' {
		l.rank++
	}
	return l, value
}

// findLists returns the arrays of the highest rank in the object at data[i], which are the most likely to hold the
// records. whole reports whether data holds all of that object. depth is 1 for a top-level object, whose member objects
// are searched too, as for Elasticsearch's hits.hits.
func findLists(data []byte, i, depth int) (best []list, whole bool) {
	for first := true; first || hasPrefix(data[i:], ","); first = false {
		l, value := nextMember(data, i)
		if value < 0 || value == len(data) {
			return best, value < 0
		}
		i = jsonl.SkipSpace(data, jsonl.SkipValue(data, value))
		l.depth = depth
		if l.at > 0 && first && depth == 1 && !hasPrefix(data[i:], ",") {
			l.rank, l.weak = max(l.rank, possibleList), false // the only member may hold any values
		}
		l.weak = l.weak || depth > 1 && !isListKey(l.key)
		found := []list{l}
		if data[value] == '{' && depth == 1 {
			found, _ = findLists(data, value, 2)
		}
		for _, l := range found {
			if l.rank > 0 && (best == nil || l.rank > best[0].rank) {
				best = []list{l}
			} else if l.rank > 0 && l.rank == best[0].rank {
				best = append(best, l)
			}
		}
	}
	return best, i < len(data)
}

// isEvent reports whether the object that begins data is a logger's record, whatever arrays it has.
func isEvent(data []byte) bool {
	object := data[:jsonl.SkipValue(data, 0)]
	_, timed := jsonl.Time(object, jsonl.TimeField{})
	return timed && jsonl.Detect(object).Level != 0
}

func severalLists(a, b []byte) error {
	return fmt.Errorf("%w: the object has several arrays, such as %.40q and %.40q; extract one first, as with jq -c '.KEY[]'", ErrMalformed, unquote(a), unquote(b))
}

// listTail skips the members around the array that holds the records, and collects the keys of other
// arrays among them.
type listTail struct {
	list                    // the array of records; its depth counts the enclosing objects that are still open
	inValue *jsonl.Brackets // tracks the array or string that is being skipped; nil between members
	omitted *string         // receives the keys of the non-empty arrays that were skipped
}

// begin makes l the array of records, and skips the members of object that precede it.
func (t *listTail) begin(object []byte, l list) (err error) {
	t.list = list{key: bytes.Clone(l.key), rank: l.rank}
	for head, n := object[:l.at], 1; n > 0 && len(head) > 0 && err == nil; head = head[n:] {
		n, err = t.skip(head, true)
	}
	t.depth = l.depth
	return err
}

// skip passes over the next piece of the enclosing objects, and returns its length, or 0 if it needs more input. data is
// not empty. more says that further input may arrive.
func (t *listTail) skip(data []byte, more bool) (n int, err error) {
	if t.inValue != nil {
		for i, c := range data {
			t.inValue.Step(c)
			if t.inValue.Closed() {
				t.inValue = nil
				return i + 1, nil
			}
		}
		return len(data), nil
	}
	if n = jsonl.SkipSpace(data, 0); n > 0 {
		return n, nil
	}
	if data[0] == '}' {
		t.depth--
		return 1, nil
	}
	l, value := nextMember(data, 0)
	depth := t.depth + bytes.Count(data[:1], []byte("{"))
	switch {
	case depth > t.depth && hasPrefix(data[jsonl.SkipSpace(data, 1):], "}"):
		n = 1
	case depth == t.depth && data[0] != ',' || value < 0:
		more = false
	case l.rank >= t.rank && depth <= 2:
		return 0, severalLists(t.key, l.key)
	case value == len(data):
	case data[value] == '{':
		n = value
	case data[value] == '[' || data[value] == '"':
		n, t.inValue = value, new(jsonl.Brackets)
		if l.at > 0 && data[jsonl.SkipSpace(data, value+1)] != ']' {
			if name := fmt.Sprintf(" %.40q", unquote(l.key)); len(*t.omitted) < 200 && !strings.Contains(*t.omitted, name) {
				*t.omitted += name
			}
		}
	case jsonl.SkipValue(data, value) < len(data):
		n = jsonl.SkipValue(data, value)
	}
	if n > 0 {
		t.depth = depth
	} else if !more {
		err = fmt.Errorf("%w: the object around the JSON array is invalid or truncated", ErrMalformed)
	}
	return n, err
}
