package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"unicode/utf8"

	"example.com/jlq/internal/foreign"
	"example.com/jlq/internal/inspect"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/merkle"
	"example.com/jlq/query"
)

// catalog decides which names are served, and keeps their logs open between requests.
type catalog struct {
	dir  string
	only string // the one name that is served; "" for all logs in dir
	opts *Options

	creating sync.Mutex // hides a half-created log from other appends

	mu   sync.Mutex
	logs map[string]*openLog
}

// openLog is a log that requests share.
type openLog struct {
	name, path, kind string
	source           *query.Source
	writer           writer

	// The log is reopened if its name refers to another file. Keeping the file open stops the
	// system from reusing its inode number.
	pinned  *os.File
	info    fs.FileInfo     // guarded by catalog.mu
	dropped context.Context // ends when the name no longer refers to this log
	drop    context.CancelFunc
	users   int // requests, plus one while the log is in catalog.logs
}

func newCatalog(path string, opts *Options) (*catalog, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	c := &catalog{dir: path, opts: opts, logs: map[string]*openLog{}}
	if info.IsDir() {
		if kind, err := inspect.DirKind(path); kind == "" {
			return c, err
		}
	}
	// The operator chose this path, so it may be a link.
	if path, err = filepath.EvalSymlinks(path); err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, err
	}
	c.dir, c.only = filepath.Split(path)
	l, err := c.acquire(c.only)
	if err != nil {
		return nil, err
	}
	c.release(l)
	return c, nil
}

// identify returns the kind of the log with a name. The error has the status 404 if that is
// not a log, or must not be served.
func (c *catalog) identify(name string) (kind string, info fs.FileInfo, err error) {
	notFound := failure(http.StatusNotFound, "no log is named %q; GET /v1/logs lists the topics, partitions and JSON-lines files", name)
	plain := filepath.IsLocal(name) && filepath.Base(name) == name && name[0] != '.' && utf8.ValidString(name)
	if name != c.only && (c.only != "" || !plain) {
		return "", nil, notFound
	}
	path := filepath.Join(c.dir, name)
	switch info, err = os.Lstat(path); {
	case errors.Is(err, fs.ErrPermission):
	case err != nil || name == "lost+found":
		return "", nil, notFound
	case info.IsDir():
		kind, err = inspect.DirKind(path)
	case info.Mode().IsRegular() && (c.only != "" || foreign.LinesName(name) || filepath.Ext(name) == ".log"):
		kind, err = c.identifyFile(path, info)
	}
	// Any other error is reported, because a log that cannot be read must not seem deleted.
	if kind == "" && c.only != "" && err == nil {
		err = failure(http.StatusNotFound, "%s is not a log, or holds a key or token", path)
	} else if kind == "" && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		err = notFound
	}
	return kind, info, err
}

// identifyFile returns KindFile, or "" for a secret or for a .log file of plain text.
func (c *catalog) identifyFile(path string, info fs.FileInfo) (string, error) {
	for _, secret := range c.opts.Secrets {
		if other, err := os.Stat(secret); err == nil && os.SameFile(info, other) {
			return "", nil
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close() // read-only
	start, err := io.ReadAll(io.LimitReader(f, 512))
	if err != nil {
		return "", err
	}
	start = bytes.TrimSpace(jsonl.SkipBOM(start))
	secret := slices.ContainsFunc([]string{merkle.SecretPrefix, "-----BEGIN ", c.opts.Token}, func(prefix string) bool {
		return bytes.HasPrefix(start, []byte(prefix))
	})
	if secret || c.only == "" && filepath.Ext(path) == ".log" && len(start) > 0 && start[0] != '{' {
		return "", nil
	}
	return inspect.KindFile, nil
}

// refuseLinks fails if reading or writing a log could follow a symbolic link.
func refuseLinks(path string) error {
	link, err := inspect.FindSymlink(path)
	if link != "" {
		return failure(http.StatusForbidden, "%s is a symbolic link, which the server does not follow; replace it with the file", link)
	}
	return err
}

// acquire returns the log with a name. The caller must release it.
func (c *catalog) acquire(name string) (*openLog, error) {
	path := filepath.Join(c.dir, name)
	kind, info, err := c.identify(name)
	if err == nil {
		err = refuseLinks(path)
	}

	c.mu.Lock()
	l := c.logs[name]
	if l != nil && (err != nil || l.kind != kind || !os.SameFile(l.info, info) || kind == inspect.KindFile && info.Size() < l.info.Size()) {
		delete(c.logs, name)
		l.drop()
		defer c.release(l)
		l = nil
	}
	defer c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if l == nil {
		l = &openLog{name: name, path: path, kind: kind, users: 1}
		if l.pinned, err = os.Open(path); err != nil {
			return nil, err
		}
		if l.source, err = query.Open(path, &query.Options{Logger: c.opts.Logger}); err != nil {
			return nil, errors.Join(err, l.pinned.Close())
		}
		if l.source.Streamed() {
			err := failure(http.StatusUnprocessableEntity, "%s is compressed or is not one JSON value per line; convert it with 'jlq append NEW FILE'", path)
			return nil, errors.Join(err, l.close())
		}
		l.dropped, l.drop = context.WithCancel(context.Background())
		c.logs[name] = l
	}
	l.info = info
	l.users++
	return l, nil
}

func (c *catalog) release(l *openLog) {
	c.mu.Lock()
	l.users--
	last := l.users == 0
	c.mu.Unlock()
	if !last {
		return
	}
	if err := l.close(); err != nil {
		c.opts.Logger.Warn("cannot close the log", "log", l.path, "error", err)
	}
}

func (l *openLog) close() error {
	return errors.Join(l.writer.close(l.writer.open), l.source.Close(), l.pinned.Close())
}

// names returns the sorted names that may be logs. It includes those of open logs, so that
// acquiring each name closes the logs that were deleted.
func (c *catalog) names() ([]string, error) {
	if c.only != "" {
		return []string{c.only}, nil
	}
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return nil, fmt.Errorf("cannot list the logs: %w", err)
	}
	c.mu.Lock()
	names := slices.Collect(maps.Keys(c.logs))
	c.mu.Unlock()
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// close closes all logs. No request may be active.
func (c *catalog) close() (err error) {
	for _, l := range c.logs {
		err = errors.Join(err, l.close())
	}
	return err
}

// openLog checks the parameters, and returns the log of the request until the call returns.
func (c *call) openLog() (*openLog, error) {
	if err := c.checkParams(); err != nil {
		return nil, err
	}
	l, err := c.server.catalog.acquire(c.req.PathValue("log"))
	if err == nil {
		c.onReturn(func() { c.server.catalog.release(l) })
	}
	return l, err
}
