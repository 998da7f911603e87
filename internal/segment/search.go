package segment

import (
	"errors"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/vfs"
)

// SearchExt is the extension of a segment's optional search index; see package skipindex.
const SearchExt = ".search"

// Search returns the path of the segment's search index.
func (p Pair) Search() string { return p.stem() + SearchExt }

// ParseSearchName returns the base offset of the segment that a search index, or a
// temporary file of one, belongs to. ok is false for every other name.
func ParseSearchName(name string) (base uint64, ok bool) {
	stem, rest, found := strings.Cut(name, SearchExt)
	base, _, ok = ParseName(stem + recordsExt)
	return base, ok && found && (rest == "" || strings.HasPrefix(rest, tempExt))
}

// DiscardSearch durably removes the search index of a segment, if there is one. It must
// precede any change to stored records: an index of the old records would make
// queries skip the new ones.
func DiscardSearch(fsys vfs.FS, p Pair) error {
	if found, err := exists(fsys, p.Search()); !found {
		return err
	}
	if err := ignoreMissing(fsys.Remove(p.Search())); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(p.Records))
}

// RemoveSearchBelow removes the search indexes of all segments that start below base. It
// lists the directory because an index can outlive its segment: it may have been built
// during a trim, or the trim was made by an earlier version.
func (s Store) RemoveSearchBelow(base uint64) error {
	names, err := s.FS.List(s.Place.Path)
	for _, name := range names {
		if b, ok := ParseSearchName(name); ok && b < base {
			err = errors.Join(err, ignoreMissing(s.FS.Remove(filepath.Join(s.Place.Path, name))))
		}
	}
	return err
}
