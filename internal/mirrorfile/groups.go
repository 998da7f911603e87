package mirrorfile

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
)

// OffsetsItem returns the key of a group's offsets in Ledger.Copied.
func OffsetsItem(group string) string { return path.Join(filename.Groups, group) }

// OffsetsDigest returns a short hash of a group's offsets, attempts, acks and order, or "" if the group is
// not registered.
func OffsetsDigest(entries map[string]offsets.Entry, ordered bool) string {
	if entries == nil {
		return ""
	}
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		e := entries[key]
		text = fmt.Appendln(text, key, e.Next, e.Attempts, e.Progress.Acked, e.Progress.Nacks)
	}
	if ordered {
		text = append(text, "ordered\n"...)
	}
	return position.Check(text)
}

// CopiedGroups returns the groups of a log that are as a mirror stored them. The retention of a backup does not wait for
// those, because one that has stopped in the source would let the backup grow without bound.
func CopiedGroups(paths offsets.Paths) (names []string, err error) {
	file, _, err := offsets.Read(paths)
	if err != nil {
		return nil, err
	}
	ledger, err := Read(paths)
	for name, entries := range file.Groups {
		if ledger.Has(OffsetsItem(name), OffsetsDigest(entries, file.IsOrdered(name))) {
			names = append(names, name)
		}
	}
	return names, err
}
