package alert

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/erase"
	"example.com/jlq/topic"
)

func TestErasedSampleIsNotKept(t *testing.T) {
	for name, target := range map[string]string{"app": "app", "orders": topic.PartitionPath("orders", 1)} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			require.NoError(t, topic.Create(s.path("orders"), 2, nil))
			c, err := parseText(`{"rules":[{"name":"r","max_matches":0,"window":"1h","notify":["hook"]}],
				"receivers":[{"name":"hook","webhook":{"url":"http://127.0.0.1/"}}]}`)
			require.NoError(t, err)
			sent, result := make(chan string, 2), make(chan error)
			defer close(result)
			c.stateFile = s.file + ".state"
			c.receivers["hook"] = sendFunc(func(_ context.Context, n notification) error {
				sent <- n.Summary
				return <-result
			})
			s.Manager = NewManager(c, slog.New(slog.NewTextHandler(&s.log, nil)))
			s.backoff = time.Millisecond
			s.add(target, good)
			s.measure(name)
			s.add(target, `{"pw":"hunter2"}`)
			status := s.measure(name)
			require.Contains(t, <-sent, "such as `{\"pw\":\"hunter2\"}`.")
			stored, err := os.ReadFile(c.stateFile)
			require.NoError(t, err)
			require.Contains(t, string(stored), `"pending"`)
			require.NotContains(t, fmt.Sprint(status, string(stored), s.log.String()), "hunter2")

			_, err = erase.Run(t.Context(), s.path(name), erase.Selection{Text: "hunter2"}, &erase.Options{Execute: true})
			require.NoError(t, err)
			result <- errors.New("try again")
			require.Regexp(t, `such as record (orders-1@)?1\.$`, <-sent)
		})
	}
}
