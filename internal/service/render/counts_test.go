package render

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

func TestCountsTable(t *testing.T) {
	testplan.InZone(t, "UTC")
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(`{"ts":"2026-03-02T08:00:00Z","k":"京都","v":0.123456}
{"ts":"2026-03-02T08:30:00Z","k":"京都","v":1000}
{"ts":"2026-03-02T10:00:00Z","k":"/a/very/long/path/that/does/not/fit/京都/1"}
{"ts":"2026-03-02T20:00:00Z","k":"\u001b[2J"}
{"k":""}
`), 0o600))
	src, err := query.Open(path, nil)
	require.NoError(t, err)
	defer src.Close()
	table := func(g query.Grouping, width int) string {
		counts, err := src.CountBy(t.Context(), nil, &g)
		require.NoError(t, err)
		var b strings.Builder
		require.NoError(t, CountsTable(&b, counts, &g, width))
		return "\n" + b.String()
	}

	require.Equal(t, `
time              count
2026-03-02 08:00      2  █████
2026-03-02 09:00      0
2026-03-02 10:00      1  ██▌
… 9 empty buckets
2026-03-02 20:00      1  ██▌
null                  1  ██▌
`, table(query.Grouping{Every: time.Hour}, 30))
	require.Equal(t, `
time              count
2026-03-02 08:00      2  █████
2026-03-02 10:00      1  ██▌
null                  1  ██▌
… 1 more group with 1 record
`, table(query.Grouping{Every: time.Hour, Top: 2}, 30))
	require.Equal(t, `
k                      count
京都                       2  ██████████
""                         1  █████
/a/very/long/…/京都/1      1  █████
\u001b[2J                  1  █████
`, table(query.Grouping{By: []string{"k"}}, 40))
	require.Equal(t, `
count      sum     min    mean   max     p50   p95   p99
    5  1000.12  0.1235  500.06  1000  0.1235  1000  1000
`, table(query.Grouping{Stats: "v"}, 80))
	require.Equal(t, `
count  sum  mean  max    p50  p95  p99
    5   1k   500   1k  0.123   1k   1k
… no room for min; use --json
`, table(query.Grouping{Stats: "v"}, 40))

	for width := 33; width < 130; width++ {
		for line := range strings.SplitSeq(table(query.Grouping{By: []string{"k"}, Every: time.Hour}, width), "\n") {
			require.LessOrEqual(t, ui.Width(line), width, line)
		}
	}
}
