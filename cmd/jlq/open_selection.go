package main

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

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

	relatives discover.Relatives
}

func (l *logSelection) Joined(path string, log *query.Source) {
	l.source.names, l.source.opened = append(l.source.names, path), append(l.source.opened, log)
}

// Exclusion returns the test of --exclude, or nil without that flag. List returns no path that passes it.
func (l *logSelection) Exclusion() func(path string) bool {
	if l.exclusion == nil {
		return nil
	}
	return l.excludes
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
		for _, path := range l.filesOfSet(arg) {
			switch {
			case path == arg && !exists(path):
				absent = append(absent, path)
			case known(path) || !isDesktopFile(path) && !discover.IsOwnFile(path) && !l.output.LeavesOut(path):
				named = append(named, path)
			}
		}
	}
	related := l.relatives.Find(localLogs(l.withoutExcluded(l.args)), named, l.flags.recursive, known)
	related = slices.DeleteFunc(related, l.excludes)
	if l.flags.recursive {
		l.search, err = l.search.Again(named, frame.Kind(l.flags.options().Framing), l.output, l.exclusion, known, l.ui.Warn)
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
	case none && !l.flags.recursive && l.exclusion.Applied():
		return nil, nil, allExcluded(l.args)
	case none && !l.flags.recursive:
		return nil, nil, noSuchLog(l.args[0])
	case none && !l.follow:
		return nil, nil, l.foundNoLogs(l.args)
	default:
		l.hintAtUnmatchedPatterns()
	}
	return logs, missing, nil
}

// hasFiles reports whether a LOG names local files, as opposed to a log on a cluster or in a bucket.
func hasFiles(path string) bool { return store.Resolve(nil, path).Can(store.Segments) }

func noSuchLog(path string) error {
	return noLog(store.Resolve(nil, path), &fs.PathError{Op: "stat", Path: path, Err: syscall.ENOENT})
}
