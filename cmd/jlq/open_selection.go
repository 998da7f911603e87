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
	"syscall"
	"time"

	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

// logSelection lists the logs that the LOGs of a command stand for.
type logSelection struct {
	*app
	source *source
	args   []string
	flags  *selectFlags
	follow bool

	since  time.Time        // when the cursor was saved, or the logs were last listed; zero before the first run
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
	first, resumes := !l.listed, !l.since.IsZero()
	l.listed = true
	var named, absent, remote []string
	for _, arg := range l.args {
		if l.isStdin(arg) {
			return nil, nil, errors.New("stdin: a cursor cannot continue in a pipe")
		}
		if !hasFiles(arg) {
			remote = append(remote, arg)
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
		// A cron job should hear of each such file once, and not at every run.
		l.search.KeepOthersSince(l.since)
		l.since = time.Now()
		l.reportOthers(l.search)
		named = l.search.Paths
	}
	for _, path := range related {
		logs = append(logs, rotation.Entry{Path: path, Implied: true})
	}
	for _, path := range named {
		logs = append(logs, rotation.Entry{Path: path, Remote: slices.Contains(remote, path)})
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
	switch none := len(logs) == 0 || len(named) == 0 && !resumes; {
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

// hasFiles reports whether a LOG names local files, as opposed to a log on a cluster or in a bucket.
func hasFiles(path string) bool { return store.Resolve(nil, path).Can(store.Segments) }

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
		if hasFiles(arg) && !(l.flags.recursive && !isRegular(arg) && exists(arg)) {
			for _, dir := range globDirs(dir) {
				patterns[dir] = slices.Clip(patterns[dir]) // This adds the directory, even if it has no wildcard.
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
