package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// filesOfSet returns the files that a LOG names for a cursor or a follower. The wildcard app-*.log also stands for
// app-2026-03-01.log.gz and app-2026-03-01.log.1, because at times a logger has only such files. If nothing else
// matches, it also stands for app-1.log.gz.
func filesOfSet(arg string) []string {
	if !isWildcard(arg) {
		return []string{arg}
	}
	files := glob(arg)
	none := len(files) == 0
	for _, path := range glob(arg + ".*") {
		name := filepath.Base(path)
		if ext := filepath.Ext(name); compress.IsExt(ext) {
			name = strings.TrimSuffix(name, ext)
		}
		counted := strings.Trim(filepath.Ext(name), ".0123456789") == ""
		dated := rotation.Dated(name) != ""
		if dated && counted || (dated || none) && matchesName(filepath.Base(arg), name) {
			files = append(files, path)
		}
	}
	return files
}

// matcherOfSet returns a test of whether args name a file, now or in the future. The result is nil
// if args may come from a shell, whose pattern is unknown.
func matcherOfSet(args []string) func(name string) bool {
	if !slices.ContainsFunc(args, func(arg string) bool { return isWildcard(filepath.Base(arg)) }) {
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
// wildcard for files that differ only in numbers or dates, or a current file that a rotation has not yet created again.
// Otherwise it returns nil.
func (a *app) openRotatedSet(args []string, f readFlags, q *query.Query) *source {
	var paths, names []string
	for _, arg := range args {
		paths = append(paths, filesOfSet(arg)...)
	}
	slices.Sort(paths)
	paths = a.withoutNonLogs(slices.Compact(paths))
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
	linked := false
	if len(rotation.Sequences(names)) > 1 {
		for link := range linksToDated(paths) {
			names, linked = slices.DeleteFunc(names, func(name string) bool { return dir+name == link }), true
		}
	}
	logs := slices.Collect(maps.Keys(rotation.Sequences(names)))
	log := dir + logs[0]
	matches := matcherOfSet(args)
	// The files of a family are found without following links.
	canBeFamily := matches != nil && !slices.ContainsFunc(names, func(name string) bool {
		return rotation.Family(name) != rotation.Family(names[0]) || isSymlink(dir+name)
	})
	byWildcard := false // only the wildcard shows that the files are one log
	switch only := paths[0]; {
	case len(logs) > 1:
		if !canBeFamily {
			return nil
		}
		if pair := rotation.Overlap(store.Local(nil, dir).FS(), paths); pair != nil {
			if q.Cursor != nil {
				a.report("%s and %s are separate logs, because their times overlap; give each its own cursor", pair[0], pair[1])
			}
			return nil
		}
		log, byWildcard = dir+rotation.Family(names[0]), true
	case len(names) > 1, linked:
	case !exists(only):
		log = only
		if older, err := rotation.Siblings(store.Local(nil, dir).FS(), log); err != nil || len(older) == 0 {
			return nil // The attempt to open the file reports that it is missing.
		}
	case canBeFamily && rotation.Dated(names[0]) == "" && (q.Cursor != nil || q.Range.From.Kind != query.AtOffset):
		log, byWildcard = only, true
		if compress.IsExt(filepath.Ext(only)) {
			log = dir + rotation.Family(names[0])
		}
	case rotation.Dated(names[0]) == "", slices.Contains(args, only) && !compress.IsExt(filepath.Ext(only)):
		// A file that is named by itself is read by itself, unless the cursor comes from another file of its set.
		return nil
	}
	if q.Follow && byWildcard {
		a.report("%s: following this log and its later files; for other new logs, use --recursive with their directory", log)
	} else if q.Follow && rotation.Dated(logs[0]) == "" && len(rotation.Sets(names, func(string) bool { return false })) > 1 && rotation.Newer(store.Local(nil, dir).FS(), log) == "" {
		a.report("%s: the numbered files are taken for its rotated files, and are not followed; if they are separate logs, name each one", log)
	}
	opts := f.options()
	opts.Logger = a.logger()
	set := new(query.Source)
	private.Of(set).SetRotated(log, paths, matches, opts)
	return &source{Source: set, path: log, names: []string{log}, opened: []*query.Source{set}}
}

func isSymlink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// watchForNewer says so, once, if the logger of the plain file at path has gone on to a file with another number, which a
// reader of path never reaches. If follow is set, it keeps looking until stop is called.
func (a *app) watchForNewer(path string, follow bool) (stop func()) {
	dir, name := filepath.Split(path)
	// Whoever names a date wants that day.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || rotation.Dated(name) != "" {
		return func() {}
	}
	report := func() bool {
		newer := rotation.Newer(store.Local(nil, dir).FS(), path)
		if newer == "" || a.isOutput(newer) {
			return false
		}
		a.report("%s: the newer file %s is not read; if it continues this log, name %s with 'tail -f' or --cursor-file",
			path, filepath.Base(newer), wildcardFor(dir, name, filepath.Base(newer)))
		return true
	}
	if report() || !follow {
		return func() {}
	}
	done := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(5 * time.Second):
			}
			if report() {
				return
			}
		}
	})
	return func() {
		close(done)
		watcher.Wait()
	}
}

// wildcardFor returns the quoted LOGs that select two files in dir and the others that differ from them only in numbers,
// such as 'app*.log' for app.log and app1.log.
func wildcardFor(dir, a, b string) string {
	const digits = "0123456789"
	if ext := filepath.Ext(b); compress.IsExt(ext) {
		b = strings.TrimSuffix(b, ext)
	}
	prefix := a[:strings.IndexAny(a+"0", digits)]
	for !strings.HasPrefix(b, prefix) {
		prefix = prefix[:len(prefix)-1]
	}
	suffix := a[max(len(prefix), strings.LastIndexAny(a, digits)+1):]
	for !strings.HasSuffix(b, suffix) {
		suffix = suffix[1:]
	}
	wildcard := dir + prefix + "*" + suffix
	foreign := func(path string) bool {
		return rotation.Family(filepath.Base(path)) != rotation.Family(a) && !discover.IsOwnFile(path)
	}
	if i := strings.IndexAny(b, digits); i >= 0 && slices.ContainsFunc(glob(wildcard), foreign) {
		return human.ShellPath(dir+a) + " " + human.ShellQuote(dir+b[:i]+"[0-9]*"+suffix)
	}
	return human.ShellQuote(wildcard)
}
