package segment

import (
	"errors"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// HasContent reports whether a segment has any record bytes, or an index entry for a record.
func HasContent(fsys vfs.FS, f Files) (bool, error) {
	if f.HasRecords {
		info, err := Set{FS: fsys}.Lstat(f.Pair)
		if err != nil || info.Size > 0 {
			return err == nil, err
		}
	}
	if !f.HasIndex {
		return false, nil
	}
	info, err := fsys.Lstat(f.Index)
	return err == nil && index.Count(info.Size) > 0, err
}

// RemoveEmpty removes the files of an empty segment, such as those that a failed roll leaves. It
// keeps files with any other content, because they belong to another program.
func RemoveEmpty(fsys vfs.FS, pair Pair) (err error) {
	f := Files{Pair: pair}
	f.HasRecords, err = exists(fsys, pair.Records)
	if err != nil {
		return err
	}
	f.HasIndex, err = exists(fsys, pair.Index)
	if err != nil {
		return err
	}
	used, err := HasContent(fsys, f)
	if err == nil && !used && f.HasIndex {
		used, err = foreignIndex(fsys, f.Index)
	}
	if used || err != nil {
		return err
	}
	return Set{FS: fsys}.Remove(f)
}

// foreignIndex reports whether the index file name holds anything that a roll would not have
// written. A roll writes at most one entry, which is zero.
func foreignIndex(fsys vfs.FS, name string) (bool, error) {
	f, info, err := vfs.OpenRegular(fsys, name)
	if errors.Is(err, vfs.ErrNotRegular) {
		return true, nil
	}
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer f.Close()
	entry := make([]byte, min(info.Size, index.EntrySize))
	err = readFull(f, entry, 0)
	return info.Size > index.EntrySize || !allNUL(entry), err
}
