package group

import (
	"slices"
	"sort"
)

// window tracks the unfinished records of one partition, which may finish in any order. The committed offset must not
// pass an unfinished record. Its size depends only on the number of unfinished records. It is not safe for concurrent use.
type window struct {
	next  uint64 // every record below it was delivered or skipped
	slots []slot // the unfinished records, and finished ones that are yet to be removed, in order
	head  int    // the index in slots of the first unfinished record
	open  int    // number of unfinished records
	bytes int64  // their total size
}

// slot is a delivered record.
type slot struct {
	offset uint64
	extra  uint64 // number of following records that finish together with this one
	size   int64
	done   bool
}

func newWindow(next uint64) window { return window{next: next} }

// frontier returns the offset below which every record is finished.
func (w *window) frontier() uint64 {
	if w.head < len(w.slots) {
		return w.slots[w.head].offset
	}
	return w.next
}

// pass records that every record below offset was delivered or skipped.
func (w *window) pass(offset uint64) { w.next = max(w.next, offset) }

// deliver starts tracking a delivered record as unfinished. Its offset must be above those of all earlier calls.
func (w *window) deliver(offset uint64, size int64) {
	if w.head == len(w.slots) {
		w.slots, w.head = w.slots[:0], 0
	} else if len(w.slots) > 64+2*w.open { // removing many at once keeps the cost for each record constant
		w.slots, w.head = slices.DeleteFunc(w.slots, func(s slot) bool { return s.done }), 0
	}
	w.slots = append(w.slots, slot{offset: offset, size: size})
	w.next = offset + 1
	w.open++
	w.bytes += size
}

// deliverRange adds the unreadable records [from, to), which are tracked as one record: finishing offset from finishes
// them all.
func (w *window) deliverRange(from, to uint64) {
	w.deliver(from, 0)
	w.slots[len(w.slots)-1].extra = to - from - 1
	w.pass(to)
}

// finished returns the finished and skipped records above the first unfinished one.
func (w *window) finished() (all ranges) {
	from := w.frontier()
	for _, s := range w.slots[w.head:] {
		if !s.done {
			all.extend(from, s.offset)
			from = s.offset + s.extra + 1
		}
	}
	all.extend(from, w.next)
	return all
}

// finish marks a record as finished. It returns false if the record was not in flight.
func (w *window) finish(offset uint64) bool {
	live := w.slots[w.head:]
	i := 0
	if len(live) > 0 && live[0].offset != offset { // usually the first one finishes
		i = sort.Search(len(live), func(i int) bool { return live[i].offset >= offset })
	}
	if i >= len(live) || live[i].offset != offset || live[i].done {
		return false
	}
	live[i].done = true
	w.open--
	w.bytes -= live[i].size
	for w.head < len(w.slots) && w.slots[w.head].done {
		w.head++
	}
	return true
}

// single reports whether the window tracks exactly one record, which is unfinished.
func (w *window) single() bool { return w.open == 1 && w.head == len(w.slots)-1 }

// replace finishes the only record in flight, and puts the record at offset in flight instead.
func (w *window) replace(offset uint64, size int64) {
	w.slots[w.head] = slot{offset: offset, size: size}
	w.next, w.bytes = offset+1, size
}

// extend makes the next n records finish together with the only record in flight.
func (w *window) extend(n uint64) {
	w.slots[w.head].extra += n
	w.next += n
}

// admits reports whether another record of the given size may be put in flight. The parameters records and bytes limit
// the number and the total size of the records in flight. A record above the size limit is admitted alone.
func (w *window) admits(size int64, records int, bytes int64) bool {
	return w.open == 0 || w.open < records && w.bytes+size <= bytes
}
