package query

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
)

// rotatedSet describes a source that stands for all files of a rotated or dated log.
type rotatedSet struct {
	named []string // the paths of the files that the user named
	// matches reports whether the user's wildcards select the file with the given name. It is nil if there are none.
	matches func(name string) bool
}

// selectedFS lists only some of the files in a directory.
type selectedFS struct {
	vfs.FS
	selects func(name string) bool
}

// Unwrap returns the file system of which f is a view.
func (f selectedFS) Unwrap() vfs.FS { return f.FS }

func (f selectedFS) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return !f.selects(name) }), err
}

// setFS returns the file system in which to look for the files of log. reached names the file in which a cursor stopped.
func (s *Source) setFS(log, reached string) vfs.FS {
	fsys := s.datedFS(log, reached)
	if s.rotated == nil || s.rotated.matches == nil {
		return fsys
	}
	return rotation.Matching(fsys, s.rotated.matches)
}

// datedFS returns the file system with the selected files of log. A wildcard such as app-2026-03-*.log selects only
// a part of a dated log, so the other files are hidden. If a shell has expanded the wildcard, only the files after the named
// ones are hidden, because it may have missed earlier ones that were compressed. The file called reached, in which a cursor
// stopped, stays visible.
func (s *Source) datedFS(log, reached string) vfs.FS {
	if name := filepath.Base(log); rotation.Dated(name) != name {
		return s.files()
	}
	set := cmp.Or(s.rotated, &rotatedSet{named: []string{s.path}})
	matches := set.matches
	if matches == nil {
		matches = rotation.UpTo(log, set.named)
		names, _ := s.files().List(filepath.Dir(log)) // The walker lists the directory again, and reports a failure.
		if !slices.ContainsFunc(names, func(name string) bool { return !matches(name) }) {
			return s.files() // The newest file is named, so a follower goes on to those that appear later.
		}
	}
	return selectedFS{s.files(), func(name string) bool {
		return matches(name) || reached != "" && strings.HasPrefix(name, reached)
	}}
}

// startInSet returns the file of a rotated set in which a query with the zero Cursor starts, and the offset in that file.
func (r *run) startInSet() (start rotation.Position, offset uint64, err error) {
	s := r.source
	fsys := rotation.Without(s.setFS(s.path, ""), r.frontEnd.omitFile)
	paths, err := rotation.FilesFrom(fsys, s.path, s.rotated.named)
	if err != nil {
		return start, 0, err
	}
	if r.Take.kind != takeLast && r.Range.From.Kind == AtStart {
		start, err = rotation.StartIn(fsys, s.path, paths[0])
		return start, 0, err
	}
	// The files are closed before reading begins, because an open file keeps its disk space after a deletion.
	var opened closers
	defer func() { err = cmp.Or(err, opened.Close()) }()
	var files []*Source
	for _, path := range paths {
		file, err := Open(path, s.opts)
		if err != nil {
			return start, 0, err
		}
		files, opened = append(files, file), append(opened, file.Close)
	}
	member, offset, err := r.startInFiles(Union(files...))
	if err != nil {
		return start, 0, err
	}
	start, err = rotation.StartIn(fsys, s.path, paths[member])
	return start, offset, err
}

// continuedLog returns the path of the log in which a query of s continues from the cursor c. That is not always the path
// of s, because the files that a shell finds for one wildcard change from run to run. If the cursor moves from one file
// to the dated log or the family of that file, continuedLog converts c.
func (s *Source) continuedLog(c *fileCursor) string {
	dir, name := filepath.Split(s.path)
	foreign := func(path string) bool { return !rotation.Holds(filepath.Base(path), c.Log) }
	family := rotation.Family(name)
	related := s.rotated != nil && s.rotated.matches != nil && rotation.Family(c.Log) == family
	switch dated := rotation.Dated(name); {
	case related && c.File.InFamily(c.Log) && s.rotated.matches(c.File.Name):
		c.Log = family
		return dir + family
	case c.Log == family && related:
		c.Log = c.File.Name // The wildcard selects other files than it did, so the cursor is refused under this name.
	case c.Log == name:
	case dated != "" && dated == rotation.Dated(c.Log):
		if c.Log != dated {
			c.Log, c.File = dated, c.File.InDated(c.Log)
		}
		return dir + dated
	case s.rotated != nil && !slices.ContainsFunc(s.rotated.named, foreign):
		return dir + c.Log // The current file is absent, so the wildcard has matched only its rotated files.
	case related && s.rotated.matches(cmp.Or(c.File.Name, c.Log)):
		c.Log = family
		return dir + family
	}
	return s.path
}
