package grep

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// Options control how patterns are parsed and matched.
type Options struct {
	Fixed      bool // patterns are texts, not regular expressions
	IgnoreCase bool
	SmartCase  bool // IgnoreCase unless a pattern has a letter in upper case
	Word       bool // a match must be whole words
	Line       bool // a match must be the whole line
	Invert     bool // the lines that do not match are selected
	Stored     bool // only the stored text of a line is matched, and not also its decoded forms
}

// Error reports an invalid pattern.
type Error struct {
	Pattern string
	Err     error
	at      int // the byte position of the error in Pattern, or -1 if it is unknown
}

func (e *Error) Error() string { return fmt.Sprintf("pattern %.200q: %v", e.Pattern, e.Err) }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// String returns the reason, the pattern, and a caret under the position if it is known.
func (e *Error) String() string {
	if e.at < 0 {
		return e.Error()
	}
	return e.Err.Error() + "\n" + human.Caret("  ", e.Pattern, e.at)
}

// Matcher finds the lines that match at least one of its patterns.
type Matcher struct {
	patterns []string // each is one line
	opts     Options  // IgnoreCase includes the effect of SmartCase
	required requirement
	set      *literalSet // used instead of re, rest and nfa if all patterns are literals; otherwise nil
	re       *regexp.Regexp
	// rest finds the second and later matches in a line, if matches must be whole words.
	rest  *regexp.Regexp
	word  bool
	nfa   *nfa // the source of each search's DFA; nil if the pattern is too large for one
	never bool // there are no patterns
	// escaped has requirements, one of which a line meets if only a decoded form of it matches, unless it has an unusual
	// escape.
	escaped []requirement
	idle    *sync.Pool // unused values of type *search

	ignoresBOM    bool // lines are matched without their byte order marks
	ignoresColors bool // lines are matched without their ANSI color codes
}

// notWord matches a character that delimits a word.
const notWord = `[^\pL\pM\pN_]`

// Compile returns a Matcher for patterns. Each line of a pattern is a separate
// pattern. An empty list matches nothing, and an empty pattern matches every
// line. The error is an [*Error].
func Compile(patterns []string, opts *Options) (*Matcher, error) {
	if opts == nil {
		opts = &Options{}
	}
	all := make([]string, 0, len(patterns))
	for _, p := range patterns {
		all = slices.AppendSeq(all, strings.SplitSeq(p, "\n"))
	}
	for i := 0; i < len(all) && !opts.Fixed; i++ {
		if err := CheckSize(all[i]); err != nil {
			return nil, &Error{Pattern: all[i], Err: err, at: -1}
		}
	}
	fold := opts.IgnoreCase || opts.SmartCase && !slices.ContainsFunc(all, func(p string) bool { return hasUpper(p, opts.Fixed) })
	m := &Matcher{patterns: all, opts: *opts, never: len(all) == 0, word: opts.Word && !opts.Line}
	m.opts.IgnoreCase, m.opts.SmartCase = fold, false
	m.idle = m.newPool()
	var chars alphabet
	if texts := literalTexts(all, opts.Fixed, fold); len(texts) > 0 {
		m.set = newLiteralSet(texts, fold, opts)
		m.required = requiredByTexts(texts, fold, opts.Word || opts.Line)
		m.ignoresBOM = opts.Line && !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, jsonl.BOM) })
		chars.anyEscape = m.word
		for _, text := range texts {
			chars.addText(text, fold)
		}
	} else if err := m.compileRegexp(all, fold, opts, &chars); err != nil {
		return nil, err
	}
	if m.decodes() {
		m.escaped = m.required.whenEscaped(&chars)
	}
	return m, nil
}

// decodes reports whether a line can match through its decoded forms.
func (m *Matcher) decodes() bool { return !m.opts.Stored && !m.never }

// compileRegexp prepares m to search for the alternation of patterns, and adds their characters to chars.
func (m *Matcher) compileRegexp(patterns []string, fold bool, opts *Options, chars *alphabet) (err error) {
	group := "(?:"
	if fold {
		group = "(?i:"
	}
	var distinct, groups []string
	seen := map[string]bool{}
	anchored := opts.Line
	// Each pattern is checked by itself, so that an error can point into it.
	for _, p := range patterns {
		if seen[p] {
			continue
		}
		seen[p], distinct = true, append(distinct, p)
		if !utf8.ValidString(p) {
			return &Error{Pattern: p, Err: errors.New("invalid UTF-8"), at: -1}
		}
		if !opts.Fixed && endsInQuote(p) {
			p += `\E` // The quote would otherwise include the end of the group.
		}
		if opts.Fixed {
			p = regexp.QuoteMeta(p)
		} else if tree, err := syntax.Parse(p, syntax.Perl); err != nil {
			return patternError(p, err)
		} else if Steps(tree) > MaxSteps {
			return &Error{Pattern: p, Err: ErrTooManySteps, at: -1}
		} else if anyNode(tree, namesNewline) {
			return &Error{Pattern: p, Err: errors.New(`\n cannot match, because each record is a single line`), at: strings.Index(p, `\n`)}
		} else if anyNode(tree, isLineStart) {
			anchored = true
		}
		groups = append(groups, group+p+")")
	}

	expr, rest := strings.Join(groups, "|"), ""
	switch {
	case opts.Line:
		expr = `^(?:` + expr + `)$`
	case opts.Word:
		after := `(` + expr + `)(?:$|` + notWord + `)`
		expr, rest = `(?:^|`+notWord+`)`+after, notWord+after
	}
	m.re, err = regexp.Compile(expr)
	if err == nil && rest != "" {
		m.rest, err = regexp.Compile(rest)
	}
	if err != nil {
		return patternError(strings.Join(distinct, "|"), err)
	}

	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return patternError(expr, err)
	}
	m.ignoresBOM = anchored && !anyNode(tree, namesBOM)
	m.required = requiredBy(tree.Simplify())
	chars.addRegexp(tree)
	prog, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return patternError(expr, err)
	}
	m.nfa = newNFA(prog)
	return nil
}

// endsInQuote reports whether a valid pattern has a \Q without \E. Only then is it valid with another \E.
func endsInQuote(pattern string) bool {
	if !strings.Contains(pattern, `\Q`) {
		return false
	}
	_, invalid := syntax.Parse(pattern, syntax.Perl)
	_, stray := syntax.Parse(pattern+`\E`, syntax.Perl)
	return invalid == nil && stray == nil
}

// anyNode reports whether re or any part of it satisfies is.
func anyNode(re *syntax.Regexp, is func(*syntax.Regexp) bool) bool {
	return is(re) || slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return anyNode(sub, is) })
}

// namesNewline reports whether re is a literal with a newline, which no line can match.
func namesNewline(re *syntax.Regexp) bool {
	return re.Op == syntax.OpLiteral && slices.Contains(re.Rune, '\n')
}

// patternError converts an error of package syntax to an [*Error].
func patternError(pattern string, err error) error {
	out := &Error{Pattern: pattern, Err: err, at: -1}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		out.Err = fmt.Errorf("%s: %s", e.Code, e.Expr)
		if e.Expr == pattern {
			out.Err = errors.New(e.Code.String())
		}
		out.at = strings.LastIndex(pattern, e.Expr)
	}
	return out
}

// hasUpper reports whether pattern has an upper-case letter outside its escapes.
func hasUpper(pattern string, fixed bool) bool {
	for i := 0; i < len(pattern); {
		r, size := utf8.DecodeRuneInString(pattern[i:])
		if r == '\\' && !fixed {
			i += escapeLength(pattern[i:])
			continue
		}
		if unicode.IsUpper(r) {
			return true
		}
		i += size
	}
	return false
}

// escapeLength returns the length of the escape that begins p, such as \S or \p{Greek}.
func escapeLength(p string) int {
	if len(p) < 2 {
		return len(p)
	}
	_, size := utf8.DecodeRuneInString(p[1:])
	n := 1 + size
	if (p[1] != 'p' && p[1] != 'P' && p[1] != 'x') || len(p) == 2 {
		return n
	}
	if end := strings.IndexByte(p, '}'); p[2] == '{' && end > 0 {
		return end + 1
	}
	_, size = utf8.DecodeRuneInString(p[2:])
	return n + size
}
