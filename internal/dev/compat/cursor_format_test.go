package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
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

// requireCursorContinued checks that a release with a place in each file continues a cursor of the working tree,
// and that the working tree then continues it again. The first run skips an archive, and each later one follows a rotation.
func requireCursorContinued(t *testing.T, old, current string) {
	files := jobFiles{t: t, dir: t.TempDir()}
	files.change("add", []string{"mail.log", "web.log.1.gz", "web.log"})
	args := strings.Fields(cronJob + "-o end *.log*")
	require.Equal(t, result{}, run(t, current, files.dir, args))

	for turn, binary := range []string{old, current, old, current} {
		first := files.records + 1
		files.change("add", []string{"mail.log", "web.log"})
		for age := turn + 1; age > 0; age-- {
			files.change("mv", []string{fmt.Sprintf("web.log.%d.gz", age), fmt.Sprintf("web.log.%d.gz", age+1)})
		}
		files.change("mv", []string{"web.log", "web.log.1.gz"})
		files.change("add", []string{"web.log"})
		var want []string
		for n := first; n <= files.records; n++ {
			want = append(want, strconv.Itoa(n))
		}
		r := run(t, binary, files.dir, append(args, "--jq", ".n"))
		require.Zero(t, r.code, "turn %d: %s", turn, r.stderr)
		require.Empty(t, r.stderr, "turn %d", turn)
		require.ElementsMatch(t, want, strings.Fields(r.stdout), "turn %d", turn)
	}
}
