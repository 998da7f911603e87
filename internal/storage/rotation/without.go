package rotation

import "example.com/jlq/internal/base/vfs"

// Without returns a view of fsys in which a file is not part of any log if omit returns true for its path. Only files
// that would otherwise be part of the log are passed to omit, which may be nil. The view must not be wrapped in another.
func Without(fsys vfs.FS, omit func(path string) bool) vfs.FS {
	if omit == nil {
		return fsys
	}
	return &omittingFS{fsys, omit}
}

type omittingFS struct {
	vfs.FS
	omit func(path string) bool
}

// Unwrap returns the file system of which f is a view.
func (f *omittingFS) Unwrap() vfs.FS { return f.FS }

// omitted reports whether fsys is a result of [Without] that excludes the file at path.
func omitted(fsys vfs.FS, path string) bool {
	f, ok := fsys.(*omittingFS)
	return ok && f.omit(path)
}
