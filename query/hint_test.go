package query_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestLateEnvelopeWarning(t *testing.T) {
	const (
		text  = `{"__REALTIME_TIMESTAMP":"1772438400000000","PRIORITY":"6","MESSAGE":"up"}` + "\n"
		inner = `{"__REALTIME_TIMESTAMP":"1772438400000000","PRIORITY":"6","MESSAGE":"{\"level\":\"error\"}"}` + "\n"
	)
	filter, err := query.CompileFilter(`level() >= "error"`, time.Time{})
	require.NoError(t, err)
	padding := strings.Repeat(text, 5000) // more than a block
	for middle, want := range map[string]int{"": 0, inner + inner: 1} {
		path := filepath.Join(t.TempDir(), "journal.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(padding+middle+padding), 0o600))
		for _, q := range []query.Query{{}, {Reverse: true}, {Take: query.Last(1)}} {
			file, err := query.Open(path, nil)
			require.NoError(t, err)
			defer file.Close()
			pipe, err := query.FromReader("pipe", strings.NewReader(padding+middle+padding), nil)
			require.NoError(t, err)
			for _, source := range []*query.Source{file, pipe} {
				warnings := 0
				q.Filter, q.Notify = filter, func(e query.Event) {
					if e.Kind == query.Warning && strings.Contains(e.Err.Error(), "--input journald") {
						warnings++
					}
				}
				_, err := source.Run(t.Context(), &q, func(*query.Record) error { return nil })
				require.Equal(t, want > 0, err != nil, "%v", err)
				require.Equal(t, want, warnings)
			}
		}
	}
}

// TestAcrossTypes checks that each operation on the values of .ts is right, or gives one notice.
func TestAcrossTypes(t *testing.T) {
	const utc, zoned = `"2026-03-02T08:00:00Z"`, `"2026-03-02T10:00:00.000+02:00"`
	for _, c := range []struct {
		operation, values string
		results           int
		notice            string
	}{
		{`.ts == 1`, `1 1.0 1e0 null "-" 2`, 3, ``},
		{`.ts == 9007199254740993`, `9007199254740993 9007199254740992`, 1, ``},
		{`.ts."é" == "a/é"`, `{"\u00e9":"a\/\u00e9"}`, 1, ``},
		{`.ts == "x"`, `"x" 5 {"x":1} null`, 1, ``},
		{`.ts == "5"`, `"5" 5`, 1, `by their type`},
		{`.ts == "12345"`, `"1" 12345`, 0, `by their type`},
		{`.ts != "5"`, `"5" 5`, 1, `by their type`},
		{`.ts in [1, "a"]`, `1 "1"`, 2, ``},
		{`.ts > "6"`, `"5" 7`, 0, `by their type`},
		{`.ts == true`, `true "true"`, 1, `by their type`},
		{`.ts == true`, `"False" "True"`, 0, `by their type`},
		{`.ts == true`, `null true false`, 1, ``},
		{`.ts == 1`, `true`, 0, `by their type`},
		{`.ts == true || .ts == "true"`, `"true" true`, 2, ``},
		{`.ts`, `false "false"`, 1, `by their type`},
		{`.ts != null`, `[null] {} 1`, 3, ``},
		{`.ts > 10`, `1 {"$numberInt":"9"}`, 0, `objects`},
		{`.ts == 9`, `1 {"$numberInt":"9"}`, 0, `objects`},
		{`.ts == "x"`, `"a" ["x"]`, 0, `arrays`},
		{`number(.ts) > 1`, `{"$numberInt":"9"}`, 0, `objects`},
		{`number(.ts) > 1`, `"1,000"`, 0, `cannot compare`},
		{`number(.ts) == 1000`, `"1,000"`, 0, `not readable`},
		{`.ts > 1`, `"1,000" "2"`, 1, `cannot compare`},
		{`.ts < 5`, `"timeout" "-" null "2" 3`, 2, ``},
		{`number(.ts) > 1`, `"timeout" "-" null 2`, 1, ``},
		{`number(.ts) != null && number(.ts) > 1`, `"1,000"`, 0, ``},
		{`duration(.ts) > "1s"`, `2000 "2s"`, 1, `cannot compare`},
		{`startswith(.ts, "50")`, `"a" 500`, 0, `by their type`},
		{`.ts =~ "^5"`, `"a" 500`, 0, `by their type`},
		{`contains(.ts, "boom")`, `"a" {"message":"boom!"}`, 0, `objects`},
		{`contains(.ts, "ab")`, `["abc"] ["ab"]`, 1, ``},
		{`.ts[0] == .ts[1]`, `[1,"1"]`, 1, ``},
		{`.ts[0] > .ts[1]`, `["10","9"]`, 0, `try 'number(.ts[0]) > .ts[1]'`},
		{`.ts[0] < .ts[1]`, `[` + utc + `,` + zoned + `]`, 1, `as written`},
		{`.ts == ` + utc, utc + ` ` + zoned, 1, `try '.ts == @2026-03-02T08:00:00Z'`},
		{`.ts > 1772438450`, `1772438500 1772438400000`, 2, `try '.ts > @1772438450'`},
		{`.ts < 1772438450`, `1772438400000`, 0, `cannot compare`},
		{`.ts.bytes > 1772438450`, `{"bytes":1772438400000}`, 1, ``},
		{`sort`, `1.0 2 null 1e0`, 4, ``},
		{`sort`, `[1,10] [1,9]`, 2, ``},
		{`sort`, `{"$numberInt":"10"} {"$numberInt":"9"}`, 2, `objects`},
		{`sort`, `10 [9]`, 2, `numbers and arrays`},
		{`sort`, `true "false"`, 2, `booleans and strings`},
		{`sort`, `1772438400000 1772438500`, 2, `'time(.ts)'`},
		{`related`, `1 1.0 "1" "\u0031" "01" null`, 4, ``},
		{`related`, `0 "0" "-0"`, 2, ``},
		{`related`, `"-1.5" -1.50 "-1.50"`, 2, ``},
		{`related`, `true "true"`, 2, ``},
		{`related`, `"a" {"$oid":"a"}`, 1, `array or object`},
		{`distinct`, `1 1.0 "timeout" null`, 2, ``},
		{`distinct`, `1 "1"`, 2, `counts separately`},
		{`top`, `1 1 "1" "1" 2 2 2`, 3, `counts separately`},
	} {
		t.Run(c.operation, func(t *testing.T) {
			records := `{"first":true,"ts":` + strings.ReplaceAll(c.values, " ", "}\n{\"ts\":") + "}\n"
			source, err := query.FromReader("log", strings.NewReader(records), nil)
			require.NoError(t, err)
			var notices []string
			q := &query.Query{OnBad: query.Skip, Notify: func(e query.Event) { // A value that cannot be compared would fail the query.
				if n := e.Notice(); n != nil {
					notices = append(notices, n.Error())
				}
			}}
			require.EqualValues(t, c.results, operate(t, source, q, c.operation), c.values)
			require.Len(t, notices, min(len(c.notice), 1), c.values)
			require.Contains(t, strings.Join(notices, ""), c.notice)
		})
	}
}

// operate runs an operation of TestAcrossTypes, and returns the number that it yields.
func operate(t *testing.T, source *query.Source, q *query.Query, operation string) (results uint64) {
	var err error
	switch operation {
	case "distinct":
		counts, err := source.CountBy(t.Context(), q, &query.Grouping{Distinct: "ts"})
		require.NoError(t, err)
		return counts.Groups[0].Distinct
	case "top":
		counts, err := source.CountBy(t.Context(), q, &query.Grouping{By: []string{"ts"}, Top: 1})
		require.NoError(t, err)
		return counts.Groups[0].Count
	case "sort":
		q.Sort, err = query.ParseSort("ts")
	case "related":
		q.Related = "ts"
		q.Filter, err = query.CompileFilter(".first", time.Time{})
	default:
		q.Filter, err = query.CompileFilter(operation, time.Time{})
	}
	require.NoError(t, err)
	_, err = source.Run(t.Context(), q, func(*query.Record) error {
		results++
		return nil
	})
	require.NoError(t, err)
	return results
}
