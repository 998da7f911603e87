package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
)

// The shell expands a pattern such as app.log*, so any list of several LOGs may come from one.

// withoutOwnFiles drops the files that jlq keeps beside a plain file and those of a desktop, unless nothing
// else is named.
func withoutOwnFiles(logs []string) []string {
	return without(without(logs, isDesktopFile), discover.IsOwnFile)
}

// without drops the unwanted paths, unless that would leave none.
func without(paths []string, unwanted func(path string) bool) []string {
	if len(paths) < 2 {
		return paths
	}
	if rest := slices.DeleteFunc(slices.Clone(paths), unwanted); len(rest) > 0 {
		return rest
	}
	return paths
}

// isDesktopFile reports whether path is a file that a desktop left, such as Thumbs.db.
func isDesktopFile(path string) bool {
	if !filename.IsDesktop(filepath.Base(path)) {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// withoutCopies drops each file of a rotated log whose records are all in another of the named files.
func (a *app) withoutCopies(logs []string) []string {
	names := map[string][]string{} // by directory
	for _, path := range logs {
		dir, name := filepath.Split(path)
		names[dir] = append(names[dir], name)
	}
	copies := map[string]rotation.Finding{}
	for dir, names := range names {
		slices.Sort(names)
		names = slices.Compact(names)
		for log, set := range rotation.Sets(names, func(string) bool { return false }) {
			set = append(rotation.Backups(log, names), set...)
			for i, name := range set {
				set[i] = dir + name
			}
			maps.Copy(copies, new(rotation.Copies).Find(store.Local(nil, dir).FS(), dir+log, set))
		}
	}
	return slices.DeleteFunc(slices.Clone(logs), func(path string) bool {
		if doubt := copies[path].Notice; doubt != nil {
			a.ui.Warn(doubt)
		}
		return copies[path].Omit
	})
}
