package doctest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

const editorPage = "docs/04-editor.md"

// These are the places of the guide's search, as FILE:LINE and the text at the cursor.
const (
	firstMatch  = "00000000000000001000.jsonl:268 version rolled out"
	secondMatch = "00000000000000001000.jsonl:966 version rolled bac"
)

// editorShell makes the guide's log, and returns a function that runs a Bash script beside it and returns its stdout.
// files holds the content of further files by name.
func editorShell(t *testing.T, files map[string]string) func(script string) string {
	testplan.NeedUnix(t, "the recipes run in a Unix shell")
	testplan.Program(t, "bash")
	sh := newShell(t, filepath.Dir(jlqtest.Binary(t))+":"+os.Getenv("PATH"), nil)
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(sh.dir, name), []byte(text), 0o600))
	}
	bash := func(script string) string {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // only a hang takes that long
		defer cancel()
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, "bash", "-e", "-c", script)
		// A pager that starts replaces the matches by this text.
		cmd.Env = append(sh.env, "HOME="+sh.dir, "SHELL=/bin/sh", "PAGER=echo paged")
		cmd.Dir, cmd.Stderr, cmd.WaitDelay = sh.dir, &stderr, time.Minute
		out, err := cmd.Output()
		require.NoError(t, err, "%s\n%s", script, &stderr)
		return string(out)
	}
	bash(parseSteps(recipe(t, editorPage, "jlq append --segment-records"))[0].command)
	bash(`echo '{"level":"info","msg":"slow start"}' | jlq append shop`) // a follower shows this record once it runs
	return bash
}

// appendSlow returns the guide's command that appends a record for a follower to show.
func appendSlow(t *testing.T) string {
	return parseSteps(recipe(t, editorPage, "disk is slow"))[0].command
}

func TestNeovimRecipes(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	testplan.Program(t, "nvim")
	const where = `call writefile([expand('%:t') . ':' . line('.') . ' ' . getline('.')[col('.')-1:][:17] . ' ' . &readonly], 'seen', 'a')` + "\n"
	const await = "while join(getline(1, '$'), '') !~ '%s'\nsleep 50m\nendwhile\n"
	fromShell := strings.TrimSpace(recipe(t, editorPage, "vim -R -q"))
	filter := regexp.MustCompile(`<\(jlq filter --vimgrep (.*)\)`).FindStringSubmatch(fromShell)[1]
	bash := editorShell(t, map[string]string{
		"search.vim": recipe(t, editorPage, ":set grepprg") + "wincmd p\n" + where + "cnext\n" + where,
		"filter.vim": `set grepprg=jlq\ filter\ --vimgrep grepformat=%f:%l:%c:%m` + "\ngrep " + filter + "\n",
		"list.vim":   "cc 2\n" + where,
		"slow.sh":    appendSlow(t),
		"follow.vim": recipe(t, editorPage, ":terminal") + fmt.Sprintf(await, "slow start") + "call system('sh slow.sh')\n" +
			fmt.Sprintf(await, "disk is slow") + "call writefile(getline(1, '$'), 'seen')\n",
	})
	nvim := func(command string) string {
		bash("exec " + command + " --headless -n -i NONE +qall!")
		return bash("cat seen; rm seen")
	}
	const fatal = `00000000000000001000.jsonl:516 {"ts":"2026-03-02T 1` + "\n"
	require.Equal(t, firstMatch+" 1\n"+secondMatch+" 1\n", nvim("nvim -R -S search.vim"))
	require.Equal(t, fatal, nvim("n"+fromShell+" -S list.vim"))
	require.Equal(t, fatal, nvim("nvim -R -S filter.vim -S list.vim"))
	require.Contains(t, nvim("nvim -S follow.vim"), "disk is slow")
}

// emacsScript types the keys of the guide. Its arguments are those for searching, jumping, following and stopping, and
// the command that appends a record.
const emacsScript = `
;; In batch mode, Emacs gives the terminal of a command no size, and jlq would not consider a pager.
(add-hook 'compilation-start-hook (lambda (process) (set-process-window-size process 10 80)))
(defun press (keys &optional text)
  (execute-kbd-macro (vconcat (kbd keys) (and text (string-prefix-p "M-x" keys) "\r") text (and text "\r"))))
(defun await (buffer regexp)
  (with-current-buffer buffer
    (while (not (string-match-p regexp (buffer-string)))
      (accept-process-output nil 0.05))))
(defun search-for (keys text)
  (press keys text)
  (await "*grep*" "^Grep \\(finished\\|exited\\)"))
(defun jump ()
  (press %[3]q)
  (with-current-buffer (window-buffer)
    (princ (format "%%s:%%d %%s %%s\n" (buffer-name) (line-number-at-pos) (buffer-substring (point) (+ (point) 18)) buffer-read-only))))
(search-for %[1]q %[2]q)
(jump)
(jump)

(switch-to-buffer "*grep*")
(search-for %[1]q "error shop")
(princ (format "%%d matches\n" (with-current-buffer "*grep*" (how-many "^shop/" (point-min) (point-max)))))

(switch-to-buffer "*grep*")
(press %[4]q %[5]q)
(await "*Async Shell Command*" "slow start")
(call-process-shell-command %[7]q)
(await "*Async Shell Command*" "disk is slow")
(switch-to-buffer "*Async Shell Command*")
(press %[6]q)
(while (get-buffer-process "*Async Shell Command*")
  (accept-process-output nil 0.05))
`

// TestEmacsRecipes has the level full because Emacs is slow to install.
func TestEmacsRecipes(t *testing.T) {
	testplan.From(t, testplan.Full)
	t.Parallel()
	testplan.Program(t, "emacs")
	_, table, _ := strings.Cut(read(t, editorPage), "| Task | Keys |")
	var args []any
	for _, span := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(table, 6) {
		args = append(args, span[1])
	}
	bash := editorShell(t, map[string]string{
		"init.el": recipe(t, editorPage, "grep-command"),
		"keys.el": fmt.Sprintf(emacsScript, append(args, appendSlow(t))...),
	})
	matches := strings.TrimSpace(bash("jlq grep -c error shop"))
	require.Equal(t, firstMatch+" t\n"+secondMatch+" t\n"+matches+" matches\n", bash("exec emacs -Q --batch -l init.el -l keys.el"))
}

// TestVSCodeTask runs the task's command, and applies its pattern as VS Code would.
func TestVSCodeTask(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	var file struct {
		Tasks []struct {
			Command        string
			ProblemMatcher struct {
				Pattern struct {
					Regexp             string
					File, Line, Column int
				}
			}
		}
	}
	require.NoError(t, json.Unmarshal([]byte(recipe(t, editorPage, "problemMatcher")), &file))
	command, pattern := file.Tasks[0].Command, file.Tasks[0].ProblemMatcher.Pattern
	out := editorShell(t, nil)(strings.Replace(command, "${input:search}", "'version rolled' shop", 1))
	var places []string
	for _, m := range regexp.MustCompile("(?m)"+pattern.Regexp).FindAllStringSubmatch(out, -1) {
		places = append(places, m[pattern.File]+" "+m[pattern.Line]+" "+m[pattern.Column])
	}
	require.Equal(t, []string{"shop/00000000000000001000.jsonl 268 77", "shop/00000000000000001000.jsonl 966 77"}, places)
}
