package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/cursorfile"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ui"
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
		private.Of(s.Source).SetLogs(s.path, &logSelection{app: a, source: s, args: args, flags: f, follow: q.Follow, resumes: saved, lastDays: map[string]func(string) bool{}}, opts)
	case saved && !exists(only):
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
		return slices.ContainsFunc(filesOfSet(arg), func(path string) bool { return !isRegular(path) && !discover.IsOwnFile(path) })
	})
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// logSelection lists the logs that the LOGs of a command stand for.
type logSelection struct {
	*app
	source  *source
	args    []string
	flags   *selectFlags
	follow  bool
	resumes bool // the query continues from a saved cursor

	listed bool             // List has been called
	search *discover.Search // the last result of --recursive
	// lastDays has a test for each dated log among the LOGs, by path, which rejects the files after the named ones. The test
	// is nil if there were none at first, so that a follower goes on to the later days.
	lastDays map[string]func(name string) bool
}

func (l *logSelection) Joined(path string, log *query.Source) {
	l.source.names, l.source.opened = append(l.source.names, path), append(l.source.opened, log)
}

func (l *logSelection) List(known func(path string) bool) (logs []rotation.Entry, missing, err error) {
	first := !l.listed
	l.listed = true
	var named, absent []string
	for _, arg := range l.args {
		if l.isStdin(arg) {
			return nil, nil, errors.New("stdin: a cursor cannot continue in a pipe")
		}
		for _, path := range filesOfSet(arg) {
			switch {
			case path == arg && !exists(path):
				absent = append(absent, path)
			case known(path) || !isDesktopFile(path) && !discover.IsOwnFile(path) && !l.output.LeavesOut(path):
				named = append(named, path)
			}
		}
	}
	related := l.related(named, known)
	if l.flags.recursive {
		l.search, err = l.search.Again(named, frame.Kind(l.flags.options().Framing), l.output, known, l.ui.Warn)
		if err != nil {
			return nil, nil, err
		}
		if first && !l.resumes {
			l.reportOthers(l.search)
		}
		named = l.search.Paths
	}
	for _, path := range related {
		logs = append(logs, rotation.Entry{Path: path, Unnamed: true})
	}
	for _, path := range named {
		logs = append(logs, rotation.Entry{Path: path, Remote: store.IsURL(path)})
	}

	// A logger may have compressed or deleted a file since the shell listed it, or have yet to create it after a rotation.
	for _, path := range absent {
		family := rotation.Family(filepath.Base(path))
		hasKin := slices.ContainsFunc(logs, func(e rotation.Entry) bool {
			return filepath.Dir(e.Path) == filepath.Dir(path) && rotation.Family(filepath.Base(e.Path)) == family
		})
		if !hasKin && first && !l.flags.awaited {
			missing = cmp.Or(missing, noSuchLog(path))
		}
	}
	switch none := len(logs) == 0 || len(named) == 0 && !l.resumes; {
	case !first:
	case missing != nil && (none || l.follow):
		return nil, nil, missing
	case none && !l.flags.recursive:
		return nil, nil, noSuchLog(l.args[0])
	case none && !l.follow:
		return nil, nil, fmt.Errorf("%s: found no logs", strings.Join(l.args, ", "))
	}
	return logs, missing, nil
}

func noSuchLog(path string) error {
	return noLog(store.Resolve(nil, path), &fs.PathError{Op: "stat", Path: path, Err: syscall.ENOENT})
}

// related returns the files into which the selected ones were rotated or compressed, apart from those that are named.
func (l *logSelection) related(named []string, known func(path string) bool) (related []string) {
	isNamed := map[string]bool{}
	patterns := map[string][]string{} // the wildcards for the names in each directory
	for _, arg := range l.args {
		dir, name := filepath.Split(arg)
		isNamed[arg] = !isWildcard(arg)
		if !store.IsURL(arg) && !(l.flags.recursive && !isRegular(arg) && exists(arg)) {
			for _, dir := range globDirs(dir) {
				patterns[dir] = slices.Clip(patterns[dir])
				if !isNamed[arg] {
					patterns[dir] = append(patterns[dir], name)
				}
			}
		}
	}
	for _, path := range named {
		isNamed[path] = true
	}
	listings := map[string][]fs.DirEntry{}
	days := map[string][]string{} // the named files of each dated log
	for dir := range patterns {
		listings[dir], _ = os.ReadDir(cmp.Or(dir, ".")) // A named file may be readable anyway.
	}
	for _, dir := range slices.Collect(maps.Keys(listings)) {
		for _, entry := range listings[dir] {
			path := dir + entry.Name()
			if entry.Type()&fs.ModeSymlink != 0 && isNamed[path] {
				// The target of a link is rotated in its own directory.
				if target, err := filepath.EvalSymlinks(path); err == nil {
					path, isNamed[target] = target, true
					if in, _ := filepath.Split(target); listings[in] == nil {
						listings[in], _ = os.ReadDir(cmp.Or(in, "."))
					}
				}
			} else if !isNamed[path] || len(patterns[dir]) > 0 {
				continue
			}
			// A shell misses the days that were compressed, and a link those between two runs.
			if in, name := filepath.Split(path); rotation.Dated(name) != "" {
				days[in+rotation.Dated(name)] = append(days[in+rotation.Dated(name)], path)
			}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(listings)) {
		selects := func(name string) bool {
			return isNamed[dir+name] || slices.ContainsFunc(patterns[dir], func(pattern string) bool { return matchesName(pattern, name) })
		}
		for _, entry := range listings[dir] {
			name := entry.Name()
			if isNamed[dir+name] || !entry.Type().IsRegular() {
				continue
			}
			plain := name
			if ext := filepath.Ext(name); compress.IsExt(ext) {
				plain = strings.TrimSuffix(name, ext)
			}
			if plain != name && (selects(plain) || known(dir+plain)) || rotation.RotatedFrom(name, selects) != "" || l.isDay(dir, name, days, listings[dir]) {
				related = append(related, dir+name)
			}
		}
	}
	return related
}

// isDay reports whether a file belongs to one of the dated logs in days, and does not follow all its named files.
func (l *logSelection) isDay(dir, name string, days map[string][]string, listing []fs.DirEntry) bool {
	if len(days) == 0 {
		return false
	}
	log := dir + rotation.Dated(name)
	if days[log] == nil {
		return false
	}
	upTo, ok := l.lastDays[log]
	if !ok {
		upTo = rotation.UpTo(log, days[log])
		if !slices.ContainsFunc(listing, func(e fs.DirEntry) bool { return !upTo(e.Name()) }) {
			upTo = nil
		}
		l.lastDays[log] = upTo
	}
	return upTo == nil || upTo(name)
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
