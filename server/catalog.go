package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// catalog decides which names are served, keeps their logs open between requests, and appends
// to them. It is independent of the protocol.
type catalog struct {
	dir     store.Location
	only    string // the one name that is served; "" for all logs in dir
	opts    *Options
	space   namespace
	tree    *tree                   // nil without discovery
	file    atomic.Pointer[logFile] // as only was last examined
	life    context.Context
	spooled atomic.Int64   // bytes in temporary copies
	copying [16]sync.Mutex // by name, so that requests share the work on a copy

	mu   sync.Mutex
	logs map[string]*openLog
}

// openLog is a log that requests share.
type openLog struct {
	name, kind  string
	loc         store.Location
	source      *query.Source
	destination *ingest.Destination
	pin         pin
	set         *fileSet // as it was opened; empty for a log that is opened in the usual way
	copy        string   // the temporary file that joins its files, if any
	readOnly    error

	dropped context.Context // ends when the name no longer refers to this log
	drop    context.CancelFunc
	users   int // requests, plus one while the log is in catalog.logs
}

// The reasons of a [refusal].
var (
	errNoLog     = fmt.Errorf("no such log: %w", fs.ErrNotExist)
	errNotServed = fmt.Errorf("not served: %w", fs.ErrNotExist)
	errLink      = errors.New("symbolic link")
	errNotLines  = errors.New("not JSON lines")
	errNameTaken = errors.New("name taken")
)

// refusal is an error of the catalog. It matches its reason, which is not part of the message.
type refusal struct {
	reason  error
	message string
}

func (r *refusal) Error() string { return r.message }
func (r *refusal) Unwrap() error { return r.reason }

func refuse(reason error, format string, args ...any) error {
	return &refusal{reason, fmt.Sprintf(format, args...)}
}

func noLog(name string) error { return refuse(errNoLog, "no log is named %q", name) }

func newCatalog(life context.Context, loc store.Location, opts *Options) (_ *catalog, err error) {
	if opts.SigningKey != nil && !loc.Can(store.Signing) {
		return nil, fmt.Errorf("%s: a log on a cluster cannot be signed; omit the signing key", loc)
	}
	c := &catalog{life: life, dir: loc, opts: opts, logs: map[string]*openLog{}}
	c.space = streamNames{c}
	isDir := true
	if loc.Can(store.Segments) {
		c.space = &fileNames{catalog: c}
		info, err := os.Stat(loc.Path())
		if err != nil {
			return nil, err
		}
		// The operator chose this path, so it may be a link.
		path, err := filepath.EvalSymlinks(loc.Path())
		if err == nil {
			path, err = filepath.Abs(path)
		}
		if err != nil {
			return nil, err
		}
		loc, isDir = store.Local(loc.FS(), path), info.IsDir()
	}
	if isDir {
		if kind, err := inspect.DirKind(c.dir); kind == "" {
			if opts.Discover && loc.Can(store.Segments) {
				c.dir, c.tree = loc, &tree{top: folder{path: loc.Path()}}
			}
			return c, err
		}
	}
	c.dir, c.only = loc.Dir(), filepath.Base(loc.Name())
	if set, _ := c.findSet(c.only); set != nil { // acquire reports the error
		return c, nil
	}
	l, err := c.acquire(c.only)
	if err != nil {
		return nil, err
	}
	c.release(l)
	return c, nil
}

func plainName(name string) bool {
	return filepath.IsLocal(name) && filepath.Base(name) == name && name[0] != '.' && utf8.ValidString(name)
}

// findSet checks that a name may be served. It returns nil for a log that is opened in the usual way.
func (c *catalog) findSet(name string) (*fileSet, error) {
	switch {
	case c.tree != nil && fs.ValidPath(name):
		return c.tree.find(name, c.opts)
	case c.only == "" && !plainName(name), c.only != "" && name != c.only:
		return nil, noLog(name)
	case c.only != "" && c.dir.Can(store.Segments):
		path := c.dir.Join(name).Path()
		f := examine(path, true, []*logFile{cmp.Or(c.file.Load(), &logFile{})}, c.opts)
		f.isLog = true                             // the operator chose it
		_, err := os.Lstat(filename.IndexOf(path)) // stored offsets refer to its lines
		if c.file.Store(f); err != nil && !f.format.Plain() && f.format.Binary == "" {
			return newFileSet(name, path, []*logFile{f})
		}
	}
	return nil, nil
}

// acquire returns the log with a name. The caller must release it. It holds no lock during
// I/O, because a cluster can take its whole timeout to fail, except to make a temporary copy.
func (c *catalog) acquire(name string) (*openLog, error) {
	kind, info, readOnly := inspect.KindFile, fs.FileInfo(nil), error(nil)
	set, err := c.findSet(name)
	if set != nil || strings.Contains(name, "/") {
		readOnly = failure(http.StatusForbidden, "%s is read-only, because it was found by --discover or is not plain JSON lines; copy it with 'jlq append NEW FILE'", name)
	}
	if set != nil && set.copied {
		lock := &c.copying[crc32.ChecksumIEEE([]byte(name))%uint32(len(c.copying))]
		lock.Lock()
		defer lock.Unlock()
		set, err = c.findSet(name) // it may have grown meanwhile
	}
	if set != nil {
		info = set.last.info
	} else if set = new(fileSet); err == nil {
		kind, info, err = c.space.identify(name)
	}
	if errors.Is(err, store.ErrUnavailable) {
		return nil, err // the log stays open, so that its consumers do not take the outage for a deletion
	}

	c.mu.Lock()
	l := c.logs[name]
	same := l != nil && err == nil && l.kind == kind && l.set.copied == set.copied && (l.readOnly == nil) == (readOnly == nil)
	if same {
		l.users++
	}
	c.mu.Unlock()
	if same {
		probeErr := l.pin.check(info, set)
		if !isReplaced(probeErr) && !errors.Is(probeErr, store.ErrUnavailable) {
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

	l = &openLog{name: name, kind: kind, loc: c.dir.Join(name), set: set, readOnly: readOnly, destination: c.destination(name, kind), users: 2} // the catalog and the caller
	if set.copied {
		if err = c.openCopy(l); l.pin == nil {
			return nil, err
		}
	} else if l.pin, err = c.space.pin(l, info); err != nil {
		return nil, err
	} else {
		l.source, err = query.Open(l.loc.Path(), &query.Options{Logger: c.opts.Logger})
	}
	if err == nil && l.source.Streamed() {
		err = refuse(errNotLines, "%s is compressed or is not one JSON value per line; pass --discover, or convert it with 'jlq append NEW FILE'", l.loc)
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	l.dropped, l.drop = context.WithCancel(context.Background())
	c.mu.Lock()
	_, taken := c.logs[name]
	if !taken {
		c.logs[name] = l
	}
	c.mu.Unlock()
	if !taken {
		return l, nil
	}
	if err := l.close(); err != nil || set.copied { // another request was first
		return nil, cmp.Or[error](err, errShifted)
	}
	return c.acquire(name)
}

// isReplaced reports whether err means that a log must be opened again.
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
		c.opts.Logger.Warn("cannot close the log", "log", l.loc.String(), "error", err)
	}
}

func (l *openLog) close() (err error) {
	if l.source != nil { // otherwise it could not be opened
		err = l.source.Close()
	}
	return errors.Join(l.destination.Close(), err, l.pin.Close())
}

// names returns the sorted names that may be logs. It includes those of open logs, so that
// acquiring each name closes the logs that were deleted. With an error, it returns only those.
func (c *catalog) names() ([]string, error) {
	if c.only != "" {
		return []string{c.only}, nil
	}
	list := c.dir.List
	if c.tree != nil {
		list = func() ([]string, error) { return c.tree.list(c.opts) }
	}
	names, err := list()
	if err != nil {
		names, err = nil, fmt.Errorf("cannot list the logs: %w", err)
	}
	c.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(c.logs))
	c.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names), err
}
