package tally

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Comparing two groups is slow, because their keys are rarely in the processor's cache. Groups are
// therefore sorted by abbreviations: 64-bit numbers that each stand for one criterion of the order,
// such as the count. Only groups whose abbreviations tie are read again.

// ranked is the number of a group, with a 64-bit abbreviation of the criterion by which it is being sorted.
type ranked struct {
	short uint64
	group uint32
}

// sorter is the state of a parallel radix sort of groups.
type sorter struct {
	*index
	order, spare []ranked
	running      sync.WaitGroup
	busy         chan struct{} // a semaphore that limits the goroutines that sort at once
}

// criterion is one of the properties by which groups are ordered, in order of precedence. byValue+n
// compares the field values of groups whose keys are known to share their first n bytes.
type criterion int

const (
	bySecond criterion = iota
	byNanosecond
	byCount
	byValue
)

// sort orders groups by time, descending count and value.
func (x *index) sort(order []ranked, workers int) {
	s := sorter{index: x, order: order, spare: make([]ranked, len(order)), busy: make(chan struct{}, max(1, workers))}
	s.sortBy(0, len(order), bySecond)
	s.running.Wait()
}

// sortBy sorts order[from:to], whose groups tie in the criteria before c.
func (s *sorter) sortBy(from, to int, c criterion) {
	order := s.order[from:to]
	if len(order) < 2 {
		return
	}
	first := s.key(order[0].group)
	if c == byNanosecond && first[0] == untimed {
		c = byCount
	}
	next, start := c+1, 0
	if c >= byValue {
		// The first value in which the groups differ is abbreviated.
		bucket, common := len(bucketOf(first)), s.commonPrefix(order, int(c-byValue))
		start = bucket + strings.LastIndexByte(first[bucket:common], 0) + 1
		c = byValue + criterion(common)
		next = c
	}
	// This range uses only its share of the workers, because other ranges are being sorted at the same time.
	if parts := len(order) / max(minParallel, len(s.order)/cap(s.busy)); parts > 1 {
		inParallel(len(order), parts, func(from, to int) { s.rank(order[from:to], c, start) })
	} else {
		s.rank(order, c, start)
	}
	if c >= byValue && !slices.ContainsFunc(order, func(r ranked) bool { return r.short != order[0].short }) {
		slices.SortFunc(order, func(a, b ranked) int { return compareValues(s.key(a.group)[start:], s.key(b.group)[start:]) })
		return
	}
	s.split(from, to, next)
}

// commonPrefix returns the number of leading bytes that the keys of the groups in order share. The
// caller knows that they share at least known bytes.
func (s *sorter) commonPrefix(order []ranked, known int) int {
	prefix := s.key(order[0].group)
	for _, r := range order {
		key, n := s.key(r.group), known
		for n < min(len(prefix), len(key)) && key[n] == prefix[n] {
			n++
		}
		prefix = prefix[:n]
	}
	return len(prefix)
}

// rank sets the abbreviation of each group in order for the criterion c. If c is byValue or higher,
// start is the position in the keys of the value to abbreviate.
func (s *sorter) rank(order []ranked, c criterion, start int) {
	for i := range order {
		r := &order[i]
		switch key := s.key(r.group); {
		case c >= byValue:
			r.short = abbreviate(key[start:], int(c-byValue)-start)
		case c == byCount:
			r.short = ^s.entry(r.group).count
		case key[0] == untimed:
			r.short = math.MaxUint64
		case c == bySecond:
			r.short = leadingBytes(key[1:], 8)
		default:
			r.short = leadingBytes(key[1+8:], 4)
		}
	}
}

// leadingBytes returns the first n bytes of text, padded with zeros, as a big-endian number.
func leadingBytes(text string, n int) (number uint64) {
	if len(text) >= 8 {
		return binary.BigEndian.Uint64([]byte(text[:8])) >> (64 - 8*n)
	}
	for i := range n {
		number <<= 8
		if i < len(text) {
			number |= uint64(text[i])
		}
	}
	return number
}

// abbreviate returns a sort key for the first of the NUL-terminated JSON values in values. Its high
// byte ranks the type, and the other seven abbreviate the value. Among values that share their
// first common bytes, sort keys may tie but never contradict [compareValues].
func abbreviate(values string, common int) uint64 {
	order := typeOrder[values[0]]
	kind := uint64(order-typeOrder['n']) << 56
	if order != 0 {
		// A search of the whole value would take cubic time for keys that extend one another.
		next := values[common:min(common+8, len(values))]
		if end := strings.IndexByte(next, 0); end >= 0 {
			next = next[:end-1]
		}
		return kind | leadingBytes(next, 7)
	}
	f, _ := strconv.ParseFloat(values[:strings.IndexByte(values, 0)], 64) // out of range, it is infinite
	raw := math.Float64bits(f)
	if math.Signbit(f) {
		return kind | ^raw>>8
	}
	return kind | (raw|1<<63)>>8
}

// split sorts order[from:to] by abbreviation, and breaks ties by the criterion next. It is a radix sort that
// starts with the highest bits, so its parts soon fit in the cache and can be sorted concurrently.
func (s *sorter) split(from, to int, next criterion) {
	order := s.order[from:to]
	const few = 40 // up to this many groups, the table of a radix sort costs more than it saves
	if len(order) <= few {
		s.insertionSort(from, to, next)
		return
	}
	var differing uint64 // the bits in which the abbreviations differ
	for _, r := range order {
		differing |= r.short ^ order[0].short
	}
	if differing == 0 {
		s.sortBy(from, to, next)
		return
	}
	shift := uint(max(0, bits.Len64(differing)-8)) % 64
	var ends [256]int
	for _, r := range order {
		ends[byte(r.short>>shift)]++
	}
	position := from
	for digit, n := range &ends {
		ends[digit] = position
		position += n
	}
	for _, r := range order {
		digit := byte(r.short >> shift)
		s.spare[ends[digit]] = r
		ends[digit]++
	}
	copy(order, s.spare[from:to])
	for _, end := range &ends {
		if start := from; end-start >= minParallel {
			s.running.Go(func() {
				s.busy <- struct{}{}
				s.split(start, end, next)
				<-s.busy
			})
		} else if end-start > 1 {
			s.split(start, end, next)
		}
		from = end
	}
}

// insertionSort sorts a short range order[from:to] by abbreviation, and breaks ties by the criterion next.
func (s *sorter) insertionSort(from, to int, next criterion) {
	order := s.order[from:to]
	for i, r := range order {
		for ; i > 0 && order[i-1].short > r.short; i-- {
			order[i] = order[i-1]
		}
		order[i] = r
	}
	for start, end := 0, 0; start < len(order); start = end {
		for end < len(order) && order[end].short == order[start].short {
			end++
		}
		if end-start > 1 {
			s.sortBy(from+start, from+end, next)
		}
	}
}
