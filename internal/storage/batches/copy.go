package batches

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"sort"

	"example.com/jlq/internal/base/vfs"
)

// End returns the offset after those records of the batch that were not truncated.
func (e Entry) End() uint64 { return e.Next() - uint64(e.Cut) }

// Read returns the entries of the partition in dir for the batches with records at the offsets [from, to), in offset
// order. Before them comes the last entry that begins below from, if there is one. The caller must have seen the records
// below to, because Read includes the entries of an append that is published but not yet committed.
//
// Read takes no lock, so [ErrDamaged] means damage only if a second call returns it too.
func Read(fsys vfs.FS, dir string, from, to uint64) (entries []Entry, err error) {
	j := NewJournal(fsys, dir, 0)
	if err := j.open(os.O_RDONLY); err != nil || j.file == nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, j.Close()) }()
	h := j.header
	low, err := j.search(from)
	if err != nil {
		return nil, err
	}
	end := h.committed
	if h.intent.First < to {
		end += h.pending
	}
	err = j.scan(max(low, 1)-1, end, func(e Entry) {
		// The slot of a pending entry can hold an older one, if a crash interrupted Journal.Begin.
		if n := len(entries); e.First < to && (n == 0 || e.First > entries[n-1].First) {
			entries = append(entries, e)
		}
	})
	return entries, err
}

// search returns the number of committed entries that begin below offset.
func (j *Journal) search(offset uint64) (n uint32, err error) {
	n = uint32(sort.Search(int(j.header.committed), func(i int) bool {
		e, readErr := j.entry(uint32(i))
		err = cmp.Or(err, readErr)
		return e.First >= offset
	}))
	return n, err
}

// Adopt atomically and durably adds the entries of another copy of the log, which must be in offset order. It keeps the
// journal's own entries, but restores one that was cut if the other copy has more of its records. The last entry may
// extend beyond the log, whose writer then appends the rest. If that fails, [Journal.Settle] cuts the entry.
// Call Settle first.
func (j *Journal) Adopt(other []Entry) error {
	entries, err := j.all()
	if err != nil {
		return err
	}
	own := len(entries)
	for _, e := range other {
		i, found := slices.BinarySearchFunc(entries[:own], e, byFirst)
		if !found {
			entries = append(entries, e)
		} else if e.Same(entries[i]) && e.Cut < entries[i].Cut {
			entries[i] = e
		}
		j.header.next = max(j.header.next, e.End())
	}
	slices.SortFunc(entries, byFirst)
	return j.replace(entries)
}

func byFirst(a, b Entry) int { return cmp.Compare(a.First, b.First) }
