package grep

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
)

// byteSet has one bit for each byte value.
type byteSet [4]uint64

var anyByte = byteSet{math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64}

// setOf returns the set of the bytes of text.
func setOf(text string) (s byteSet) {
	for i := range len(text) {
		s.add(text[i])
	}
	return s
}

func (s *byteSet) has(c byte) bool { return s[c/64]&(1<<(c%64)) != 0 }

func (s *byteSet) add(c byte) { s[c/64] |= 1 << (c % 64) }

// addRange adds the bytes of the characters from low through high. If one of those is not ASCII, it adds every byte that
// is not ASCII.
func (s *byteSet) addRange(low, high rune) {
	for c := low; c <= min(high, utf8.RuneSelf-1); c++ {
		s.add(byte(c))
	}
	if high >= utf8.RuneSelf {
		s[2], s[3] = math.MaxUint64, math.MaxUint64
	}
}

func (s *byteSet) addSet(other byteSet) {
	for i := range s {
		s[i] |= other[i]
	}
}

func (s *byteSet) size() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

func (s *byteSet) all() iter.Seq[byte] {
	return func(yield func(byte) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(byte(64*i + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

// literal is a text of fixed length in which each position may allow several bytes, such as 5[0-9][0-9] or a word in
// any case. No position allows a newline.
type literal []byteSet

// commonPrefix returns how many leading bytes of data match t. data must be at least as long as t.
func (t literal) commonPrefix(data []byte) int {
	for i, c := range data[:len(t)] {
		if !t[i].has(c) {
			return i
		}
	}
	return len(t)
}

// probe returns the strictest test of one byte that accepts every byte which t allows at position i.
func (t literal) probe(i int) rare.Probe {
	inAny, inAll := byte(0), ^byte(0)
	for c := range t[i].all() {
		inAny |= c
		inAll &= c
	}
	return rare.Probe{At: i, Value: inAny, Ignored: inAny &^ inAll}
}

// concat returns each of heads followed by each of tails.
func concat(heads, tails []literal) (all []literal) {
	for _, head := range heads {
		for _, tail := range tails {
			all = append(all, slices.Concat(head, tail))
		}
	}
	return all
}
