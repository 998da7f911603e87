package doctest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/compat"
	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

// TestPreviousRelease runs the console and go blocks of the previous release's pages with the working tree.
// It compares only what a program depends on, and so ignores messages and reports.
func TestPreviousRelease(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.NeedUnix(t, "the examples run in a Unix shell")
	testplan.Program(t, "bash")
	manual := compat.Manual(t)
	path := filepath.Dir(jlqtest.Binary(t)) + ":" + macshell.Path(t, optionalTools...)
	for _, name := range compat.Pages(t, manual) {
		if slices.Contains(generated, name) {
			continue // The test of the same name in cmd/jlq runs the examples of the help.
		}
		t.Run(filepath.Base(name), func(t *testing.T) {
			t.Parallel()
			page, err := fs.ReadFile(manual, name)
			require.NoError(t, err)
			newDir := func(t *testing.T) compat.Dir {
				sh := newShellWith(t, manual, path, macshell.Bash)
				sh.env = append(sh.env, "TZ=UTC") // The manual of 0.11.0 shows the results for UTC.
				if bytes.Contains(page, []byte(`"$URL/`)) {
					sh.serve(t)
				}
				return compat.Dir{Path: sh.dir, Env: sh.env}
			}
			compat.Check(t, name, compat.Sequence{Examples: pageExamples(string(page)), NewDir: newDir})
		})
	}
}

func pageExamples(page string) (examples []compat.Example) {
	for _, b := range blocks(page) {
		line := 1 + strings.Count(page[:b.start], "\n")
		switch b.language {
		case "go":
			examples = append(examples, compat.Example{Line: line, Text: b.text, Run: func(t *testing.T, source string, dir compat.Dir) error {
				_, err := tryProgram(t, source, dir.Path)
				return err
			}})
		case "console":
			for _, s := range parseSteps(b.text) {
				examples = append(examples, compat.Example{Line: line, Text: s.command, Run: func(t *testing.T, command string, dir compat.Dir) error {
					return shell{dir.Path, dir.Env, macshell.Bash}.tryCommand(t, command, s.want)
				}})
				line += strings.Count(s.command+"\n", "\n")
				if s.want != "" {
					line += strings.Count(s.want+"\n", "\n")
				}
			}
		}
	}
	return examples
}

// tryCommand runs a command, and returns an error unless a program could take its result for the output want.
func (sh shell) tryCommand(t *testing.T, command, want string) error {
	if tool := missingTool(command); tool != "" {
		t.Logf("skipped because %s is not installed: %s", tool, command)
		return nil
	}
	var stdout, stderr strings.Builder
	cmd := sh.command(command)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if strings.Contains(command, " --exec ") {
		cmd.Stderr = &stdout // The page shows the stderr of the handler too, and nothing marks those lines.
	}
	status := exitLine(cmd, cmd.Run())
	if sameData(command, want, stdout.String()+status) {
		return nil
	}
	return fmt.Errorf("$ %s\n%s%s%sThe page shows:\n%s", command, &stdout, &stderr, status, want)
}

var (
	// message matches a message of jlq, with the indented lines that quote its input.
	message = regexp.MustCompile(`(?m)^jlq: .*\n(?:    .*\n)*`)
	// forPeople matches the commands whose stdout may change without --json: reports, summaries, and lists of a log's files.
	forPeople = regexp.MustCompile(`jlq (audit check|bench|erase|group reset|repair|stat|trim|verify) |(-F|--format) brief|^find `)
	// mayGainKeys matches the commands that print JSON of jlq's own, as opposed to records.
	mayGainKeys = regexp.MustCompile(`--json |curl |\.json\b`)
	exitStatus  = regexp.MustCompile(`\[exit -?\d+\]\n$`)
)

// sameData reports whether two outputs of a command have the same exit code and data.
func sameData(command, want, got string) bool {
	want = message.ReplaceAllString(strings.TrimRight(want, "\n")+"\n", "")
	got = message.ReplaceAllString(got, "")
	if exitStatus.FindString(want) != exitStatus.FindString(got) {
		return false
	}
	if forPeople.MatchString(command) && !strings.Contains(command, "--json") {
		return true
	}
	if mayGainKeys.MatchString(command) {
		got = withoutNewKeys(want, got)
	}
	return matches(want, got)
}

// withoutNewKeys replaces each JSON line of got that only adds keys to a line of want with that line.
func withoutNewKeys(want, got string) string {
	decode := func(line string) (value any, ok bool) {
		d := json.NewDecoder(strings.NewReader(line))
		d.UseNumber()
		ok = json.Valid([]byte(line)) && d.Decode(&value) == nil
		return value, ok
	}
	wanted, lines := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i, line := range lines {
		is, ok := decode(line)
		if !ok || slices.Contains(wanted, line) {
			continue
		}
		for _, documented := range wanted {
			if was, ok := decode(documented); ok && extends(is, was) {
				lines[i] = documented
			}
		}
	}
	return strings.Join(lines, "\n")
}

// extends reports whether two JSON values are equal, apart from keys that only the first has.
func extends(is, was any) bool {
	if reflect.TypeOf(is) != reflect.TypeOf(was) {
		return false
	}
	switch was := was.(type) {
	case map[string]any:
		for key, value := range was {
			if now, ok := is.(map[string]any)[key]; !ok || !extends(now, value) {
				return false
			}
		}
		return true
	case []any:
		return slices.EqualFunc(is.([]any), was, extends)
	}
	return is == was
}

func TestWhatCountsAsADifference(t *testing.T) {
	for _, c := range []struct {
		command, want, got string
		same               bool
	}{
		{"jlq cat log", "a\nb", "a\nb\n", true},
		{"jlq cat log", "a\nb", "a\n", false},
		{"jlq cat log", "", "a\n", false},
		{"jlq cat log", `{"a":1}`, `{"a":1,"b":2}` + "\n", false},
		{"jlq append log", "0\njlq: stored", "0\n", true},
		{"jlq append log 2>&1", "jlq: bad\n    {\n    ^\n[exit 4]", "jlq: invalid\n[exit 4]\n", true},
		{"jlq append log", "…", "[exit 2]\n", false},
		{"jlq verify log", "damaged\n[exit 4]", "broken\n[exit 4]\n", true},
		{"jlq verify log", "damaged\n[exit 4]", "damaged\n[exit 2]\n", false},
		{"jlq stat --json log", `{"a":[{"b":1}]}`, `{"c":2,"a":[{"b":1,"d":3}]}` + "\n", true},
		{"jlq stat --json log", `{"a":null}`, "{}\n", false},
		{"jlq stat --json log", `{"a":1}`, `{"a":"1"}` + "\n", false},
		{"jlq stat --json log", `{"a":9007199254740993}`, `{"a":9007199254740992}` + "\n", false},
		{"jlq stat --json log", `{}`, "{}\n{}\n", false},
	} {
		require.Equal(t, c.same, sameData(c.command, c.want, c.got), "%+v", c)
	}
}

func TestExamplesKnowTheirLines(t *testing.T) {
	var lines []int
	for _, x := range pageExamples("# A page\n```console\n$ a\n$ b <<E\n> E\n1\n\n2\n$ c\n```\n```go\npackage main\n```\n") {
		lines = append(lines, x.Line)
	}
	require.Equal(t, []int{3, 4, 9, 12}, lines)
}
