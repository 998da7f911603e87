package filter

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// operand reads a path, a conversion, a JSON value or a time.
func (p *parser) operand() (operand, error) {
	rest := p.rest()
	if rest == "" {
		return operand{}, p.fail(p.pos, "unexpected end; expected a path or a value")
	}
	switch c := rest[0]; {
	case c == '.':
		return p.path()
	case c == '@':
		return p.time()
	case c == '"' || c == '[' || c == '{' || c == '-' || '0' <= c && c <= '9':
		return p.json()
	}
	if c := conversions[p.peekCall()]; c != asIs {
		return p.conversion(c)
	}
	if name := p.peekCall() + "()"; fieldFunctions[name] != nil {
		return p.computed(name)
	}
	switch word := p.peekWord(); word {
	case "true", "false", "null":
		return p.json()
	case "":
	default:
		return operand{}, p.fail(p.pos, "unexpected %s; use .%s for a field or \"%s\" for a string", quoted(rest), word, word)
	}
	return operand{}, p.fail(p.pos, `unexpected %s; expected a path such as .a, or a JSON value such as "text"`, quoted(rest))
}

// quoted returns the next word or character in quotes, for a message.
func quoted(rest string) string {
	if n := wordEnd(rest); n > 0 {
		return strconv.Quote(rest[:n])
	}
	r, _ := utf8.DecodeRuneInString(rest)
	return strconv.QuoteRune(r)
}

// wordEnd returns the length of the word that s begins with: letters, digits
// and underscores, no digit first.
func wordEnd(s string) int {
	for i, r := range s {
		if r != '_' && !(unicode.IsLetter(r) && r != utf8.RuneError) && !(i > 0 && unicode.IsDigit(r)) {
			return i
		}
	}
	return len(s)
}

// path reads a path, which begins with a dot.
func (p *parser) path() (operand, error) {
	var path []step
	start := p.pos
	for first := true; ; first = false {
		s, ok, err := p.step(first)
		if err != nil {
			return operand{}, err
		}
		if !ok {
			break
		}
		path = append(path, s)
		if len(path) > maxNesting {
			return operand{}, p.fail(p.pos, "the path has more than %d components", maxNesting)
		}
		if p.pos < len(p.src) && p.src[p.pos] == '?' {
			p.pos++ // accepted as in jq; a missing field is never an error
		}
	}
	fixed := slices.IndexFunc(path, func(s step) bool { return s.any })
	if fixed < 0 {
		fixed = len(path)
	}
	return operand{isPath: true, path: path, slot: intern(&p.paths, path[:fixed]), rest: path[fixed:], start: start, end: p.pos}, nil
}

// step reads one step of a path. ok is false at the end of the path. If first is set, a
// dot by itself is allowed, and stands for the whole record.
func (p *parser) step(first bool) (s step, ok bool, err error) {
	rest := p.src[p.pos:]
	switch {
	case strings.HasPrefix(rest, "["):
		return p.bracket()
	case !strings.HasPrefix(rest, "."):
		return s, false, nil
	}
	p.pos++
	rest = rest[1:]
	switch n := wordEnd(rest); {
	case n > 0:
		p.pos += n
		// jq would read .user-id as a subtraction.
		if len(rest) > n+1 && strings.IndexByte("-@$/+*", rest[n]) >= 0 {
			return s, false, p.fail(p.pos, `a key that contains %c must be quoted: ."%s..."`, rest[n], rest[:n+1])
		}
		return step{key: rest[:n]}, true, nil
	case strings.HasPrefix(rest, `"`):
		key, err := p.text()
		return step{key: key}, err == nil, err
	case strings.HasPrefix(rest, "["):
		return p.bracket()
	case first && (rest == "" || rest[0] != '.' && !('0' <= rest[0] && rest[0] <= '9') && strings.IndexByte("@$#%&*-+/", rest[0]) < 0):
		return s, false, nil
	case rest != "" && '0' <= rest[0] && rest[0] <= '9' && first:
		key, others := rest[:wordEnd("_"+rest)-1], ""
		if strings.Trim(key, "0123456789") == "" {
			others = "; use 0." + key + " for a number or .[" + key + "] for an array element"
		}
		return s, false, p.fail(p.pos-1, `a key that begins with a digit must be quoted, as in '."%s"'%s`, key, others)
	}
	return s, false, p.fail(p.pos, `expected a key; quote a key that has characters other than letters, digits and _: ."odd key"`)
}

// bracket reads [], [0] or ["key"].
func (p *parser) bracket() (step, bool, error) {
	p.pos++
	if strings.HasPrefix(p.rest(), `"`) {
		key, err := p.text()
		if err == nil && !p.take("]") {
			err = p.fail(p.pos, "expected ] after the key")
		}
		return step{key: key}, err == nil, err
	}
	rest := p.rest()
	n := strings.IndexByte(rest, ']')
	digits := strings.TrimSpace(rest[:max(n, 0)])
	index, err := strconv.ParseInt(digits, 10, 32)
	if n == 0 {
		p.pos++
		return step{element: true, any: true}, true, nil
	}
	if n < 0 || err != nil || digits[0] == '+' {
		return step{}, false, p.fail(p.pos, `expected an index or a "key", followed by ]`)
	}
	p.pos += n + 1
	return step{element: true, index: int(index)}, true, nil
}

// json reads a literal.
func (p *parser) json() (operand, error) {
	p.space()
	if p.bytes == nil {
		p.bytes = []byte(p.src)
	}
	raw := p.bytes[p.pos:]
	end := jsonl.SkipValue(raw, 0)
	if strings.IndexByte("\"[{", raw[0]) < 0 {
		end = scalarEnd(raw)
	}
	raw = raw[:end:end]
	compact, err := jsonl.Compact(nil, raw)
	if err != nil {
		at, reason := p.pos, err.Error()
		if e, ok := errors.AsType[*jsonl.SyntaxError](err); ok {
			at, reason = p.pos+e.Position, e.Reason
		}
		return operand{}, p.fail(min(at, len(p.src)), "%s", reason)
	}
	p.pos += end
	o := operand{raw: compact, kind: kindOf(compact), start: p.pos - end, end: p.pos}
	switch o.kind {
	case kindString:
		o.text = string(jsonl.AppendUnescaped(nil, inside(compact)))
	case kindNumber:
		o.number, o.small = parseNumber(compact)
	}
	return o, nil
}

// scalarEnd is the length of the number or word that raw begins with.
func scalarEnd(raw []byte) int {
	for i, c := range raw {
		if !('0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || strings.IndexByte("+-._", c) >= 0) {
			return i
		}
	}
	return len(raw)
}

// text reads a string literal.
func (p *parser) text() (string, error) {
	if !strings.HasPrefix(p.rest(), `"`) {
		return "", p.fail(p.pos, `expected a string in double quotes`)
	}
	o, err := p.json()
	return o.text, err
}

// time reads @TIME or @"TIME".
func (p *parser) time() (operand, error) {
	start := p.pos
	p.pos++
	var text string
	if strings.HasPrefix(p.src[p.pos:], `"`) {
		var err error
		if text, err = p.text(); err != nil {
			return operand{}, err
		}
	} else {
		n := strings.IndexAny(p.src[p.pos:], " \t\r\n()[]{},&|!=<>\"")
		if n < 0 {
			n = len(p.src) - p.pos
		}
		text = p.src[p.pos : p.pos+n]
		p.pos += n
	}
	t, err := jsonl.ParseMoment(text, p.now)
	if err != nil {
		return operand{}, p.fail(start, "%v", err)
	}
	if p.zone == nil {
		p.zone = jsonl.NewDefaultZone(p.recordZone)
	}
	o := operand{isTime: true, time: t, zone: p.zone, moment: text, start: start, end: p.pos}
	if wall := t.In(p.now.Location()); text == wall.Format("20060102") || text == wall.Format("200601021504") {
		o.raw = []byte(text)
	}
	return o, nil
}
