package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// Sibling is one of the files of a rotated log, as it was when the directory was listed.
type Sibling struct {
	Path       string
	Info       vfs.Info
	Compressed bool
	IsLink     bool // Path is a symbolic link, and Info describes its target; set only in [Places.Listing]

	tag    string // the number or date in its name
	infix  bool   // the tag precedes the extension, as in app.1.log
	series string // the naming pattern; equal for files that are named in the same way
	// stray means that the number in the file's name belongs to a run of numbers that starts far above 1, so the file
	// may not come from log rotation.
	stray   bool
	created int64 // creation time in Unix nanoseconds; 0 if unknown

	peers     int  // the number of files with the same naming pattern
	displaced bool // another file has taken its number or date, so only its time orders it

	salvage bool // a damaged compressed file is opened with its content before the damage

	started bool      // readStart has set the next two fields
	began   time.Time // the first timestamp; zero if there is none
	blank   bool      // the file has no record yet

	*content
}

func (s *Sibling) name() string    { return filepath.Base(s.Path) }
func (s *Sibling) modified() int64 { return s.Info.ModTime.UnixNano() }

// listing describes the files of a log at one time.
type listing struct {
	path    string
	current *Sibling                    // the file at path, or nil
	files   []*Sibling                  // the rotated files, oldest first
	renamed func(inode uint64) *Sibling // finds a file under any other name
	traces  func() []*Sibling           // lists files such as app-2026-03-01.log.zip; see findTraces

	found  []*Sibling // the files that renamed has returned
	failed error      // the first error of renamed or traces in listing the directory
}

// examine calls use with a listing of the log at path. It starts again if the files move meanwhile.
func examine(fsys vfs.FS, path string, use func(*listing) error) error {
	return retry(func() error {
		// A listing during a rotation can miss a file, so two listings must agree.
		first, err := list(fsys, path)
		if err != nil {
			return err
		}
		l := &listing{path: path}
		l.renamed = func(inode uint64) *Sibling {
			s, err := findInode(fsys, path, inode)
			l.found = append(l.found, s)
			l.failed = cmp.Or(l.failed, err)
			return s
		}
		l.traces = sync.OnceValue(func() []*Sibling {
			names, err := fsys.List(filepath.Dir(path))
			l.failed = cmp.Or(l.failed, err)
			return findTraces(path, names)
		})
		l.current, err = describe(fsys, path, false)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if l.current != nil && omitted(fsys, path) {
			l.current = nil
		}
		l.files, err = list(fsys, path)
		if err != nil {
			return err
		}
		// If path is a symbolic link, its target may be named like a rotated file. Leave that one out.
		files := resolveTwins(filter(l.files, func(s *Sibling) bool { return l.current == nil || !s.Info.Same(l.current.Info) }))
		if err := l.moved(); err != nil {
			return err
		}
		if !slices.EqualFunc(first, l.files, func(a, b *Sibling) bool { return a.Path == b.Path && a.Info.Same(b.Info) }) {
			return moved(path)
		}
		l.files = inOrder(files)
		if err := l.moved(); err != nil {
			return err
		}
		return use(l)
	})
}

// moved returns [ErrMoved] if one of the listed files was no longer at its path when it was read. The listing is then
// out of date. It also returns a lack of descriptors, which would otherwise make a file seem empty or missing.
func (l *listing) moved() error {
	if vfs.Shortage(l.failed) {
		return l.failed
	}
	for _, s := range l.found {
		if s != nil && vfs.Shortage(s.err) {
			return s.err
		}
	}
	for _, s := range append([]*Sibling{l.current}, l.files...) {
		if s != nil && (errors.Is(s.err, ErrMoved) || vfs.Shortage(s.err)) {
			return s.err
		}
	}
	return nil
}

// Siblings returns the older files that log rotation has made of the file at path, such as app.log.1, oldest first.
func Siblings(fsys vfs.FS, path string) (set []Sibling, err error) {
	err = examine(fsys, path, func(l *listing) error {
		for _, s := range l.files {
			set = append(set, *s)
		}
		return nil
	})
	return set, err
}

// list returns the files that are named like rotated files of path. If that is a symbolic link, they
// include those of its target.
func list(fsys vfs.FS, path string) (all []*Sibling, err error) {
	paths := []string{path}
	if info, err := fsys.Lstat(path); err == nil && info.Mode&fs.ModeSymlink != 0 {
		if target, err := filepath.EvalSymlinks(vfs.Reach(fsys, path)); err == nil {
			paths = append(paths, vfs.LocalPath(target))
		}
	}
	for _, path := range paths {
		dir := filepath.Dir(path)
		names, err := fsys.List(dir)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			continue // Skip an unreadable or removed directory. A caller reports an error only if it misses a file that it needs.
		} else if err != nil {
			return nil, err
		}
		for _, name := range names {
			name = respell(name, filepath.Base(path))
			s, ok := parseName(filepath.Base(path), name)
			if !ok {
				continue
			}
			s.Path = filepath.Join(dir, name)
			// A link is not followed, because it could lead to any file.
			s.Info, err = fsys.Lstat(s.Path)
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrLink) {
				continue
			} else if err != nil {
				return nil, err
			}
			s.attach(fsys)
			if s.Info.Mode.IsRegular() && !omitted(fsys, s.Path) && !slices.ContainsFunc(all, func(o *Sibling) bool { return o.Info.Same(s.Info) }) {
				all = append(all, &s)
			}
		}
	}
	return all, nil
}

// respell gives the stem and the extension in name the case that they have in base, the name of a log. If the file system
// ignores case, the result names the same file, and so App.log finds app.log.1. Otherwise it names no file, or one that
// the directory lists anyway.
func respell(name, base string) string {
	ext := filepath.Ext(base)
	stem, _, _ := strings.Cut(strings.TrimSuffix(base, ext), dateMark)
	if len(name) < len(stem) || !strings.EqualFold(name[:len(stem)], stem) {
		return name
	}
	rest := name[len(stem):]
	for i := range len(rest) - len(ext) + 1 {
		if strings.EqualFold(rest[i:i+len(ext)], ext) {
			return stem + rest[:i] + ext + rest[i+len(ext):]
		}
	}
	return stem + rest
}

// describe returns the file at path, with its first bytes already read.
func describe(fsys vfs.FS, path string, compressed bool) (*Sibling, error) {
	info, err := fsys.Stat(path)
	if err != nil {
		return nil, err
	}
	s := &Sibling{Path: path, Info: info, Compressed: compressed}
	s.attach(fsys)
	s.head()
	return s, s.err
}

// describeNamed returns the file at path with its first bytes. It decompresses the file if its name has the
// extension of a compression format.
func describeNamed(fsys vfs.FS, path string) (*Sibling, error) {
	return describe(fsys, path, plainName(path) != path)
}

// backupSuffixes are the suffixes that editors add to the names of their backup files. Such a file shows that the log was
// edited, not rotated.
var backupSuffixes = []string{"~", ".bak", ".orig"}

// findInode searches the directory of path for an inode under any other name, except that of a backup.
func findInode(fsys vfs.FS, path string, inode uint64) (*Sibling, error) {
	dir, base := filepath.Dir(path), filepath.Base(path)
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if suffix, ok := strings.CutPrefix(respell(name, base), base); ok && (suffix == "" || slices.Contains(backupSuffixes, suffix)) {
			continue
		}
		s := &Sibling{Path: filepath.Join(dir, name)}
		s.Info, err = fsys.Lstat(s.Path)
		if err == nil && s.Info.Ino == inode && s.Info.Mode.IsRegular() {
			s.attach(fsys)
			return s, nil
		}
	}
	return nil, nil
}

// findTraces returns the files among names that are named like a rotated file of path, followed by one or two
// unknown extensions, such as .zip or .tar.gz. Only their names are known.
func findTraces(path string, names []string) (traces []*Sibling) {
	dir, base := filepath.Dir(path), filepath.Base(path)
	for _, name := range names {
		stem := respell(name, base)
		for cuts := range 3 {
			if s, ok := parseName(base, stem); ok {
				if cuts > 0 {
					s.Path = filepath.Join(dir, name)
					traces = append(traces, &s)
				}
				break
			}
			stem = strings.TrimSuffix(stem, filepath.Ext(stem))
		}
	}
	return traces
}

// ErrMoved reports that files were renamed while they were being examined. The caller
// can try again.
var ErrMoved = errors.New("the file is being rotated")

func moved(path string) error { return fmt.Errorf("%s: %w", path, ErrMoved) }

// retry calls try again, a few times, while it fails with [ErrMoved].
func retry(try func() error) error {
	for i := 0; ; i++ {
		if err := try(); !errors.Is(err, ErrMoved) || i == 50 {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}
