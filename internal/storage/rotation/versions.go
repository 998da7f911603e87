package rotation

import (
	"bytes"
	"slices"
)

// Two files that begin alike are either versions of one file before and after an edit, or successive log files with the
// same header. This file tells them apart.

// maxHeaderLines is the most distinct lines in a header, the text with which a program begins each of its log files. Two
// files that begin with more lines in common are taken for versions of one file.
const maxHeaderLines = 50

// lone reports whether the file s has a date in its name, and no other file of the log has a name of the same pattern.
// In that case s may be a backup that a person made, rather than a rotated file.
func (s *Sibling) lone() bool { return s.number() < 0 && s.peers <= 1 }

// sharedLines returns the whole lines with which both files begin.
func sharedLines(a, b *Sibling) []byte {
	text, _ := common(a, b)
	return text[:bytes.LastIndexByte(text, '\n')+1]
}

func lineCount(text []byte) int { return bytes.Count(text, []byte("\n")) }

// tally counts how often each line occurs.
func tally(text []byte) map[string]int {
	counts := map[string]int{}
	for line := range bytes.Lines(text) {
		counts[string(line)]++
	}
	return counts
}

// repetitive reports whether most lines of s are repeats, so that its content does not identify it.
func repetitive(s *Sibling) bool {
	return lineCount(s.head()) >= 2*max(1, len(tally(s.head())))
}

// isVersion reports whether o seems to be s after an edit. Successive log files have nothing in common after
// their header, whereas two versions of one file agree again after the first difference.
func isVersion(s, o *Sibling) bool {
	shared := sharedLines(s, o)
	if len(shared) == 0 {
		return false
	}
	return agreeAfter(s, o, int64(len(shared))) || len(tally(shared)) > maxHeaderLines
}

// agreeAfter reports whether o has most of the lines that follow the position from in s.
func agreeAfter(s, o *Sibling, from int64) bool {
	rest := s.read(from, compareBytes)
	others, kept := tally(o.read(from, compareBytes)), 0
	for line, n := range tally(rest) {
		if n == 1 && others[line] == 1 {
			kept++
		}
	}
	return kept > 0 && 2*kept >= lineCount(rest)
}

// repeats reports whether the file next seems to begin with records of the file s, as it would if it were an edited or
// restored copy. Lines with which other rotated files begin too count as a header, not as records.
func (l *listing) repeats(s, next *Sibling) bool {
	shared := sharedLines(s, next)
	if len(shared) == 0 {
		return false
	}
	witnesses := filter(l.files, func(o *Sibling) bool {
		return o != s && o != next && (o.continues(s) || o.counted()) && !o.isEmpty()
	})
	isHeader := slices.ContainsFunc(witnesses, func(o *Sibling) bool {
		return bytes.HasPrefix(shared, o.read(0, int64(len(shared))))
	})
	if isHeader && s.number() >= 0 {
		return false
	}
	return isVersion(s, next) || !isHeader && len(tally(shared)) > 1 && (len(witnesses) > 0 || isPrefix(next, s))
}

// isHeader reports whether the file s holds only a header, given that the file o begins with the same text. The text
// counts as a header if a third file of the log begins with it too.
func (l *listing) isHeader(s, o *Sibling) bool {
	text := s.read(0, compareBytes)
	return slices.ContainsFunc(append([]*Sibling{l.current}, l.files...), func(third *Sibling) bool {
		return third != nil && third != s && third != o && bytes.Equal(text, third.read(0, int64(len(text)))) &&
			(third == l.current || len(sharedLines(third, o)) <= len(text))
	})
}
