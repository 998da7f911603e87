package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestViewOnATerminal(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	if _, err := exec.LookPath("vim"); err != nil {
		t.Skip("no vim")
	}
	dir := t.TempDir()
	r := newTerminal(t, dir)
	r.typed("seq 1000 1299 | jlq append --segment-records 100 log")
	r.ended(0, "")
	before, err := os.ReadDir(filepath.Join(dir, "log"))
	require.NoError(t, err)

	// vim is at the record, creates no swap file and refuses to save.
	r.typed("EDITOR='vim -N -u NONE -i NONE' jlq view log 142")
	r.await(`1142`)
	r.tmux("send-keys", ":echo 'at' getline('.') 'modeline' &modeline", "Enter")
	r.await(`at 1142 modeline 0`)
	during, err := os.ReadDir(filepath.Join(dir, "log"))
	require.NoError(t, err)
	require.Len(t, during, len(before))
	r.tmux("send-keys", ":wq", "Enter")
	r.await(`E45`)
	r.tmux("send-keys", ":q", "Enter")
	r.ended(0, "")

	// less finds a record by its byte position.
	r.typed("seq 1000000 1999999 >big; EDITOR=less jlq view big 765432")
	r.await(`\A1765432$`)
	r.press("q")
	r.ended(0, "")

	// Ctrl-C belongs to less, whether it is started directly or by a shell.
	for _, editor := range []string{"", "less -S"} {
		r.typed("EDITOR='" + editor + "' jlq view log 142")
		r.await(`\A1142$`)
		for key, shows := range map[string]string{"G": "1199", "g": "1100"} {
			r.press("C-c")
			require.Eventually(t, func() bool {
				r.press(key) // less discards keys until it has handled the signal
				return strings.Contains(r.tmux("capture-pane", "-p"), shows)
			}, hangTimeout, 50*time.Millisecond)
		}
		r.press("q")
		r.ended(0, "")
	}
}
