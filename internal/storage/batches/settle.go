package batches

import (
	"cmp"
	"errors"
	"sort"

	"example.com/jlq/internal/storage/segment"
)

// Finder reports whether a log has the records of an entry now.
type Finder func(Entry) (bool, error)

// Settle makes the journal agree with a recovered log that ends at offset next. It decides the
// entries of an intent that a crash has left, and removes those of records that were truncated.
// Usually Settle does no I/O.
func (j *Journal) Settle(next uint64, found Finder) error {
	h := j.header
	if h.intent == (segment.Intent{}) && max(h.next, h.released) <= next {
		return nil
	}
	keep := h.committed + h.pending
	for i := keep; i > 0; i-- {
		e, err := j.entry(i - 1)
		pending := i > h.committed
		// Unless Begin returned, the place of a pending entry can hold anything.
		unwritten := pending && (errors.Is(err, ErrDamaged) || err == nil && e.First < h.intent.First)
		if unwritten || err == nil && e.First >= next {
			keep = i - 1
			continue
		} else if err != nil {
			return err
		} else if !pending && e.Next() <= next {
			break
		}
		if ok, err := found(e); err != nil {
			return err
		} else if ok {
			continue
		}
		e.Truncate(next)
		if err := j.markLost(i-1, e); err != nil {
			return err
		}
		if err := j.Sync(); err != nil { // before the header commits the entry
			return err
		}
	}
	j.header, j.table.current = header{committed: keep, next: next, released: min(h.released, next)}, false
	return j.Sync()
}

// Release checks the entries whose records a trim drops, because no lookup can do so afterwards.
// The log starts at offset start, and ends has the end of each segment that is about to be dropped.
// The journal must be settled. Without ends, Release usually does no I/O.
func (j *Journal) Release(start uint64, ends []uint64, found Finder) error {
	if j.file == nil || len(ends) == 0 && start <= j.header.released {
		return nil
	}
	if start > j.header.released {
		// An older release has trimmed the log, or the journal is left from another one. Only the
		// first entry that remains can tell.
		if err := j.check(j.header.released, start, 1, found); err != nil {
			return err
		}
	}
	for _, end := range ends {
		if err := j.check(start, end, 0, found); err != nil {
			return err
		}
		start = end
	}
	j.header.released = start
	return j.Sync()
}

// check durably marks the lost entries among those that begin at the offsets [from, to), and extra
// more. It reads no further if the last one is found: a truncation or a replacement would have
// taken that too, and a repair marks entries itself.
func (j *Journal) check(from, to uint64, extra uint32, found Finder) (err error) {
	search := func(offset uint64) uint32 {
		return uint32(sort.Search(int(j.header.committed), func(i int) bool {
			e, readErr := j.entry(uint32(i))
			err = cmp.Or(err, readErr)
			return e.First >= offset
		}))
	}
	low, high := search(from), search(to)
	if err != nil || low == high {
		return err
	}
	high = min(high+extra, j.header.committed)
	for i := high; i > low; i-- {
		e, err := j.entry(i - 1)
		if err != nil {
			return err
		}
		ok, err := found(e)
		if err != nil || ok && i == high {
			return err
		}
		if !ok {
			if err := j.markLost(i-1, e); err != nil {
				return err
			}
		}
	}
	return j.Sync()
}

// markLost overwrites entry i, without a sync.
func (j *Journal) markLost(i uint32, e Entry) error {
	e.Lost = true
	_, err := j.file.WriteAt(e.Append(nil), position(i))
	return err
}
