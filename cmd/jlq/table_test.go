package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestLargeTableHasAllColumns(t *testing.T) {
	testplan.From(t, testplan.CI)
	const perKey, keys = 7000, 5
	padding := strings.Repeat("x", minReadTwice/(perKey*keys))
	var data, table bytes.Buffer
	table.WriteString("text,k0,k1,k2,k3,k4\n")
	for i := range perKey * keys {
		key := i / perKey
		fmt.Fprintf(&data, `{"text":%q,"k%d":%d}`+"\n", padding, key, i)
		fmt.Fprintf(&table, "%s,%s%d%s\n", padding, strings.Repeat(",", key), i, strings.Repeat(",", keys-1-key))
	}
	data.WriteString("not JSON\n")
	dir := t.TempDir()
	path, cursor := filepath.Join(dir, "log.jsonl"), filepath.Join(dir, "cursor")
	require.NoError(t, os.WriteFile(path, data.Bytes(), 0o600))
	requireTable := func(flags ...string) {
		t.Helper()
		out, notes := jlq(t, exitInvalid, append([]string{"cat", "-F", "csv", path}, flags...)...)
		require.True(t, out == table.String(), "the table differs with %v", flags)
		require.Equal(t, 1, strings.Count(notes, "not shown"), notes)
	}

	t.Run("without a temporary directory", func(t *testing.T) {
		t.Setenv("TMPDIR", filepath.Join(dir, "absent"))
		t.Setenv("TMP", filepath.Join(dir, "absent"))
		requireTable() // A whole log is read twice.
		out, notes := jlq(t, exitUsage, "cat", "-F", "csv", "--cursor-file", cursor, path)
		require.Empty(t, out)
		require.Contains(t, notes, "set TMPDIR")
	})
	requireTable("--cursor-file", cursor) // The failed run has not moved the cursor.
	requireTable("-o", "0:")
}

func TestTableOfUniqueKeysIsLimited(t *testing.T) {
	var data bytes.Buffer
	for record := range 3 {
		data.WriteString(`{"n":1`)
		for i := range 6000 {
			fmt.Fprintf(&data, `,"id%d-%d":1`, record, i)
		}
		data.WriteString("}\n")
	}
	path := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(path, data.Bytes(), 0o600))
	out, notes := jlq(t, exitInvalid, "cat", "-F", "csv", path)
	require.Equal(t, 3, strings.Count(out, "\n"))
	require.Contains(t, notes, `offset 2: the key "id2-0" has no column, because the table would have more than 16384`)
}
