package discover

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"example.com/jlq/internal/base/glob"
	"example.com/jlq/internal/storage/store"
)

// IsWildcard reports whether a local path is a pattern that no shell has expanded. A name that exists is never a pattern.
func IsWildcard(path string) bool { return strings.ContainsAny(path, "*?[") && !exists(path) }

// Glob returns the sorted paths that match pattern. Unlike filepath.Glob, it takes each part of the path that exists
// literally. A directory that cannot be read has no matches.
func Glob(pattern string) []string { return GlobChecked(pattern, func(string, error) {}) }

// GlobChecked is like [Glob], and calls unreadable for each directory that may have matches but cannot be read.
func GlobChecked(pattern string, unreadable func(dir string, err error)) (matches []string) {
	if len(pattern) > glob.MaxBytes {
		return nil // The caller then opens the pattern as a path, which the system refuses as too long.
	}
	dir, base := filepath.Split(pattern)
	for _, dir := range globDirs(dir, unreadable) {
		_, err := os.Lstat(dir + base)
		if err == nil {
			matches = append(matches, dir+base)
			continue
		}
		if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(base, `*?[\`) {
			continue // No listing is needed to rule out a literal name.
		}
		names, err := store.Local(nil, cmp.Or(dir, ".")).List()
		if errors.Is(err, fs.ErrPermission) || err != nil && isDir(cmp.Or(dir, ".")) {
			unreadable(filepath.Clean(dir), err)
		}
		for _, name := range names {
			if MatchesName(base, name) {
				matches = append(matches, dir+name)
			}
		}
	}
	return matches
}

// globDirs returns the matches of dir, which is empty or ends with a separator, as the results do.
func globDirs(dir string, unreadable func(dir string, err error)) []string {
	parent := dir[:len(strings.TrimRight(filepath.ToSlash(dir), "/"))]
	if parent == filepath.VolumeName(dir) || !IsWildcard(parent) {
		return []string{dir}
	}
	dirs := GlobChecked(parent, unreadable)
	for i := range dirs {
		dirs[i] += dir[len(parent):]
	}
	return dirs
}

// MatchesName reports whether a pattern matches the name of a file. A wildcard does not match a leading dot.
func MatchesName(pattern, name string) bool {
	hidden := strings.HasPrefix(name, ".") && !strings.HasPrefix(pattern, ".")
	return !hidden && matchesElement(pattern, name)
}

// matchesElement reports whether a pattern matches one element of a path. On Windows, it ignores case. A backslash
// separates the elements there, so the pattern has none that could be taken for an escape.
func matchesElement(pattern, name string) bool {
	if runtime.GOOS == "windows" {
		pattern, name = strings.ToLower(pattern), strings.ToLower(name)
	}
	ok, _ := glob.Match(pattern, name) // A malformed pattern has no matches.
	return ok
}
