package rotation

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
)

// Copies finds the files of one set that add no record to it. It remembers what it has read for as
// long as the files do not change. The zero value is ready for use by one goroutine.
type Copies struct {
	files map[string]*setFile
}

// setFile is one version of a file of a set.
type setFile struct {
	path     string
	plain    string // see plainName
	stamp    vfs.Stamp
	head     []byte                // the first decompressed bytes, which rule out most pairs
	compared map[string]comparison // by the path of the other file
}

// comparison is a result of [IsCopy].
type comparison struct {
	original vfs.Stamp
	isCopy   bool
}

// Find returns the copies among the files of the log at path, which are oldest first. The file at
// path is never one. A copy has no notice if it is the compressed or decompressed form of its
// original. Any other has one, because a program may have written the same lines twice.
func (c *Copies) Find(fsys vfs.FS, path string, set []string) map[string]*notice.Notice {
	if len(set) < 2 {
		return nil
	}
	files := c.examine(fsys, set)
	copies := map[string]*notice.Notice{}
	// Of two equal forms, the plain one stays, because the archive may lack its trailer.
	for _, f := range slices.Backward(files) {
		for _, original := range files {
			if _, gone := copies[original.path]; !gone && f != original && f.plain == original.plain && f.isCopyOf(fsys, original) {
				copies[f.path] = nil
			}
		}
	}
	for _, f := range files {
		if _, gone := copies[f.path]; gone || f.path == path || len(f.head) == 0 {
			continue
		}
		for _, original := range slices.Backward(files) {
			if _, gone := copies[original.path]; !gone && f != original && f.isCopyOf(fsys, original) {
				copies[f.path] = notice.Newf(notice.InputAmbiguous, path, "%s is left out as a copy, because %s begins with all its lines",
					filepath.Base(f.path), filepath.Base(original.path))
				break
			}
		}
	}
	return copies
}

// examine describes the regular files of a set. It omits those that it cannot read, whose
// errors the caller's own read reports.
func (c *Copies) examine(fsys vfs.FS, set []string) (files []*setFile) {
	known := c.files
	c.files = map[string]*setFile{}
	for _, path := range set {
		info, err := fsys.Stat(path)
		if err != nil || !info.Mode.IsRegular() {
			continue
		}
		f := known[path]
		if f == nil || f.stamp.Compare(info.Stamp()) != vfs.Unchanged {
			stamp := info.Stamp()
			s, err := describeNamed(fsys, path)
			if ignoreEnd(err) != nil {
				continue
			}
			f = &setFile{path: path, plain: plainName(path), stamp: stamp, head: s.head(), compared: map[string]comparison{}}
		}
		c.files[path] = f
		files = append(files, f)
	}
	return files
}

func (f *setFile) isCopyOf(fsys vfs.FS, original *setFile) bool {
	if !bytes.HasPrefix(original.head, f.head) {
		return false
	}
	last := f.compared[original.path]
	if change := last.original.Compare(original.stamp); change == vfs.Unchanged || change == vfs.Grown && last.isCopy {
		return last.isCopy
	}
	isCopy, err := IsCopy(fsys, f.path, original.path)
	if err != nil {
		return false // both files are read, which reports the error
	}
	f.compared[original.path] = comparison{original.stamp, isCopy}
	return isCopy
}

// plainName returns a name without the extension of a compression format.
func plainName(name string) string {
	if ext := filepath.Ext(name); compress.IsExt(ext) {
		return strings.TrimSuffix(name, ext)
	}
	return name
}
