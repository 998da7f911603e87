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
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// catalog decides which names are served, keeps their logs open between requests, and appends
// to them. It is independent of the protocol.
type catalog struct {
	// The embedded root is the first served directory, in which new logs are created. If the server has no
	// directory, it is the first served log.
	*root
	// others holds every served path, including the embedded root, by root.label, the name that clients use for it.
	others  map[string]*root
	paths   spellings       // how responses spell the paths of all roots
	life    context.Context // ends when the server closes
	spooled atomic.Int64    // the total size of the temporary copies of logs, in bytes
	// copying has the locks that guard the temporary copies. A hash of a log's name selects its lock, so
	// concurrent requests for one log make only one copy.
	copying [16]sync.Mutex

	mu    sync.Mutex            // guards logs and known
	logs  map[string]*openLog   // the open logs, by name
	known map[string]*logStatus // the last status of each log, open or not, by name
}

// openLog is an open log that concurrent requests share. It is closed when it has no users.
type openLog struct {
	name, kind  string
	local       string    // the log's name within the served directory that holds it
	paths       spellings // those of the catalog
	loc         store.Location
	source      *query.Source
	destination *ingest.Destination
	pin         pin // detects that the name now refers to another log
	// set lists the log's files as they were when it was opened. It is empty unless the log was found through
	// Options.Discover, or its file must be decoded.
	set      *fileSet
	copy     string // the path of the temporary file that joins those files, or ""
	readOnly error  // why the log cannot be changed, or nil

	// weight is how much this log counts toward the limit on the number of unused partitions that stay open.
	weight    int
	used      time.Time    // when a request last used the log; guarded by catalog.mu
	consumers atomic.Int32 // the number of consumer groups for which the server reads the log; they keep it open

	dropped context.Context // ends when the name no longer refers to this log
	drop    context.CancelFunc
	users   int // the active requests, plus one while the catalog lists the log; guarded by catalog.mu
}

// The reasons of a [refusal].
var (
	errNoLog     = fmt.Errorf("no such log: %w", fs.ErrNotExist)
	errNotServed = fmt.Errorf("not served: %w", fs.ErrNotExist)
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

func newCatalog(life context.Context, paths []store.Location, opts *Options) (_ *catalog, err error) {
	c := &catalog{life: life, others: map[string]*root{}, logs: map[string]*openLog{}, known: map[string]*logStatus{}}
	defer func() {
		if err != nil {
			c.closeFences()
		}
	}()
	roots := make([]*root, len(paths))
	for i, path := range paths {
		roots[i], err = newRoot(path, opts, &c.paths)
		if err != nil {
			return nil, err
		}
	}
	firstDir := slices.IndexFunc(roots, func(r *root) bool { return r.only == "" })
	c.root = roots[max(firstDir, 0)]
	if c.only == "" || len(roots) == 1 {
		c.label = c.only
	}
	for i, r := range roots {
		hidesLog := r != c.root && c.only == "" && c.hasOther(r.label, paths[i])
		if hidesLog || c.others[r.label] != nil {
			return nil, fmt.Errorf("%s: another argument has or contains the name %q; omit one, or pass a symbolic link with another name", paths[i], r.label)
		}
		c.others[r.label] = r
		if set, _ := c.findSet(r.label); r.only != "" && set == nil { // acquire reports the error
			l, err := c.acquire(r.label)
			if err != nil {
				return nil, err
			}
			c.forget(l) // a later error must leave nothing open
			c.release(l)
		}
	}
	return c, nil
}

func (c *catalog) closeFences() {
	for _, r := range c.others {
		r.fence.Close()
	}
}

// resolve returns the root of a name, and the name within it. It does no I/O.
func (c *catalog) resolve(name string) (*root, string) {
	label, rest, nested := strings.Cut(name, "/")
	if r := c.others[label]; r != nil && label != "" && nested == (r.only == "") {
		return r, cmp.Or(r.only, rest)
	}
	return c.root, name
}

// findSet returns the files of a read-only log, such as a discovered file and its rotated predecessors. It returns nil
// if the name can be opened directly as a partition, a topic or a plain file, and an error if it must not be served.
func (c *catalog) findSet(name string) (*fileSet, error) {
	r, local := c.resolve(name)
	switch {
	case r.tree != nil && fs.ValidPath(local):
		return r.tree.find(local)
	case r.only == "" && !discover.PlainName(local), r.only != "" && name != r.label:
		return nil, noLog(name)
	case r.only != "" && r.dir.Can(store.Segments):
		path := r.dir.Join(local).Path()
		f := discover.Examine(path, true, []*discover.File{cmp.Or(r.file.Load(), &discover.File{})}, discover.Options{Secrets: c.opts.Secrets})
		f.IsLog = true // the operator chose it
		_, err := os.Lstat(filename.IndexOf(path))
		indexed := err == nil // stored offsets refer to its lines
		r.file.Store(f)
		if !indexed && !f.Format.Plain() && f.Format.Binary == "" {
			return newFileSet(&discover.Log{Name: name, Path: path, Files: []*discover.File{f}})
		}
	}
	return nil, nil
}

// acquire returns the log with a name. The caller must release it. It holds no lock during
// I/O, because a cluster can take its whole timeout to fail, except to make a temporary copy.
func (c *catalog) acquire(name string) (*openLog, error) { return c.open(name, time.Now()) }

// open is acquire for a use at a time. An idle log with an earlier time is closed first.
func (c *catalog) open(name string, used time.Time) (*openLog, error) {
	for {
		l, err := c.tryOpen(name, used)
		if err != errOpenedMeanwhile {
			return l, err
		}
	}
}

// errOpenedMeanwhile reports that another request has added the same log to the catalog. That request may have
// seen older files, so its log must be checked like any other that is already open.
var errOpenedMeanwhile = errors.New("the log was opened by another request")

// tryOpen returns the open log with a name if it is still current, and otherwise opens the log.
func (c *catalog) tryOpen(name string, used time.Time) (*openLog, error) {
	r, local := c.resolve(name)
	set, err := c.findSet(name)
	loc := r.dir.Join(local)
	readOnly := loc.Writable("write")
	if set != nil || strings.Contains(local, "/") {
		readOnly = failure(http.StatusForbidden, "%s is read-only, because it was found by --discover or is not plain JSON lines; copy it with 'jlq append NEW FILE'", name)
	}
	if set != nil && set.copied {
		lock := &c.copying[crc32.ChecksumIEEE([]byte(name))%uint32(len(c.copying))]
		lock.Lock()
		defer lock.Unlock()
		set, err = c.findSet(name) // it may have grown meanwhile
	}
	kind := inspect.KindFile
	var info fs.FileInfo
	if set != nil {
		info = set.last.Info
	} else {
		set = new(fileSet)
		if err == nil {
			kind, info, err = r.space.identify(local)
		}
	}
	if errors.Is(err, store.ErrUnavailable) {
		return nil, err // the log stays open, so that its consumers do not take the outage for a deletion
	}

	c.mu.Lock()
	l := c.logs[name]
	same := l != nil && err == nil && l.kind == kind && l.set.copied == set.copied && (l.readOnly == nil) == (readOnly == nil)
	if same {
		l.users++
		l.used = cmp.Or(used, l.used)
	}
	c.mu.Unlock()
	if same {
		probeErr := l.pin.check(info, set)
		if !isReplaced(probeErr) && !errors.Is(probeErr, store.ErrUnavailable) {
			return l, nil // any other error is left to the request, which may not be affected
		}
		c.release(l)
		if !isReplaced(probeErr) {
			return nil, probeErr
		}
	}
	if l != nil {
		c.forget(l)
	}
	if err != nil {
		return nil, err
	}

	for c.closeIdle(false) {
	}
	l = &openLog{name: name, kind: kind, local: local, paths: c.paths, loc: loc, set: set, readOnly: readOnly, weight: 1, used: used, users: 2} // the catalog and the caller
	if err := c.openSource(l, r, info); err != nil {
		return nil, err
	}
	l.dropped, l.drop = context.WithCancel(context.Background())
	c.mu.Lock()
	_, taken := c.logs[name]
	if !taken {
		if k := c.known[name]; k == nil || k.Kind != kind {
			c.known[name] = &logStatus{Overview: inspect.Overview{Kind: kind}, destination: c.destination(name, kind)}
		}
		l.destination = c.known[name].destination
		c.logs[name] = l
	}
	c.mu.Unlock()
	if !taken {
		return l, nil
	}
	if err := l.close(); err != nil {
		return nil, err
	}
	return nil, errOpenedMeanwhile
}

// openSource sets the pin, source and weight of a new log. After an error, nothing is open.
func (c *catalog) openSource(l *openLog, r *root, info fs.FileInfo) (err error) {
	if err := r.fenceSet(l.set); err != nil {
		return err
	}
	if l.set.copied {
		err = c.openCopy(l)
		if l.pin == nil { // there is nothing to close
			return err
		}
	} else {
		l.pin, err = r.space.pin(l, info)
		if err != nil {
			return err
		}
		l.source, err = query.Open(l.loc.Path(), &query.Options{Logger: c.opts.Logger, OnMismatch: reader.MismatchWarn}) // A selection has its own policy.
	}
	if err == nil && l.source.Streamed() {
		err = refuse(errNotLines, "%s is compressed or is not one JSON value per line; pass --discover, or convert it with 'jlq append NEW FILE'", l.loc)
	}
	if err != nil {
		return errors.Join(err, l.close())
	}
	if t := l.source.Topic(); t != nil {
		l.weight = min(t.Meta().Partitions, c.opts.maxIdle/2+1)
	}
	return nil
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
		delete(c.known, l.name)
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
	if l.destination != nil {
		err = l.destination.Close()
	}
	if l.source != nil { // otherwise it could not be opened
		err = errors.Join(err, l.source.Close())
	}
	return errors.Join(err, l.pin.Close())
}

// readOnly returns why no log can be changed or created, or nil.
func (c *catalog) readOnly() error {
	for _, r := range c.others {
		if !r.dir.Can(store.Archival) {
			return nil
		}
	}
	return store.ErrReadOnly
}

// names returns the sorted names that may be logs. It includes those of known logs, so that
// acquiring each name closes the logs that were deleted. With an error, some others are missing.
// Unless current is set, the names in object storage can be up to bucketStatusLife old.
func (c *catalog) names(current bool) (names []string, failed error) {
	for _, r := range c.others {
		var found []string
		var err error
		switch {
		case r.tree != nil:
			found, err = r.tree.list(c.opts)
		case r.only == "" && current:
			found, err = r.dir.List()
		case r.only == "":
			found, err = r.space.list()
		default:
			found = []string{""} // the label is the whole name
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("cannot list the logs: %w", err))
		}
		for _, name := range found {
			names = append(names, path.Join(r.label, name))
		}
	}
	c.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(c.known))
	c.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names), failed
}
