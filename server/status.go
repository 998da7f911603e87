package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"net/http"

	"example.com/jlq/group"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
)

// logStatus is an overview with the name and rate that only the server knows.
type logStatus struct {
	Name string `json:"name"`
	inspect.Overview
	RecordsPerSecond float64 `json:"records_per_second"`
	Error            string  `json:"error,omitempty"`
	Files            int     `json:"files,omitempty"` // of a log that is read through a temporary copy

	uncounted   bool
	destination *ingest.Destination // nil if the log cannot be opened
}

// MarshalJSON makes an unknown count null.
func (l logStatus) MarshalJSON() ([]byte, error) {
	type fields logStatus
	return encodeJSON(struct {
		fields
		Records *uint64 `json:"records"`
	}{fields(l), map[bool]*uint64{false: &l.Records}[l.uncounted]})
}

// countLater counts the files that requests have left uncounted.
func (s *Server) countLater() {
	for s.life.Err() == nil {
		select {
		case set := <-s.uncounted:
			_, _ = countFiles(s.life, set.files, new(int64(math.MaxInt64))) // a query reports the error
		case <-s.life.Done():
		}
	}
}

// status describes a log as far as it can be read. It does not open a file set.
func (s *Server) status(ctx context.Context, name string, budget *int64) (status logStatus, err error) {
	c := s.catalog
	status = logStatus{Name: name, RecordsPerSecond: s.history.rate(name)}
	if set, _ := c.findSet(name); set != nil { // acquire reports the error
		c.mu.Lock()
		open := c.logs[name]
		if c.mu.Unlock(); open != nil && open.set.version != set.version {
			c.forget(open)
		}
		status.Partitions, status.Groups = []inspect.Extent{}, []inspect.Backlog{}
		for _, f := range set.files {
			status.Bytes += f.info.Size()
		}
		status.Records, err = countFiles(ctx, set.files, budget)
		status.Kind, status.LastAppend, status.Files = inspect.KindFile, set.last.info.ModTime(), min(set.partition, 1)*len(set.files)
		if status.uncounted = err != nil; err == nil {
			status.Partitions = append(status.Partitions, inspect.Extent{Partition: set.partition, Next: status.Records, Bytes: status.Bytes})
		} else {
			select {
			case s.uncounted <- set:
			default: // the monitor comes back to it
			}
		}
		return status, nil
	}
	l, err := c.acquire(name)
	if err != nil {
		return status, err
	}
	defer c.release(l)
	status.Overview, err = inspect.Describe(ctx, l.loc, l.source)
	if status.destination = l.destination; err != nil {
		status.Error = err.Error()
	}
	if isReplaced(err) && !l.loc.Can(store.Segments) { // a streamPin checks only one partition
		c.forget(l)
	}
	return status, nil
}

// statusOfAll describes all logs, including those that cannot be opened. If a cluster is
// unavailable, it returns that error, and also the known logs with that error as their status.
func (s *Server) statusOfAll(ctx context.Context) ([]logStatus, error) {
	names, outage := s.catalog.names()
	if outage != nil && !errors.Is(outage, store.ErrUnavailable) {
		return nil, outage
	}
	all, budget := []logStatus{}, s.opts.countBytes
	for _, name := range names {
		if ctx.Err() != nil {
			break
		}
		status, err := logStatus{}, outage // otherwise each log would wait for its own timeout
		if err == nil {
			status, err = s.status(ctx, name, &budget)
		}
		if err == nil {
			all = append(all, status)
		} else if classify(err).status != http.StatusNotFound {
			empty := inspect.Overview{Kind: s.catalog.space.guessKind(name), Cluster: s.catalog.dir.Can(store.Replication), Partitions: []inspect.Extent{}, Groups: []inspect.Backlog{}}
			all = append(all, logStatus{Name: name, Overview: empty, Error: err.Error()})
			if s.catalog.only != "" && errors.Is(err, store.ErrUnavailable) {
				outage = err
			}
		}
	}
	return all, cmp.Or(context.Cause(ctx), outage)
}

func (s *Server) listLogs(c *call) error {
	if err := c.checkParams(); err != nil {
		return err
	}
	all, err := s.statusOfAll(c.ctx)
	if err != nil {
		return err
	}
	return c.reply(map[string][]logStatus{"logs": all})
}

func (s *Server) getLog(c *call) error {
	status, err := s.status(c.ctx, c.req.PathValue("log"), new(s.opts.countBytes))
	if err := cmp.Or(c.checkParams(), err); err != nil {
		return err
	}
	return c.reply(status)
}

func (s *Server) stat(c *call) error {
	l, err := c.openLog()
	if err != nil {
		return err
	} else if l.set.copied {
		return refuse(errNotLines, "%s has no segments, because it is rotated, compressed or not one JSON value per line", l.name)
	}
	status, err := inspect.Stat(c.ctx, l.loc, nil)
	if err != nil {
		return err
	}
	if err := errors.Join(status.Errors...); err != nil { // the JSON form would omit them silently
		return err
	}
	return c.reply(status)
}

func (s *Server) getGroup(c *call) error {
	l, err := c.openLog()
	if err != nil {
		return err
	}
	name := c.req.PathValue("group")
	rows, err := inspect.Lag(c.ctx, l.loc, nil, name)
	if err != nil {
		return err
	}
	backlog, err := inspect.BacklogOf(c.ctx, l.loc, name, rows)
	if err != nil {
		return err
	}
	g, err := group.Open(l.loc.Path(), name, nil)
	if err != nil {
		return err
	}
	members, err := g.Members()
	if err != nil && !errors.Is(err, fs.ErrPermission) { // a reader may lack access to the lock files
		return err
	}
	return c.reply(struct {
		inspect.Backlog
		Partitions []inspect.GroupLag `json:"partitions"`
		Members    []group.MemberInfo `json:"members"`
		History    []lagSample        `json:"history"`
	}{backlog, orEmpty(rows), orEmpty(members), orEmpty(s.history.lags(groupKey{l.name, name}))})
}

func (s *Server) listAlerts(c *call) error {
	if err := c.checkParams(); err != nil {
		return err
	}
	return c.reply(s.alerts.Status())
}
