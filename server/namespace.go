package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// namespace is the part of a catalog that depends on how its logs are stored.
type namespace interface {
	// A catalog holds this lock while it creates a log, to hide the half-created log from other appends.
	sync.Locker
	// list returns the names that may be logs, for callers that poll.
	list() ([]string, error)
	// identify returns the kind of the log with a name, and its file if it has one. The error
	// matches errNoLog if that is not a log, or must not be served.
	identify(name string) (kind string, info fs.FileInfo, err error)
	// guessKind returns the most likely kind of a log that cannot be opened.
	guessKind(name string) string
	// pin ties a log that is about to be opened to what identify found.
	pin(l *openLog, info fs.FileInfo) (pin, error)
	// checkNew returns an error unless a log can be created with a name. unfinished means
	// that the name has the first files of a partition.
	checkNew(name string, unfinished bool) error
}

// pin detects that a name no longer refers to an open log.
type pin interface {
	// check returns an error for which isReplaced is true if the log must be opened again.
	// info and set are the current results of identify and findSet.
	check(info fs.FileInfo, set *fileSet) error
	Close() error
}

// fileNames is the namespace of a directory.
type fileNames struct {
	*root
	sync.Mutex
}

func (n *fileNames) list() ([]string, error) { return n.dir.List() }

func (n *fileNames) identify(name string) (kind string, info fs.FileInfo, err error) {
	loc := n.dir.Join(name)
	switch info, err = os.Lstat(loc.Path()); {
	case errors.Is(err, fs.ErrPermission):
	case err != nil || name == filename.LostAndFound:
		return "", nil, noLog(name)
	case info.IsDir():
		kind, err = inspect.DirKind(loc)
	case info.Mode().IsRegular() && (n.only != "" || discover.LogName(name)):
		kind, err = n.identifyFile(loc.Path(), info)
	}
	// Any other error is reported, because a log that cannot be read must not seem deleted.
	switch {
	case kind == "" && n.only != "" && err == nil:
		err = refuse(errNotServed, "%s is not a log, or holds a key or token", loc)
	case kind == "" && (err == nil || errors.Is(err, fs.ErrNotExist)):
		err = noLog(name)
	}
	return kind, info, err
}

// identifyFile returns KindFile, or "" for a secret or for a .log file of plain text.
func (n *fileNames) identifyFile(path string, info fs.FileInfo) (string, error) {
	if discover.IsSecret(info, n.opts.Secrets) {
		return "", nil
	}
	f, err := n.dir.FS().Open(path, os.O_RDONLY, 0)
	if err != nil {
		return "", err
	}
	defer f.Close() // read-only
	start, err := io.ReadAll(io.NewSectionReader(f, 0, 512))
	if err != nil {
		return "", err
	}
	start = bytes.TrimSpace(jsonl.SkipBOM(start))
	secret := slices.ContainsFunc([]string{merkle.SecretPrefix, "-----BEGIN ", n.opts.Token}, func(prefix string) bool {
		return bytes.HasPrefix(start, []byte(prefix))
	})
	if secret || n.only == "" && filepath.Ext(path) == ".log" && len(start) > 0 && start[0] != '{' {
		return "", nil
	}
	return inspect.KindFile, nil
}

func (n *fileNames) guessKind(name string) string {
	kind, info, _ := n.identify(name) // the caller has the cause
	if kind == "" && info != nil && info.IsDir() {
		kind = inspect.KindPartition // or a topic whose directory cannot be read
	}
	return cmp.Or(kind, inspect.KindFile)
}

func (n *fileNames) checkNew(name string, unfinished bool) error {
	// Other names with a dot could be taken for the index or the groups of a plain file.
	if topic.CheckName(name) != nil || strings.Contains(name, ".") && !foreign.LinesName(name) {
		return refuse(topic.ErrName, "cannot create a log named %q; use up to 63 lowercase letters, digits, - and _, and add .jsonl for a plain file", name)
	}
	loc := n.dir.Join(name)
	names, err := loc.List()
	// On Windows, a writer that looks for a log that was emptied leaves its lock file there.
	names = slices.DeleteFunc(names, func(entry string) bool { return entry == filename.DirLock })
	if len(names) > 0 && !unfinished || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return refuse(errNameTaken, "cannot create a log named %q, because another file has that name", name)
	}
	if _, err := refuseLinks(loc); err != nil {
		return err
	}
	return n.fenceLog(name, true)
}

func (n *fileNames) pin(l *openLog, info fs.FileInfo) (_ pin, err error) {
	p := &filePin{loc: l.loc, info: info}
	if l.set.last == nil { // a set has left out its links
		if err := p.search(info); err != nil {
			return nil, err
		}
		if err := n.fenceLog(l.local, info.IsDir()); err != nil {
			return nil, err
		}
	}
	// On Windows, the first comparison looks up which file info describes, by its path. That must happen
	// before a rotation gives the path to another file.
	os.SameFile(info, info)
	p.Closer, err = store.OpenFile(l.loc.Path())
	return p, err
}

// filePin detects that a local log was replaced. It keeps the log's file or directory open, so that the system
// cannot reuse its inode number.
type filePin struct {
	io.Closer
	loc store.Location

	mu       sync.Mutex
	info     fs.FileInfo
	small    bool      // the log has so few files that every request can afford to check that none is a symbolic link
	searched time.Time // the modification time of the directory when it was last checked for symbolic links
}

func (p *filePin) check(info fs.FileInfo, _ *fileSet) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !os.SameFile(p.info, info) || !info.IsDir() && info.Size() < p.info.Size() {
		return partition.ErrReplaced
	}
	if p.small && p.search(info) != nil {
		return partition.ErrReplaced // opening it again reports the cause
	}
	p.info = info
	return nil
}

// search calls refuseLinks, unless the directory with the files of the log has not changed since the last call.
func (p *filePin) search(info fs.FileInfo) (err error) {
	if !info.IsDir() {
		if info, err = os.Stat(p.loc.Dir().Path()); err != nil {
			return err
		}
	}
	if p.small && info.ModTime().Equal(p.searched) {
		return nil
	}
	files, err := refuseLinks(p.loc)
	if err == nil {
		p.small, p.searched = files <= smallLog, info.ModTime()
	}
	return err
}

// streamNames is the namespace of a backend without files. That creates a log atomically,
// so it needs no lock.
type streamNames struct{ *root }

func (streamNames) Lock()   {}
func (streamNames) Unlock() {}

func (n streamNames) list() ([]string, error) { return n.dir.List() }

func (n streamNames) identify(name string) (kind string, _ fs.FileInfo, err error) {
	if name != n.only && topic.CheckName(name) != nil {
		return "", nil, noLog(name)
	}
	if kind, err = inspect.DirKind(n.dir.Join(name)); errors.Is(err, fs.ErrNotExist) {
		err = noLog(name)
	}
	return kind, nil, err
}

// guessKind does not ask the backend, which would take another timeout.
func (streamNames) guessKind(string) string { return inspect.KindPartition }

func (streamNames) checkNew(name string, _ bool) error {
	if err := topic.CheckName(name); err != nil {
		return fmt.Errorf("cannot create the log: %w", err)
	}
	return nil
}

func (streamNames) pin(l *openLog, _ fs.FileInfo) (pin, error) { return streamPin{l}, nil }

// streamPin asks the backend about a log, because a stream has no inode to compare. One
// partition stands for a topic; the monitor finds any other that was replaced.
type streamPin struct{ log *openLog }

func (streamPin) Close() error { return nil }

func (p streamPin) check(fs.FileInfo, *fileSet) error {
	inputs, err := p.log.source.Inputs()
	if len(inputs) > 0 {
		_, _, err = inputs[0].Log.Bounds(context.Background())
	}
	return err
}
