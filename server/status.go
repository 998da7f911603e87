package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"net/http"
	"slices"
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
	Files            int     `json:"files,omitempty"` // the number of files, if the log is read through a temporary copy

	uncounted bool // the number of records is not known yet
	measured  time.Time
	// stamp is a checksum of the metadata of the log's files. This status is reused while the checksum stays the same.
	// If stamp is 0, the status is never reused.
	stamp       uint64
	destination *ingest.Destination // appends to the log; nil if the log cannot be opened
}

// MarshalJSON makes an unknown count null.
func (l logStatus) MarshalJSON() ([]byte, error) {
	type fields logStatus
	var records *uint64
	if !l.uncounted {
		records = &l.Records
	}
	return encodeJSON(struct {
		fields
		Records *uint64 `json:"records"`
	}{fields(l), records})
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

// status describes a log as far as it can be read. It opens neither a file set, nor a log whose files have not changed.
func (s *Server) status(ctx context.Context, name string, budget *int64) (status logStatus, err error) {
	c := s.catalog
	r, local := c.resolve(name)
	set, err := c.findSet(name)
	c.mu.Lock()
	known, open := *cmp.Or(c.known[name], &logStatus{}), c.logs[name]
	c.mu.Unlock()
	status = logStatus{Name: name, RecordsPerSecond: s.history.rate(name), destination: known.destination}
	status.Overview = inspect.EmptyOverview(known.Kind, r.dir)
	if set != nil {
		if open != nil && open.set.version != set.version {
			c.forget(open)
		}
		s.describeSet(ctx, &status, set, budget)
		return status, nil
	}
	var stamp uint64
	if err == nil && known.Kind != "" && r.dir.Can(store.Segments) {
		if stamp = stampOf(r.dir.Join(local).Path()); stamp != 0 && stamp == known.stamp {
			status.Overview = known.Overview
			return status, nil
		}
	}
	if open != nil && r.dir.Can(store.Segments) {
		if _, err := refuseLinks(open.loc); errors.Is(err, store.ErrLink) {
			c.forget(open) // opening it again reports the link
		}
	}
	l, err := c.open(name, time.Time{})
	if err != nil {
		return status, err
	}
	defer c.release(l)
	if known.Kind == "" && r.dir.Can(store.Segments) {
		stamp = stampOf(l.loc.Path())
	}
	status.Overview, err = inspect.Describe(ctx, l.loc, l.source, s.alerts.Waits(name))
	status.destination, status.measured = l.destination, time.Now()
	partOfTopic := status.Topic != "" && l.kind != inspect.KindTopic
	changesWithoutStamp := func(g inspect.Backlog) bool { return g.Active || g.Lag > 0 || l.kind == inspect.KindFile }
	if err != nil {
		status.Error = c.paths.apply(err.Error())
	} else if !partOfTopic && !slices.ContainsFunc(status.Groups, changesWithoutStamp) {
		status.stamp = stamp
	}
	if isReplaced(err) && !l.loc.Can(store.Segments) { // a streamPin checks only one partition
		c.forget(l)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logs[name] == l {
		c.known[name] = new(status)
	}
	return status, nil
}

// describeSet completes the status of a file set. It leaves what it cannot count to countLater.
func (s *Server) describeSet(ctx context.Context, status *logStatus, set *fileSet, budget *int64) {
	status.Kind, status.LastAppend = inspect.KindFile, set.last.Info.ModTime()
	if set.copied {
		status.Files = len(set.files)
	}
	for _, f := range set.files {
		status.Bytes += f.Info.Size()
	}
	var err error
	status.Records, err = countFiles(ctx, set.files, budget)
	if err == nil {
		status.Partitions = []inspect.Extent{{Partition: set.partition, Next: status.Records, Bytes: status.Bytes}}
		return
	}
	status.uncounted = true
	select {
	case s.uncounted <- set:
	default: // the monitor comes back to it
	}
}

// statusOfAll describes all logs, including those that cannot be opened. If a backend is
// unavailable, it returns that error, and also the known logs with that error as their status.
func (s *Server) statusOfAll(ctx context.Context) ([]logStatus, error) {
	c, budget := s.catalog, s.opts.countBytes
	names, outage := c.names(false)
	if outage != nil && !errors.Is(outage, store.ErrUnavailable) {
		return nil, outage
	}
	all := []logStatus{}
	for _, name := range names {
		if ctx.Err() != nil {
			break
		}
		if status, ok := s.recentStatus(name); ok && outage == nil {
			all = append(all, status)
			continue
		}
		r, local := c.resolve(name)
		status, err := logStatus{}, outage // otherwise each log would wait for its own timeout
		if err == nil || r.dir.Can(store.Segments) {
			status, err = s.status(ctx, name, &budget)
		}
		if err == nil {
			all = append(all, status)
			continue
		}
		c.mu.Lock()
		kind, gone := cmp.Or(c.known[name], &logStatus{}).Kind, classify(err).status == http.StatusNotFound
		if gone && c.logs[name] == nil {
			delete(c.known, name)
		}
		c.mu.Unlock()
		if !gone {
			empty := inspect.EmptyOverview(cmp.Or(kind, r.space.guessKind(local)), r.dir)
			all = append(all, logStatus{Name: name, Overview: empty, Error: c.paths.apply(err.Error())})
			if (r.only != "" || r.dir.Can(store.Archival)) && errors.Is(err, store.ErrUnavailable) {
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
	return c.replyReport(status)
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
	return c.replyReport(struct {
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
