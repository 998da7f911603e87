package segment

import (
	"errors"
	"io"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/vfs"
)

// The extension and the first bytes of a segment's optional search index; see package skipindex.
const (
	SearchExt   = ".search"
	SearchMagic = "JLQSRCH\n"
)

// Search returns the path of the segment's search index.
func (p Pair) Search() string { return p.stem() + SearchExt }

// IsSearchName reports whether name is that of a segment's search index.
func IsSearchName(name string) bool {
	stem, found := strings.CutSuffix(name, SearchExt)
	_, _, ok := ParseName(stem + recordsExt)
	return found && ok
}

// DiscardSearch durably removes the search index of a segment, if there is one. It must
// precede any change to stored records: an index of the old records would make
// queries skip the new ones.
func DiscardSearch(fsys vfs.FS, p Pair) error {
	name := p.Search()
	info, err := fsys.Lstat(name)
	if err != nil {
		return ignoreMissing(err)
	}
	// Beside a plain file, the name may belong to a file of the user.
	if !IsSearchName(filepath.Base(name)) {
		if !info.Mode.IsRegular() {
			return nil
		}
		f, _, err := vfs.OpenRegular(fsys, name)
		if err != nil {
			return ignoreMissing(err)
		}
		head, err := io.ReadAll(io.NewSectionReader(f, 0, int64(len(SearchMagic))))
		if err = errors.Join(err, f.Close()); err != nil || string(head) != SearchMagic {
			return err
		}
	}
	if err := ignoreMissing(fsys.Remove(name)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
