//go:build unix

package screen

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPbcopy(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for name, value := range map[string]string{"PATH": dir, "LC_ALL": "C", "SSH_CONNECTION": "", "SSH_CLIENT": "", "SSH_TTY": ""} {
		t.Setenv(name, value)
	}
	require.NoError(t, pbcopy([]byte("no such program")))

	const standIn = "#!/bin/sh\nread -r text && echo \"$LC_ALL $text\" >clipboard\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "pbcopy"), []byte(standIn), 0o700))
	require.NoError(t, pbcopy([]byte("京都\n")))
	require.EqualError(t, pbcopy(nil), "pbcopy: exit status 1")

	t.Setenv("SSH_CONNECTION", "set")
	require.NoError(t, pbcopy([]byte("remote\n")))
	clipboard, err := os.ReadFile("clipboard")
	require.NoError(t, err)
	require.Equal(t, "en_US.UTF-8 京都\n", string(clipboard))
}
