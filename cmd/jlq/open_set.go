package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/service/cursorfile"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// filesOfSet returns the files that a LOG names for a cursor or a follower. The wildcard app-*.log also stands for
// app-2026-03-01.log.gz and app-2026-03-01.log.1, because at times a logger has only such files. If nothing else
// matches, it also stands for app-1.log.gz. The files that --exclude matches are left out.
func (a *app) filesOfSet(arg string) []string {
	if !isWildcard(arg) {
		return slices.DeleteFunc([]string{arg}, a.excludes)
	}
	files := slices.DeleteFunc(a.glob(arg), a.excludes)
	none := len(files) == 0
	for _, path := range discover.Glob(arg + ".*") {
		name := compress.PlainName(filepath.Base(path))
		counted := strings.Trim(filepath.Ext(name), ".0123456789") == ""
		dated := rotation.Dated(name) != ""
		belongs := dated && counted || (dated || none) && discover.MatchesName(filepath.Base(arg), name)
		if belongs && !a.excludes(path) {
			files = append(files, path)
		}
	}
	return files
}

// openSet returns a source that keeps a place in each of the logs that args select, now and later. It returns nil if q
// needs none, because it has neither a cursor in several logs, nor follows a wildcard or a missing log.
func (a *app) openSet(args []string, f *selectFlags, q *query.Query) *source {
	if q.Cursor == nil && !q.Follow || q.Range.Partition != nil || len(args) == 1 && a.isPipe(args[0]) {
		return nil
	}
	s := &source{Source: new(query.Source), path: args[0]}
	opts := f.options()
	opts.Logger = a.logger()
	saved, ofSet := cursorfile.Peek(f.cursorFile)
	switch only := args[0]; {
	case q.Cursor == nil && !f.awaited && !a.followsWildcard(args, f, q):
		return nil
	case len(args) > 1, f.recursive, isWildcard(only), ofSet, isRegular(only) && compress.IsExt(filepath.Ext(only)):
		if len(args) > 1 {
			s.path = ui.Count(len(args), "log")
		}
		s.isSet = true
		private.Of(s.Source).SetLogs(s.path, &logSelection{app: a, source: s, args: args, flags: f, follow: q.Follow, since: saved}, opts)
		if f.recursive || slices.ContainsFunc(args, isWildcard) {
			private.Of(s.Source).SetListed()
		}
	case !saved.IsZero() && !exists(only) && !a.excludes(only):
		// A rotation may have yet to create the current file again.
		dir, _ := filepath.Split(only)
		if older, err := rotation.Siblings(store.Local(nil, dir).FS(), only); err != nil || len(older) == 0 {
			return nil // The attempt to open the file reports that it is missing.
		}
		private.Of(s.Source).SetUnopened(only, opts)
	default:
		return nil
	}
	s.names, s.opened = []string{s.path}, []*query.Source{s.Source}
	return s
}

// followsWildcard reports whether q follows a quoted wildcard, and the LOGs are all plain files. Other followers watch
// partitions and read pipes.
func (a *app) followsWildcard(args []string, f *selectFlags, q *query.Query) bool {
	if f.recursive || q.Range.From.Kind == query.AtOffset || !slices.ContainsFunc(args, isWildcard) {
		return false
	}
	return !slices.ContainsFunc(args, func(arg string) bool {
		return slices.ContainsFunc(a.filesOfSet(arg), func(path string) bool { return !isRegular(path) && !discover.IsOwnFile(path) })
	})
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// watchForNewer says so, once, if the logger of the plain file at path has gone on to a file with another number, which a
// reader of path never reaches. If follow is set, it keeps looking until stop is called.
func (a *app) watchForNewer(path string, follow bool) (stop func()) {
	dir, name := filepath.Split(path)
	// Whoever names a date wants that day.
	if !isRegular(path) || rotation.Dated(name) != "" {
		return func() {}
	}
	report := func() bool {
		newer := rotation.Newer(store.Local(nil, dir).FS(), path)
		if newer == "" || a.isOutput(newer) || a.excludes(newer) {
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
	b = compress.PlainName(b)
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
	if i := strings.IndexAny(b, digits); i >= 0 && slices.ContainsFunc(discover.Glob(wildcard), foreign) {
		return human.ShellPath(dir+a) + " " + human.ShellQuote(dir+b[:i]+"[0-9]*"+suffix)
	}
	return human.ShellQuote(wildcard)
}
