package listed

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/vfs"
)

// Files holds open files by their paths. The zero value is empty. A nil *Files stays empty, for a command that must not
// keep files open. It is safe for concurrent use, and must be closed.
type Files struct {
	mu     sync.RWMutex
	byPath map[string]*File

	viewOnce sync.Once
	view     vfs.FS
}

// Get returns the file with the given path, or nil.
func (s *Files) Get(path string) *File {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byPath[path]
}

// FS returns a view of [vfs.OS] in which the path of each file names that file, whatever has happened to the name.
func (s *Files) FS() vfs.FS {
	if s == nil {
		return vfs.OS
	}
	s.viewOnce.Do(func() { s.view = view{vfs.OS, s.Get} })
	return s.view
}

// Expect prepares s for n more files.
func (s *Files) Expect(n int) {
	if s == nil {
		return
	}
	vfs.ExpectFiles(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPath == nil {
		s.byPath = make(map[string]*File, n)
	}
}

// Open opens the file at path, which must be [Entries.Alone], and keeps it if judge wants it. judge may be nil. Any earlier file
// with that path is closed, also after an error.
func (s *Files) Open(path string, judge Judge) error {
	f, err := open(path, judge)
	if s != nil {
		f = s.swap(path, f)
	}
	if f != nil {
		_ = f.file.Close() // It was only read.
	}
	return err
}

// swap gives path the file f, which may be nil, and returns the one that it had.
func (s *Files) swap(path string, f *File) (old *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPath == nil {
		s.byPath = map[string]*File{}
	}
	old = s.byPath[path]
	s.byPath[path] = f
	return old
}

// Add opens those of the local paths that are [Entries.Alone] and that s lacks. It leaves out a file that it cannot open,
// because the attempt to read that file by its path reports the cause.
func (s *Files) Add(paths []string) {
	if s == nil {
		return
	}
	byDir := map[string][]string{}
	for _, path := range paths {
		if s.Get(path) == nil {
			dir, name := filepath.Split(path)
			byDir[dir] = append(byDir[dir], name)
		}
	}
	dirs := slices.Collect(maps.Keys(byDir))
	found := make([][]string, len(dirs))
	inorder.All(vfs.Workers(), len(dirs), func(i int) { found[i] = aloneIn(dirs[i], byDir[dirs[i]]) })
	alone := slices.Concat(found...)
	s.Expect(len(alone))
	inorder.All(vfs.Workers(), len(alone), func(i int) { _ = s.Open(alone[i], nil) })
}

// Close closes the files, and empties s.
func (s *Files) Close() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	files := slices.Collect(maps.Values(s.byPath))
	errs := make([]error, len(files))
	inorder.All(vfs.Workers(), len(files), func(i int) {
		if files[i] != nil {
			errs[i] = files[i].file.Close()
		}
	})
	s.byPath = nil
	return cmp.Or(errs...)
}

// aloneIn returns the paths of those names in dir that are [Entries.Alone]. dir is empty or ends with a separator.
func aloneIn(dir string, names []string) (paths []string) {
	// Asking for the siblings of one file takes about as long as listing this many entries.
	const entriesPerName = 16
	entries, complete := readDir(cmp.Or(dir, "."), entriesPerName*len(names))
	for _, name := range names {
		var alone bool
		// A file system that ignores case can list a file under another spelling.
		if i, found := entries.find(name); found && complete {
			alone = entries.Alone(i)
		} else {
			alone = isAlone(dir + name)
		}
		if alone {
			paths = append(paths, dir+name)
		}
	}
	return paths
}

// isAlone is [Entries.Alone] without a listing.
func isAlone(path string) bool {
	if info, err := vfs.OS.Lstat(path); err != nil || !info.Mode.IsRegular() || !isForeign(filepath.Base(path)) {
		return false
	}
	return !slices.ContainsFunc(siblingExts[:], func(ext string) bool {
		_, err := vfs.OS.Lstat(path + ext)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// readDir lists up to limit entries of a directory. complete reports that it has no others.
func readDir(dir string, limit int) (entries Entries, complete bool) {
	d, err := vfs.OpenDir(dir)
	if err != nil {
		return nil, false // A file may be readable although its directory is not.
	}
	defer d.Close() // It is only read.
	for err == nil && len(entries) < limit {
		var more []fs.DirEntry
		more, err = d.ReadDir(limit - len(entries))
		entries = append(entries, more...)
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return cmp.Compare(a.Name(), b.Name()) })
	return entries, err == io.EOF
}

// Entries is the listing of a directory, sorted by name.
type Entries []fs.DirEntry

// Has reports whether there is an entry with the given name.
func (e Entries) Has(name string) bool {
	_, found := e.find(name)
	return found
}

func (e Entries) find(name string) (int, bool) {
	return slices.BinarySearchFunc(e, name, func(e fs.DirEntry, name string) int { return cmp.Compare(e.Name(), name) })
}

// siblingExts are the endings of those files of jlq that change how the file before them is read.
var siblingExts = [...]string{filename.IndexExt, filename.SearchExt, filename.LockExt, "." + filename.Offsets}

// Alone reports whether entry i is a regular file that can be read without a look at any other. It is no link, has no
// index and no consumer groups, and cannot be a segment, a cursor, or a file that jlq keeps beside a log.
func (e Entries) Alone(i int) bool {
	name := e[i].Name()
	if !e[i].Type().IsRegular() || !isForeign(name) {
		return false
	}
	// The names that extend this one follow it directly.
	for _, next := range e[i+1:] {
		ext, extends := strings.CutPrefix(next.Name(), name)
		if !extends {
			break
		}
		if slices.Contains(siblingExts[:], ext) {
			return false
		}
	}
	return true
}

// isForeign reports whether a name cannot be one that jlq gives to its own files.
func isForeign(name string) bool {
	switch filepath.Ext(name) {
	case filename.LockExt, filename.TempExt, filename.PrevExt, filename.IndexExt, filename.LegacyRecordsExt:
		return false
	}
	plain, _ := filename.Beside(name)
	return plain == "" && !MayBeSegment(name)
}

// MayBeSegment reports whether a name begins with a base offset, as those of a partition's segments do.
func MayBeSegment(name string) bool {
	return len(name) >= filename.BaseDigits && strings.Trim(name[:filename.BaseDigits], "0123456789") == ""
}
