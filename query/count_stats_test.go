package query_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

// summarize returns the counts of data, and the code and text of each warning.
func summarize(t *testing.T, data string, g *query.Grouping) (counts *query.Counts, warnings []string) {
	t.Helper()
	src, err := query.FromReader("log", strings.NewReader(data), nil)
	require.NoError(t, err)
	defer src.Close()
	counts, err = src.CountBy(t.Context(), &query.Query{OnBad: query.Skip, Notify: func(e query.Event) {
		if n := e.Notice(); n != nil {
			warnings = append(warnings, fmt.Sprint(n.Code, " ", e.Err))
		}
	}}, g)
	require.NoError(t, err)
	return counts, warnings
}

func TestStatsOfSeveralFields(t *testing.T) {
	const data = `{"m":"a","u":{"in":1000},"x,y":20,"v":[1,2]}
{"m":"a","u":{"in":"234"},"x,y":36,"v":[3]}
{"m":"b","x,y":1}
`
	fields := []string{"u.in", `."x,y"`, "v[]"}
	all, warnings := summarize(t, data, &query.Grouping{By: []string{"m"}, Stats: strings.Join(fields, ",")})
	require.Empty(t, warnings)
	require.Contains(t, string(all.AppendJSON(nil, 0)), `{"m":"a","count":2,"u.in_sum":1234,"u.in_min":234,`)
	require.Contains(t, string(all.AppendJSON(nil, 1)), `"u.in_p99":null,"x,y_sum":1,`)
	for i, field := range fields {
		one, _ := summarize(t, data, &query.Grouping{By: []string{"m"}, Stats: field})
		require.Equal(t, []string{"m", "count", "sum", "min", "mean", "max", "p50", "p95", "p99"}, one.Columns)
		for j, group := range all.Groups {
			require.Equal(t, one.Groups[j].Summaries[0], group.Summaries[i])
			require.Equal(t, one.Row(j)[2:], all.Row(j)[2+7*i:][:7])
		}
	}

	none, _ := summarize(t, "", &query.Grouping{Stats: "a,b", Distinct: "c"})
	require.Equal(t, "0"+strings.Repeat(" null", 14)+" 0", strings.Join(none.Row(0), " "))
}

func TestStatsReportUnusableValues(t *testing.T) {
	for code, values := range map[string][]string{
		"values_omitted": {`"12ms"`, `"1,5"`, `"\u0031ms"`, `[12]`, `{"ms":12}`, `1e999`},
		"types_mixed":    {`"-"`, `""`, `"\u2014"`, `true`, `[]`},
	} {
		for _, value := range values {
			counts, warnings := summarize(t, `{"a":1,"b":2}`+"\n"+`{"a":3,"b":`+value+"}\n", &query.Grouping{Stats: "a,b"})
			require.Len(t, warnings, 1, value)
			require.Regexp(t, "^"+code+" .*b .* in 1 of 2 records", warnings[0])
			require.EqualValues(t, "4", counts.Groups[0].Summaries[0].Sum)
			require.EqualValues(t, "2", counts.Groups[0].Summaries[1].Sum)
		}
	}
}

func TestPercentilesAreExactOrMarked(t *testing.T) {
	const records = 5000
	data := `{"price":1,"rare":1.2345}` + "\n" + strings.Repeat(`{"price":19.99}`+"\n", records-2) + `{"price":99}` + "\n"
	counts, warnings := summarize(t, data, &query.Grouping{Stats: "price", MaxBytes: 64 * records})
	require.Empty(t, warnings)
	require.Regexp(t, `"p50":19.99,"p95":19.99,"p99":19.99}$`, string(counts.AppendJSON(nil, 0)))

	counts, warnings = summarize(t, data, &query.Grouping{Stats: "price", MaxBytes: 64 * (records - 1)})
	require.Len(t, warnings, 1)
	require.Regexp(t, "^count_estimated .*percentiles of price are estimates in 1 of 1 groups.* at most 4999 numbers", warnings[0])
	require.Regexp(t, `"p99":20,"percentiles_estimated":true}$`, string(counts.AppendJSON(nil, 0)))

	counts, _ = summarize(t, data, &query.Grouping{Stats: "price,rare", MaxBytes: 64 * records})
	require.Regexp(t, `"rare_p99":1.2345,"price_percentiles_estimated":true}$`, string(counts.AppendJSON(nil, 0)))
}
