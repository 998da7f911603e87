package tally

import (
	"cmp"
	"iter"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// To compare two groups is to wait for their keys to arrive from memory. So groups are sorted by
// numbers that abbreviate one part of their order, and only those that tie are read again.

// ranked is the position of a group, and its abbreviation.
type ranked struct {
	short uint64
	group uint32
}

type sorter struct {
	groups []*Group
	spare  []ranked // for radixSort
}

// sortGroups orders groups by time, descending count and value.
func sortGroups(groups []*Group) Sorted {
	s, order := sorter{groups, make([]ranked, len(groups))}, make([]ranked, len(groups))
	for i := range order {
		order[i].group = uint32(i)
	}
	for second := range s.sortBy(order, (*Group).seconds) {
		for bucket := range s.sortBy(second, (*Group).nanoseconds) {
			for equal := range s.sortBy(bucket, func(g *Group) uint64 { return ^g.Count }) {
				s.sortByValue(equal, 0)
			}
		}
	}
	return Sorted{groups, order}
}

// Sorted is the groups of a finished table, in order. It is safe for concurrent use. Unlike a
// sorted slice of pointers, it does not lead the garbage collector through memory at random.
type Sorted struct {
	groups []*Group
	order  []ranked
}

// Len returns the number of groups.
func (s Sorted) Len() int { return len(s.order) }

// At returns group i.
func (s Sorted) At(i int) *Group { return s.groups[s.order[i].group] }

// Range yields the groups [from, to) and their numbers. It reads ahead, as prefetch does.
func (s Sorted) Range(from, to int) iter.Seq2[int, *Group] {
	return func(yield func(int, *Group) bool) {
		var space [batchSize]*Group
		for start := from; start < to; start += batchSize {
			batch, fetched := space[:min(batchSize, to-start)], 0
			for i := range batch {
				batch[i] = s.At(start + i)
			}
			for _, g := range batch {
				fetched += int(g.Count) + len(g.key) // a group may span two cache lines, and so may its key
			}
			for _, g := range batch {
				fetched += int(g.key[0] + g.key[len(g.key)-1])
			}
			runtime.KeepAlive(fetched)
			for i, g := range batch {
				if !yield(start+i, g) {
					return
				}
			}
		}
	}
}

// seconds and nanoseconds abbreviate the bucket. Records without a time come last.
func (g *Group) seconds() uint64 {
	if g.key[0] == untimed {
		return math.MaxUint64
	}
	return leadingBytes(g.key[1:], 8)
}

func (g *Group) nanoseconds() uint64 {
	if g.key[0] == untimed {
		return 0
	}
	return leadingBytes(g.key[1+8:], 4)
}

// leadingBytes returns the first n bytes of text, padded with zeros, as a big-endian number.
func leadingBytes(text string, n int) (number uint64) {
	for i := range n {
		if number <<= 8; i < len(text) {
			number |= uint64(text[i])
		}
	}
	return number
}

// sortByValue sorts groups of one bucket, whose keys are known to share some leading bytes. It
// abbreviates the first value in which they differ.
func (s *sorter) sortByValue(order []ranked, known int) {
	first := s.groups[order[0].group]
	bucket, common := len(first.bucket()), len(first.key)
	for _, r := range order {
		key, n := s.groups[r.group].key, known
		for n < min(common, len(key)) && key[n] == first.key[n] {
			n++
		}
		common = n
	}
	start := bucket + strings.LastIndexByte(first.key[bucket:common], 0) + 1
	for tied := range s.sortBy(order, func(g *Group) uint64 { return abbreviate(g.key[start:], common-start) }) {
		if len(tied) < len(order) {
			s.sortByValue(tied, common)
			continue
		}
		slices.SortFunc(tied, func(a, b ranked) int {
			return compareValues(s.groups[a.group].key[start:], s.groups[b.group].key[start:])
		})
	}
}

// abbreviate returns the type of the first of some values, and seven bytes that never contradict
// [compareValues] among values that share their first common bytes.
func abbreviate(values string, common int) uint64 {
	value := values[:strings.IndexByte(values, 0)]
	order := typeOrder[value[0]]
	kind := uint64(order-typeOrder['n']) << 56
	if order != 0 {
		return kind | leadingBytes(value[common:len(value)-1], 7)
	}
	f, _ := strconv.ParseFloat(value, 64) // out of range, it is infinite
	bits := math.Float64bits(f)
	if math.Signbit(f) {
		return kind | ^bits>>8
	}
	return kind | (bits|1<<63)>>8
}

// sortBy sorts order by an abbreviation, and then yields each run of several groups that tie.
func (s *sorter) sortBy(order []ranked, short func(*Group) uint64) iter.Seq[[]ranked] {
	return func(yield func([]ranked) bool) {
		var differing uint64 // bits
		for i := range order {
			order[i].short = short(s.groups[order[i].group])
			differing |= order[i].short ^ order[0].short
		}
		const few = 100 // for which the tables of a radix sort cost more than it saves
		if len(order) <= few {
			slices.SortFunc(order, func(a, b ranked) int { return cmp.Compare(a.short, b.short) })
		} else {
			s.radixSort(order, differing)
		}
		for from, to := 0, 0; from < len(order); from = to {
			for to < len(order) && order[to].short == order[from].short {
				to++
			}
			if to-from > 1 && !yield(order[from:to]) {
				return
			}
		}
	}
}

// radixSort sorts by one byte after another, and omits those without a differing bit.
func (s *sorter) radixSort(order []ranked, differing uint64) {
	from, to := order, s.spare[:len(order)]
	for shift := 0; shift < 64; shift += 8 {
		if byte(differing>>shift) == 0 {
			continue
		}
		var next [256]int
		for _, r := range from {
			next[byte(r.short>>shift)]++
		}
		position := 0
		for digit, n := range next {
			next[digit], position = position, position+n
		}
		for _, r := range from {
			digit := byte(r.short >> shift)
			to[next[digit]] = r
			next[digit]++
		}
		from, to = to, from
	}
	copy(order, from)
}
