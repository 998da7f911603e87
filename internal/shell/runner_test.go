//go:build unix

package shell

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRunner(t *testing.T) {
	var out, errs bytes.Buffer
	run := func(text string) error {
		out.Reset()
		errs.Reset()
		return (&Runner{Command: text, Stdout: &out, Stderr: &errs}).Run([]byte("in\n"), "JLQ_X=7")
	}
	require.NoError(t, run(`cat; echo $JLQ_X`))
	require.Equal(t, "in\n7\n", out.String())

	require.NoError(t, run(`exit 0`), "nobody has to read the record")
	require.NoError(t, run(`sleep 5 & exit 0`), "what is left in the background is not waited for")

	err := run(`echo one >&2; echo two >&2; exit 3`)
	require.EqualError(t, err, "exit status 3: two")
	require.Equal(t, "one\ntwo\n", errs.String())
	require.EqualError(t, run(`kill -TERM $$`), "signal: terminated")

	require.EqualError(t, run(`printf %01000d 0 >&2; exit 1`), "exit status 1: "+strings.Repeat("0", maxStderrTail))
	require.Equal(t, 1000, errs.Len())
	require.EqualError(t, run(`printf 'x\nlast \377\r\n\n' >&2; exit 1`), "exit status 1: last �")

	require.NotErrorIs(t, err, ErrCannotRun)
	for _, text := range []string{"no-such-command-here", "/", "exit 127"} {
		err := run(text)
		require.ErrorIs(t, err, ErrCannotRun, text)
		require.ErrorContains(t, err, text+": exit status 12")
	}
}
