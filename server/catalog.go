package server

import (
	"bytes"
	"cmp"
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

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// catalog decides which names are served, and keeps their logs open between requests.
type catalog struct {
	cluster bool // dir is a URL
	dir     string
	only    string // the one name that is served; "" for all logs in dir
	opts    *Options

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
	// system from reusing its inode number. On a cluster, pinned and info are nil.
	pinned  *os.File
	info    fs.FileInfo     // guarded by catalog.mu
	dropped context.Context // ends when the name no longer refers to this log
	drop    context.CancelFunc
	users   int // requests, plus one while the log is in catalog.logs
}

func newCatalog(path string, opts *Options) (*catalog, error) {
	c := &catalog{cluster: remote.IsURL(path), dir: path, opts: opts, logs: map[string]*openLog{}}
	if c.cluster && opts.SigningKey != nil {
		return nil, fmt.Errorf("%s: a log on a cluster cannot be signed; omit the signing key", remote.Redact(path))
	}
	info, err := os.Stat(path)
	if c.cluster || err == nil && info.IsDir() {
		var kind string
		if kind, err = inspect.DirKind(path); kind == "" {
			return c, err
		}
	}
	if c.cluster {
		path = remote.Join(path) // without a final slash
	} else if err == nil {
		// The operator chose this path, so it may be a link.
		if path, err = filepath.EvalSymlinks(path); err == nil {
			path, err = filepath.Abs(path)
		}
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
	if name != c.only && (c.only != "" || !plain || c.cluster && topic.CheckName(name) != nil) {
		return "", nil, notFound
	}
	path := remote.Join(c.dir, name)
	if c.cluster {
		if kind, err = inspect.DirKind(path); errors.Is(err, fs.ErrNotExist) {
			err = notFound
		}
		return kind, nil, err
	}
	switch info, err = os.Lstat(path); {
	case errors.Is(err, fs.ErrPermission):
	case err != nil || name == filename.LostAndFound:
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

// acquire returns the log with a name. The caller must release it. It holds no lock during
// I/O, because a cluster can take its whole timeout to fail.
func (c *catalog) acquire(name string) (*openLog, error) {
	path := remote.Join(c.dir, name)
	kind, info, err := c.identify(name)
	if err == nil {
		err = refuseLinks(path)
	}
	if errors.Is(err, remote.ErrUnavailable) {
		return nil, err // the log stays open, so that its consumers do not take the outage for a deletion
	}

	c.mu.Lock()
	l := c.logs[name]
	same := l != nil && err == nil && l.kind == kind &&
		(c.cluster || os.SameFile(l.info, info) && (kind != inspect.KindFile || info.Size() >= l.info.Size()))
	if same {
		l.info = info
		l.users++
	}
	c.mu.Unlock()
	if same {
		var probeErr error
		if c.cluster {
			probeErr = l.probe()
		}
		if !isReplaced(probeErr) && !errors.Is(probeErr, remote.ErrUnavailable) {
			return l, nil // any other error is left to the request, which may not be affected
		}
		if c.release(l); !isReplaced(probeErr) {
			return nil, probeErr
		}
	}
	if l != nil {
		c.forget(l)
	}
	if err != nil {
		return nil, err
	}

	l = &openLog{name: name, path: path, kind: kind, info: info, users: 2} // the catalog and the caller
	if err := l.open(c); err != nil {
		return nil, err
	}
	c.mu.Lock()
	_, taken := c.logs[name]
	if !taken {
		c.logs[name] = l
	}
	c.mu.Unlock()
	if !taken {
		return l, nil
	}
	if err := l.close(); err != nil { // another request was first
		return nil, err
	}
	return c.acquire(name)
}

func (l *openLog) open(c *catalog) (err error) {
	if !c.cluster {
		if l.pinned, err = os.Open(l.path); err != nil {
			return err
		}
	}
	if l.source, err = query.Open(l.path, &query.Options{Logger: c.opts.Logger}); err != nil {
		return errors.Join(err, l.unpin())
	}
	if l.source.Streamed() {
		err := failure(http.StatusUnprocessableEntity, "%s is compressed or is not one JSON value per line; convert it with 'jlq append NEW FILE'", l.path)
		return errors.Join(err, l.close())
	}
	l.dropped, l.drop = context.WithCancel(context.Background())
	return nil
}

// probe asks a cluster about the log, whose streams have no inode to compare. One partition
// stands for a topic; the monitor finds any other that was replaced.
func (l *openLog) probe() error {
	inputs, err := l.source.Inputs()
	if len(inputs) > 0 {
		_, _, err = inputs[0].Log.Bounds(context.Background())
	}
	return err
}

// isReplaced reports whether err means that a log on a cluster must be opened again.
func isReplaced(err error) bool {
	return errors.Is(err, partition.ErrReplaced) || hasType[*topic.GoneError](err)
}

// forget makes the next request open the log again, unless another call has done so.
func (c *catalog) forget(l *openLog) {
	c.mu.Lock()
	current := c.logs[l.name] == l
	if current {
		delete(c.logs, l.name)
	}
	c.mu.Unlock()
	if current {
		l.drop()
		c.release(l)
	}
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
	return errors.Join(l.writer.discard(l.writer.open), l.source.Close(), l.unpin())
}

func (l *openLog) unpin() error {
	if l.pinned == nil {
		return nil
	}
	return l.pinned.Close()
}

// names returns the sorted names that may be logs. It includes those of open logs, so that
// acquiring each name closes the logs that were deleted. With an error, it returns only those.
func (c *catalog) names() ([]string, error) {
	if c.only != "" {
		return []string{c.only}, nil
	}
	names, err := inspect.Names(c.dir)
	if err != nil {
		names, err = nil, fmt.Errorf("cannot list the logs: %w", err)
	}
	c.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(c.logs))
	c.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names), err
}

// kindOf returns the most likely kind of a log that cannot be opened.
func (c *catalog) kindOf(name string) string {
	if c.cluster { // asking again would take another timeout
		c.mu.Lock()
		defer c.mu.Unlock()
		if l := c.logs[name]; l != nil {
			return l.kind
		}
		return inspect.KindPartition
	}
	kind, info, _ := c.identify(name) // the caller has the cause
	if kind == "" && info != nil && info.IsDir() {
		kind = inspect.KindPartition // or a topic whose directory cannot be read
	}
	return cmp.Or(kind, inspect.KindFile)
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
