package segment

import (
	"errors"
	"io"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// SearchMagic is the text with which every search index file begins.
const SearchMagic = "JLQSRCH\n"

// Search returns the path of the segment's search index.
func (p Pair) Search() string { return p.stem() + filename.SearchExt }

// IsSearchFile reports whether a file begins like a search index. The name alone does not tell, because beside a plain
// file, one of the user's own files may have that name.
func IsSearchFile(fsys vfs.FS, name string) (bool, error) {
	if info, err := fsys.Lstat(name); err != nil || !info.Mode.IsRegular() {
		return false, err
	}
	f, _, err := vfs.OpenRegular(fsys, name)
	if err != nil {
		return false, err
	}
	head, err := io.ReadAll(io.NewSectionReader(f, 0, int64(len(SearchMagic))))
	err = errors.Join(err, f.Close())
	// A crash can leave zeros instead of all or part of the header.
	return err == nil && strings.HasPrefix(SearchMagic, strings.TrimRight(string(head), "\x00")), err
}

// DiscardSearch durably removes the search index of a segment, if there is one. It must
// precede any change to stored records: an index of the old records would make
// queries skip the new ones.
func DiscardSearch(fsys vfs.FS, p Pair) error {
	name := p.Search()
	if _, err := fsys.Lstat(name); err != nil {
		return ignoreMissing(err)
	}
	if filename.Classify(filepath.Base(name)).Kind != filename.Search {
		if ours, err := IsSearchFile(fsys, name); !ours {
			return ignoreMissing(err)
		}
	}
	if err := ignoreMissing(fsys.Remove(name)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
