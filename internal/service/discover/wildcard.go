package discover

import (
	"cmp"
	"path/filepath"
	"runtime"
	"strings"

	"example.com/jlq/internal/base/glob"
	"example.com/jlq/internal/storage/store"
)

// IsWildcard reports whether a local path is a pattern that no shell has expanded. A name that exists is never a pattern.
func IsWildcard(path string) bool { return strings.ContainsAny(path, "*?[") && !exists(path) }

// Glob returns the sorted paths that match pattern. Unlike filepath.Glob, it takes each part of the path that exists
// literally.
func Glob(pattern string) (matches []string) {
	dir, base := filepath.Split(pattern)
	for _, dir := range globDirs(dir) {
		if exists(dir + base) {
			matches = append(matches, dir+base)
			continue
		}
		names, _ := store.Local(nil, cmp.Or(dir, ".")).List() // As in a shell, what cannot be listed has no matches.
		for _, name := range names {
			if MatchesName(base, name) {
				matches = append(matches, dir+name)
			}
		}
	}
	return matches
}

// globDirs returns the matches of dir, which is empty or ends with a separator, as the results do.
func globDirs(dir string) []string {
	parent := dir[:len(strings.TrimRight(filepath.ToSlash(dir), "/"))]
	if parent == filepath.VolumeName(dir) || !IsWildcard(parent) {
		return []string{dir}
	}
	dirs := Glob(parent)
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
