package macshell

import (
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestPath(t *testing.T) {
	testplan.From(t, testplan.CI)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a stand-in")
	}
	env := []string{"PATH=" + Path(t, "id", "sed", "not-installed")}
	for script, want := range map[string]string{
		`seq 3 | sed -n 2p | tr 2 -`:   `^-\n$`,
		`seq 3 | head -1 | grep -- -c`: `^$`,
		`seq 3 | wc -l`:                `^       3\n$`,
		`id -u`:                        `^\d+\n$`,
		`timeout 1 true`:               `not found`,
		`od --endian=big`:              `on macOS`,
		`od -w8`:                       `on macOS`,
		`sed -i 1d f`:                  `on macOS`,
		`sed '1s/\xef//'`:              `on macOS`,
		`sed -e '30i\ '`:               `on macOS`,
		`head -n -1`:                   `on macOS`,
		`ls . -l`:                      `on macOS`,
		`find . -printf x`:             `on macOS`,
	} {
		cmd := exec.Command("sh", "-c", script+"; true")
		cmd.Dir, cmd.Env = t.TempDir(), env
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, script)
		require.Regexp(t, want, string(out), script)
	}
}

// TestCheckAgreesWithZsh requires that Check refuses exactly the commands that give another
// result in zsh than in bash.
func TestCheckAgreesWithZsh(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.Program(t, "zsh")
	for command, same := range map[string]bool{
		`echo a # text`:                          false,
		`echo =ls`:                               false,
		`echo http://host/?a=1`:                  false,
		`echo .items[].name`:                     false,
		`echo --include=*.go`:                    false,
		`echo "a!b"`:                             false,
		`a=x/y; echo "$a:h"`:                     false,
		`echo '# =ls ? a[] a!b' "# =ls ? a[]"`:   true,
		`cat; [ $? = 0 ] && echo a#b "it's" a=b`: true,
		`false | true`:                           true,
		"cat <<E\na\nE":                          true,
	} {
		result := func(cmd *exec.Cmd) (string, bool) {
			cmd.Dir = t.TempDir()
			out, err := cmd.CombinedOutput()
			return string(out), err == nil
		}
		want, wantOK := result(Bash(t.Context(), command))
		got, gotOK := result(Paste(t.Context(), command))
		require.Equal(t, same, got == want && gotOK == wantOK, "%s: %s", command, got)
		require.Equal(t, same, Check(command) == nil, "%s: %v", command, Check(command))
	}
	require.Error(t, Paste(t.Context(), `echo "a!b"`).Run())
	require.Error(t, Check("timeout 10 jlq tail -f log"))
	require.NoError(t, Check("jlq tail -f --idle-timeout 10 log"))
}
