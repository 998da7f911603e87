package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// ErrLink is matched by the error for a symbolic link within a [Fence].
var ErrLink = errors.New("the path is or passes through a symbolic link, which the server does not follow; replace the link with the file")

// Fence is a set of paths at and beneath which [OS] follows no symbolic link. Such an operation
// fails with [ErrLink], and so does Lstat of a link. The one exception is that Stat and Lstat may
// describe a file beneath a path of the set that has itself become a link. The zero value is empty.
// It is safe for concurrent use, and must be closed.
//
// A fence applies to the whole process, and is not an [FS] of its own. Most packages take a log as a
// path, so any of them that failed to pass such an FS on would silently follow links.
//
// On Linux and macOS, each element is opened beneath the descriptor of its directory, so the check
// is part of the operation. Windows checks each element just before it. No descriptor outlasts an
// operation, so a name never leads into a directory that has been renamed or replaced.
type Fence struct {
	paths map[string]int // maps each path to the index in it of the first element that must not be a link
}

// fences are those that have paths. The lock also guards their maps.
var fences struct {
	sync.RWMutex
	all []*Fence
}

// Add includes the relative path name within dir. A name that ends in a dot stands for all that
// start with it. The path need not exist. Links in dir itself are still followed.
func (f *Fence) Add(dir, name string) error {
	abs, err := filepath.Abs(dir) // some callers convert their paths
	if err != nil {
		return err
	}
	path, abs := filepath.Join(dir, name), filepath.Join(abs, name)
	fences.Lock()
	defer fences.Unlock()
	if f.paths == nil {
		f.paths, fences.all = map[string]int{}, append(fences.all, f)
	}
	f.paths[path], f.paths[abs] = len(path)-len(name), len(abs)-len(name)
	return nil
}

// Close empties the fence.
func (f *Fence) Close() {
	fences.Lock()
	defer fences.Unlock()
	f.paths, fences.all = nil, slices.DeleteFunc(fences.all, func(other *Fence) bool { return other == f })
}

// fenced reports whether name is within a fence, and from which position its elements must not be links.
func fenced(name string) (start int, ok bool) {
	fences.RLock()
	defer fences.RUnlock()
	for _, f := range fences.all {
		for end := 1; end <= len(name); end++ {
			if end < len(name) && name[end-1] != '.' && !os.IsPathSeparator(name[end]) {
				continue
			}
			if start, ok = f.paths[name[:end]]; ok {
				return start, true
			}
		}
	}
	return 0, false
}

// OpenOS is [os.Open], for a caller that needs an [os.File] or also reads FIFOs. Unlike os.Open, it lets
// an application on Windows rotate the file while it is open. Within a [Fence], it is like [FS.Open].
func OpenOS(name string) (*os.File, error) {
	if _, ok := fenced(name); !ok {
		return openShared(name)
	}
	f, err := osFS{}.wd.openExisting(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return f.(*osFile).File, nil
}
