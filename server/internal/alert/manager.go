// Package alert raises alerts about consumer groups that fall behind or have dead
// letters, and about the records of logs. It sends them by email and webhook.
//
// [Load] reads rules and receivers from a file, which docs/12-server.md describes.
// The caller measures the logs and passes the result to [Manager.Update].
//
// Each receiver has its own queue and goroutine, so a slow one delays no other.
// A new Manager continues from the state file of the previous one.
package alert

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/query"
)

const maxEvents, saveEvery = 100, 15 * time.Second

// Log is one measurement of a log.
type Log struct {
	Name string
	inspect.Overview
	Err error // why the overview is incomplete, or nil
	// Use opens the named log, and calls use with its path and source. Deliveries call it too, concurrently and
	// until the Manager is closed.
	Use func(name string, use func(path string, s *query.Source) error) error
}

// Manager applies rules to measurements and delivers notifications.
// It is safe for concurrent use. The caller must close it.
type Manager struct {
	logger  *slog.Logger
	notices notice.Collector    // limits the warnings that are logged while rules read records
	backoff time.Duration       // the wait before the first retry of a delivery
	queues  map[string]chan job // by the name of the receiver
	workers sync.WaitGroup
	closing chan struct{}      // closed when Close starts
	abort   context.CancelFunc // cancels all deliveries

	mu        sync.Mutex // guards the fields below, and sending to and closing the queues
	rules     []watch
	events    []Event // the latest times that an alert fired or resolved, oldest first
	closed    bool
	unsent    uint64                   // the number of notifications that failed after Close started
	waits     map[string]inspect.Waits // when the unconsumed records of each log were first seen, by the log's name
	pending   []job                    // the notifications that are queued or being sent
	stateFile string
	saved     time.Time
	unsaved   bool // the last write of stateFile failed
}

// watch is a rule with the state of the logs or groups that it covers.
type watch struct {
	rule
	notify   func(query.Event) // receives the events of the queries that the rule runs
	alerts   map[groupID]entry
	measured time.Time // when the rule last measured all logs; zero for a new rule
	// live is set if this Manager's previous update measured all logs for the rule. It is false after a restart or a
	// failed update.
	live   bool
	warned bool // the warning that the rule matches no log or group has been logged
}

// entry is an alert, together with the state that is needed to evaluate it at the next measurement.
type entry struct {
	Alert
	Progress progress `json:"progress,omitzero"`
	over     []string // a description of each limit that is exceeded
	named    sample   // the record whose name ends the last of those descriptions; zero if there is none
	hold     bool     // the measurement is incomplete, so the alert must not resolve
}

func (w *watch) sorted() (all []entry) {
	for _, id := range slices.SortedFunc(maps.Keys(w.alerts), groupID.compare) {
		all = append(all, w.alerts[id])
	}
	return all
}

// groupID has no group in a rule on records.
type groupID struct{ log, group string }

func (a groupID) compare(b groupID) int {
	return cmp.Or(strings.Compare(a.log, b.log), strings.Compare(a.group, b.group))
}

// NewManager starts a goroutine for each receiver of c. A nil c has no rules.
// logger receives state changes and delivery failures, and may be nil.
func NewManager(c *Config, logger *slog.Logger) *Manager {
	c = cmp.Or(c, &Config{})
	ctx, abort := context.WithCancel(context.Background())
	m := &Manager{
		logger:    cmp.Or(logger, slog.New(slog.DiscardHandler)),
		backoff:   time.Second,
		queues:    map[string]chan job{},
		closing:   make(chan struct{}),
		abort:     abort,
		stateFile: c.stateFile,
	}
	for _, r := range c.rules {
		m.rules = append(m.rules, watch{rule: r, notify: m.logNotice, alerts: map[groupID]entry{}})
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, to := range c.receivers {
		queue := make(chan job, maxQueued)
		m.queues[name] = queue
		m.workers.Go(func() {
			for j := range queue {
				m.deliver(ctx, to, j)
			}
		})
	}
	m.restore()
	return m
}

// Update applies one measurement of all logs. The alerts of a log with an error keep their state
// and show the error. outage is why logs may be incomplete. Without it, any log or group that is
// missing no longer exists. Update reads new records, but never waits for a delivery.
// It does nothing after Close, and calls must not overlap.
func (m *Manager) Update(ctx context.Context, now time.Time, logs []Log, outage error) {
	deadline := time.Now().Add(readBudget)
	var measured []map[groupID]entry
	for _, w := range m.rules { // Only this function changes them.
		measured = append(measured, w.measure(ctx, now, deadline, logs, outage))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || ctx.Err() != nil { // An interrupted read says nothing about the log.
		return
	}
	waits, save := map[string]inspect.Waits{}, time.Since(m.saved) > saveEvery
	for _, l := range logs {
		if old := m.waits[l.Name]; l.Err != nil && old != nil {
			waits[l.Name] = old
		} else if len(l.Waits) > 0 {
			waits[l.Name] = l.Waits
		}
	}
	if outage == nil {
		m.waits = waits
	}
	for i := range m.rules {
		w, next := &m.rules[i], measured[i]
		for _, id := range slices.SortedFunc(maps.Keys(next), groupID.compare) {
			e := next[id]
			old, known := w.alerts[id]
			e.Rule, e.Log, e.Group, e.State, e.Since = w.Name, id.log, id.group, stateOK, now
			if len(e.over) > 0 || e.hold && old.State == stateFiring {
				e.State = stateFiring
			}
			switch {
			case e.State == old.State:
				e.Since = old.Since
			case e.State == stateFiring:
				m.announce(e, w.Notify, "has "+strings.Join(e.over, " and "))
			case known:
				m.announce(e, w.Notify, "is within its limits again")
			}
			next[id], save = e, save || e.State != old.State
		}
		for _, e := range w.sorted() {
			if _, exists := next[groupID{e.Log, e.Group}]; !exists && e.State == stateFiring {
				m.announce(entry{Alert: Alert{Rule: e.Rule, Log: e.Log, Group: e.Group, Since: now}}, w.Notify, "no longer exists")
				save = true
			}
		}
		w.alerts = next
		w.live = outage == nil
		if w.live {
			save = save || w.measured.IsZero()
			w.measured = now
		}
		if len(w.alerts) == 0 && !w.warned {
			w.warned = true
			m.logger.Warn("alert rule matches no measured log or group", "rule", w.Name, "log_pattern", w.Log, "group_pattern", w.Group)
		}
	}
	if save {
		m.save()
	}
}

// measure returns the next state of the rule's alerts. It reads logs, so the caller must not hold m.mu.
func (w *watch) measure(ctx context.Context, now, deadline time.Time, logs []Log, outage error) map[groupID]entry {
	next, failed := map[groupID]entry{}, map[string]error{}
	if id := (groupID{log: w.Log}); w.Group == "" && !strings.ContainsAny(w.Log, `*?[\`) { // unless it is found below
		next[id] = w.measureLog(ctx, now, deadline, w.alerts[id], Log{Err: outage})
	}
	for _, l := range logs {
		failed[l.Name] = l.Err
		if w.Group == "" && match(w.Log, l.Name) {
			e, known := w.alerts[groupID{log: l.Name}]
			// All records of a log that appears are new, unless it is the old file of another.
			if !known && !w.measured.IsZero() && !slices.ContainsFunc(logs, func(o Log) bool { return l.Kind == inspect.KindFile && rotation.Holds(l.Name, o.Name) }) {
				e.Progress.Seen = w.measured
			}
			next[groupID{log: l.Name}] = w.measureLog(ctx, now, deadline, e, l)
		}
		for _, g := range l.Groups {
			if id := (groupID{l.Name, g.Group}); l.Err == nil && match(w.Log, l.Name) && match(w.Group, g.Group) {
				next[id] = entry{Alert: Alert{Lag: g.Lag, AgeSeconds: g.AgeSeconds, DeadLetters: g.DeadLetters}, over: w.exceeded(g, w.alerts[id].State == stateFiring)}
			}
		}
	}
	for id, e := range w.alerts {
		_, found := next[id]
		if err := cmp.Or(failed[id.log], outage); err != nil && w.Group != "" && !found {
			e.Error, e.over, e.hold = err.Error(), nil, true
			next[id] = e
		} else if !found && w.Group == "" && (outage != nil || now.Sub(e.Progress.Arrived) < w.window) { // a file is absent while it rotates
			next[id] = w.measureLog(ctx, now, deadline, e, Log{Err: outage})
		}
	}
	return next
}

// Waits returns what is known of the unconsumed records of a log.
func (m *Manager) Waits(log string) inspect.Waits {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waits[log]
}

// announce records that a has changed its state, and queues the notifications.
// what completes a sentence about the log or group. The caller holds m.mu.
func (m *Manager) announce(a entry, receivers []string, what string) {
	state, level := stateResolved, slog.LevelInfo
	if a.State == stateFiring {
		state, level = stateFiring, slog.LevelWarn
	}
	n := notification{
		ID: rand.Text(), Time: a.Since, Rule: a.Rule, Log: a.Log, Group: a.Group, State: state,
		Lag: a.Lag, AgeSeconds: a.AgeSeconds, DeadLetters: a.DeadLetters, Matches: a.Matches,
	}
	n.Summary = strings.ToUpper(n.subject()[:1]) + n.subject()[1:] + " " + what + "."
	m.logger.Log(context.Background(), level, "alert "+state, "rule", n.Rule, "summary", n.Summary)
	m.enqueue(n, a.named, receivers)
}

// enqueue adds an event and its deliveries. The caller holds m.mu until it has saved the state.
func (m *Manager) enqueue(n notification, s sample, receivers []string) {
	e := Event{
		Time: n.Time, Rule: n.Rule, Log: n.Log, Group: n.Group, State: n.State, Summary: n.Summary,
		Deliveries: make([]Delivery, len(receivers)),
	}
	m.events = append(m.events, e)
	m.events = m.events[max(len(m.events)-maxEvents, 0):]
	for i, name := range receivers {
		e.Deliveries[i] = Delivery{Receiver: name, State: statePending}
		queue, j := m.queues[name], job{n, name, &e.Deliveries[i], s}
		if queue == nil {
			m.fail(j, "the receiver was removed")
			continue
		}
		if len(queue) == maxQueued {
			// Dropping the oldest lets the receiver end with the current state.
			select {
			case oldest := <-queue:
				m.fail(oldest, "dropped, because the queue was full")
				m.forget(oldest)
			default: // The worker has emptied the queue since the check.
			}
		}
		m.pending = append(m.pending, j)
		queue <- j // There is room, because every sender holds m.mu.
	}
}

// Status returns a snapshot that shares no memory with m. It also works after Close.
func (m *Manager) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Status{Rules: []Rule{}, Alerts: []Alert{}, Events: []Event{}}
	for _, w := range m.rules {
		r := w.Rule
		r.Notify, r.Matched = append([]string{}, r.Notify...), len(w.alerts)
		if r.MaxDeadLetters != nil {
			r.MaxDeadLetters = new(*r.MaxDeadLetters)
		}
		s.Rules = append(s.Rules, r)
		for _, e := range w.sorted() {
			s.Alerts = append(s.Alerts, e.Alert)
		}
	}
	for _, e := range slices.Backward(m.events) {
		e.Deliveries = slices.Clone(e.Deliveries)
		s.Events = append(s.Events, e)
	}
	return s
}

// Close tries the queued notifications until none is left or ctx is done, and then
// stops all goroutines. The error says how many of them were not sent; they stay in the state file.
// Close may be called again, and then returns the same result.
func (m *Manager) Close(ctx context.Context) error {
	m.mu.Lock()
	if !m.closed {
		m.closed = true
		m.save()
		close(m.closing)
		for _, queue := range m.queues {
			close(queue)
		}
	}
	m.mu.Unlock()

	defer m.abort()
	defer context.AfterFunc(ctx, m.abort)()
	m.workers.Wait()
	if m.unsent > 0 { // Nothing writes it once the workers have ended.
		return fmt.Errorf("%s not sent before shutdown", human.Count(m.unsent, "alert notification"))
	}
	return nil
}
