package rotation

import (
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

// Pinned is a read-only view of a file system in which a log's path always names one [File].
type Pinned struct {
	vfs.FS
	file *File
}

// Pin returns a view of the file system in which the log's path always names f, even after another program has renamed
// f. Closing a file of the view does not close f.
func (f *File) Pin() *Pinned { return &Pinned{f.fsys, f} }

// Unwrap returns the file system of which p is a view.
func (p *Pinned) Unwrap() vfs.FS { return p.FS }

// checkVisible returns fs.ErrNotExist if the files beside the log, such as its index, do not describe the
// pinned file. That is so once the log's path names a newer file. It is also so if the pinned file starts with NUL
// bytes: reads of the pinned file omit them, but the positions in an index would count them.
func (p *Pinned) checkVisible(name string) error {
	if state := p.file.State(); !state.Copied && state.Hole == 0 && p.file.isCurrent() {
		return nil
	}
	return &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
}

// Open implements [vfs.FS].
func (p *Pinned) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if name == p.file.path {
		return pinnedFile{file: p.file}, nil
	}
	if err := p.checkVisible(name); err != nil {
		return nil, err
	}
	return p.FS.Open(name, flag, perm)
}

// Stat implements [vfs.FS].
func (p *Pinned) Stat(name string) (vfs.Info, error) {
	if name == p.file.path {
		return p.file.Stat()
	}
	if err := p.checkVisible(name); err != nil {
		return vfs.Info{}, err
	}
	return p.FS.Stat(name)
}

type pinnedFile struct {
	vfs.File // always nil; readers call only the methods that pinnedFile defines itself
	file     *File
}

func (p pinnedFile) ReadAt(b []byte, off int64) (int, error) { return p.file.ReadAt(b, off) }
func (p pinnedFile) Stat() (vfs.Info, error)                 { return p.file.Stat() }
func (p pinnedFile) Name() string                            { return p.file.path }
func (p pinnedFile) Close() error                            { return nil }
