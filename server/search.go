package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// logResult is what a search found in one log.
type logResult struct {
	Name    string `json:"name"`
	Count   uint64 `json:"count,omitempty"`
	Untimed uint64 `json:"untimed,omitempty"`
	Error   string `json:"error,omitempty"`
	notes
	newest   newest
	cause    *apiError // the failure whose message is Error
	timeless bool      // the cause is that no record has a timestamp
	lacks    []string  // the fields that the filter names but no record has; nil if the log has no record in the range
}

// search runs one query for each log. A union would hold all logs open, and could not go on without one that fails, as
// on_bad=skip asks for.
func (s *Server) search(c *call) error {
	const maxOpen, maxProblems, maxOutages = 8, 20, 3 // logs; each outage costs a timeout
	q := c.selection()
	c.accepted = slices.DeleteFunc(c.accepted, func(name string) bool { return name == "offset" || name == "latest" || name == "related" })
	none := newest{limit: int(c.number("limit", 100, 0, 10_000)), truncate: c.truncate(), timeField: q.timeField(), summaries: c.summaries(q)}
	pattern := cmp.Or(c.text("logs"), "*")
	flat := strings.NewReplacer("/", "\x00").Replace // so that * matches slashes
	_, err := path.Match(flat(pattern), "")
	c.reject("logs", err)
	if err := c.checkParams(); err != nil {
		return err
	}
	names, err := s.catalog.names(true)
	if err != nil {
		return err
	}
	if one := s.catalog.root; len(names) == 1 && one.only != "" && one.dir.Can(store.Archival) { // no listing has shown an outage
		if _, err := one.dir.Join(one.only).Stat(); errors.Is(err, store.ErrUnavailable) {
			return err
		}
	}

	var outages atomic.Int32
	work := func(ctx context.Context, name string, r *logResult) {
		*r = logResult{newest: none}
		if ok, _ := path.Match(flat(pattern), flat(name)); !ok && name != pattern { // the pattern was checked
			return
		}
		if outages.Load() >= maxOutages {
			cause := failure(http.StatusServiceUnavailable, "not searched, because several logs are unavailable; select it with logs")
			*r = logResult{Name: name, Error: cause.Message, cause: cause}
			return
		}
		err := s.searchLog(ctx, name, q.Query, r)
		if err != nil && (r.Name != "" || classify(err).status != http.StatusNotFound) {
			cause := s.catalog.paths.explain(err)
			*r = logResult{Name: name, Error: cause.Message, cause: cause, lacks: r.lacks} // a partial count would pass for an exact one
			r.timeless = errors.Is(err, reader.ErrNoTime)
			if errors.Is(err, store.ErrUnavailable) {
				outages.Add(1)
			}
		}
	}
	var count, skipped, total, failed, warned, affected uint64
	var absent []string
	var timeless *apiError // As in the commands, a log without timestamps fails the search only if no log has any.
	overall := q.found.notes()
	logs, problems, all := []logResult{}, []logResult{}, none
	for r := range inorder.EachN(c.ctx, min(runtime.GOMAXPROCS(0), maxOpen), slices.Values(names), work) {
		if r.Name == "" {
			continue // not selected, or not a log
		}
		if r.cause != nil && q.OnBad != query.Skip && c.ctx.Err() == nil {
			r.cause.Message = fmt.Sprintf("the log %q fails the search, unless logs leaves it out or you pass on_bad=skip: %s", r.Name, r.Error)
			if !r.timeless {
				return r.cause
			}
			timeless = cmp.Or(timeless, r.cause)
		}
		total++
		count += r.Count
		skipped += r.Skipped
		if r.Error != "" {
			failed++
		} else if r.Warnings != nil {
			warned++
		}
		// Logs with harmless notices must not crowd out the others.
		doubtful := slices.ContainsFunc(r.Notices, func(n apiNotice) bool { return n.AffectsResult })
		if doubtful {
			affected++
		}
		if r.Error != "" && failed <= maxProblems || r.Warnings != nil && warned <= maxProblems || doubtful && affected <= maxProblems {
			problems = append(problems, logResult{Name: r.Name, Error: r.Error, notes: r.notes})
		}
		if r.Count > 0 {
			logs = append(logs, logResult{Name: r.Name, Count: r.Count, Untimed: r.Untimed})
		}
		if absent == nil {
			absent = r.lacks
		} else if r.lacks != nil {
			absent = slices.DeleteFunc(absent, func(field string) bool { return !slices.Contains(r.lacks, field) })
		}
		for _, h := range r.newest.hits {
			all.add(h)
		}
	}
	if err := context.Cause(c.ctx); err != nil {
		return err
	} else if timeless != nil && failed == total {
		return timeless
	} else if total == 0 && pattern != "*" {
		return failure(http.StatusNotFound, "no log has a name that matches %q; * stands for any text", pattern)
	} else if len(absent) > 0 {
		overall.add(newAPINotice("", s.catalog.paths, warningEvent(notice.FieldAbsent, "no record in the searched logs and times has the field %s", strings.Join(absent, " or "))))
	}
	reply := map[string]any{
		"count": count, "skipped": skipped, "searched": total - failed, "failed": failed, "warned": warned, "affected": affected,
		"logs": logs, "problems": problems, "warnings": orEmpty(overall.Warnings), "notices": orEmpty(overall.Notices), "records": orEmpty(all.cut()),
	}
	if q.parts != nil {
		reply["filter"] = q.parts
	}
	return c.reply(reply)
}

// searchLog sets r.Name once the log is open. It reads the time of every match, so the order of the log does not matter.
func (s *Server) searchLog(ctx context.Context, name string, q query.Query, r *logResult) error {
	l, release, err := s.catalog.acquireOnce(name)
	if err != nil {
		return err
	}
	defer release()
	r.Name, q.Order = name, query.ByPartition
	var found findings
	if err := found.begin(l, q.OnBad); err != nil {
		return err
	}
	var noTime error // With on_bad=skip, the query only warns of it, but the log was not searched.
	q.Notify = func(e query.Event) {
		if errors.Is(e.Err, reader.ErrNoTime) && l.source.Topic() == nil {
			noTime = e.Notice().Err
			return
		}
		absent, ok := errors.AsType[*filter.AbsentError](e.Err)
		if !ok {
			found.add(e)
			return
		}
		r.lacks = absent.Fields
		if absent.Matched != nil {
			found.add(warningEvent(notice.FilterDoubtful, "%w", absent.Matched))
		}
	}
	timeField := timesearch.Range(q.Times).TimeField()
	var rival query.Event // about the first record with two times
	_, err = l.source.Run(ctx, &q, func(rec *query.Record) error {
		at, timed, rivaled := (*jsonl.Origin)(&rec.Origin).ReadTime(rec.Data, timeField)
		r.Count++
		if !timed {
			r.Untimed++
		} else if rivaled && rival.Err == nil {
			rival = warningEvent(notice.TimeUncertain, "times disagree, so the order may be wrong; at %v, %s", rec.ID, jsonl.ExplainRival(rec.Data, timeField))
		}
		r.newest.add(&hit{Log: name, at: at, suspect: found.suspect(rec.ID), rec: query.Record{ID: rec.ID, Origin: rec.Origin, Data: bytes.Clone(rec.Data)}})
		return nil
	})
	if err == nil {
		err = noTime
	}
	if rival.Err != nil {
		found.add(rival)
	}
	r.notes = found.notes()
	// Without a warning of absent fields, the log may have them all, unless it has no record in the range.
	hasRecords := r.Count > 0 || hasType[*query.RecordError](err)
	if err == nil && !hasRecords && r.lacks == nil && q.Filter != nil {
		n, countErr := l.source.Count(ctx, &query.Query{Times: q.Times, OnBad: query.Skip, Take: query.First(1)})
		hasRecords = n > 0 || countErr != nil
	}
	if hasRecords {
		r.lacks = orEmpty(r.lacks)
	}
	return err
}

// hit is a match. Most are outranked soon, so only a hit that survives a cut gets its entry in place of rec.
type hit struct {
	Log string `json:"log"`
	entry
	at      time.Time
	rec     query.Record
	suspect bool
}

// newest keeps the newest matches of a search, as many as fit in a response.
type newest struct {
	limit    int // the most hits to keep
	truncate int // the most bytes of each record to send
	// added is the number of bytes that were added to hits since that list was last shortened to fit in a response.
	added     int
	timeField jsonl.TimeField
	summaries summaries
	hits      []*hit
}

func (n *newest) add(h *hit) {
	n.hits = append(n.hits, h)
	n.added += len(h.rec.Data) + len(h.Data) + 256 // roughly the hit itself
	if n.added >= maxReplyBytes/4 {
		n.cut()
	}
}

// cut sorts the hits and drops those that do not fit. The zero time of a hit without one puts it last.
func (n *newest) cut() []*hit {
	slices.SortFunc(n.hits, func(a, b *hit) int {
		return cmp.Or(b.at.Compare(a.at), strings.Compare(a.Log, b.Log), a.rec.ID.Partition-b.rec.ID.Partition, cmp.Compare(b.rec.ID.Offset, a.rec.ID.Offset))
	})
	kept := 0
	for size := 0; kept < min(n.limit, len(n.hits)) && size < maxReplyBytes; kept++ {
		h := n.hits[kept]
		if h.ID == "" {
			h.entry = newEntry(&h.rec, n.timeField, n.truncate)
			n.summaries.addTo(&h.entry, h.rec.Data)
			h.Suspect, h.rec.Data = h.suspect, nil
		}
		size += h.textBytes()
	}
	n.hits, n.added = slices.Delete(n.hits, kept, len(n.hits)), 0
	return n.hits
}
