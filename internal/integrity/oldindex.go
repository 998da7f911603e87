package integrity

import "example.com/jlq/index"

// oldIndex reads the index that a segment has before its repair, as evidence of where the records ended. Entry n is
// the position at which record n starts, so n records have n+1 entries.
type oldIndex struct {
	entry entryFunc

	claimed uint64 // the number of records that the index lists, ignoring zero entries at its end
	ordered uint64 // the number of leading entries that increase from 0; only these are evidence
	breaks  uint64 // the number of entries that do not exceed their predecessor
	widest  uint64 // the length of the longest record according to the ordered entries

	found uint64 // the entry that the last search found, at which the next one starts
}

// measure reads an index of size bytes, and sets claimed, ordered, breaks and widest.
func (x *oldIndex) measure(size int64) {
	if size < index.EntrySize {
		return
	}
	x.claimed = index.Count(size)
	for x.claimed > 0 && x.entry(x.claimed) == 0 {
		x.claimed--
	}
	previous := x.entry(0)
	if previous == 0 {
		x.ordered = 1
	}
	for i := uint64(1); i <= x.claimed; i++ {
		value := x.entry(i)
		if value <= previous {
			x.breaks++
		} else if x.ordered == i {
			x.ordered++
			x.widest = max(x.widest, value-previous)
		}
		previous = value
	}
}

// search returns the first ordered entry at or after position, and whether it equals
// position. It moves linearly, because searches follow the scan through the file.
func (x *oldIndex) search(position int64) (i uint64, exact bool) {
	for x.found > 0 && x.entry(x.found-1) >= uint64(position) {
		x.found--
	}
	for x.found < x.ordered && x.entry(x.found) < uint64(position) {
		x.found++
	}
	return x.found, x.found < x.ordered && x.entry(x.found) == uint64(position)
}

// anchored reports whether the index confirms that d starts with the record d.first.
func (x *oldIndex) anchored(d *damage) bool {
	return d.first < x.ordered && x.entry(d.first) == uint64(d.start)
}

// plausible reports whether the index has few enough wrong entries to be evidence of the old offsets.
func (x *oldIndex) plausible() bool { return x.ordered > 0 && x.breaks <= 1+x.claimed/100 }
