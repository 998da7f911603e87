package server

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
)

// counters counts the finished requests.
type counters struct {
	mu       sync.Mutex
	requests map[requestKind]uint64
}

type requestKind struct {
	route  string
	status int
}

// exposition builds the text format of Prometheus. Its client library would add about 2 ms
// to the start of every jlq command.
type exposition struct {
	strings.Builder
	name string
}

// family starts the samples of one metric.
func (e *exposition) family(name, kind, help string) {
	e.name = "jlq_" + name
	fmt.Fprintf(e, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", e.name, help, kind)
}

// sample adds a number. labels alternates between names and values.
func (e *exposition) sample(suffix string, value any, labels ...string) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	var pairs []string
	for label := range slices.Chunk(labels, 2) {
		pairs = append(pairs, label[0]+`="`+escape.Replace(label[1])+`"`)
	}
	fmt.Fprintf(e, "%s%s{%s} %v\n", e.name, suffix, strings.Join(pairs, ","), value)
}

func (s *Server) metrics(c *call) error {
	all, err := s.statusOfAll(c.ctx)
	if err != nil && !errors.Is(err, store.ErrUnavailable) { // jlq_log_up reports an outage
		return err
	}
	var e exposition
	oneIf := map[bool]int{true: 1}

	e.family("log_up", "gauge", "1 if the log and its groups could be read.")
	for _, l := range all {
		e.sample("", oneIf[l.Error == ""], "log", l.Name)
	}
	perLog := func(name, kind, help string, value func(*logStatus) any) {
		e.family(name, kind, help)
		for i, l := range all {
			if len(l.Partitions) > 0 {
				e.sample("", value(&all[i]), "log", l.Name)
			}
		}
	}
	perLog("log_records", "gauge", "Retained records.", func(l *logStatus) any { return l.Records })
	perLog("log_size_bytes", "gauge", "Size of the retained records before compression.", func(l *logStatus) any { return l.Bytes })
	written := map[string]ingest.Stats{}
	for _, l := range all {
		if l.destination != nil {
			written[l.Name] = l.destination.Stats()
		}
	}
	perLog("server_appended_records_total", "counter", "Records appended through this server.", func(l *logStatus) any { return written[l.Name].Records })
	perLog("server_appended_bytes_total", "counter", "Bytes appended through this server.", func(l *logStatus) any { return written[l.Name].Bytes })

	e.family("server_refused_records_total", "counter", "Records that were skipped in a batch, because they were invalid or too large.")
	refused := s.refusals.counts()
	for _, route := range slices.Sorted(maps.Keys(refused)) {
		e.sample("", refused[route], "route", route)
	}

	e.family("partition_appended_records_total", "counter", "Records appended by any process, which is the next offset.")
	for _, l := range all {
		for _, p := range l.Partitions {
			e.sample("", p.Next, "log", l.Name, "partition", strconv.Itoa(p.Partition))
		}
	}

	e.family("fsync_duration_seconds", "histogram", "Duration of this server's syncs of records.")
	for _, l := range all {
		h, below := written[l.Name].Fsync, uint64(0)
		if h.Count == 0 {
			continue
		}
		for i, n := range h.Buckets { // bucket i ends at 2^i nanoseconds
			below += n
			if i >= 16 && i <= 34 {
				e.sample("_bucket", below, "log", l.Name, "le", fmt.Sprint(float64(uint64(1)<<i)/1e9))
			}
		}
		e.sample("_bucket", h.Count, "log", l.Name, "le", "+Inf")
		e.sample("_sum", float64(h.Sum)/1e9, "log", l.Name)
		e.sample("_count", h.Count, "log", l.Name)
	}

	perGroup := func(name, help string, value func(inspect.Backlog) any) {
		e.family(name, "gauge", help)
		for _, l := range all {
			for _, g := range l.Groups {
				e.sample("", value(g), "log", l.Name, "group", g.Group)
			}
		}
	}
	perGroup("group_lag_records", "Records that the group has not consumed.", func(g inspect.Backlog) any { return g.Lag })
	perGroup("group_oldest_age_seconds", "Age of the oldest unconsumed record.", func(g inspect.Backlog) any { return g.AgeSeconds })
	perGroup("group_dead_letters", "Pending dead letters.", func(g inspect.Backlog) any { return g.DeadLetters })

	e.family("alert_firing", "gauge", "1 while the alert is firing.")
	for _, a := range s.alerts.Status().Alerts {
		e.sample("", oneIf[a.State == "firing"], "rule", a.Rule, "log", a.Log, "group", a.Group)
	}

	e.family("http_active_requests", "gauge", "Requests that count against a limit.")
	e.sample("", s.queries.used.Load(), "limit", "queries")
	e.sample("", s.waiting.used.Load(), "limit", "waiting")

	e.family("http_requests_total", "counter", "Finished requests.")
	s.counters.mu.Lock()
	for _, kind := range slices.SortedFunc(maps.Keys(s.counters.requests), func(a, b requestKind) int {
		return cmp.Or(cmp.Compare(a.route, b.route), a.status-b.status)
	}) {
		e.sample("", s.counters.requests[kind], "route", kind.route, "code", strconv.Itoa(kind.status))
	}
	s.counters.mu.Unlock()
	return serveText("text/plain; version=0.0.4; charset=utf-8", e.String())(c)
}
