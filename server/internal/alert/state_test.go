package alert

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRestartKeepsAlerts(t *testing.T) {
	s := newSite(t)
	update := func(rules string, outage error, logs ...Log) (summaries string) {
		s.start(rules)
		s.Update(t.Context(), epoch, logs, outage)
		for _, e := range s.Status().Events {
			summaries += e.Summary
		}
		return summaries
	}
	const rule = `{"name":"r","max_lag":1}`
	require.Contains(t, update(rule, nil, group("l", "g", 5)), "has a lag")
	require.Empty(t, update(rule, nil, group("l", "g", 5)))
	require.Empty(t, update(rule, os.ErrDeadlineExceeded), "an outage resolves nothing")
	require.Empty(t, update(`{"name":"r","max_lag":2}`, nil, group("l", "g", 5)))
	require.Contains(t, update(rule, nil, group("l", "g", 0)), "within its limits")
	for _, changed := range []string{"", `{"name":"r","log":"x","max_lag":1}`, `{"name":"r","unreadable":true}`} {
		require.Contains(t, update(rule, nil, group("l", "g", 5)), "has a lag")
		require.Equal(t, `Group "g" of log "l" is no longer covered by the rule.`, update(changed, nil, group("l", "g", 5)))
	}
}

func TestUndeliveredNotificationSurvives(t *testing.T) {
	ids := make(chan string, 2)
	start := func(stateFile string, result func(context.Context, notification) error) *Manager {
		to := sendFunc(func(ctx context.Context, n notification) error { ids <- n.ID; return result(ctx, n) })
		r := rule{Rule: Rule{Name: "r", Log: "*", Group: "*", MaxLag: 1, Notify: []string{"a"}}}
		m := NewManager(&Config{rules: []rule{r}, receivers: map[string]receiver{"a": to}, stateFile: stateFile}, nil)
		report(m, 2)
		return m
	}
	stopped, crashed := filepath.Join(t.TempDir(), "a.state"), filepath.Join(t.TempDir(), "b.state")
	m := start(stopped, hang)
	id := <-ids
	data, err := os.ReadFile(stopped)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(crashed, data, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorContains(t, m.Close(ctx), "1 alert notification not sent")

	for _, file := range []string{stopped, crashed} {
		for range 2 {
			require.NoError(t, start(file, func(context.Context, notification) error { return nil }).Close(t.Context()))
		}
		require.Len(t, ids, 1)
		require.Equal(t, id, <-ids)
	}
}

func TestUnusableStateFile(t *testing.T) {
	s := newSite(t)
	for _, text := range []string{"", `{"format":1,"rules":[{`, `{"format":2}`} {
		require.NoError(t, os.WriteFile(s.file+".state", []byte(text), 0o600))
		s.log.Reset()
		s.start(errorRule)
		require.Contains(t, s.log.String(), "ignoring the saved state")
		require.NoError(t, s.Close(t.Context()))
	}
	s.log.Reset()
	s.start(errorRule + `],"state_file":"missing/a.state","receivers":[`)
	require.Empty(t, s.measure().Alerts)
	require.Regexp(t, `^[^\n]*cannot save the state[^\n]*state_file[^\n]*\n[^\n]*matches no[^\n]*\n$`, s.log.String())

	require.NoError(t, os.WriteFile(s.file, []byte(`{"state_file":"app.jsonl"}`), 0o600))
	_, err := Load(s.file)
	require.ErrorContains(t, err, "ends in .state")
}

// Every later version must read testdata/v1.state. Do not regenerate it.
func TestGoldenState(t *testing.T) {
	golden, err := os.ReadFile("testdata/v1.state")
	require.NoError(t, err)
	c, err := parseText(`{"rules":[{"name":"stale","max_age":"1s","notify":["hook"]},
		{"name":"errors","where":".level == \"error\"","max_matches":1,"window":"1h"}],
		"receivers":[{"name":"hook","webhook":{"url":"http://127.0.0.1/"}}]}`)
	require.NoError(t, err)
	c.stateFile, c.receivers["hook"] = filepath.Join(t.TempDir(), "a.state"), sendFunc(hang)
	require.NoError(t, os.WriteFile(c.stateFile, golden, 0o600))
	m := NewManager(c, nil)
	ctx, cancel := context.WithTimeout(t.Context(), -time.Second)
	defer cancel()
	require.ErrorContains(t, m.Close(ctx), "1 alert notification not sent")
	require.Len(t, m.Status().Alerts, 3)
	saved, err := os.ReadFile(c.stateFile)
	require.NoError(t, err)
	withoutText := regexp.MustCompile(`,\s*"example": .*`).ReplaceAll(golden, nil)
	require.JSONEq(t, string(withoutText), string(saved))
}

func TestStoredQuoteIsDropped(t *testing.T) {
	s := newSite(t)
	const summary = "Log has 1 matching record in the last 5m (limit 0)"
	old := `{"format":1,"pending":[{"receiver":"a","summary":"` + summary + ", such as `hunter2`." + `"}]}`
	require.NoError(t, os.WriteFile(s.file+".state", []byte(old), 0o600))
	s.start(errorRule)
	require.Equal(t, summary+".", s.Status().Events[0].Summary)
}
