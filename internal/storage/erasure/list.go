package erasure

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

// These bytes replace those of an erased record, and those of masked text.
const (
	Blank    = ' '
	Asterisk = '*'
)

// Range holds the offsets [From, To).
type Range struct{ From, To uint64 }

// Mask is the bytes [Start, End) of the record at Offset, counted from the start of the record.
type Mask struct {
	Offset     uint64
	Start, End int
}

// Entry is one erasure in one partition.
type Entry struct {
	Time    time.Time `json:"time"`
	Reason  string    `json:"reason,omitempty"`
	Records []Range   `json:"records,omitempty"` // the records that became blank lines; ascending and disjoint
	Masks   []Mask    `json:"masks,omitempty"`   // the bytes that became asterisks; ascending and disjoint
	Pending bool      `json:"pending,omitempty"` // the segments may still hold the old bytes
}

// Add adds the record at offset, which must follow all earlier ones.
func (e *Entry) Add(offset uint64) {
	if n := len(e.Records) - 1; n >= 0 && e.Records[n].To == offset {
		e.Records[n].To++
		return
	}
	e.Records = append(e.Records, Range{offset, offset + 1})
}

// Empty reports whether e changes no record.
func (e *Entry) Empty() bool { return len(e.Records) == 0 && len(e.Masks) == 0 }

// When returns the time and the reason of e, as they follow the word "erased" in a message.
func (e *Entry) When() string {
	text := "at " + e.Time.UTC().Format(time.RFC3339)
	if e.Reason != "" {
		text += fmt.Sprintf(" (reason: %q)", e.Reason)
	}
	return text
}

// Within returns the part of e that concerns the offsets [from, to).
func (e Entry) Within(from, to uint64) Entry {
	e.Records = append([]Range(nil), rangesWithin(e.Records, from, to)...)
	for i, r := range e.Records {
		e.Records[i] = Range{max(r.From, from), min(r.To, to)}
	}
	e.Masks = slices.Clone(masksWithin(e.Masks, from, to))
	return e
}

// Changed returns the offsets of the records that e erases or masks, as ascending and disjoint ranges.
func (e *Entry) Changed() []Range {
	ranges := slices.Clone(e.Records)
	for _, m := range e.Masks {
		ranges = append(ranges, Range{m.Offset, m.Offset + 1})
	}
	return merge(ranges)
}

// Count returns the number of offsets in disjoint ranges.
func Count(ranges []Range) (n uint64) {
	for _, r := range ranges {
		n += r.To - r.From
	}
	return n
}

// List holds the erasures of one partition. It is immutable, and so safe for concurrent use. A nil List is empty.
type List struct {
	entries []Entry
	all     Entry // the records and masks of all entries; its masks may overlap
}

// NewList returns the list of the given entries, oldest first. It keeps them, apart from empty ones.
func NewList(entries ...Entry) *List {
	l := new(List)
	for _, e := range entries {
		if e.Empty() {
			continue
		}
		l.entries = append(l.entries, e)
		if l.all.Records == nil && separate(e.Records) {
			l.all.Records = slices.Clip(e.Records) // An erasure builds several lists of one entry, which may be large.
		} else {
			l.all.Records = append(l.all.Records, e.Records...)
		}
		l.all.Masks = append(l.all.Masks, e.Masks...)
	}
	if len(l.entries) == 0 {
		return nil
	}
	if !separate(l.all.Records) {
		l.all.Records = merge(l.all.Records)
	}
	slices.SortStableFunc(l.all.Masks, func(a, b Mask) int { return cmp.Compare(a.Offset, b.Offset) })
	return l
}

// Entries returns the erasures, oldest first. The caller must not modify their ranges.
func (l *List) Entries() []Entry {
	if l == nil {
		return nil
	}
	return slices.Clone(l.entries)
}

// Pending returns the list of the unfinished erasures, which is nil if there are none.
func (l *List) Pending() *List {
	return NewList(slices.DeleteFunc(l.Entries(), func(e Entry) bool { return !e.Pending })...)
}

// WithoutPending returns the list of the finished erasures.
func (l *List) WithoutPending() *List {
	return NewList(slices.DeleteFunc(l.Entries(), func(e Entry) bool { return e.Pending })...)
}

// Erased reports whether the whole record at offset is listed.
func (l *List) Erased(offset uint64) bool {
	return l != nil && len(rangesWithin(l.all.Records, offset, offset+1)) > 0
}

// Explains reports whether line, the record at offset without its newline, is a blank line that an erasure has left.
func (l *List) Explains(offset uint64, line []byte) bool { return IsBlank(line) && l.Erased(offset) }

// IsBlank reports whether line, without its newline, has the form of an erased record. It is cheap for any other record.
func IsBlank(line []byte) bool {
	return len(line) > 0 && line[0] == Blank && bytes.Count(line, []byte{Blank}) == len(line)
}

// Changes reports whether any record at the offsets [from, to) is listed as erased or masked.
func (l *List) Changes(from, to uint64) bool {
	return l != nil && len(rangesWithin(l.all.Records, from, to))+len(masksWithin(l.all.Masks, from, to)) > 0
}

// Items returns the number of erased records and masks at the offsets [from, to). Each erasure that changes one of those
// records increases it.
func (l *List) Items(from, to uint64) uint64 {
	listed := l.Within(from, to)
	return Count(listed.Records) + uint64(len(listed.Masks))
}

// Within returns the records and masks of all entries at the offsets [from, to). Its masks may overlap.
func (l *List) Within(from, to uint64) Entry {
	if l == nil {
		return Entry{}
	}
	return l.all.Within(from, to)
}

// Apply overwrites the listed bytes in lines, which holds consecutive records from the offset first on. The last
// newline may be missing. No newline is overwritten, and applying a list twice is the same as applying it once.
func (l *List) Apply(first uint64, lines []byte) {
	if l == nil {
		return
	}
	offset := first
	for line := range bytes.Lines(lines) {
		record := bytes.TrimSuffix(line, []byte("\n"))
		if l.Erased(offset) {
			Fill(record, Blank)
		} else if !IsBlank(record) { // A repair has replaced a masked record that was lost.
			for _, m := range masksWithin(l.all.Masks, offset, offset+1) {
				Fill(record[min(m.Start, len(record)):min(m.End, len(record))], Asterisk)
			}
		}
		offset++
	}
}

// Fill overwrites text with b.
func Fill(text []byte, b byte) {
	for i := range text {
		text[i] = b
	}
}

// separate reports whether ranges ascend, and neither overlap nor touch.
func separate(ranges []Range) bool {
	for i := 1; i < len(ranges); i++ {
		if ranges[i].From <= ranges[i-1].To {
			return false
		}
	}
	return true
}

// merge sorts ranges in place, and joins those that overlap or touch.
func merge(ranges []Range) []Range {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	merged := ranges[:0]
	for _, r := range ranges {
		if n := len(merged) - 1; n >= 0 && r.From <= merged[n].To {
			merged[n].To = max(merged[n].To, r.To)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// rangesWithin returns those of the ascending, disjoint ranges that overlap the offsets [from, to).
func rangesWithin(ranges []Range, from, to uint64) []Range {
	if from >= to {
		return nil
	}
	ranges = ranges[sort.Search(len(ranges), func(i int) bool { return ranges[i].To > from }):]
	return ranges[:sort.Search(len(ranges), func(i int) bool { return ranges[i].From >= to })]
}

// masksWithin returns those of the ascending masks that lie at the offsets [from, to).
func masksWithin(masks []Mask, from, to uint64) []Mask {
	masks = masks[sort.Search(len(masks), func(i int) bool { return masks[i].Offset >= from }):]
	return masks[:sort.Search(len(masks), func(i int) bool { return masks[i].Offset >= to })]
}
