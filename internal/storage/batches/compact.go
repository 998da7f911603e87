package batches

import (
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

const (
	// maxEarlier is the number of entries that a compaction keeps besides the last one of each idempotency key. These
	// entries have their own limit, so that one key with many batches does not displace other keys. A repeated append skips
	// the records of a discarded entry without checking that the log still has them.
	maxEarlier = 50_000
	// maxEntries is the most entries that a journal can hold. They take 16 MB on disk. A writer needs up to 4 MB of
	// memory for them, and briefly 40 MB during a compaction.
	maxEntries = 200_000
)

// compact creates or replaces the journal file, to make room for more entries.
func (j *Journal) compact() error {
	entries, err := j.all()
	if err != nil {
		return err
	}
	return j.replace(entries)
}

// all returns the committed entries.
func (j *Journal) all() ([]Entry, error) {
	entries := make([]Entry, 0, j.header.committed)
	err := j.scan(0, j.header.committed, func(e Entry) { entries = append(entries, e) })
	return entries, err
}

// replace stores a new journal file. Of the given entries, it keeps the last one of each recent idempotency key, for at
// most [Window] keys, and up to maxEarlier of their earlier entries.
func (j *Journal) replace(entries []Entry) error {
	// keys maps each key that is kept to the lowest From among its kept entries.
	keys := make(map[Key]uint64, min(len(entries), Window))
	earlier, start := 0, len(entries)
	// incomplete holds the keys that are dropped entirely, because maxEarlier left no room for one of their Lost
	// entries. Without that entry, the key's later entries would suggest that the lost records are stored.
	incomplete := map[Key]bool{}
	for _, e := range slices.Backward(entries) {
		from, kept := keys[e.Key]
		switch {
		case kept && earlier < maxEarlier:
			keys[e.Key] = min(from, e.From)
			earlier++
		case !kept && len(keys) < Window:
			keys[e.Key] = e.From
		case kept && e.Lost && e.From < from:
			incomplete[e.Key] = true
			continue
		default:
			continue
		}
		start--
		entries[start] = e
	}
	entries = slices.DeleteFunc(entries[start:], func(e Entry) bool { return incomplete[e.Key] })
	b := header{committed: uint32(len(entries)), next: j.header.next, released: j.header.released}.file(entries)
	j.table = table{}
	if err := j.Close(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(j.fsys, j.path, b, j.perm); vfs.IsDiskFull(err) {
		return err
	} else if err != nil {
		return segment.Uncertain(err) // The rename may have happened without being durable.
	}
	return j.Open()
}
