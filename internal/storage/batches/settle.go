package batches

import (
	"errors"

	"example.com/jlq/internal/storage/segment"
)

// Finder reports whether the log still holds the records that an entry of the journal describes.
type Finder func(Entry) (bool, error)

// Settle makes the journal agree with a recovered log that ends at offset next. If a crash has left entries that were
// written but not committed, it commits those whose records are found. It removes the entries that start at or after
// next, and flags as lost any others that it checks and does not find. Usually Settle does no I/O.
func (j *Journal) Settle(next uint64, found Finder) error {
	h := j.header
	if h.intent == (segment.Intent{}) && max(h.next, h.released) <= next {
		return nil
	}
	keep := h.committed + h.pending
	for i := keep; i > 0; i-- {
		e, err := j.entry(i - 1)
		pending := i > h.committed
		// If a crash interrupted Journal.Begin, the slot of a pending entry can hold garbage or an old entry.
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
		if err := j.setLost(i-1, e); err != nil {
			return err
		}
		// The Lost flag must be durable before the header commits the entry.
		if err := j.Sync(); err != nil {
			return err
		}
	}
	j.header = header{committed: keep, next: next, released: min(h.released, next)}
	j.table.current = false
	return j.Sync()
}

// Release sets Lost in the entries whose records are missing or changed in the segments that a trim is about to delete.
// After the trim, that comparison would be impossible. The log starts at offset start, and ends holds the end offset of
// each of those segments. Call Settle first. If ends is empty, Release usually does no I/O.
func (j *Journal) Release(start uint64, ends []uint64, found Finder) error {
	if j.file == nil || len(ends) == 0 && start <= j.header.released {
		return nil
	}
	if start > j.header.released {
		// The records before start are gone, but Release never compared them with their entries. Either an older
		// version of jlq trimmed the records, or the journal is left from another log. To tell which, also check the
		// first entry from start on: its records are found only if the journal belongs to this log.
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

// check durably sets Lost in the entries whose records are not found. It examines the entries that begin at the offsets
// [from, to), and up to extra more. If the records of the last entry are found, it skips the earlier entries: a
// truncation or a replacement of the log would have affected the last one too, and a repair sets Lost itself.
func (j *Journal) check(from, to uint64, extra uint32, found Finder) error {
	low, err := j.search(from)
	if err != nil {
		return err
	}
	high, err := j.search(to)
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
			if err := j.setLost(i-1, e); err != nil {
				return err
			}
		}
	}
	return j.Sync()
}

// setLost overwrites entry i with e, flagged as Lost. It does not sync.
func (j *Journal) setLost(i uint32, e Entry) error {
	e.Lost = true
	_, err := j.file.WriteAt(e.Append(nil), position(i))
	return err
}
