package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// duckdb is a process of peers/duckdb/query.mjs.
type duckdb struct {
	questions io.WriteCloser
	answers   *bufio.Reader
}

// startDuckDB skips where node or what npm installs is missing. It is not one
// of the peers of bench/peers, which are libraries of Go.
func startDuckDB(t testing.TB) *duckdb {
	t.Helper()
	dir := filepath.Join("peers", "duckdb")
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("no node")
	}
	if _, err := os.Stat(filepath.Join(dir, "node_modules")); err != nil {
		t.Skip("DuckDB is not installed: npm ci --prefix bench/peers/duckdb")
	}
	cmd := exec.Command(node, filepath.Join(dir, "query.mjs"))
	cmd.Stderr = os.Stderr
	var d duckdb
	d.questions, err = cmd.StdinPipe()
	require.NoError(t, err)
	answers, err := cmd.StdoutPipe()
	require.NoError(t, err)
	d.answers = bufio.NewReader(answers)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, d.questions.Close())
		require.NoError(t, cmd.Wait())
	})
	return &d
}

// rows runs a query and returns each cell as text.
func (d *duckdb) rows(sql string) (rows [][]string, err error) {
	if _, err := fmt.Fprintln(d.questions, strings.ReplaceAll(sql, "\n", " ")); err != nil {
		return nil, err
	}
	line, err := d.answers.ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("DuckDB ended: %w", err)
	}
	err = json.Unmarshal(line, &rows)
	return rows, err
}

func (d *duckdb) count(table, condition string) (int, error) {
	rows, err := d.rows("SELECT count(*) FROM " + table + " WHERE " + condition)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(rows[0][0])
}

// readJSON returns the table of a fixture. The schema is "given" or "inferred".
func readJSON(dir, schema string) string {
	table := "read_json(" + sqlString(RecordsPath(dir)) + ", format = 'newline_delimited'"
	if schema == "given" {
		table += `, columns = {ts: 'TIMESTAMP', level: 'VARCHAR', msg: 'VARCHAR',
			"user": 'STRUCT(id BIGINT, name VARCHAR)', amount: 'DOUBLE', trace: 'VARCHAR'}`
	}
	return table + ")"
}

func sqlString(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// runDuckDB measures DuckDB beside the contestants of a filter.
func runDuckDB(b *testing.B, set *Set, table, condition string, want int) {
	b.Helper()
	d := startDuckDB(b)
	count := func() (int, error) { return d.count(table, condition) }
	_, err := count() // it has read the file once, as the others have
	require.NoError(b, err)
	runFilter(b, set, want, count)
}

// What DuckDB counts is what jlq is compared with.
func TestDuckDBAgrees(t *testing.T) {
	set := JSON(5000)
	dir := t.TempDir()
	require.NoError(t, Fixture(dir, set))
	d := startDuckDB(t)
	for _, f := range filters {
		want, err := NaiveFilter(dir, f.keep)
		require.NoError(t, err)
		for _, schema := range []string{"given", "inferred"} {
			got, err := d.count(readJSON(dir, schema), f.sql)
			require.NoError(t, err)
			require.Equal(t, want, got, "%s, %s", f.sql, schema)
		}
	}
}
