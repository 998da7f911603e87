package batches

import (
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

const (
	// maxEarlier is the number of entries that a compaction keeps besides the last one of each key.
	// They have their own limit, so that a long input does not displace other keys.
	maxEarlier = 50_000
	// maxEntries is the number of entries that the file never exceeds.
	maxEntries = 200_000
)

// compact replaces or creates the file, with only the entries that must be remembered.
func (j *Journal) compact() error {
	entries := make([]Entry, 0, j.header.committed)
	if err := j.scan(0, j.header.committed, func(e Entry) { entries = append(entries, e) }); err != nil {
		return err
	}
	keys, earlier, start := make(map[Key]bool, min(len(entries), Window)), 0, len(entries)
	for _, e := range slices.Backward(entries) {
		switch {
		case keys[e.Key] && earlier < maxEarlier:
			earlier++
		case !keys[e.Key] && len(keys) < Window:
			keys[e.Key] = true
		default:
			continue
		}
		start--
		entries[start] = e
	}
	return j.replace(entries[start:], j.header.next)
}

// replace atomically makes entries the content of the journal, and opens the new file.
func (j *Journal) replace(entries []Entry, next uint64) error {
	b := header{committed: uint32(len(entries)), next: next}.file(entries)
	j.table = table{}
	if err := j.Close(); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(j.fsys, j.path, b, j.perm); vfs.IsDiskFull(err) {
		return err
	} else if err != nil {
		return segment.Uncertain(err) // the new name may not be durable
	}
	return j.Open()
}
