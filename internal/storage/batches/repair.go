package batches

import (
	"cmp"
	"errors"
	"io/fs"
	"iter"
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// Repair makes a journal of batches agree with the records that a repair of the log will leave. That cannot wait for a
// later lookup of an idempotency key, because a trim may by then have deleted the records that show the changes. The
// caller holds the writer's lock, and calls Compare for each segment, then Finish, and then Apply.
//
// A Repair keeps the entries of an interrupted append, because [Journal.Settle] later commits or removes them. The zero
// value is the repair of a log without a journal.
type Repair struct {
	Damaged   bool // the file is damaged, so an unknown number of keys is forgotten
	Forgotten int  // the number of intact entries whose records are lost or changed

	journal    *Journal
	header     header
	headerLost bool    // the header is damaged, so the last entries may never have been committed
	entries    []Entry // the committed entries that are intact
	pending    []Entry
	unchecked  []int // indexes into entries that Compare has not reached yet, in offset order
	confirmed  int   // the length of entries up to and including the last one whose records were found
}

// NewRepair reads the intact entries of the journal of the partition in dir. The partition need not have a
// journal.
func NewRepair(fsys vfs.FS, dir string, perm fs.FileMode) (Repair, error) {
	r := Repair{journal: NewJournal(fsys, dir, perm)}
	if err := segment.RequireRegular(fsys, r.journal.path); errors.Is(err, fs.ErrNotExist) {
		return Repair{}, nil
	} else if err != nil {
		return r, err
	}
	b, err := vfs.ReadFile(fsys, r.journal.path, 2*maxEntries*EntrySize)
	if err != nil {
		return r, err
	}
	at := func(start int64) []byte { return b[min(int(start), len(b)):min(int(start)+EntrySize, len(b))] }
	r.header, err = parseHeader(at(0))
	if errors.Is(err, ErrDamaged) {
		r.Damaged, r.headerLost = true, true
		r.header.committed = uint32(min(len(b)/EntrySize, maxEntries))
	} else if err != nil {
		return r, &fs.PathError{Op: "read", Path: r.journal.path, Err: err}
	}
	for i := range r.header.committed {
		e, ok := ParseEntry(at(position(i)))
		if !ok {
			r.Damaged = true
			continue
		}
		if !e.Lost {
			r.unchecked = append(r.unchecked, len(r.entries))
			r.header.next = max(r.header.next, e.Next())
		}
		r.entries = append(r.entries, e)
	}
	for i := range r.header.pending {
		e, ok := ParseEntry(at(position(r.header.committed + i)))
		if !ok {
			break // A crash interrupted the write of the pending entries.
		}
		r.pending = append(r.pending, e)
	}
	slices.SortFunc(r.unchecked, func(a, b int) int { return cmp.Compare(r.entries[a].First, r.entries[b].First) })
	return r, nil
}

// Compare sets Lost in each entry of the segment [base, next) that does not match the segment's records. It
// reads the records at most once, and only if the segment has an entry. Call it for the segments in order.
// An entry also matches if excused reports true for its offsets [from, to), as after an erasure of one of its records.
func (r *Repair) Compare(base, next uint64, records iter.Seq[[]byte], excused func(from, to uint64) bool) {
	pull, stop := iter.Pull(records)
	defer stop()
	offset := base
	for ; len(r.unchecked) > 0; r.unchecked = r.unchecked[1:] {
		e := &r.entries[r.unchecked[0]]
		if e.First >= next {
			return
		} else if e.First < base {
			continue // The entry's segment was trimmed, or is missing and may yet be restored.
		} else if e.Next() > next {
			continue // In a copy, a batch can span segments. Otherwise the log ends in it, and Finish cuts the entry.
		}
		sum := NewSummer()
		for ; offset < e.Next(); offset++ {
			if record, ok := pull(); ok && offset >= e.First {
				sum.Add(record)
			}
		}
		e.Lost = sum.Sum() != e.Sum && !excused(e.First, e.Next())
		if e.Lost {
			r.Forgotten++
		} else {
			r.confirmed = max(r.confirmed, r.unchecked[0]+1)
		}
	}
}

// Finish removes the entries that start at or after offset next, where the repaired log ends. If the header was
// damaged, it also removes the entries after the last one whose records were found, because they may never have been
// committed.
func (r *Repair) Finish(next uint64) {
	if r.headerLost {
		r.entries = r.entries[:r.confirmed]
	}
	before := len(r.entries)
	r.entries = slices.DeleteFunc(r.entries, func(e Entry) bool { return e.First >= next })
	r.Forgotten += before - len(r.entries)
	for i, e := range r.entries {
		if !e.Lost && e.Next() > next {
			r.Forgotten++
		}
		r.entries[i].Truncate(next)
	}
}

// Needed reports whether the journal must change.
func (r *Repair) Needed() bool { return r.Damaged || r.Forgotten > 0 }

// Apply atomically and durably replaces the journal.
func (r *Repair) Apply() error {
	r.header.committed, r.header.pending = uint32(len(r.entries)), uint32(len(r.pending))
	j := r.journal
	return vfs.ReplaceFile(j.fsys, j.path, r.header.file(append(r.entries, r.pending...)), j.perm)
}

// Void durably clears the journal's intent, its note of an interrupted atomic append, if dropped is set. dropped means
// that the repair discards that append's records. Void also syncs a journal that has no intent, because a killed
// process may have cleared one without a sync.
func (r *Repair) Void(dropped bool) error {
	if r.journal == nil || !dropped && r.header.intent != (segment.Intent{}) {
		return nil
	}
	if err := r.journal.Open(); err != nil {
		return err
	}
	return errors.Join(r.journal.Abort(), r.journal.Close())
}
