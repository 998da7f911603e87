package batches

import (
	"encoding/binary"
	"slices"
)

// table is an in-memory hash table that finds the committed entries of a key. It holds only entry numbers,
// counted from 1. Entries whose keys have the same first four bytes form a chain. The first lookup builds the
// table, so a writer that uses no keys has none.
type table struct {
	newest   map[uint32]uint32 // the number of the newest entry of each chain, by key prefix
	previous []uint32          // for each entry, the one before it in its chain, or 0
	last     Entry             // the entry that was added last
	// current means that the table has every committed entry of the open journal file.
	current bool
}

func (k Key) prefix() uint32 { return binary.BigEndian.Uint32(k[:]) }

func (t *table) len() uint32 { return uint32(len(t.previous)) }

func (t *table) add(e Entry) {
	if t.newest == nil {
		t.newest = make(map[uint32]uint32, cap(t.previous))
	}
	t.previous = append(t.previous, t.newest[e.Key.prefix()])
	t.newest[e.Key.prefix()], t.last = t.len(), e
}

// load brings the table up to date with the file.
func (j *Journal) load() error {
	t := &j.table
	if t.current {
		return nil
	}
	// Another process may have removed entries from the file, which moves all later ones. If the table's last entry is
	// still in its slot, none of the table's entries was removed, and only the newer ones must be read.
	valid := t.len() > 0 && t.len() <= j.header.committed
	if valid {
		e, err := j.entry(t.len() - 1)
		if err != nil {
			return err
		}
		valid = e.Same(t.last)
	}
	if !valid {
		*t = table{previous: make([]uint32, 0, j.header.committed)}
	}
	if err := j.scan(t.len(), j.header.committed, t.add); err != nil {
		*t = table{}
		return err
	}
	t.current = true
	return nil
}

// Entries returns up to limit of the latest committed entries of a key, oldest first.
func (j *Journal) Entries(key Key, limit int) (entries []Entry, err error) {
	if err := j.load(); err != nil {
		return nil, err
	}
	for n := j.table.newest[key.prefix()]; n > 0 && len(entries) < limit; n = j.table.previous[n-1] {
		e, err := j.entry(n - 1)
		if err != nil {
			return nil, err
		}
		if e.Key == key {
			entries = append(entries, e)
		}
	}
	slices.Reverse(entries)
	return entries, nil
}
