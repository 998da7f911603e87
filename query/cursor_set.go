package query

import (
	"cmp"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
)

// rotatedSet describes a source that stands for all files of a rotated or dated log.
type rotatedSet struct {
	named []string // the paths of the files that the user named
}

// startInSet returns the file of a rotated set in which a query with the zero Cursor starts, and the offset in that file.
func (r *run) startInSet() (start rotation.Position, offset uint64, err error) {
	s := r.source
	paths, err := rotation.FilesFrom(vfs.OS, s.path, s.rotated.named)
	if err != nil {
		return start, 0, err
	}
	if r.Take.kind != takeLast && r.Range.From.Kind == AtStart {
		start, err = rotation.StartIn(vfs.OS, s.path, paths[0])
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
	start, err = rotation.StartIn(vfs.OS, s.path, paths[member])
	return start, offset, err
}

// continuedLog returns the path of the log in which a query of s continues from the cursor c. That is not always the path
// of s, because the files that a shell finds for one wildcard change from run to run. If the cursor moves from one file
// to the dated log of that file, continuedLog converts c.
func (s *Source) continuedLog(c *fileCursor) string {
	dir, name := filepath.Split(s.path)
	foreign := func(path string) bool { return !rotation.Holds(filepath.Base(path), c.Log) }
	switch dated := rotation.Dated(name); {
	case c.Log == name:
	case dated != "" && dated == rotation.Dated(c.Log):
		if c.Log != dated {
			c.Log, c.File = dated, c.File.InDated(c.Log)
		}
		return dir + dated
	case s.rotated != nil && !slices.ContainsFunc(s.rotated.named, foreign):
		return dir + c.Log // The current file is absent, so the wildcard has matched only its rotated files.
	}
	return s.path
}
