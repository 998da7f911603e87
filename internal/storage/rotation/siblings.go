package rotation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/segment"
)

// Sibling is one file of a rotated set, as it was when the set was listed.
type Sibling struct {
	Path       string
	Info       vfs.Info
	Compressed bool

	tag     string // the number or date in its name
	infix   bool   // the tag precedes the extension, as in app.1.log
	series  string // equal for the files of one series
	stray   bool   // its series starts at a high number, so it may not be a rotated file
	created int64  // creation time in Unix nanoseconds; 0 if unknown
}

// Siblings returns the rotated files of the log at path, oldest first. If path is a
// symbolic link, they include those of its target.
func Siblings(fsys vfs.FS, path string) ([]Sibling, error) {
	// A listing during a rotation can miss a file, so two listings must agree.
	const tries = 20
	last, err := list(fsys, path)
	for i := 0; err == nil && i < tries; i++ {
		var now []Sibling
		now, err = list(fsys, path)
		if err == nil && slices.EqualFunc(last, now, func(a, b Sibling) bool { return a.Path == b.Path && a.Info.Same(b.Info) }) {
			arrange(now)
			return now, nil
		}
		last = now
	}
	return nil, cmp.Or(err, moved(path))
}

func list(fsys vfs.FS, path string) (all []Sibling, err error) {
	paths := []string{path}
	if info, err := fsys.Lstat(path); err == nil && info.Mode&fs.ModeSymlink != 0 {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			paths = append(paths, vfs.LocalPath(target))
		}
	}
	for _, path := range paths {
		dir := filepath.Dir(path)
		names, err := fsys.List(dir)
		if errors.Is(err, fs.ErrPermission) {
			continue // callers report a file that they cannot find
		} else if err != nil {
			return nil, err
		}
		for _, name := range names {
			s, ok := parseName(filepath.Base(path), name)
			if !ok {
				continue
			}
			if _, both := slices.BinarySearch(names, strings.TrimSuffix(name, filepath.Ext(name))); both && s.Compressed {
				continue // it is still being written
			}
			s.Path = filepath.Join(dir, name)
			// A link is not followed, because it could lead to any file.
			if s.Info, err = fsys.Lstat(s.Path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrLink) {
				continue
			} else if err != nil {
				return nil, err
			}
			s.setCreated(fsys)
			if s.Info.Mode.IsRegular() && !slices.ContainsFunc(all, func(o Sibling) bool { return o.Info.Same(s.Info) }) {
				all = append(all, s)
			}
		}
	}
	return all, nil
}

func (s *Sibling) setCreated(fsys vfs.FS) {
	if fsys == vfs.OS && !s.Compressed {
		s.created = vfs.BirthTime(s.Path, s.Info.Ino)
	}
}

// currentFile returns the file at the log's path.
func currentFile(fsys vfs.FS, path string) (s Sibling, err error) {
	s.Path = path
	if s.Info, err = fsys.Stat(path); err == nil {
		s.setCreated(fsys)
	}
	return s, err
}

// ErrMoved reports that files were renamed while they were being examined. The caller
// can try again.
var ErrMoved = errors.New("the file is being rotated")

func moved(path string) error { return fmt.Errorf("%s: %w", path, ErrMoved) }

// open opens the file that was listed, without decompressing it.
func (s Sibling) open(fsys vfs.FS) (vfs.File, error) {
	file, info, err := vfs.OpenRegular(fsys, s.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, moved(s.Path)
	case err == nil && (!info.Same(s.Info) || info.Size < s.Info.Size):
		return nil, errors.Join(moved(s.Path), file.Close())
	}
	return file, err
}

// head returns the bytes that identify the file.
func (s Sibling) head(fsys vfs.FS) ([]byte, error) { return s.readPrefix(fsys, MaxHeadBytes) }

// isBackupOf reports whether the current file still begins with the content of s. Files that only
// share a header differ early, so only a prefix is compared.
func (s Sibling) isBackupOf(fsys vfs.FS, current Sibling) (bool, error) {
	const limit = 64 << 10
	backup, err := s.readPrefix(fsys, limit)
	if err != nil {
		return false, err
	}
	text, err := current.readPrefix(fsys, limit)
	return bytes.HasPrefix(text, backup), err
}

// readPrefix returns up to n bytes of the decompressed content.
func (s Sibling) readPrefix(fsys vfs.FS, n int64) ([]byte, error) {
	file, err := s.open(fsys)
	if err != nil {
		return nil, err
	}
	defer file.Close() // read-only
	var text io.Reader = io.NewSectionReader(file, 0, s.Info.Size)
	if s.Compressed {
		text = compress.NewReader(text)
	}
	head, err := io.ReadAll(io.LimitReader(text, n))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Path, err)
	}
	return head, nil
}

// openContent opens the file for reading from position from on. It decompresses a compressed file
// into a temporary one.
func (s Sibling) openContent(fsys vfs.FS, from int64) (segment.Blob, error) {
	file, err := s.open(fsys)
	if err != nil || !s.Compressed {
		return file, err
	}
	defer file.Close() // read-only
	temp, err := os.CreateTemp("", "jlq-rotated-")
	if err != nil {
		return nil, fmt.Errorf("%s: cannot decompress: %w", s.Path, err)
	}
	// Unlink the file now if the system allows it, so that a crash does not leave it behind.
	out := &spool{File: temp, info: s.Info, named: os.Remove(temp.Name()) != nil}
	text := compress.NewReader(io.NewSectionReader(file, 0, s.Info.Size))
	skipped, err := io.CopyN(io.Discard, text, from)
	var n int64
	if err == nil {
		n, err = io.Copy(io.NewOffsetWriter(temp, from), text)
	}
	if err != nil && err != io.EOF {
		return nil, errors.Join(fmt.Errorf("%s: cannot decompress: %w", s.Path, err), out.Close())
	}
	out.info.Size = skipped + n
	if err := temp.Truncate(out.info.Size); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// spool is a temporary file with the content of a compressed file.
type spool struct {
	*os.File
	info  vfs.Info
	named bool
}

func (s *spool) Stat() (vfs.Info, error) { return s.info, nil }

func (s *spool) Close() error {
	err := s.File.Close()
	if s.named {
		err = errors.Join(err, os.Remove(s.Name()))
	}
	return err
}
