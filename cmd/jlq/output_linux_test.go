package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestJSONOnTerminal checks that a terminal gets the same JSON values as a pipe,
// with control and bidirectional characters escaped.
func TestJSONOnTerminal(t *testing.T) {
	const controls = "\u009b\u202e\u2066\x7f"
	path := filepath.Join(t.TempDir(), controls+".jsonl")
	require.NoError(t, os.WriteFile(path, []byte(`{"k`+controls+`":"é\\`+controls+`"}`+"\n"), 0o600))
	jlq(t, exitInvalid, "consume", "-g", "g", "--jq", "error", path)
	for _, args := range [][]string{{"stat", "--fields"}, {"stat"}, {"dead", "list"}} {
		args = append(args, "--json", path)
		piped, _ := jlq(t, 0, args...)
		require.Contains(t, piped, controls)
		shown := onTerminal(t, nil, args...)
		require.NotRegexp(t, "["+controls+"]", shown)
		require.JSONEq(t, piped, shown)
	}
}
