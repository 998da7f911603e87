package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"time"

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

	destination *ingest.Destination // nil if the log cannot be opened
}

// status describes a log as far as it can be read.
func (s *Server) status(ctx context.Context, l *openLog) logStatus {
	overview, err := inspect.Describe(ctx, l.loc, l.source, s.alerts.Waits(l.name))
	status := logStatus{Name: l.name, Overview: overview, RecordsPerSecond: s.history.rate(l.name), destination: l.destination}
	if err != nil {
		status.Error = err.Error()
	}
	if isReplaced(err) && !l.loc.Can(store.Segments) { // a streamPin checks only one partition
		s.catalog.forget(l)
	}
	return status
}

// statusOfAll describes all logs, including those that cannot be opened. If a cluster is
// unavailable, it returns that error, and also the known logs with that error as their status.
func (s *Server) statusOfAll(ctx context.Context) ([]logStatus, error) {
	names, outage := s.catalog.names()
	if outage != nil && !errors.Is(outage, store.ErrUnavailable) {
		return nil, outage
	}
	all := []logStatus{}
	for _, name := range names {
		if ctx.Err() != nil {
			break
		}
		l, err := (*openLog)(nil), outage // otherwise each log would wait for its own timeout
		if err == nil {
			l, err = s.catalog.acquire(name)
		}
		if err == nil {
			all = append(all, s.status(ctx, l))
			s.catalog.release(l)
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
	l, err := c.openLog()
	if err != nil {
		return err
	}
	return c.reply(s.status(c.ctx, l))
}

func (s *Server) stat(c *call) error {
	l, err := c.openLog()
	if err != nil {
		return err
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
	name, waits := c.req.PathValue("group"), s.alerts.Waits(l.name)
	rows, err := inspect.Lag(c.ctx, l.loc, nil, name)
	if err != nil {
		return err
	}
	waits.Observe(time.Now(), rows)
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
