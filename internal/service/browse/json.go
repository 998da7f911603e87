package browse

import (
	"cmp"
	"iter"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// This file takes valid JSON values apart. They have no space around them.

// item is a member of an object or an element of an array.
type item struct {
	key   []byte // the member's key, with its quotes; nil in an array
	value []byte
	end   int // where the next item starts, in the text between the brackets
}

func isContainer(value []byte) bool { return value[0] == '{' || value[0] == '[' }

// inside returns a container or a string without its brackets or quotes.
func inside(value []byte) []byte { return value[1 : len(value)-1] }

func unquote(value []byte) string { return string(jsonl.AppendUnescaped(nil, inside(value))) }

// items yields the members or elements of a list, which is any run of them without brackets.
func items(list []byte) iter.Seq[item] {
	return func(yield func(item) bool) {
		var key []byte
		for i := jsonl.SkipSpace(list, 0); i < len(list); {
			end := jsonl.SkipValue(list, i)
			value, next := list[i:end], jsonl.SkipSpace(list, end)
			i = jsonl.SkipSpace(list, min(next+1, len(list)))
			if next < len(list) && list[next] == ':' {
				key = value
			} else if !yield(item{key, value, i}) {
				return
			}
		}
	}
}

// nextRune decodes the character or the escape that starts text.
func nextRune(text []byte) (r rune, size int) {
	if text[0] == '\\' {
		return jsonl.DecodeEscape(text)
	}
	return utf8.DecodeRune(text)
}

// stringPrefix returns the length of about the first n bytes inside a string, without splitting an
// escape or a character.
func stringPrefix(text []byte, n int) (end int) {
	for end < min(n, len(text)) {
		_, size := nextRune(text[end:])
		end += size
	}
	return end
}

// abridge appends value to dst. If value exceeds room bytes, ellipses replace parts of it, so that the
// result is valid JSON of about that size. One large member does not displace those after it.
func abridge(dst, value []byte, room int) []byte {
	const minRoom = 32
	switch {
	case len(value) <= max(room, minRoom):
		return append(dst, value...)
	case value[0] == '"':
		return append(append(dst, value[:1+stringPrefix(inside(value), room)]...), `…"`...)
	case !isContainer(value) || room < minRoom:
		return append(dst, `"…"`...)
	}
	start := len(dst)
	dst = append(dst, value[0])
	for it := range items(inside(value)) {
		if len(dst) > start+1 {
			dst = append(dst, ',')
		}
		full := len(dst)-start > room
		if full {
			it.key, it.value = []byte(`"…"`), []byte(`"…"`)
		}
		if value[0] == '{' {
			dst = append(abridge(dst, it.key, room/8), ':')
		}
		dst = abridge(dst, it.value, room/8)
		if full {
			break
		}
	}
	return append(dst, value[len(value)-1])
}

// walkFields calls visit for the members of value and of the objects in it, down to depth. visit
// returns whether to enter a value. The elements of an array have the path of that array and [].
func walkFields(path string, value []byte, depth int, visit func(path string, value []byte) bool) {
	if depth == 0 || !isContainer(value) {
		return
	}
	for it := range items(inside(value)) {
		inner := cmp.Or(path, ".") + "[]"
		if it.key != nil {
			inner = path + filter.KeyPath(unquote(it.key))
		}
		if visit(inner, it.value) {
			walkFields(inner, it.value, depth-1, visit)
		}
	}
}

// styleOf returns the style of a value, as in the pretty format.
func styleOf(value []byte) Style {
	switch value[0] {
	case '{', '[':
		return Style{}
	case '"':
		return Style{Color: Green}
	case 't', 'f', 'n':
		return Style{Color: Magenta}
	}
	return Style{Color: Cyan}
}
