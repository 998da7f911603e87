package server

import (
	"errors"
	"io/fs"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/query"
)

// acquireOnce returns the log with a name, for a request that reads many logs once each. The caller must call release.
// A small file that --discover has found does not enter the catalog, because that would take longer than its scan, and
// would push out the logs that are in use. Only the name, the paths, the set and the source of its result are valid.
func (c *catalog) acquireOnce(name string) (l *openLog, release func(), err error) {
	files := new(listed.Files)
	if l = c.openSmall(name, files); l != nil {
		return l, func() {
			if err := errors.Join(l.source.Close(), files.Close()); err != nil {
				c.opts.Logger.Warn("cannot close the log", "log", name, "error", err)
			}
		}, nil
	}
	if err := files.Close(); err != nil {
		return nil, nil, err
	}
	l, err = c.acquire(name)
	return l, func() { c.release(l) }, err
}

// openSmall returns nil unless the log with a name is one small file of JSON lines, which it adds to files. It leaves
// any error to [catalog.acquire].
func (c *catalog) openSmall(name string, files *listed.Files) *openLog {
	r, local := c.resolve(name)
	if r.tree == nil || !fs.ValidPath(local) {
		return nil
	}
	log, err := r.tree.Find(local)
	if err != nil || log.Whole {
		return nil
	}
	set, err := newFileSet(log)
	if err != nil || set.copied || r.fenceSet(set) != nil {
		return nil
	}
	file, opts := set.last.OpenIn(files), &query.Options{Logger: c.opts.Logger}
	source := new(query.Source)
	if !private.Of(opts).IsSmall(file) || private.Of(source).OpenListed(file, opts) != nil {
		return nil
	}
	return &openLog{name: name, paths: c.paths, set: set, source: source}
}
