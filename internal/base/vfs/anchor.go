package vfs

import (
	"cmp"
	"path/filepath"
	"slices"
	"sync"
	"weak"
)

// Anchor returns the file system for a handle that is opened on the given paths. If one of them is relative, the
// result is a view of [OS] in which relative names keep their present meaning after the process changes its working
// directory. Names and errors stay as the caller spells them.
//
// A nil fsys means OS. Any other file system is returned as it is, so a handle that opens further handles passes its
// own directory on. If the working directory cannot be determined or opened, the result is OS, where relative paths
// may still work.
func Anchor(fsys FS, paths ...string) FS {
	fsys = cmp.Or(fsys, OS)
	if fsys != OS || !slices.ContainsFunc(paths, isRelative) {
		return fsys
	}
	return urlFS{osFS{wd: currentWorkDir()}}
}

// isRelative reports whether path names a local file relative to the working directory.
func isRelative(path string) bool {
	_, _, isURL := SplitURL(path)
	return !isURL && !filepath.IsAbs(path)
}

// IsOS reports whether fsys is [OS] or a result of [Anchor] for it.
func IsOS(fsys FS) bool {
	_, ok := fsys.(urlFS)
	return ok
}

// Base returns [OS], anchored as fsys is. It looks through the views that have the method Unwrap.
func Base(fsys FS) FS { return urlFS{osFS{wd: workDirOf(fsys)}} }

// workDirOf returns the directory at which fsys is anchored, or nil.
func workDirOf(fsys FS) *workDir {
	switch f := fsys.(type) {
	case urlFS:
		return f.wd
	case interface{ Unwrap() FS }:
		return workDirOf(f.Unwrap())
	}
	return nil
}

// Reach returns the path by which a function that takes no [FS], such as [filepath.EvalSymlinks], finds a name of fsys.
// That is name itself, unless the process has left the directory at which fsys is anchored.
func Reach(fsys FS, name string) string { return workDirOf(fsys).reach(name) }

func (wd *workDir) reach(name string) string {
	if wd == nil || !isRelative(name) || wd.isCurrent() {
		return name
	}
	return wd.join(name)
}

// Absolute returns a path that names the same file as path from any working directory. Unlike [filepath.Abs], it keeps
// the meaning of ".." in a directory that was entered through a symbolic link. It returns path itself if the working
// directory cannot be reached from the root.
func Absolute(path string) string {
	wd := workDirOf(Anchor(OS, path))
	if wd == nil {
		return path
	}
	if _, err := OS.Stat(wd.path); err != nil {
		return path
	}
	return wd.join(path)
}

// latest is the working directory of the last anchor. Handles that are opened there share it, and so its descriptor.
var latest struct {
	sync.Mutex
	wd weak.Pointer[workDir]
}

// currentWorkDir returns the working directory, or nil if it cannot be determined or opened.
func currentWorkDir() *workDir {
	latest.Lock()
	defer latest.Unlock()
	wd, err := openWorkDir(latest.wd.Value())
	if err != nil {
		return nil
	}
	latest.wd = weak.Make(wd)
	return wd
}
