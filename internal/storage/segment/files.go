package segment

import (
	"cmp"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
)

// Files records which files of a segment exist.
type Files struct {
	Pair
	HasRecords    bool // the records exist, compressed or not
	HasPlain      bool
	HasCompressed bool
	HasIndex      bool
	HasTemp       bool // a compression or decompression has a temporary file
}

// WithRecords returns the pairs whose records file exists.
func WithRecords(found []Files) []Pair {
	pairs := make([]Pair, 0, len(found))
	for i := range found {
		if found[i].HasRecords {
			pairs = append(pairs, found[i].Pair)
		}
	}
	return pairs
}

// Retained omits the segments below start, which are trimmed but not yet removed.
func Retained(pairs []Pair, start uint64) []Pair {
	for len(pairs) > 1 && pairs[1].Base <= start {
		pairs = pairs[1:]
	}
	return pairs
}

// stemOf returns the common path prefix of the segments in dir.
func stemOf(dir string) string {
	name := filepath.Join(dir, filename.RecordsExt)
	return name[:len(name)-len(filename.RecordsExt)]
}

// pairOf returns the paths of a segment. The two paths share one allocation to save memory, because a log may have tens
// of thousands of segments.
func pairOf(stem string, base uint64) Pair {
	records := len(stem) + filename.BaseDigits + len(filename.RecordsExt)
	both := make([]byte, 0, 2*records+len(filename.IndexExt)-len(filename.RecordsExt))
	both = append(filename.AppendBase(append(both, stem...), base), filename.RecordsExt...)
	both = append(append(both, both[:records-len(filename.RecordsExt)]...), filename.IndexExt...)
	names := string(both)
	return Pair{Base: base, Records: names[:records], Index: names[records:]}
}

// FindBase returns the index of the segment with the given base in the sorted slice
// found, or its insertion point.
func FindBase(found []Files, base uint64) (i int, ok bool) {
	return slices.BinarySearchFunc(found, base, func(f Files, base uint64) int { return cmp.Compare(f.Base, base) })
}
