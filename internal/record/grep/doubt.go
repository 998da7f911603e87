package grep

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// Doubt says that a pattern may be pasted text, some of whose characters happen to be operators. Its message gives the
// correction. A [Watch] decides from the records whether it deserves a warning.
type Doubt struct {
	Meant  string // the pattern that matches the text literally
	Text   []byte // a text that every match of Meant contains
	Quoted bool   // the user writes the pattern as a JSON string, as in a filter, and not as an argument

	pattern string // empty if the doubt is about a list of patterns
}

// deliberate matches the forms that only the author of a regular expression writes: an escape, an alternative, a flag,
// a repeated dot, class or group, and a class that is negated or has a range. Such a pattern is spared the cost of a
// second search.
var deliberate = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[\\|]|\(\?|\.[*+]|[\])][*+?{]|\[\^|\[[^\]]*(a-[fz]|A-[FZ]|\d-\d)`)
})

// Suspect returns the doubt about a regular expression, or nil if it has no operators or uses them deliberately. A
// leading (?i) and anchors at the ends keep their meaning in the correction.
func Suspect(pattern string) *Doubt {
	rest, folded := strings.CutPrefix(pattern, "(?i)")
	rest = strings.TrimPrefix(rest, "^")
	text := strings.TrimSuffix(rest, "$")
	operator := strings.IndexAny(text, "?+*([^$")
	if operator < 0 || deliberate().MatchString(text) {
		return nil
	}
	meant := pattern[:len(pattern)-len(rest)] + regexp.QuoteMeta(text) + rest[len(text):]
	if folded {
		text = text[operator : operator+1] // The letters can have any case.
	}
	return &Doubt{Meant: meant, Text: []byte(text), pattern: pattern}
}

// Literal reports whether Options.Fixed corrects the pattern.
func (d *Doubt) Literal() bool { return !d.Quoted && d.Meant == regexp.QuoteMeta(d.pattern) }

// Error describes the mistake and its correction.
func (d *Doubt) Error() string {
	const misses = "does not match some records that contain its text, because characters such as ?, + and ( are operators"
	if d.pattern == "" {
		return "a pattern " + misses
	}
	return fmt.Sprintf("%s %s; try %s", d.spell(d.pattern), misses, d.spell(d.Meant))
}

// spell returns a pattern as the user must type it.
func (d *Doubt) spell(pattern string) string {
	if d.Quoted {
		return string(jsonl.AppendQuoted(nil, pattern))
	}
	return human.ShellQuote(pattern)
}
