package server

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
)

// root is one of the paths that a server was given: a directory of logs, or a single log.
type root struct {
	dir  store.Location
	only string // the name in dir of the single log; "" if all logs in dir are served
	// label is the name that clients use for the single log. For a directory, clients use label/NAME for each log in it. If
	// label is "", the logs are served under their names in dir.
	label string
	opts  *Options
	space namespace
	// fence holds the paths of the local logs served so far, in which file operations refuse to follow symbolic links.
	fence store.Fence
	tree  *tree                         // the logs found beneath dir; nil without Options.Discover
	file  atomic.Pointer[discover.File] // the last examination of the single log's file, reused while that is unchanged
}

// newRoot decides whether loc is a directory of logs or a single log. It adds the spellings of a local root to paths.
func newRoot(loc store.Location, opts *Options, paths *spellings) (*root, error) {
	if opts.SigningKey != nil && !loc.Can(store.Signing) {
		return nil, fmt.Errorf("%s: a log at a URL cannot be signed; omit the signing key", loc)
	}
	r := &root{dir: loc, label: filepath.Base(loc.Path()), opts: opts}
	r.space = streamNames{r}
	if loc.Can(store.Archival) {
		r.space = &bucketNames{streamNames: streamNames{r}}
	}
	isDir, given := true, loc.Given()
	if loc.Can(store.Segments) {
		r.space = &fileNames{root: r}
		info, err := os.Stat(loc.Path())
		if err != nil {
			return nil, err
		}
		// The operator chose this path and the working directory, so either may be a link.
		path, err := filepath.EvalSymlinks(store.Absolute(loc.Path()))
		if err != nil {
			return nil, err
		}
		if !discover.PlainName(r.label) { // A path such as "." gets the name that the shell shows.
			shown, err := filepath.Abs(loc.Path())
			if err != nil {
				return nil, err
			}
			r.label = filepath.Base(shown)
		}
		loc, isDir = store.Local(loc.FS(), path), info.IsDir()
		paths.addRoot(path, given)
	}
	if isDir {
		if kind, err := inspect.DirKind(r.dir); kind == "" {
			if opts.Discover && loc.Can(store.Segments) {
				r.dir, r.tree = loc, newTree(loc.Path(), opts)
			} else if loc.Can(store.Segments) {
				// Requests open logs by their paths, long after the working directory may have changed.
				r.dir = store.Local(loc.FS(), store.Absolute(r.dir.Path()))
				paths.addRoot(r.dir.Path(), given)
			}
			return r, err
		}
	}
	r.dir, r.only = loc.Dir(), filepath.Base(loc.Name())
	if loc.Can(store.Segments) { // The index and the groups of a log can lie beside it.
		parent := filepath.Join(given, "..")
		if !sameFile(r.dir.Path(), parent) { // The operator gave a link, and no path to the directory of its target.
			parent = "."
		}
		paths.add(r.dir.Path(), parent)
	}
	return r, nil
}

// hasOther reports whether the directory r has an entry with a name that is not the file at loc.
func (r *root) hasOther(name string, loc store.Location) bool {
	if _, err := r.dir.Join(name).Stat(); err != nil {
		return false
	}
	return !sameFile(loc.Path(), r.dir.Join(name).Path())
}

// sameFile reports whether two local paths lead to the same file. It is false if either cannot be examined.
func sameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}
