package erase

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"example.com/jlq/internal/storage/erasure"
)

// Unicode can write é as one character, or as e and a combining mark. Keyboards produce the first form, and file names
// on a Mac often have the second. They look alike, so an erasure of either masks both.

// respellings returns the runs of data that are canonically equivalent to text, ordered by both their starts and their
// ends. No run divides a letter from its marks. The result may omit runs that have the same bytes as text.
func respellings(data, text []byte) (found []erasure.Mask) {
	isASCII := !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
	if isASCII || norm.NFC.IsNormal(text) && norm.NFC.IsNormal(data) {
		return nil
	}
	text = norm.NFC.Bytes(text)
	if !bytes.Contains(norm.NFC.Bytes(data), text) {
		return nil
	}
	// composed is data in the composed form. Its letters start at starts, and at the same index of stored in data.
	var composed []byte
	starts, stored := []int{0}, []int{0}
	for at := 0; at < len(data); {
		end := at + norm.NFC.NextBoundary(data[at:], true)
		composed = append(composed, norm.NFC.Bytes(data[at:end])...)
		starts, stored = append(starts, len(composed)), append(stored, end)
		at = end
	}
	for i, start := range starts {
		if !bytes.HasPrefix(composed[start:], text) {
			continue
		}
		if last, whole := slices.BinarySearch(starts, start+len(text)); whole {
			found = append(found, erasure.Mask{Start: stored[i], End: stored[last]})
		}
	}
	return found
}

// spellings returns text as it is, composed and decomposed.
func spellings(text []byte) [][]byte {
	return slices.CompactFunc([][]byte{norm.NFC.Bytes(text), text, norm.NFD.Bytes(text)}, bytes.Equal)
}

// mentions reports whether a reason contains text in any spelling.
func mentions(reason, text string) bool {
	return bytes.Contains([]byte(reason), []byte(text)) || len(respellings([]byte(reason), []byte(text))) > 0
}
