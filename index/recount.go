package index

import (
	"errors"
	"io/fs"
	"os"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// markRecount creates an empty file beside the index, to say that some of its lines are blank or in UTF-16. The entries
// cannot show that. A count reads the records only if this file exists, and can then warn of such lines.
func (p *pair) markRecount() error {
	p.needsRecount = true
	name := p.indexPath + filename.RecountExt
	f, err := vfs.Like(p.fs, p.indexPath, p.recordPath).Open(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	switch {
	case err == nil:
		return f.Close()
	case errors.Is(err, fs.ErrExist):
		return nil
	case errors.Is(err, fs.ErrPermission): // A writer needs no write access to the directory, and must not fail for a warning.
		return nil
	}
	return err
}

// unmarkRecount removes the file that marks an index as having lines that are blank or in UTF-16, if there is one.
func unmarkRecount(fsys vfs.FS, indexPath string) error {
	name := indexPath + filename.RecountExt
	if _, err := fsys.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fsys.Remove(name)
}
