package render

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestEstimatesAreLabeled(t *testing.T) {
	var data strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&data, `{"k":[%d],"id":%d}`+"\n", max(0, i-2997), i)
	}
	src, err := query.FromReader("log", strings.NewReader(data.String()), nil)
	require.NoError(t, err)
	defer src.Close()
	share, err := query.CompileFilter(".id == 0 || .id == 2998", time.Now())
	require.NoError(t, err)
	var warnings []string
	q := &query.Query{Notify: func(e query.Event) {
		if e.Kind == query.Warning {
			warnings = append(warnings, e.Err.Error())
		}
	}}
	g := &query.Grouping{By: []string{"k[]"}, Distinct: "id", Share: share, Top: 2, MaxBytes: 64 << 10}
	counts, err := src.CountBy(t.Context(), q, g)
	require.NoError(t, err)
	require.Len(t, warnings, 1)
	require.Regexp(t, `distinct is an estimate in 1 of 2 groups, with a standard error of up to \d.\d%.* at most 1024 values of id`, warnings[0])

	var out strings.Builder
	require.NoError(t, CountsJSON(&out, counts))
	require.Regexp(t, `^\{"k\[\]":0,"count":2998,"distinct":\d{4},"share":0.00033\d+,"distinct_estimated":true\}\n.*"distinct":1,"share":1\}\n$`, out.String())
	out.Reset()
	require.NoError(t, CountsTable(&out, counts, g, 80))
	require.Regexp(t, `distinct +share\n0 +2998 +~\d{4} +<0.1% +█+\n1 +1 +1 +100.0% +▏\n… 1 more group with 1 element\n$`, out.String())
}

func TestTableOfSeveralStats(t *testing.T) {
	data := `{"a":1,"b":5}` + "\n" + strings.Repeat(`{"a":19.99}`+"\n", 5000) + `{"a":99}` + "\n"
	src, err := query.FromReader("log", strings.NewReader(data), nil)
	require.NoError(t, err)
	defer src.Close()
	g := &query.Grouping{Stats: "a,b", MaxBytes: 256 << 10}
	counts, err := src.CountBy(t.Context(), &query.Query{Notify: func(query.Event) {}}, g)
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, CountsTable(&out, counts, g, 200))
	require.Regexp(t, `b_p99\n +5002 +100050 +1 +20 +99 +~20 +~20 +~20( +5){7}\n$`, out.String())
	out.Reset()
	require.NoError(t, CountsTable(&out, counts, g, 30))
	require.Equal(t, "count  a_sum  b_sum\n 5002   100k      5\n… no room for min, p99, p50, max, p95, mean; use --json\n", out.String())
}
