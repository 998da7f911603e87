package rotation

import (
	"path/filepath"
	"strings"
)

// This file scans the numbers and dates in file names. A tree has thousands of names, for which regular expressions
// would take longer than reading the files.

// triggers are the causes of a rotation that Caddy adds after the date.
var triggers = [...]string{"-size", "-time"}

// cutTag reports whether text is the number or date in a rotated file's name, with the punctuation before it. tag is text
// without any trigger of the rotation. If logrotate finds a file in the way of one that it creates, it renames that file
// with a date and .backup.
func cutTag(text string) (tag string, ok bool) {
	tag = text
	for _, trigger := range triggers {
		if rest, found := strings.CutSuffix(text, trigger); found {
			tag = rest
		}
	}
	number, doubled := strings.CutPrefix(strings.TrimSuffix(tag, ".backup"), "__")
	if !doubled {
		if number == "" || !strings.Contains("._-", number[:1]) {
			return "", false
		}
		number = number[1:]
	}
	if digitsAt(number, 0) == 0 {
		return "", false
	}
	for _, c := range []byte(number) {
		if (c < '0' || c > '9') && strings.IndexByte("._:TZ-", c) < 0 {
			return "", false
		}
	}
	return tag, true
}

// endsWithTag reports whether text is a tag, with or without an extension after it.
func endsWithTag(text string) bool {
	if _, ok := cutTag(text); ok {
		return true
	}
	_, ok := cutTag(strings.TrimSuffix(text, filepath.Ext(text)))
	return ok
}

// zeroNumbers replaces each run of digits in text by 0.
func zeroNumbers(text string) string {
	zeroed := make([]byte, 0, 32)
	for i := 0; i < len(text); {
		if n := digitsAt(text, i); n > 0 {
			zeroed, i = append(zeroed, '0'), i+n
		} else {
			zeroed, i = append(zeroed, text[i]), i+1
		}
	}
	return string(zeroed)
}

// withoutNumbers removes each number or date from a name, with the punctuation before it and any trigger after it.
func withoutNumbers(name string) string {
	kept := make([]byte, 0, 64)
	for name != "" {
		rest := strings.TrimLeft(name, " ._:+-")
		n := numberLength(rest)
		if n == 0 {
			end := min(len(name)-len(rest)+1, len(name))
			kept, name = append(kept, name[:end]...), name[end:]
			continue
		}
		name = rest[n:]
		for _, trigger := range triggers {
			if after, found := strings.CutPrefix(rest[n:], trigger); found {
				name = after
			}
		}
	}
	return string(kept)
}

// numberLength returns the length of the number with which text begins, such as 7 or 20260301T10Z, or of the mark that
// stands for one. It returns 0 if there is none.
func numberLength(text string) int {
	n := digitsAt(text, 0)
	switch {
	case strings.HasPrefix(text, dateMark):
		return len(dateMark)
	case strings.HasPrefix(text, familyMark):
		return len(familyMark)
	case n == 0:
		return 0
	}
	if clock := digitsAt(text, n+1); clock > 0 && text[n] == 'T' {
		n += 1 + clock
	}
	if strings.HasPrefix(text[n:], "Z") {
		n++
	}
	return n
}

// digitsAt returns the number of consecutive digits in text from position start, which may lie beyond its end.
func digitsAt(text string, start int) (n int) {
	for start+n < len(text) && '0' <= text[start+n] && text[start+n] <= '9' {
		n++
	}
	return n
}
