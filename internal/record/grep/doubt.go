package grep

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

// Dialect is the way in which the user has written a pattern.
type Dialect uint8

// The dialects.
const (
	Plain    Dialect = iota // as a command-line argument
	Extended                // as an argument of grep -E, so it is not a basic regular expression
	Quoted                  // as a JSON string, such as that of a filter
)

// Doubt is a sign that a pattern was meant differently. Its message gives the correction. A [Watch] decides from the
// records whether it deserves a warning.
type Doubt struct {
	Meant string // the corrected pattern, if only the records can show whether it was meant; otherwise ""
	Text  []byte // a text that every match of Meant contains; may be empty

	slip    slip
	dialect Dialect
	pattern string // empty if the doubt is about a list of patterns
	detail  string // the escape or letter that the message names

	clearable bool // one record that matches the pattern shows that it is right
}

// slip is a kind of mistake in a pattern.
type slip uint8

const (
	gnuOperator  slip = iota + 1 // an escape such as \| is an operator only in GNU grep
	pastedText                   // literal text has characters that are operators
	backspace                    // \b has been read as a string's escape
	wideBoundary                 // \b stands beside a letter that is not ASCII
	angleBracket                 // \< or \> has matched a bracket, which does not show that no word edge was meant
)

// Suspect looks for a sign that a regular expression was meant differently, judging by its text alone. It returns nil
// if there is none. The pattern need not be valid.
func Suspect(pattern string, dialect Dialect) *Doubt {
	d := &Doubt{dialect: dialect, pattern: pattern}
	if strings.Contains(pattern, "\b") && dialect == Quoted {
		d.slip = backspace
	} else if letter := wideLetterAtBoundary(pattern); letter != 0 {
		d.slip, d.detail = wideBoundary, string(letter)
	} else if meant, escape := fromGNU(pattern, dialect == Extended); meant != "" {
		d.slip, d.Meant, d.detail = gnuOperator, meant, escape
		d.clearable = true
	} else if meant, text := fromPasted(pattern); meant != "" {
		d.slip, d.Meant, d.Text = pastedText, meant, []byte(text)
		d.clearable = !bracketed().MatchString(strings.TrimPrefix(pattern, "(?i)"))
	} else {
		return nil
	}
	return d
}

// Certain reports whether the pattern is mistaken whatever the records hold.
func (d *Doubt) Certain() bool { return d.slip == backspace || d.slip == wideBoundary }

// Clearable reports whether one record that matches the pattern shows that it is right.
func (d *Doubt) Clearable() bool { return d.clearable }

// Literal reports whether Options.Fixed corrects the pattern.
func (d *Doubt) Literal() bool {
	return d.slip == pastedText && d.dialect != Quoted && d.Meant == regexp.QuoteMeta(d.pattern)
}

// Code returns the code of the warning.
func (d *Doubt) Code() notice.Code {
	if d.slip == angleBracket {
		return notice.PatternEscape
	}
	return notice.PatternDoubtful
}

// Error describes the mistake and its correction.
func (d *Doubt) Error() string {
	pattern := d.spell(d.pattern)
	switch {
	case d.slip == backspace:
		return fmt.Sprintf(`\b in a string is a backspace, not a word boundary; try %s`, d.spell(strings.ReplaceAll(d.pattern, "\b", `\b`)))
	case d.slip == wideBoundary:
		return fmt.Sprintf(`\b in %s finds no word boundary beside a letter such as %s, because it knows only ASCII letters; write %s before a word and %s after it`,
			pattern, d.detail, d.spell(wordStart), d.spell(wordEnd))
	case d.slip == gnuOperator, d.slip == angleBracket:
		return fmt.Sprintf("patterns are RE2, in which %s matches a literal %s; if you mean that, write [%[2]s], and otherwise try %s", d.detail, d.detail[1:], d.spell(d.Meant))
	case d.slip == pastedText && d.pattern == "":
		return "a pattern does not match some records that contain its text, because characters such as ?, + and ( are operators"
	}
	return fmt.Sprintf("%s does not match some records that contain its text, because characters such as ?, + and ( are operators; try %s", pattern, d.spell(d.Meant))
}

// spell returns a pattern as the user must type it.
func (d *Doubt) spell(pattern string) string {
	if d.dialect == Quoted {
		return string(jsonl.AppendQuoted(nil, pattern))
	}
	return human.ShellQuote(pattern)
}

// deliberate matches the forms that only the author of a regular expression writes: an escape, an alternative, a flag,
// a repeated dot, class or group, and a class that is negated or has a range.
var deliberate = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[\\|]|\(\?|\.[*+]|[\])][*+?{]|\[\^|\[[^\]]*(a-[fz]|A-[FZ]|\d-\d)`)
})

// bracketed matches text such as file(s) or [main]. Read as a regular expression, such text may match some records by
// accident, so a match does not show that it was meant as one.
var bracketed = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\(|\[[^\]]{3,}\]`) })

// fromPasted handles a pattern that looks like pasted text with characters that happen to be operators. meant is the
// pattern that matches this text literally, and every match of meant contains text. A leading (?i) and anchors at the
// ends keep their meaning. Both results are "" if the pattern has no operators, or uses them deliberately.
func fromPasted(pattern string) (meant, text string) {
	rest, folded := strings.CutPrefix(pattern, "(?i)")
	rest = strings.TrimPrefix(rest, "^")
	text = strings.TrimSuffix(rest, "$")
	operator := strings.IndexAny(text, "?+*([^$")
	if operator < 0 || deliberate().MatchString(text) {
		return "", ""
	}
	meant = pattern[:len(pattern)-len(rest)] + regexp.QuoteMeta(text) + rest[len(text):]
	if folded {
		return meant, text[operator : operator+1]
	}
	return meant, text
}
