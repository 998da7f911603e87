package jsonl

import (
	"fmt"
	"slices"
)

// Compact appends src, one JSON value that may span lines, to dst without the white
// space between its tokens. Tokens are copied unchanged and in order. The output passes
// [CheckStrict] apart from its size. On error, dst is unchanged. It must not overlap src.
func Compact(dst, src []byte) ([]byte, error) {
	if err := CheckText(src); err != nil {
		return dst, err
	}
	return AppendCompact(slices.Grow(dst, len(src)), src), nil
}

// AppendCompact is [Compact] for src that is known to be valid.
func AppendCompact(dst, src []byte) []byte {
	for i := 0; i < len(src); i = SkipSpace(src, i) {
		begin := i
		for i < len(src) && !IsSpace(src[i]) {
			if src[i] == '"' {
				i = SkipString(src, i)
			} else {
				i++
			}
		}
		dst = append(dst, src[begin:i]...)
	}
	return dst
}

// maxIndented limits the size of a record's indented form, in bytes. A record that is
// larger than an eighth of this may grow to eight times its size.
const maxIndented = 8 * DefaultMaxBytes

// Indent is like [Compact], but puts each member and element on its own line, with one
// indent per level. The last line has no newline. It returns [ErrTooLarge] if a deeply
// nested src would grow too much.
func Indent(dst, src []byte, indent string) ([]byte, error) {
	if err := CheckText(src); err != nil {
		return dst, err
	}
	return AppendIndented(dst, src, indent)
}

// AppendIndented is [Indent] for src that is known to be valid.
func AppendIndented(dst, src []byte, indent string) ([]byte, error) {
	return appendIndented(dst, src, indent, max(maxIndented, 8*len(src)))
}

// appendIndented is AppendIndented, but fails once it has appended more than limit bytes.
func appendIndented(dst, src []byte, indent string, limit int) ([]byte, error) {
	p := printer{dst: dst, indent: indent}
	for i := SkipSpace(src, 0); i < len(src); i = SkipSpace(src, i) {
		end := SkipToken(src, i)
		if next := SkipSpace(src, end); isEmpty(src, i, next) {
			p.dst = append(p.dst, src[i], src[next])
			end = next + 1
		} else {
			p.token(src[i:end])
		}
		if len(p.dst)-len(dst) > limit {
			return dst, fmt.Errorf("%w: more than %d bytes when indented", ErrTooLarge, limit)
		}
		i = end
	}
	return p.dst, nil
}

// isEmpty reports whether the tokens at i and next are an empty container.
func isEmpty(src []byte, i, next int) bool {
	return next < len(src) && (src[i] == '{' && src[next] == '}' || src[i] == '[' && src[next] == ']')
}

// printer lays out tokens.
type printer struct {
	dst    []byte
	indent string
	depth  int
}

func (p *printer) token(tok []byte) {
	switch tok[0] {
	case '{', '[':
		p.depth++
		p.dst = append(p.dst, tok[0])
		p.newline()
	case '}', ']':
		p.depth--
		p.newline()
		p.dst = append(p.dst, tok[0])
	case ',':
		p.dst = append(p.dst, ',')
		p.newline()
	case ':':
		p.dst = append(p.dst, ": "...)
	default:
		p.dst = append(p.dst, tok...)
	}
}

func (p *printer) newline() {
	p.dst = append(p.dst, '\n')
	for range p.depth {
		p.dst = append(p.dst, p.indent...)
	}
}

// CheckText is [CheckStrict] without its limits on size and newlines.
func CheckText(src []byte) error {
	var unused [1]memberBounds
	if vectorScan(src, unused[:]).valid(src) {
		return nil
	}
	if pos, reason := scan(src, true); reason != "" {
		return syntaxError(src, pos, reason)
	}
	return nil
}

// AppendQuoted appends text, which is UTF-8, as a JSON string.
func AppendQuoted(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < 0x20:
			const hex = "0123456789abcdef"
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
