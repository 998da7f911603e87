package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireCursorRefused checks that a release which keeps one place refuses a cursor of several unrelated logs.
// It must leave the cursor as it is, so that the job continues after another upgrade.
func requireCursorRefused(t *testing.T, old, current string) {
	files := jobFiles{t: t, dir: t.TempDir()}
	files.change("add", []string{"mail.log", "web.log"})
	first := run(t, current, files.dir, strings.Fields(cronJob+"*.log"))
	require.Zero(t, first.code, first.stderr)
	saved, err := os.ReadFile(filepath.Join(files.dir, "cursor"))
	require.NoError(t, err)

	files.change("add", []string{"mail.log", "web.log"})
	// The release refuses the first wildcard whatever the cursor, so only the others make it read the file.
	for _, logs := range []string{"*.log", "web*.log", "web.log"} {
		r := run(t, old, files.dir, strings.Fields(cronJob+logs))
		require.Equal(t, 2, r.code, "%s: %s", logs, r.stderr)
		require.Empty(t, r.stdout, logs)
		require.NotEmpty(t, r.stderr, logs)
		after, err := os.ReadFile(filepath.Join(files.dir, "cursor"))
		require.NoError(t, err)
		require.Equal(t, string(saved), string(after), logs)
	}
}
