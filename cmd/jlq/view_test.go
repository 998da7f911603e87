package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

func TestViewOfURL(t *testing.T) {
	testplan.Concurrent(t)
	testplan.NeedUnix(t, "the editor is cat")
	url := natstest.Start(t, 1).Address() + "/orders"
	t.Chdir(t.TempDir())
	t.Setenv("VISUAL", "cat")
	var lines []string
	for n := range 2500 {
		lines = append(lines, fmt.Sprintln(n))
	}
	require.NoError(t, os.WriteFile("in", []byte(strings.Join(lines, "")), 0o600))
	stdoutOf(t, "append "+url+" in")
	for command, want := range map[string]struct{ stdout, stderr string }{
		"view %s 5":              {strings.Join(lines[:1006], ""), "go to line 6,"},
		"view %s 1200":           {strings.Join(lines[200:2201], ""), "go to line 1001,"},
		"view %s":                {strings.Join(lines[1499:], ""), "go to line 1001,"},
		"view --print %s 5":      {url + ":6\n", "has no local files"},
		"grep --vimgrep 1200 %s": {url + ":1201:1:1200\n", "has no local files"},
	} {
		var stdout, stderr bytes.Buffer
		require.Zero(t, run(strings.Fields(fmt.Sprintf(command, url)), strings.NewReader(""), &stdout, &stderr), "%s: %s", command, &stderr)
		require.Equal(t, want.stdout, stdout.String(), command)
		require.Contains(t, stderr.String(), want.stderr, command)
	}
}
