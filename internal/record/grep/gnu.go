package grep

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// gnuToken matches quoted text, a bracket expression, an interval, an escape or one character.
var gnuToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|\\?\{(?:\d+,?\d*|,\d+)\\?\}|\\?.`)
})

// fromGNU translates a pattern that seems to be written for GNU grep into RE2. It
// also returns the first escape that is an operator only in GNU grep. Both results are
// empty if there is no such escape or no valid translation. extended means that the
// pattern is known not to be a basic regular expression, as with grep -E.
func fromGNU(pattern string, extended bool) (translated, escape string) {
	if !strings.Contains(pattern, `\`) {
		return "", ""
	}
	tokens := gnuToken().FindAllString(pattern, -1)
	isOperator := func(t string) bool {
		return len(t) == 1 && strings.Contains("()|+?", t) || len(t) > 1 && t[0] == '{'
	}
	// If a pattern has unescaped operators, it is not a basic regular expression, and its escapes are deliberate. The
	// exception is a list of literal alternatives, such as main()\|init().
	alternatives := slices.Contains(tokens, `\|`) && !slices.Contains(tokens, "|")
	basic := !extended && hasGNUEffect(tokens) && !slices.Contains(tokens, `\d`) && (alternatives || !slices.ContainsFunc(tokens, isOperator))
	wide := strings.ContainsFunc(pattern, isWideLetter)
	for i, t := range tokens {
		switch {
		case (t == `\<` || t == `\>`) && !wide:
			tokens[i] = `\b`
		case t == `\<`:
			tokens[i] = wordStart
		case t == `\>`:
			tokens[i] = wordEnd
		case t == "+" && i > 0 && len(tokens[i-1]) > 1 && tokens[i-1][0] == '[':
			// A plus after a class is meant as an operator, even beside \|.
		case basic && t[0] == '\\' && isOperator(t[1:]):
			tokens[i] = strings.NewReplacer(`\`, "", "{,", "{0,").Replace(t)
		case basic && isOperator(t):
			tokens[i] = `\` + t
		}
		if escape == "" && t[0] == '\\' && tokens[i] != t {
			escape = t[:2]
		}
	}
	if escape == "" {
		return "", ""
	}
	translated = strings.Join(tokens, "")
	// A translation that matches any text with a space, such as | for \|, would select nearly every line.
	if re, err := regexp.Compile(translated); err != nil || re.MatchString("\x00 \x00") {
		return "", ""
	}
	return translated, escape
}

// hasGNUEffect reports whether the escapes among tokens would change what a search finds if they were operators.
// Parentheses that nothing repeats would not, and neither would a final \?. Such escapes are meant literally.
func hasGNUEffect(tokens []string) bool {
	for i, t := range tokens {
		last := i == len(tokens)-1
		switch {
		case t == `\|`, t == `\+`, strings.HasPrefix(t, `\{`):
			return true
		case t == `\?` && !last, t == `\)` && !last && tokens[i+1] == "*":
			return true
		}
	}
	return false
}
