package recordfmt

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/filter"
)

// Tokens describes the syntax of a template.
const Tokens = `%o offset, %p partition, %i id (orders-0@42), %t time, %b position, %S size, %v stored bytes, %{field}, %%; \n \t \r \\ \0 \e \xHH`

// maxTemplateBytes limits the length of a template.
const maxTemplateBytes = 64 << 10

// newTemplate parses o.Format.
func newTemplate(o *Options) (*template, error) {
	t := &template{opts: o}
	pos := 0
	fail := func(format string, args ...any) (*template, error) {
		return nil, &SpotError{Expr: o.Format, Position: min(pos, len(o.Format)), Reason: fmt.Sprintf(format, args...), What: "template"}
	}
	if len(o.Format) > maxTemplateBytes {
		return fail("longer than %d KiB", maxTemplateBytes>>10)
	}
	var literal strings.Builder // the text since the last token
	fields := 0
	for pos < len(o.Format) {
		first, rest := o.Format[pos], o.Format[pos+1:]
		r, _ := utf8.DecodeRuneInString(rest)
		var p part
		size := 2 // bytes of p in the template
		switch first {
		case '%':
			switch r {
			case '%':
				p.text = "%"
			case 'o', 'p', 'i', 't', 'b', 'S', 'v':
				p.token = rest[0]
			case '{':
				n := unquoted(rest[1:], '}')
				if n < 0 {
					return fail("unmatched %%{")
				}
				if err := CheckFieldLimits(fields, rest[1:1+n]); err != nil {
					return fail("%v", err)
				}
				fields++
				field, err := t.fields.AddPrinted(rest[1 : 1+n])
				if e, ok := err.(*filter.Error); ok {
					pos += len("%{") + e.Position
					return fail("%s", e.Reason)
				}
				p, size, t.looks = part{token: '{', field: field}, len("%{}")+n, true
			case 's':
				return fail("unknown token %%s; use %%v for the record or %%S for its size")
			case 'T':
				return fail("unknown token %%T; use %%t for the time")
			default:
				if rest == "" {
					return fail("incomplete token; use %%%% for a percent sign")
				}
				return fail("unknown token %%%c", r)
			}
		case '\\':
			p.text = escapes[r]
			switch {
			case rest == "":
				return fail(`incomplete escape; use \\ for a backslash`)
			case r == 'x':
				b, err := strconv.ParseUint(rest[1:min(3, len(rest))], 16, 8)
				if err != nil || len(rest) < 3 {
					return fail(`expected two hexadecimal digits after \x`)
				}
				p.text, size = string([]byte{byte(b)}), len(`\xHH`)
			case p.text == "":
				return fail(`unknown escape \%c; use one of \n \t \r \\ \0 \e \xHH`, r)
			}
		default:
			if size = strings.IndexAny(o.Format[pos:], `%\`); size < 0 {
				size = len(o.Format) - pos
			}
			p.text = o.Format[pos : pos+size]
		}
		pos += size
		if p.token != 0 {
			literal.Reset()
		} else {
			if literal.Len() > 0 { // The last part is text too, so p replaces it with the longer text.
				t.parts = t.parts[:len(t.parts)-1]
			}
			literal.WriteString(p.text)
			p.text = literal.String()
		}
		t.parts = append(t.parts, p)
	}
	return t, nil
}

// escapes maps the character after a backslash to its text.
var escapes = map[rune]string{'n': "\n", 't': "\t", 'r': "\r", '\\': `\`, '0': "\x00", 'e': "\x1b"}
