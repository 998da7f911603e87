// Package listed holds the plain files that a command has found by listing directories, and reads only once.
//
// Each file is opened once. Its first bytes decide its format, whether it is a log, and its place among rotated files.
// It then stays open, so that a query reads the same file even if another program rotates it meanwhile. The limit on
// open files does not limit their number; see [vfs.Rationed].
//
// Only a file that is [Entries.Alone] can be listed. Any other log is opened by its path.
package listed

import (
	"bytes"
	"io"
	"io/fs"
	"sync"
	"time"
	"unique"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// File is a regular file, as it was when it was opened. It is safe for concurrent use until its [Files] are closed.
type File struct {
	Path string
	Info vfs.Info
	// Began is the timestamp of the first line. It is zero if that line has none, is long, or must be decoded first.
	Began time.Time

	format unique.Handle[frame.Format] // Nearly all files have the same one.
	file   vfs.File
}

// Format returns the format that the first bytes of the file have shown.
func (f *File) Format() frame.Format { return f.format.Value() }

// Handle returns the open file, which may have changed or moved since. Closing the result has no effect.
func (f *File) Handle() vfs.File { return borrowed{f.file} }

// ReadAt implements [io.ReaderAt] for the present content of the file.
func (f *File) ReadAt(p []byte, off int64) (int, error) { return f.file.ReadAt(p, off) }

// FS returns a view of [vfs.OS] in which f.Path names f, whatever has happened to that name.
func (f *File) FS() vfs.FS {
	return view{vfs.OS, func(name string) *File {
		if name != f.Path {
			return nil
		}
		return f
	}}
}

// borrowed is a file that its user does not close.
type borrowed struct{ vfs.File }

func (borrowed) Close() error { return nil }

// view is a file system in which the paths of listed files name those files.
type view struct {
	vfs.FS
	find func(name string) *File // returns nil for any other name
}

// Unwrap returns the file system of which v is a view.
func (v view) Unwrap() vfs.FS { return v.FS }

// Open implements [vfs.FS].
func (v view) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if f := v.find(name); f != nil {
		return f.Handle(), nil
	}
	return v.FS.Open(name, flag, perm)
}

// Stat implements [vfs.FS].
func (v view) Stat(name string) (vfs.Info, error) {
	if f := v.find(name); f != nil {
		return f.file.Stat()
	}
	return v.FS.Stat(name)
}

// IsView reports whether fsys is a result of [File.FS], or of [Files.FS] for files that are not nil.
func IsView(fsys vfs.FS) bool {
	_, ok := fsys.(view)
	return ok
}

// In returns the file that has the given path in fsys, or nil unless fsys is a view that lists it.
func In(fsys vfs.FS, path string) *File {
	if v, ok := fsys.(view); ok {
		return v.find(path)
	}
	return nil
}

// content reads a file up to the size that it had when it was opened. It keeps the first bytes in memory.
type content struct {
	file *File
	head []byte
	buf  [4 << 10]byte
}

var contents = sync.Pool{New: func() any { return new(content) }}

// ReadAt implements [io.ReaderAt].
func (c *content) ReadAt(p []byte, off int64) (n int, err error) {
	if off < int64(len(c.head)) {
		n = copy(p, c.head[off:])
	}
	if want := min(int64(len(p)), c.file.Info.Size-off); int64(n) < want {
		var more int
		more, err = c.file.ReadAt(p[n:want], off+int64(n))
		n += more
	}
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Judge decides whether a file is wanted. head is the start of content. Both are valid only during the call.
type Judge func(f *File, head []byte, content io.ReaderAt) (wanted bool)

// open opens and describes the regular file at path. It returns nil if judge, which may be nil, does not want the file.
func open(path string, judge Judge) (*File, error) {
	file, info, err := vfs.OpenListed(path)
	if err != nil {
		return nil, err
	}
	f := &File{Path: path, Info: info, file: file}
	if wanted, err := f.examine(judge); err != nil || !wanted {
		_ = file.Close() // It was only read.
		return nil, err
	}
	f.file, err = vfs.Ration(file, info)
	if err != nil {
		return nil, err
	}
	return f, nil
}

var plainLines = unique.Make(frame.Format{Kind: frame.Lines})

// examine reads the first bytes of f, sets the fields that depend on them, and passes them to judge, which may be nil.
func (f *File) examine(judge Judge) (wanted bool, err error) {
	c := contents.Get().(*content)
	defer contents.Put(c)
	n, err := f.ReadAt(c.buf[:min(f.Info.Size, int64(len(c.buf)))], 0)
	if err != nil && err != io.EOF {
		return false, err
	}
	c.file, c.head = f, c.buf[:n]
	f.format = plainLines
	if !frame.BeginsWithLines(c.head) {
		format, err := frame.Detect(c, f.Info.Size)
		if err != nil {
			return false, err
		}
		f.format = unique.Make(format)
	}
	line := c.head[:bytes.IndexByte(c.head, '\n')+1]
	if f.Format().Plain() && len(line) > 0 && line[0] != 0 { // A truncation can leave NUL bytes before the first line.
		if at, ok := jsonl.Time(jsonl.SkipBOM(line), jsonl.TimeField{}); ok {
			f.Began = at
		}
	}
	return judge == nil || judge(f, c.head, c), nil
}
