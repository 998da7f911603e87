package grep

import (
	"encoding/binary"
	"maps"
	"math/bits"
	"slices"
	"strconv"
)

// gramFilter finds the positions at which a member of a literalSet may start. It
// has false positives but no false negatives.
//
// A gram is a substring of at most 8 bytes. The filter stores the grams at the
// first stride offsets of each member and reads one gram per stride bytes of text,
// so it reads a stored gram in every occurrence. A position must pass three tests:
//
//  1. grams contains the gram. This rejects most of the text.
//  2. hints gives the offsets and key lengths of the members with that gram.
//  3. keys contains the text at one of those offsets and lengths. This rejects IDs
//     that only share a prefix with the members.
type gramFilter struct {
	stride int
	factor uint64 // the multiplier that hashes a little-endian word; it is shifted so that bytes after the gram have no effect
	grams  hashBits
	hints  []hint
	keys   hashBits
	// lengths holds the lengths of the keys, in ascending order. The key of a string in the set is its longest prefix that
	// has one of these lengths.
	lengths []int
}

// hint describes the members of a literalSet that contain some gram. Its low maxStride bits mark the offsets of the
// gram in those members. The bits above them mark the lengths of their keys, by index in gramFilter.lengths.
type hint uint32

const (
	maxStride  = 8
	maxLengths = 32 - maxStride
	minGram    = 4 // bytes; shorter grams match too often to be worth a longer stride
	maxGram    = 8

	// If the shortest member of a filter has ampleLength bytes, that filter takes all longer members too. Another pass
	// over the text would cost more than it saves.
	ampleLength = 10
	maxFilters  = 5 // the filters start at lengths of at least 1, 2, 4, 8 and 16
)

// newGramFilters returns at most maxFilters filters for members, none of which is
// empty. The shortest member of a filter limits its grams, so members that are at
// least twice as long go to the next filter.
func newGramFilters(members []member) (filters []*gramFilter) {
	byLength := map[int][]string{}
	for _, m := range members {
		byLength[len(m.text)] = append(byLength[len(m.text)], m.text)
	}
	for lengths := slices.Sorted(maps.Keys(byLength)); len(lengths) > 0; {
		n := len(lengths)
		if lengths[0] < ampleLength {
			n, _ = slices.BinarySearch(lengths, 2*lengths[0])
		}
		var texts []string
		for _, length := range lengths[:n] {
			texts = append(texts, byLength[length]...)
		}
		filters, lengths = append(filters, newGramFilter(texts, lengths[:n])), lengths[n:]
	}
	return filters
}

// newGramFilter returns the filter for texts, given their distinct lengths in
// ascending order.
func newGramFilter(texts []string, lengths []int) *gramFilter {
	// Short grams allow a long stride. But if the members are decimal IDs, a gram must be long enough that most runs of
	// digits are not in the filter.
	shortest, digits := lengths[0], len(strconv.Itoa(len(texts)))
	gram := min(max(shortest/2+1, digits+1, minGram), maxGram, shortest)
	stride := min(shortest-gram+1, maxStride)
	f := &gramFilter{
		stride:  stride,
		factor:  uint64(gramFactor) << (64 - 8*gram),
		grams:   newHashBits(stride * len(texts)),
		hints:   make([]hint, 2*stride*len(texts)),
		keys:    newHashBits(len(texts)),
		lengths: lengths[:min(len(lengths), maxLengths)],
	}
	var text []byte
	for _, t := range texts {
		text = append(text[:0], t...)
		class, _ := slices.BinarySearch(f.lengths, len(text))
		class = min(class, len(f.lengths)-1)
		key := keyHash(text, f.lengths[class])
		f.keys.add(key)
		f.keys.add(key * gramFactor)
		for offset := range stride {
			hash := load(text[offset:]) * f.factor
			f.grams.add(hash)
			*f.hintFor(hash) |= 1<<offset | 1<<(maxStride+class)
		}
	}
	return f
}

// next returns the first candidate at or after from, or len(text).
func (f *gramFilter) next(text []byte, from int) int {
	for at := from + f.stride - 1; ; at += f.stride {
		if at = f.skip(text, at); at >= len(text) {
			return len(text)
		}
		h := uint32(*f.hintFor(load(text[at:]) * f.factor))
		for offsets := uint8(h); offsets != 0; {
			offset := bits.Len8(offsets) - 1 // the leftmost start comes first
			offsets &^= 1 << offset
			rest := text[at-offset:]
			for classes := h >> maxStride; classes != 0; classes &= classes - 1 {
				if n := f.lengths[bits.TrailingZeros32(classes)]; f.hasKey(rest, n) {
					return at - offset
				}
			}
		}
	}
}

// skip advances by whole strides to the next stored gram, or to the last bytes of
// text. It is the hot loop, and is a function of its own so that all its variables
// stay in registers.
//
//go:noinline
func (f *gramFilter) skip(text []byte, at int) int {
	grams, factor, stride := f.grams, f.factor, f.stride
	// The tests that are always true let the compiler drop its bounds checks.
	if len(grams) == 0 {
		return at
	}
	for end := len(text) - 7; at >= 0 && at < end; at += stride {
		if grams.has(binary.LittleEndian.Uint64(text[at:at+8:at+8]) * factor) {
			break
		}
	}
	return at
}

// hasKey reports whether the first n bytes of text may be a key. It tests two bits,
// because a false positive that recurs in every line costs a binary search each time.
func (f *gramFilter) hasKey(text []byte, n int) bool {
	if n > len(text) {
		return false
	}
	key := keyHash(text, n)
	return f.keys.has(key) && f.keys.has(key*gramFactor)
}

// hintFor returns the hint for the gram with the given hash. It mixes the hash again, so that grams which collide in
// f.grams seldom collide in f.hints too.
func (f *gramFilter) hintFor(hash uint64) *hint {
	hash = (hash ^ hash>>32) * hintFactor
	return &f.hints[hash>>32*uint64(len(f.hints))>>32]
}

// These are the factors of two multiplicative hashes. Any odd numbers with well-mixed bits would do.
const (
	gramFactor = 0x9E3779B97F4A7C15
	hintFactor = 0xC2B2AE3D27D4EB4F
)

// keyHash hashes text[:n] in constant time, by its first and last 8 bytes.
func keyHash(text []byte, n int) uint64 {
	if n < 8 {
		return load(text) & (1<<(8*n) - 1) * hintFactor
	}
	return (bits.RotateLeft64(load(text)*gramFactor, 32) ^ load(text[n-8:])) * hintFactor
}

// load returns the first 8 bytes of text, padded with zeros.
func load(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.LittleEndian.Uint64(text)
	}
	var padded [8]byte
	copy(padded[:], text)
	return binary.LittleEndian.Uint64(padded[:])
}

// hashBits is a Bloom filter with one hash function. It uses the top 23 bits of a
// hash, which are the best mixed. Its length is a power of two.
type hashBits []uint64

// newHashBits returns a filter for n entries. It has 32 to 64 bits per entry, but at
// least 16 KiB, which fits the first cache level, and at most 1 MiB.
func newHashBits(n int) hashBits { return make(hashBits, 1<<min(max(bits.Len(uint(n))-1, 11), 17)) }

func (b hashBits) add(hash uint64) { b[hash>>41&uint64(len(b)-1)] |= 1 << (hash >> 58) }

func (b hashBits) has(hash uint64) bool { return b[hash>>41&uint64(len(b)-1)]&(1<<(hash>>58)) != 0 }
