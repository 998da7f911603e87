// Package alert raises alerts about consumer groups that fall behind or have dead
// letters, and sends them by email and webhook.
//
// [Load] reads rules and receivers from a file, which docs/alerts.md describes.
// The caller measures the groups and passes the result to [Manager.Update].
//
// Each receiver has its own queue and goroutine, so a slow one delays no other.
// All state is in memory: a new Manager notifies again about alerts that still fire.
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

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/segment"
)

const maxEvents = 100

// Group is one measurement of a consumer group.
type Group struct {
	Log string
	inspect.GroupSummary
	DeadLetters uint64
}

// Manager applies rules to measurements and delivers notifications.
// It is safe for concurrent use. The caller must close it.
type Manager struct {
	logger  *slog.Logger
	backoff time.Duration // the wait before the first retry
	queues  map[string]chan job
	workers sync.WaitGroup
	closing chan struct{}      // closed when Close starts
	abort   context.CancelFunc // ends all deliveries

	mu     sync.Mutex // guards the rest, and sending to and closing the queues
	rules  []watch
	events []Event // oldest first
	closed bool
	unsent uint64 // notifications that failed after Close started
}

// watch is a rule with the state of the groups that it covers.
type watch struct {
	rule
	alerts map[groupID]Alert
	warned bool // whether the log says that the rule matches nothing
}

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
		logger:  cmp.Or(logger, slog.New(slog.DiscardHandler)),
		backoff: time.Second,
		queues:  map[string]chan job{},
		closing: make(chan struct{}),
		abort:   abort,
	}
	for _, r := range c.rules {
		m.rules = append(m.rules, watch{rule: r, alerts: map[groupID]Alert{}})
	}
	for name, to := range c.receivers {
		queue := make(chan job, maxQueued)
		m.queues[name] = queue
		m.workers.Go(func() {
			for j := range queue {
				m.deliver(ctx, to, j)
			}
		})
	}
	return m
}

// Update applies one measurement of all groups of all logs. failed holds the logs
// that could not be measured: their alerts keep their state and show the error.
// Any other group that is missing from groups no longer exists, and its alerts resolve.
// Update never waits for a delivery. It does nothing after Close.
func (m *Manager) Update(now time.Time, groups []Group, failed map[string]error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	for i := range m.rules {
		w := &m.rules[i]
		missing := w.alerts
		w.alerts = make(map[groupID]Alert, len(missing))
		for _, g := range groups {
			if failed[g.Log] != nil || !match(w.Log, g.Log) || !match(w.Group, g.Group) {
				continue
			}
			id := groupID{g.Log, g.Group}
			old, known := missing[id]
			delete(missing, id)
			a := Alert{
				Rule: w.Name, Log: g.Log, Group: g.Group, State: stateOK, Since: now,
				Lag: g.Lag, AgeSeconds: g.Age.Seconds(), DeadLetters: g.DeadLetters,
			}
			over := w.exceeded(g, old.State == stateFiring)
			if len(over) > 0 {
				a.State = stateFiring
			}
			switch {
			case a.State == old.State:
				a.Since = old.Since
			case a.State == stateFiring:
				m.announce(a, w.Notify, "has "+strings.Join(over, " and "))
			case known:
				m.announce(a, w.Notify, "is within its limits again")
			}
			w.alerts[id] = a
		}
		for _, id := range slices.SortedFunc(maps.Keys(missing), groupID.compare) {
			a := missing[id]
			if err := failed[id.log]; err != nil {
				a.Error = err.Error()
				w.alerts[id] = a
			} else if a.State == stateFiring {
				gone := Alert{Rule: a.Rule, Log: a.Log, Group: a.Group, State: stateOK, Since: now}
				m.announce(gone, w.Notify, "no longer exists")
			}
		}
		if len(w.alerts) == 0 && !w.warned {
			w.warned = true
			m.logger.Warn("alert rule matches no measured group", "rule", w.Name, "log_pattern", w.Log, "group_pattern", w.Group)
		}
	}
}

// announce records that a has changed its state, and queues the notifications.
// what completes a sentence about the group. The caller holds m.mu.
func (m *Manager) announce(a Alert, receivers []string, what string) {
	state, level := stateResolved, slog.LevelInfo
	if a.State == stateFiring {
		state, level = stateFiring, slog.LevelWarn
	}
	n := notification{
		ID: rand.Text(), Time: a.Since, Rule: a.Rule, Log: a.Log, Group: a.Group, State: state,
		// Quoting keeps line breaks and control characters in names out of the sentence.
		Summary: fmt.Sprintf("Group %q of log %q %s.", a.Group, a.Log, what),
		Lag:     a.Lag, AgeSeconds: a.AgeSeconds, DeadLetters: a.DeadLetters,
	}
	m.logger.Log(context.Background(), level, "alert "+state, "rule", n.Rule, "summary", n.Summary)
	e := Event{
		Time: n.Time, Rule: n.Rule, Log: n.Log, Group: n.Group, State: state, Summary: n.Summary,
		Deliveries: make([]Delivery, len(receivers)),
	}
	m.events = append(m.events, e)
	m.events = m.events[max(len(m.events)-maxEvents, 0):]
	for i, name := range receivers {
		e.Deliveries[i] = Delivery{Receiver: name, State: statePending}
		queue := m.queues[name]
		if len(queue) == maxQueued {
			// Dropping the oldest lets the receiver end with the current state.
			select {
			case oldest := <-queue:
				m.fail(oldest, "dropped, because the queue was full")
			default: // The worker has emptied the queue since the check.
			}
		}
		queue <- job{n, &e.Deliveries[i]} // There is room, because every sender holds m.mu.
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
		for _, id := range slices.SortedFunc(maps.Keys(w.alerts), groupID.compare) {
			s.Alerts = append(s.Alerts, w.alerts[id])
		}
	}
	for _, e := range slices.Backward(m.events) {
		e.Deliveries = slices.Clone(e.Deliveries)
		s.Events = append(s.Events, e)
	}
	return s
}

// Close tries the queued notifications until none is left or ctx is done, and then
// stops all goroutines. The error says how many of them were not sent.
// Close may be called again, and then returns the same result.
func (m *Manager) Close(ctx context.Context) error {
	m.mu.Lock()
	if !m.closed {
		m.closed = true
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
		return fmt.Errorf("%s not sent before shutdown", segment.Plural(m.unsent, "alert notification"))
	}
	return nil
}
