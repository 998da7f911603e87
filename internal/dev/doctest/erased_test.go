package doctest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

// recipe returns the first code block of a page that contains text.
func recipe(t *testing.T, page, text string) string {
	for _, b := range blocks(read(t, page)) {
		if strings.Contains(b.text, text) {
			return b.text
		}
	}
	t.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// recipeShell returns a new directory, and a function that runs a Bash script there. The script must succeed. The
// function returns the words of its stdout.
func recipeShell(t *testing.T) (dir string, bash func(script string) string) {
	testplan.NeedUnix(t, "the recipes run in a Unix shell")
	testplan.Program(t, "bash")
	sh := newShell(t, filepath.Dir(jlqtest.Binary(t))+":"+macshell.Path(t, optionalTools...), nil)
	return sh.dir, func(script string) string {
		var stderr strings.Builder
		cmd := exec.Command("bash", "-e", "-c", script)
		cmd.Dir, cmd.Env, cmd.Stderr = sh.dir, sh.env, &stderr
		out, err := cmd.Output()
		require.NoError(t, err, "%s\n%s", script, &stderr)
		return strings.Join(strings.Fields(string(out)), " ")
	}
}

// These stand for the other side of each recipe. Each lets the recipe end when it has copied everything.
const (
	kafkaSink = `BROKER=none
kcat() { cat "${!#}" >>sent; sed 's/.*/Message delivered/' "${!#}"; }
sleep() { exit 0; }
`
	// The message N has the Kafka offset 100+N.
	kafkaSource = `BROKER=none
kcat() { for ((i = ${9/beginning/100}; i <= 100 + LAST; i++)); do echo "{\"offset\":$i,\"value\":$((i - 100))}"; done; }
`
	remoteTail = `ssh() { jlq cat -o "$6" shop; }
`
)

// TestRecipesWithErasedRecords stores the numbers 0 to 5, erases some, and adds 6. A recipe must copy each remaining
// number once, however often it is restarted.
func TestRecipesWithErasedRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	toKafka := kafkaSink + strings.Replace(recipe(t, "docs/16-integrations.md", "kcat -P"), "10000", "2", 1)
	fromKafka := kafkaSource + recipe(t, "docs/16-integrations.md", "kcat -C")
	createTopic, merge, _ := strings.Cut(recipe(t, "docs/16-integrations.md", "ssh alpha"), "\n")
	for _, tt := range []struct{ name, erased, want string }{
		{"first, middle and last", "0 2 5", "1 3 4 6"},
		{"whole batches", "1:5", "0 5 6"},
		{"all", "0:6", "6"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, bash := recipeShell(t)
			bash("seq 0 5 | jlq append shop; jlq group reset --create shop kafka start; jlq erase --execute shop " + tt.erased)
			bash(createTopic)
			for _, change := range []string{"", "echo 6 | jlq append shop", ""} {
				bash(change)
				bash(toKafka)
				bash(remoteTail + merge)
			}
			require.Equal(t, tt.want, bash("cat sent"))
			require.Equal(t, tt.want, bash("jlq grep -v -F '{}' live/0"))

			bash("LAST=5\n" + fromKafka)
			bash("jlq erase --execute orders " + tt.erased)
			if tt.name == "all" {
				require.Contains(t, bash(fmt.Sprintf("! (LAST=6\n%s) 2>&1", fromKafka)), "no record has a Kafka offset")
				bash(`echo '{"offset":105}' | jlq append orders`)
			}
			bash("LAST=6\n" + fromKafka)
			require.Equal(t, tt.want, bash("jlq cat --jq '.value // empty' orders"))
		})
	}
}

func TestProgramsWithErasedRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	dir, bash := recipeShell(t)
	bash("for log in orders bank; do seq 3 | jlq append $log; jlq erase --execute $log 0:3; done")
	runProgram(t, strings.Replace(recipe(t, "docs/05-library.md", "type Order"), "Output: 0", "Output: 3", 1), dir)
	runProgram(t, recipe(t, "docs/07-exactly-once.md", "type Bank"), dir)
}
