// Package glob matches names against the patterns of a Unix shell.
package glob

import (
	"path"
	"strings"
	"unicode/utf8"
)

// MaxBytes is the length of the longest pattern that a caller should accept. It is that of a path on Linux.
const MaxBytes = 4096

// Match is like [path.Match], but reads a bracket expression as a shell does:
//
//	[!a], [^a]    any character but a
//	[]a], [!]a]   ] stands for itself if it comes first
//	[-a], [a-]    - stands for itself if it comes first or last
//	[a-z-_]       and also after a range or a named class
//	[[:digit:]]   a named class of ASCII characters
//
// A backslash escapes the next character, on every system. The only error is [path.ErrBadPattern].
func Match(pattern, name string) (bool, error) {
	if !strings.Contains(pattern, "[") {
		return path.Match(pattern, name)
	}
	var translated strings.Builder
	for pattern != "" {
		n := tokenLen(pattern)
		text, rest := pattern[:n], pattern[n:]
		if text == "[" {
			class, after, ok := cutBrackets(rest)
			if !ok { // No later bracket has an end either, so the rest needs no translation.
				class, after = pattern, ""
			}
			text, rest = class, after
		}
		translated.WriteString(text)
		pattern = rest
	}
	return path.Match(translated.String(), name)
}

// tokenLen returns 2 if text starts with an escape, and otherwise 1. text must not be empty.
func tokenLen(text string) int {
	if len(text) > 1 && text[0] == '\\' {
		return 2
	}
	return 1
}

// cutBrackets translates the bracket expression whose [ precedes text into the syntax of [path.Match], and returns the
// text after it. ok is false if the expression has no end.
func cutBrackets(text string) (class, rest string, ok bool) {
	translated := []byte("[")
	if strings.HasPrefix(text, "!") || strings.HasPrefix(text, "^") {
		translated, text = append(translated, '^'), text[1:]
	}
	for first := true; text != ""; first = false {
		if text[0] == ']' && !first {
			return string(translated) + "]", text[1:], true
		}
		longestName := text[:min(len(text), len("[:xdigit:]"))]
		if end := strings.Index(longestName, ":]") + len(":]"); end > 1 && namedClasses[text[:end]] != "" {
			translated, text = append(translated, namedClasses[text[:end]]...), text[end:]
			continue
		}
		var member string
		member, text = cutMember(text)
		translated = append(translated, member...)
		if len(text) > 1 && text[0] == '-' && text[1] != ']' {
			member, text = cutMember(text[1:])
			translated = append(translated, "-"+member...)
		}
	}
	return "", "", false
}

// cutMember cuts one character, with its escape if it has one, from the start of text, which must not be empty. It escapes
// a character that [path.Match] would not take literally in a bracket expression.
func cutMember(text string) (member, rest string) {
	if text[0] == '-' || text[0] == ']' {
		return `\` + text[:1], text[1:]
	}
	escape := tokenLen(text) - 1
	_, size := utf8.DecodeRuneInString(text[escape:])
	return text[:escape+size], text[escape+size:]
}

var namedClasses = map[string]string{
	"[:alnum:]":  "0-9A-Za-z",
	"[:alpha:]":  "A-Za-z",
	"[:blank:]":  " \t",
	"[:cntrl:]":  "\x01-\x1f\x7f",
	"[:digit:]":  "0-9",
	"[:graph:]":  "!-~",
	"[:lower:]":  "a-z",
	"[:print:]":  " -~",
	"[:punct:]":  "!-/:-@[-`{-~",
	"[:space:]":  " \t-\r",
	"[:upper:]":  "A-Z",
	"[:xdigit:]": "0-9A-Fa-f",
}
