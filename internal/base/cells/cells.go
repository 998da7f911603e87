// Package cells measures printable text in the columns of a terminal.
//
// An emoji or an East Asian character takes two columns, with everything that is joined to it. In other text, each
// character takes a column unless it is a mark above or below another. Terminals that follow wcwidth, such as tmux, draw
// text in that way, so a syllable of Hindi or Thai can take several columns. Terminals that shape syllables need no more.
package cells

import (
	"iter"
	"unicode"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"
)

// Width returns the columns that text takes.
func Width[T string | []byte](text T) (columns int) {
	if isASCII(text) {
		return len(text)
	}
	for _, width := range clusters(string(text)) {
		columns += width
	}
	return columns
}

// Start returns the length in bytes of the longest start of text that takes at most width columns, and the columns that
// it takes. It splits no grapheme cluster.
func Start[T string | []byte](text T, width int) (length, columns int) {
	if n := max(min(width, len(text)), 0); isASCII(text[:min(n+1, len(text))]) {
		return n, n
	}
	for cluster, n := range clusters(string(text)) {
		if columns+n > width {
			break
		}
		length += len(cluster)
		columns += n
	}
	return length, columns
}

// End returns the length in bytes of the longest end of text that takes at most width columns. It splits no grapheme cluster.
func End[T string | []byte](text T, width int) (length int) {
	length, excess := len(text), Width(text)-width
	for cluster, n := range clusters(string(text)) {
		if excess <= 0 {
			break
		}
		length -= len(cluster)
		excess -= n
	}
	return length
}

// Glyphs yields each part of text that a terminal puts in a cell of its own, with its width.
func Glyphs(text string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for cluster, width := range clusters(text) {
			start := 0
			if displaywidth.String(cluster) != width {
				for i, r := range cluster {
					if i == 0 || !takesCell(r) {
						continue
					}
					if !yield(cluster[start:i], 1) {
						return
					}
					start = i
					width--
				}
			}
			if !yield(cluster[start:], width) {
				return
			}
		}
	}
}

// clusters yields the grapheme clusters of text, with their widths.
func clusters(text string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for len(text) > 0 {
			for ; startsWithLoneASCII(text); text = text[1:] {
				if !yield(text[:1], 1) {
					return
				}
			}
			for g := displaywidth.StringGraphemes(text); !startsWithLoneASCII(text) && g.Next(); {
				cluster, width := g.Value(), g.Width()
				if first, size := utf8.DecodeRuneInString(cluster); size < len(cluster) && displaywidth.Rune(first) < 2 {
					width = max(width, countCells(cluster)) // The library gives the joined consonants of a syllable one column.
				}
				if !yield(cluster, width) {
					return
				}
				text = text[len(cluster):]
			}
		}
	}
}

// startsWithLoneASCII reports whether text starts with printable ASCII that more ASCII follows. Nothing is then joined to
// that character, so it needs no lookup in Unicode's tables.
func startsWithLoneASCII(text string) bool {
	return len(text) > 1 && ' ' <= text[0] && text[0] < unicode.MaxASCII && text[1] <= unicode.MaxASCII
}

func countCells(cluster string) (n int) {
	for _, r := range cluster {
		if takesCell(r) {
			n++
		}
	}
	return n
}

func takesCell(r rune) bool { return r < 0x300 || !unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) }

func isASCII[T string | []byte](text T) bool {
	for i := range len(text) {
		if text[i] > unicode.MaxASCII {
			return false
		}
	}
	return true
}
