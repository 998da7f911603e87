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

// BenchmarkSort prints whole records in sorted order. DuckDB's sort is not stable, so both
// sides break ties by the timestamp, which is unique.
func BenchmarkSort(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	const byAmount = "(json->>'amount')::DOUBLE DESC, json->>'ts'"
	for _, c := range []struct{ name, flags, order string }{
		{"top", "--sort amount:desc,ts -n 10", byAmount + " LIMIT 10"},
		{"newest", "--sort ts:desc -n 10", "json->>'ts' DESC LIMIT 10"}, // each record outranks all earlier ones
		{"all", "--sort amount:desc,ts", byAmount},
	} {
		cat := func(name, log string) command {
			return jlqCommand(name, exactOutput, strings.Fields("cat "+c.flags+" "+log)...)
		}
		sql := "COPY (FROM read_ndjson_objects('$file') ORDER BY " + c.order + ") TO '/dev/stdout' (FORMAT csv, HEADER false, QUOTE '', ESCAPE '', USE_TMP_FILE false)"
		duck := command{"duckdb", exactOutput, append(duckDBArgs(), "-c", sql)}
		d.run(b, task{"sort-" + c.name, []command{duck, cat("jlq-file", "$file"), cat("jlq", "$partition")}})
	}
}

func TestSortRelatedAndLatestAgreeWithDuckDB(t *testing.T) {
	d, r := startDuckDB(t), testplan.Rand(t)
	one := func(from ...string) string { return from[r.IntN(len(from))] }
	var data []byte
	for i := range testplan.Count(6000, 20_000, 20_000) {
		at := time.Unix(1774746000, r.Int64N(1e5)*1e8).In(time.FixedZone("", 3600*(r.IntN(5)-2)))
		data = fmt.Appendf(data, `{"i":%d,"ts":%q,"k":%s,"big":%d,"text":"%d","word":"w%d"%s}`+"\n", i, at.Format(time.RFC3339Nano),
			one(`"A"`, `"\u0041"`, `"é"`, `"a b"`, `"a"`, "null"), 1<<53+r.Int64N(2000), r.IntN(2000), r.IntN(2000), one("", `,"v":null`, `,"v":1e3`, `,"v":1000`, fmt.Sprintf(`,"v":%.2f`, r.NormFloat64()*900)))
	}
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	src := query.FromLog(openLog(t, path))
	from := " FROM read_ndjson(" + sqlString(path) + ", columns = {i: 'INT', ts: 'TIMESTAMPTZ', k: 'VARCHAR', big: 'BIGINT', text: 'VARCHAR', word: 'VARCHAR', v: 'DOUBLE'}) "
	agree := func(q *query.Query, sql string) {
		rows, err := d.rows("SELECT string_agg(i, ' ' ORDER BY " + sql)
		require.NoError(t, err)
		want, got := strings.Fields(rows[0][0]), []string(nil)
		for rec, err := range src.Records(t.Context(), q) {
			require.NoError(t, err)
			got = append(got, fmt.Sprint(rec.ID.Offset))
		}
		if q.Take != (query.Take{}) {
			want = want[:10]
		}
		require.Equal(t, want, got, sql)
	}
	// Quoted numbers and RFC 3339 times sort by value. DuckDB converts them itself: text is cast, and ts is read as an instant.
	for keys, order := range map[string]string{
		"v": "v NULLS LAST", "v:desc": "v DESC NULLS LAST", "k:desc,big": "k DESC NULLS LAST, big",
		"text": "text::INT", "number(.text):desc": "text::INT DESC", "ts": "ts", "ts:desc": "ts DESC", "time()": "ts",
		"word": "word",
	} {
		sort, err := query.ParseSort(keys)
		require.NoError(t, err)
		agree(&query.Query{Sort: sort}, order+", i)"+from)
		agree(&query.Query{Sort: sort, Take: query.First(10)}, order+", i)"+from)
	}
	early, err := query.CompileFilter(".i < 50", time.Now())
	require.NoError(t, err)
	for _, field := range []string{"v", "k", "big"} {
		agree(&query.Query{Filter: early, Related: field}, "i)"+from+"WHERE "+field+" IN (SELECT "+field+from+"WHERE i < 50)")
		agree(&query.Query{Latest: field}, "i)"+from+"WHERE "+field+" IS NULL OR i IN (SELECT max(i)"+from+"GROUP BY "+field+")")
	}
}
