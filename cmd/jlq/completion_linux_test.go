package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/ui"
)

// TestCompletionRunsNothing presses Tab in real shells. The keys of the record
// and the names of the files create the file M if a shell evaluates them.
func TestCompletionRunsNothing(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	testplan.SkipRace(t)
	const bashPackage = "/usr/share/bash-completion/bash_completion"
	for name, shell := range map[string]struct{ program, flags, setup string }{
		"bash":            {"bash", "--norc", `eval "$(jlq completion bash)"`},
		"bash-completion": {"bash", "--norc", "source " + bashPackage + `; eval "$(jlq completion bash)"`},
		"zsh":             {"zsh", "-f", `autoload -U compinit && compinit -uD && eval "$(jlq completion zsh)"`},
		"fish":            {"fish", "--no-config", "jlq completion fish | source"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(shell.program); err != nil {
				t.Skip(err)
			}
			if _, err := os.Stat(bashPackage); err != nil && name == "bash-completion" {
				t.Skip(err)
			}
			dir := t.TempDir()
			for file, record := range map[string]string{
				"k.jsonl":              `{"a$(touch M)":{"x":1,"y":2}}`,
				"q.jsonl":              "{\"a`touch M`\":{\"x\":1,\"y\":2}}",
				"f-$(pwd>M)=.jsonl":    `{"level":1}`,
				"d$(touch M)/a1.jsonl": `{}`,
				"d$(touch M)/a2.jsonl": `{}`,
				"u.jsonl":              `{"user":{"id":1},"level":1}`,
			} {
				path := filepath.Join(dir, file)
				require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
				require.NoError(t, os.WriteFile(path, []byte(record+"\n"), 0o600))
			}
			r := newTerminal(t, dir, "HISTFILE=") // saving history would race with the cleanup
			r.tmux("send-keys", "exec "+shell.program+" "+shell.flags, "Enter")
			r.tmux("send-keys", shell.setup+"; printf 'set%s\\n' up", "Enter")
			r.await("setup")
			for i, c := range []struct{ keys, want string }{
				{"filter k.jsonl .\t\t\t", ""},
				{"filter q.jsonl .\t\t\t", ""},
				{"cat k.jsonl --where .\t\t \t", ""},
				{"cat k.jsonl --fields \t\t\t", ""},
				{"cat d\t\t\t", ""},
				{"cat 'd\t\t\t", ""},
				{"cat \"d\t\t\t", ""},
				{"cat 'f-$(pwd>M)=.j'\t\t", ""},
				{"filter u.jsonl '\"$(touch M)\"==.u'\t\t\t", ""},
				{`filter u.jsonl \"\$\(touch\ M\)\"\<.u` + "\t\t\t", ""},
				{"filter f\t .l\t", ".level"},
				{"filter ~/u.jsonl .l\t", ".level"},
				{"filter $HOME/u.jsonl .l\t", ".level"},
				{"cat u.jsonl --fields=user,l\t", "level"},
			} {
				// The shell echoes the marker after it has handled every Tab.
				marker := "end" + ui.Int(i)
				r.tmux("send-keys", "-l", "jlq "+c.keys+" "+marker)
				screen := r.await(marker)
				require.NoFileExists(t, filepath.Join(dir, "M"), "%q\n%s", c.keys, screen)
				require.Regexp(t, regexp.QuoteMeta(c.want)+".*"+marker, r.tmux("capture-pane", "-p", "-J"))
				r.press("C-u")
			}
		})
	}
}
