package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/query"
)

// BenchmarkCountBy runs the groupings that BenchmarkQuery omits. It compares only
// the number of groups; the tests below compare their values.
func BenchmarkCountBy(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	for _, c := range []struct{ name, flags, columns, sql string }{
		{"top", "--by user.id --top 10", `"user": 'STRUCT(id BIGINT)'`, `"user".id, count(*) GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10`},
		{"every", "--by level --every 1m", "ts: 'TIMESTAMP', level: 'VARCHAR'", "time_bucket(INTERVAL 1 MINUTE, ts), level, count(*) GROUP BY 1, 2 ORDER BY 1"},
		{"stats", "--by level --stats amount", "level: 'VARCHAR', amount: 'DOUBLE'",
			"level, count(*), sum(amount), min(amount), avg(amount), max(amount), quantile_disc(amount, [0.5, 0.95, 0.99]) GROUP BY 1"},
	} {
		count := func(name, log string) command {
			return jlqCommand(name, lineCount, strings.Fields("count "+c.flags+" "+log)...)
		}
		d.run(b, task{c.name, []command{duckDB(lineCount, c.columns, "FROM records SELECT "+c.sql), count("jlq", "$partition"), count("jlq-file", "$file")}})
	}
}

// statsSQL computes the count and the statistics of the column v.
const statsSQL = "count(*), fsum(v), min(v), favg(v), max(v), quantile_disc(v, 0.5), quantile_disc(v, 0.95), quantile_disc(v, 0.99)"

// requireCounts compares CountBy with a query whose cells are JSON text or Unix times.
func requireCounts(t *testing.T, d *duckdb, src *query.Source, q *query.Query, g query.Grouping, sql string) {
	t.Helper()
	got, err := src.CountBy(t.Context(), q, &g)
	require.NoError(t, err)
	rows, err := d.rows(sql)
	require.NoError(t, err)
	require.Equal(t, len(rows), len(got.Groups), sql)
	decode := func(row []string) (cells []any) {
		require.NoError(t, json.Unmarshal([]byte("["+strings.Join(row, ",")+"]"), &cells))
		return cells
	}
	exact := slices.Index(got.Columns, "count") + 1
	want := map[string][]any{}
	for _, row := range rows {
		want[fmt.Sprintf("%#v", decode(row[:exact]))] = decode(row[exact:])
	}
	for i, group := range got.Groups {
		row := got.Row(i)
		if group.HasTime {
			row[0] = fmt.Sprint(group.Time.Unix())
		}
		stats, ok := want[fmt.Sprintf("%#v", decode(row[:exact]))]
		require.True(t, ok, "%v is not a result of %s", row, sql)
		for j, value := range decode(row[exact:]) {
			name, tolerance := got.Columns[exact+j], 1e-12
			if number, _ := stats[j].(float64); value != stats[j] {
				require.InDelta(t, stats[j], value, tolerance*math.Abs(number), "%s of %v: %s", name, row, sql)
			}
		}
	}
}

func TestCountByAgreesWithDuckDB(t *testing.T) {
	d, r := startDuckDB(t), testplan.Rand(t)
	var data []byte
	for range testplan.Count(6000, 20_000, 100_000) {
		// Ten days around the start of 1970, and around both of Berlin's clock changes in 2026.
		at := time.Unix([]int64{0, 1774746000, 1792890000}[r.IntN(3)]+r.Int64N(864000)-432000, 0).UTC()
		data = fmt.Appendf(data, `{"ts":%q,"k":%s,"u":{"id":%d},"v":%v}`+"\n",
			at.Format(time.RFC3339), []string{`"A"`, `"\u0041"`, `"é"`, "null"}[r.IntN(4)], r.IntN(30), r.ExpFloat64()*100-10)
	}
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	src, id := query.FromLog(openLog(t, path)), []string{"u.id"}
	from := "FROM read_ndjson(" + sqlString(path) + ", columns = {ts: 'TIMESTAMPTZ', k: 'VARCHAR', u: 'STRUCT(id INT)', v: 'DOUBLE'}) SELECT "
	negative, err := query.CompileFilter(".v < 0", time.Now())
	require.NoError(t, err)

	requireCounts(t, d, src, nil, query.Grouping{Stats: "v"}, from+statsSQL)
	requireCounts(t, d, src, &query.Query{Filter: negative}, query.Grouping{By: []string{"k", "u.id"}, Stats: "v"},
		from+"to_json(k), u.id, "+statsSQL+" WHERE v < 0 GROUP BY 1, 2")
	requireCounts(t, d, src, nil, query.Grouping{By: id, Top: 5}, from+"u.id, count(*) GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5")
	requireCounts(t, d, src, nil, query.Grouping{By: id, Every: 90 * time.Minute, Zone: time.UTC, Top: 2},
		"FROM ("+from+"epoch(time_bucket(INTERVAL 90 MINUTE, ts, 'UTC')) t, u.id id, count(*) n GROUP BY 1, 2) QUALIFY row_number() OVER (PARTITION BY t ORDER BY n DESC, id) <= 2")
	for _, name := range []string{"Europe/Berlin", "Asia/Kolkata"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		for unit, every := range map[string]time.Duration{"day": 24 * time.Hour, "week": 7 * 24 * time.Hour} {
			requireCounts(t, d, src, nil, query.Grouping{Every: every, Zone: zone},
				from+fmt.Sprintf("epoch(timezone('%[1]s', date_trunc('%[2]s', timezone('%[1]s', ts)))), count(*) GROUP BY 1", name, unit))
		}
	}
}

// The files are the sample log and an optional directory of real logs next to the checkout.
func TestCountByAgreesWithDuckDBOnRealLogs(t *testing.T) {
	testplan.SkipRace(t)
	testplan.From(t, testplan.CI)
	d := startDuckDB(t)
	paths, err := filepath.Glob(testplan.DataPath("*/*.*"))
	require.NoError(t, err)
	for _, path := range append(paths, "../testdata/sample/shop.jsonl") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			fields := fieldstats.New(fieldstats.MaxPaths)
			for line := range bytes.Lines(data) {
				if line = bytes.TrimSpace(line); jsonl.CheckStrict(line, -1) != nil || line[0] != '{' {
					t.Skip("not one JSON object per line")
				}
				fields.Add(line)
			}
			src := query.FromLog(openLog(t, path))
			for _, f := range fields.Fields() {
				// DuckDB compares objects by spelling, uses the first of duplicate keys, and has no escapes in paths.
				if f.Has(fieldstats.Object) || f.Has(fieldstats.Array) || strings.ContainsAny(f.Path, `[\`) || f.Values > f.Records {
					continue
				}
				from := fmt.Sprintf("FROM (SELECT nullif(json->%[1]s, 'null') j, try_cast(json->>%[1]s AS DOUBLE) v FROM read_ndjson_objects(%s)) SELECT ", sqlString("$"+f.Path), sqlString(path))
				requireCounts(t, d, src, nil, query.Grouping{By: []string{f.Path}}, from+`regexp_replace(j, '\.0$', ''), count(*) GROUP BY 1`)
				if f.Has(fieldstats.Number) {
					requireCounts(t, d, src, nil, query.Grouping{Stats: f.Path}, from+statsSQL)
				}
			}
		})
	}
}
