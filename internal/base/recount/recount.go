// Package recount keeps the empty file beside the index of a plain file, which says that some indexed lines are blank
// or misencoded. The entries cannot show that. A count reads the records only if this file exists, and can then warn
// of such lines.
package recount

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// Mark creates the file for the index of a records file, unless it exists.
func Mark(fsys vfs.FS, index, records string) error {
	f, err := vfs.Like(fsys, index, records).Open(index+filename.RecountExt, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	switch {
	case err == nil:
		return f.Close()
	case errors.Is(err, fs.ErrExist):
		return nil
	case errors.Is(err, syscall.ENAMETOOLONG): // A count always reads the records of an index with so long a name.
		return nil
	case errors.Is(err, fs.ErrPermission): // A writer needs no write access to the directory, and must not fail for a warning.
		return nil
	}
	return err
}

// Unmark removes the file of an index, if there is one.
func Unmark(fsys vfs.FS, index string) error {
	name := index + filename.RecountExt
	switch _, err := fsys.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENAMETOOLONG):
		return nil
	case err != nil:
		return err
	}
	return fsys.Remove(name)
}
