package alert

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/service/inspect"
)

var epoch = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func group(log, name string, lag uint64) Log {
	return Log{Name: log, Overview: inspect.Overview{Groups: []inspect.Backlog{{Group: name, Lag: lag}}}}
}

// manage returns a Manager for a configuration, and what it logs.
func manage(t *testing.T, text string) (*Manager, *bytes.Buffer) {
	c, err := parseText(text)
	require.NoError(t, err)
	var log bytes.Buffer
	m := NewManager(c, slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { require.NoError(t, m.Close(t.Context())) })
	return m, &log
}

func statusJSON(t *testing.T, m *Manager) string {
	data, err := json.Marshal(m.Status())
	require.NoError(t, err)
	return string(data)
}

func TestHysteresis(t *testing.T) {
	type step struct {
		lag, seconds, dead uint64
		firing             bool
	}
	for limits, steps := range map[string][]step{
		`"max_lag":100`:                    {{100, 9, 9, false}, {101, 0, 0, true}, {81, 0, 0, true}, {80, 0, 0, false}, {100, 0, 0, false}},
		`"max_lag":100,"below":0`:          {{101, 0, 0, true}, {1, 0, 0, true}, {0, 0, 0, false}},
		`"max_age":"10s"`:                  {{9, 10, 9, false}, {0, 11, 0, true}, {0, 9, 0, true}, {0, 8, 0, false}},
		`"max_dead_letters":10`:            {{9, 9, 10, false}, {0, 0, 11, true}, {0, 0, 9, true}, {0, 0, 8, false}},
		`"max_dead_letters":0,"below":100`: {{9, 9, 0, false}, {0, 0, 1, true}, {0, 0, 1, true}, {0, 0, 0, false}},
		// A value that never exceeded its limit also holds the alert until it is low.
		`"max_lag":100,"max_dead_letters":10`: {{101, 0, 9, true}, {0, 0, 9, true}, {80, 0, 8, false}},
	} {
		t.Run(limits, func(t *testing.T) {
			m, _ := manage(t, `{"rules":[{"name":"r",`+limits+`}]}`)
			firing, changes, since := false, 0, epoch
			for i, s := range steps {
				now, g := epoch.Add(time.Duration(i)*time.Second), group("l", "g", s.lag)
				g.Groups[0].AgeSeconds, g.Groups[0].DeadLetters = float64(s.seconds), s.dead
				m.Update(context.Background(), now, []Log{g}, nil)
				if s.firing != firing {
					firing, changes, since = s.firing, changes+1, now
				}
				status := m.Status()
				require.Equal(t, firing, status.Alerts[0].State == "firing", "step %d", i)
				require.Equal(t, since, status.Alerts[0].Since)
				require.Len(t, status.Events, changes)
			}
		})
	}
}

func TestStatusJSON(t *testing.T) {
	m := NewManager(nil, nil)
	m.Update(context.Background(), epoch, []Log{group("l", "g", 1)}, nil)
	require.JSONEq(t, `{"rules":[],"alerts":[],"events":[]}`, statusJSON(t, m))
	require.NoError(t, m.Close(t.Context()))

	m, _ = manage(t, `{"rules":[{"name":"r","max_lag":5,"max_age":"1s","max_dead_letters":0},{"name":"s","log":"x","max_lag":1}]}`)
	g := group("l", "g", 6)
	g.Groups[0].AgeSeconds, g.Groups[0].DeadLetters = 1.5, 1
	m.Update(context.Background(), epoch, []Log{g}, nil)
	require.JSONEq(t, `{
		"rules":[
			{"name":"r","log":"*","group":"*","max_lag":5,"max_age_seconds":1,"max_dead_letters":0,"below":80,"notify":[],"matched":1},
			{"name":"s","log":"x","group":"*","max_lag":1,"below":80,"notify":[],"matched":0}],
		"alerts":[{"rule":"r","log":"l","group":"g","state":"firing","since":"2026-01-02T03:04:05Z","lag":6,"age_seconds":1.5,"dead_letters":1}],
		"events":[{"time":"2026-01-02T03:04:05Z","rule":"r","log":"l","group":"g","state":"firing","deliveries":[],
			"summary":"Group \"g\" of log \"l\" has a lag of 6 records (limit 5) and an unconsumed record that is 2s old (limit 1s) and 1 dead letter (limit 0)."}]
	}`, statusJSON(t, m))
}

func TestPatterns(t *testing.T) {
	m, log := manage(t, `{"rules":[{"name":"all","max_lag":1},{"name":"some","log":"o*","group":"b?","max_lag":1},{"name":"typo","log":"x","max_lag":1}]}`)
	for range 2 {
		m.Update(context.Background(), epoch, []Log{group("orders", "b1", 0), group("orders", "c1", 0), group("old/orders", "b1", 0)}, nil)
	}
	for i, want := range []int{3, 1, 0} {
		require.Equal(t, want, m.Status().Rules[i].Matched)
	}
	require.Equal(t, 1, strings.Count(log.String(), "matches no"))
	require.Contains(t, log.String(), "rule=typo log_pattern=x")
}

func TestFailedAndRemovedGroups(t *testing.T) {
	m, _ := manage(t, `{"rules":[{"name":"r","max_lag":1}]}`)
	groups := []Log{group("l", "behind", 2), group("l", "idle", 0)}
	m.Update(context.Background(), epoch, groups, nil)
	before := m.Status()

	broken := group("l", "behind", 0)
	broken.Err = errors.New("unreadable")
	m.Update(context.Background(), epoch.Add(time.Second), []Log{broken}, nil)
	want := before.Alerts[0]
	want.Error = "unreadable"
	require.Equal(t, want, m.Status().Alerts[0])
	m.Update(context.Background(), epoch.Add(2*time.Second), groups, nil)
	require.Equal(t, before, m.Status())

	m.Update(context.Background(), epoch.Add(3*time.Second), nil, nil)
	s := m.Status()
	require.Empty(t, s.Alerts)
	require.Len(t, s.Events, 2)
	require.Equal(t, "resolved", s.Events[0].State)
	require.Equal(t, `Group "behind" of log "l" no longer exists.`, s.Events[0].Summary)
}

type sendFunc func(context.Context, notification) error

func (f sendFunc) send(ctx context.Context, n notification, _ func(time.Duration)) error {
	return f(ctx, n)
}

func hang(ctx context.Context, _ notification) error {
	<-ctx.Done()
	return ctx.Err()
}

// notifying returns a Manager that notifies the receivers "a", "b" and so on of a lag above 1.
func notifying(receivers ...sendFunc) *Manager {
	c := &Config{rules: []rule{{Rule: Rule{Name: "r", Log: "*", Group: "*", MaxLag: 1}}}, receivers: map[string]receiver{}}
	for i, to := range receivers {
		name := string(rune('a' + i))
		c.receivers[name] = to
		c.rules[0].Notify = append(c.rules[0].Notify, name)
	}
	return NewManager(c, nil)
}

// report applies a measurement of one group for each lag.
func report(m *Manager, lags ...uint64) {
	for _, lag := range lags {
		m.Update(context.Background(), epoch, []Log{group("l", "g", lag)}, nil)
	}
}

func TestRetriesKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var states []string
		var seconds []float64
		start := time.Now()
		m := notifying(func(_ context.Context, n notification) error {
			states, seconds = append(states, n.State), append(seconds, time.Since(start).Seconds())
			if n.State == "firing" {
				return errors.New("busy")
			}
			return nil
		})
		report(m, 2, 2, 0, 0)
		synctest.Wait()
		require.Equal(t, Delivery{"a", "pending", 0, ""}, m.Status().Events[0].Deliveries[0])
		require.Equal(t, Delivery{"a", "pending", 1, "busy"}, m.Status().Events[1].Deliveries[0])
		<-time.After(time.Hour)
		require.NoError(t, m.Close(t.Context()))
		require.Equal(t, []float64{0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111, 1111}, seconds)
		require.Equal(t, []string{"firing", "resolved"}, states[maxAttempts-1:])
		require.Equal(t, Delivery{"a", "sent", 1, ""}, m.Status().Events[0].Deliveries[0])
		require.Equal(t, Delivery{"a", "failed", 12, "busy"}, m.Status().Events[1].Deliveries[0])
	})
}

func TestSlowReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := notifying(hang, func(context.Context, notification) error { return nil })
		report(m, 2, 0)
		synctest.Wait()
		require.Equal(t, []Delivery{{"a", "pending", 0, ""}, {"b", "sent", 1, ""}}, m.Status().Events[0].Deliveries)

		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
		defer cancel()
		require.EqualError(t, m.Close(ctx), "2 alert notifications not sent before shutdown")
		report(m, 2)
		require.Error(t, m.Close(ctx))
		events := m.Status().Events
		require.Equal(t, Delivery{"a", "failed", 0, "stopped by shutdown"}, events[0].Deliveries[0])
		require.Equal(t, Delivery{"a", "failed", 2, "stopped by shutdown after: no answer within 30s"}, events[1].Deliveries[0])
	})
}

func TestCloseShortensBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovery := time.Now().Add(10 * time.Minute)
		m := notifying(func(context.Context, notification) error {
			if time.Now().Before(recovery) {
				return errors.New("busy")
			}
			return nil
		})
		report(m, 2)
		<-time.After(time.Until(recovery))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, m.Close(ctx))
	})
}

func TestFullQueueDropsOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lags []uint64
		release := make(chan struct{})
		m := notifying(func(_ context.Context, n notification) error {
			<-release
			lags = append(lags, n.Lag)
			return nil
		})
		report(m, 2)
		synctest.Wait()
		for i := range uint64(maxQueued) {
			report(m, 0, 1000+i)
		}
		close(release)
		require.NoError(t, m.Close(t.Context()))
		require.Len(t, lags, 1+maxQueued)
		require.Equal(t, []uint64{2, 0, 1500}, lags[:3])
		require.EqualValues(t, 1999, lags[maxQueued])
		require.Len(t, m.Status().Events, maxEvents)
		require.Contains(t, m.Status().Events[0].Summary, "1999")
	})
}

func TestOutageDoesNotHoldTheAlertsOfMeasuredLogs(t *testing.T) {
	m, _ := manage(t, `{"rules":[{"name":"r","max_lag":10}]}`)
	m.Update(t.Context(), epoch, []Log{group("local", "g", 0)}, nil)
	m.Update(t.Context(), epoch.Add(time.Second), []Log{group("local", "g", 11)}, errors.New("the cluster is unavailable"))
	require.EqualValues(t, "firing", m.Status().Alerts[0].State)
}
