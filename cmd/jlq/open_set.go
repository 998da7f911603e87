package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// filesOfSet returns the files that a LOG names for a cursor or a follower. The wildcard app-*.log also stands for
// app-2026-03-01.log.gz and app-2026-03-01.log.1, because at times a logger has only such files.
func filesOfSet(arg string) []string {
	if !isWildcard(arg) {
		return []string{arg}
	}
	files := glob(arg)
	for _, path := range glob(arg + ".*") {
		name := filepath.Base(path)
		if ext := filepath.Ext(name); compress.IsExt(ext) {
			name = strings.TrimSuffix(name, ext)
		}
		counted := strings.Trim(filepath.Ext(name), ".0123456789") == ""
		if rotation.Dated(name) != "" && (counted || matchesName(filepath.Base(arg), name)) {
			files = append(files, path)
		}
	}
	return files
}

// matcherOfSet returns a test of whether args name a file of the dated log called log, now or in the future. The result
// is nil for any other log, and if args may come from a shell, whose pattern is unknown.
func matcherOfSet(log string, args []string) func(name string) bool {
	if rotation.Dated(log) != log || !slices.ContainsFunc(args, func(arg string) bool { return isWildcard(filepath.Base(arg)) }) {
		return nil
	}
	return func(name string) bool {
		return slices.ContainsFunc(args, func(arg string) bool {
			pattern := filepath.Base(arg)
			return matchesName(pattern, name) || matchesName(pattern+".*", name)
		})
	}
}

// openRotatedSet returns a source that reads from file to file, if args name several files of one rotated set, a
// wildcard for files with dates, or a current file that a rotation has not yet created again. Otherwise it returns nil.
func (a *app) openRotatedSet(args []string, f readFlags, q *query.Query) *source {
	var paths, names []string
	for _, arg := range args {
		paths = append(paths, filesOfSet(arg)...)
	}
	paths = a.withoutNonLogs(paths)
	if len(paths) == 0 || slices.Contains(paths, stdinArg) {
		return nil
	}
	dir, _ := filepath.Split(paths[0])
	for _, path := range paths {
		in, name := filepath.Split(path)
		if in != dir || !store.Resolve(nil, path).Can(store.Segments) { // Only local files rotate.
			return nil
		}
		// A missing file is no error, because the logger may have compressed or deleted it since the shell listed it.
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
			return nil
		}
		names = append(names, name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	linked := false
	if len(rotation.Sequences(names)) > 1 {
		for link := range linksToDated(paths) {
			names, linked = slices.DeleteFunc(names, func(name string) bool { return dir+name == link }), true
		}
	}
	logs := slices.Collect(maps.Keys(rotation.Sequences(names)))
	log := dir + logs[0]
	switch only := paths[0]; {
	case len(logs) > 1:
		return nil
	case len(names) > 1, linked:
	case !exists(only):
		log = only
		if older, err := rotation.Siblings(store.Local(nil, dir).FS(), log); err != nil || len(older) == 0 {
			return nil // The attempt to open the file reports that it is missing.
		}
	case rotation.Dated(names[0]) == "", slices.Contains(args, only) && !compress.IsExt(filepath.Ext(only)):
		// A file that is named by itself is read by itself, unless the cursor comes from another file of its set.
		return nil
	}
	if q.Follow && rotation.Dated(logs[0]) == "" && len(rotation.Sets(names, func(string) bool { return false })) > 1 {
		a.report("%s: the numbered files are taken for its rotated files, and are not followed; if they are separate logs, name each one", log)
	}
	opts := f.options()
	opts.Logger = a.logger()
	set := new(query.Source)
	private.Of(set).SetRotated(log, paths, matcherOfSet(filepath.Base(log), args), opts)
	return &source{Source: set, path: log, names: []string{log}, opened: []*query.Source{set}}
}
