package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// duckdb is a process of the DuckDB CLI that answers many queries.
type duckdb struct {
	questions io.WriteCloser
	answers   *bufio.Reader
}

// duckDBArgs is the command line of a DuckDB that prints tab-separated rows and
// stops at the first error.
func duckDBArgs() []string {
	return []string{"duckdb", "-no-init", "-batch", "-bail", "-list", "-noheader", "-separator", "\t"}
}

// startDuckDB skips the test if duckdb is not in PATH.
func startDuckDB(t testing.TB) *duckdb {
	t.Helper()
	args := duckDBArgs()
	path, err := exec.LookPath(args[0])
	if err != nil {
		t.Skip("duckdb is not installed: micromamba install -c conda-forge duckdb-cli")
	}
	cmd := exec.Command(path, args[1:]...)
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
	// The answer is one line of JSON, so its end is known.
	const asJSON = "SELECT to_json(coalesce(list([*COLUMNS(*)]), [])) FROM (SELECT coalesce(COLUMNS(*)::VARCHAR, 'null') FROM (%s));\n"
	if _, err := fmt.Fprintf(d.questions, asJSON, sql); err != nil {
		return nil, err
	}
	line, err := d.answers.ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("DuckDB ended: %w", err)
	}
	err = json.Unmarshal(line, &rows)
	return rows, err
}

// count returns how many records of a file satisfy a condition on the given columns.
func (d *duckdb) count(path, columns, condition string) (int, error) {
	rows, err := d.rows("SELECT count(*) FROM read_ndjson(" + sqlString(path) + ", columns = {" + columns + "}) WHERE " + condition)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(rows[0][0])
}

func sqlString(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// What DuckDB counts is what jlq is compared with.
func TestDuckDBAgrees(t *testing.T) {
	set := JSON(5000)
	dir := t.TempDir()
	require.NoError(t, Fixture(dir, set))
	d := startDuckDB(t)
	for _, f := range filters {
		want, err := NaiveFilter(dir, f.keep)
		require.NoError(t, err)
		got, err := d.count(RecordsPath(dir), "level: 'VARCHAR', amount: 'DOUBLE'", f.sql)
		require.NoError(t, err)
		require.Equal(t, want, got, f.sql)
	}
}
