package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/query"
)

// BenchmarkDistinct counts a few names, and a trace ID for each record, in a plain file.
func BenchmarkDistinct(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	for _, c := range []struct{ name, field, column, sql string }{
		{"few", "user.name", `"user": 'STRUCT(name VARCHAR)'`, `"user".name`},
		{"many", "trace", "trace: 'VARCHAR'", "trace"},
	} {
		d.run(b, task{c.name, []command{
			duckDB(exactOutput, "level: 'VARCHAR', "+c.column, "FROM records SELECT level, count(*), count(DISTINCT "+c.sql+") GROUP BY 1 ORDER BY 2 DESC, 1"),
			jlqCommand("jlq-file", exactOutput, "count", "--by", "level", "--distinct", c.field, "$file"),
		}})
	}
}

func TestDistinctShareAndElementsAgreeWithDuckDB(t *testing.T) {
	d, r := startDuckDB(t), testplan.Rand(t)
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	array := func(element func() string) string {
		elements := make([]string, r.IntN(4))
		for i := range elements {
			elements[i] = element()
		}
		if r.IntN(8) == 0 {
			return "null"
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
	var data []byte
	for i := range testplan.Count(3000, 20_000, 20_000) {
		items := array(func() string {
			return fmt.Sprintf(`{%s"qty":%d,"tags":%s}`, pick(`"name":"A",`, `"name":"\u0041",`, `"name":"é",`, ""), r.IntN(9),
				array(func() string { return pick(`"x"`, `"y"`, `"z"`, "null") }))
		})
		data = fmt.Appendf(data, `{"ts":%d,"level":%q,"msg":"%s %d in %dms from 10.0.0.%d","u":{"id":%s},"v":%d,%q:%s}`+"\n",
			1772409600+i, pick("info", "warn", "error", "fatal"), pick("sent", "got"), r.Int32(), r.IntN(900), r.IntN(256),
			pick("null", fmt.Sprint(r.IntN(2000)), fmt.Sprint(r.IntN(2000), ".0")), r.IntN(100), pick("items", "items", "other"), items)
	}
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	src := query.FromLog(openLog(t, path))
	failed, err := query.CompileFilter(`level() >= "error"`, time.Now())
	require.NoError(t, err)

	records := "FROM read_ndjson(" + sqlString(path) + ", columns = {ts: 'BIGINT', level: 'VARCHAR', msg: 'VARCHAR', u: 'STRUCT(id DOUBLE)', v: 'DOUBLE', " +
		"items: 'STRUCT(name VARCHAR, qty DOUBLE, tags VARCHAR[])[]'}) SELECT "
	items := "FROM (" + records + "*, unnest(items) item) SELECT "
	const share = "avg((level IN ('error', 'fatal'))::INT)"
	for sql, g := range map[string]query.Grouping{
		records + "count(*), count(DISTINCT u.id)":                                          {Distinct: "u.id"},
		records + "ts // 60 * 60, count(*), count(DISTINCT u.id), " + share + " GROUP BY 1": {Every: time.Minute, Distinct: "u.id", Share: failed},
		records + `to_json(regexp_replace(msg, '\d+ in \d+ms from [\d.]+', '<n> in <duration> from <ip>')), count(*), ` + share + " GROUP BY 1": {
			By: []string{"pattern()"}, Share: failed},
		records + "to_json(level), count(*), list_unique(flatten(list(flatten([i.tags FOR i IN items])))) GROUP BY 1": {
			By: []string{"level"}, Distinct: "items[].tags[]"},
		items + "to_json(item.name), " + statsSQL + ", count(DISTINCT u.id), " + share + " GROUP BY 1": {
			By: []string{"items[].name"}, Stats: "v", Distinct: "u.id", Share: failed},
		"FROM (" + items + "level, item, item.qty v) SELECT to_json(level), to_json(item.name), " + statsSQL + ", count(DISTINCT v) GROUP BY 1, 2": {
			By: []string{"level", ".items[].name"}, Stats: "items[].qty", Distinct: "items[].qty"},
		"FROM (" + items + "ts, item, unnest(item.tags) tag) SELECT ts // 600 * 600, to_json(tag), item.qty, count(*), count(DISTINCT item.name) GROUP BY 1, 2, 3": {
			Every: 10 * time.Minute, Zone: time.UTC, By: []string{"items[].tags[]", "items[].qty"}, Distinct: "items[].name"},
	} {
		requireCounts(t, d, src, nil, g, sql)
	}
}
