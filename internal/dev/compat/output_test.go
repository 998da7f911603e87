package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// result is the outcome of one command.
type result struct {
	stdout, stderr string
	code           int
}

func run(t *testing.T, binary, dir string, args []string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := jlqCommand(ctx, binary, dir, args)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || !exit.Exited() {
		require.NoError(t, err, "%s\n%s", cmd, &stderr)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func jlqCommand(ctx context.Context, binary, dir string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	cmd.Env = append(cmd.Env, "GOGC=off") // the logs are tiny, and collecting takes a fifth of each of thousands of runs
	return cmd
}

// compareOutput runs on each fixture the commands that choose returns for it. The old binary
// on a log of its own gives the expected result. The current binary must give that result
// on a log that the old one wrote and, with ownLogs, on a log that it wrote itself.
func compareOutput(t *testing.T, old, current string, choose func(*testing.T) []string, ownLogs bool) (found []difference, neverSucceeded []string) {
	var mu sync.Mutex
	succeeded := map[string]bool{}
	t.Run("output", func(t *testing.T) {
		for _, f := range fixtures {
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				reference := f.create(t, old)
				dirs := map[string]string{"old": f.create(t, old)}
				if ownLogs && len(f.setup) > 0 { // without setup, neither binary wrote the log
					dirs["new"] = f.create(t, current)
				}
				for _, command := range choose(t) {
					args := strings.Fields(strings.TrimPrefix(command, prose))
					want := run(t, old, reference, args)
					for age, dir := range dirs {
						detail := differs(command, want, run(t, current, dir, args))
						mu.Lock()
						succeeded[command] = succeeded[command] || want.code == 0
						if detail != "" {
							found = append(found, difference{fmt.Sprintf("%s %s: %s", age, f.name, strings.Join(args, " ")), detail})
						}
						mu.Unlock()
					}
				}
			})
		}
	})
	for command, ok := range succeeded {
		if !ok {
			neverSucceeded = append(neverSucceeded, command)
		}
	}
	slices.SortFunc(found, func(a, b difference) int { return strings.Compare(a.name, b.name) })
	return found, neverSucceeded
}

// differs describes how got is incompatible with want, or returns "".
func differs(command string, want, got result) string {
	switch {
	case got.code != want.code:
		return fmt.Sprintf("exit code %d, was %d; stderr: %.300s", got.code, want.code, got.stderr)
	case got.stdout == want.stdout, strings.HasPrefix(command, prose):
		return ""
	case strings.Contains(command, " --json"):
		was, err1 := decodeAll(want.stdout)
		is, err2 := decodeAll(got.stdout)
		if err := errors.Join(err1, err2); err != nil {
			return "invalid JSON: " + err.Error()
		}
		return strings.Join(jsonChanges("", was, is), "\n")
	}
	was, is := strings.SplitAfter(want.stdout, "\n"), strings.SplitAfter(got.stdout, "\n")
	i := 0
	for was[i] == is[i] { // only the last element lacks a newline, so neither runs out
		i++
	}
	return fmt.Sprintf("line %d is %.200q, was %.200q", i+1, is[i], was[i])
}

func decodeAll(text string) (values []any, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	for {
		var v any
		if err := d.Decode(&v); err == io.EOF {
			return values, nil
		} else if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
}

// jsonChanges lists what was removed or changed. Added keys are compatible.
func jsonChanges(path string, was, is any) (changes []string) {
	changed := []string{fmt.Sprintf("%s is %.200s, was %.200s", path, fmt.Sprint(is), fmt.Sprint(was))}
	if fmt.Sprintf("%T", was) != fmt.Sprintf("%T", is) {
		return changed
	}
	switch was := was.(type) {
	case map[string]any:
		for key, value := range was {
			if now, ok := is.(map[string]any)[key]; ok {
				changes = append(changes, jsonChanges(path+"."+key, value, now)...)
			} else {
				changes = append(changes, path+"."+key+" was removed")
			}
		}
	case []any:
		is := is.([]any)
		if len(is) != len(was) {
			return changed
		}
		for i := range was {
			changes = append(changes, jsonChanges(fmt.Sprintf("%s[%d]", path, i), was[i], is[i])...)
		}
	default:
		random := strings.HasSuffix(path, "id") && logID.MatchString(fmt.Sprint(was)) && logID.MatchString(fmt.Sprint(is))
		if was != is && !random && !volatile.MatchString(path) {
			return changed
		}
	}
	return changes
}

func TestWhatCountsAsADifference(t *testing.T) {
	for _, c := range []struct {
		command, was, is string
		compatible       bool
	}{
		{"cat", "a\n", "a\n", true},
		{"cat", "a\n", "a", false},
		{"cat", "", "a\n", false},
		{"cat", `{"a":1}`, `{"a":1,"b":2}`, false},
		{prose + "stat", "a", "b", true},
		{"stat --json", `{"a":[{"b":1}]}`, `{"c":2,"a":[{"b":1,"d":3}]}`, true},
		{"stat --json", `{"a":null}`, `{}`, false},
		{"stat --json", `{"a":1}`, `{"a":"1"}`, false},
		{"stat --json", `{"a":9007199254740993}`, `{"a":9007199254740992}`, false},
		{"stat --json", `{}`, `{} {}`, false},
		{"stat --json", `{}`, `{} x`, false},
		{"stat --json", `{"last_append":"a"}`, `{"last_append":"b"}`, true},
		{"stat --json", `{"last_append":"a"}`, `{"last_append":1}`, false},
		{"stat --json", `{"id":"480fdce162759e83"}`, `{"id":"c2cf4b0b0361a976"}`, true},
		{"stat --json", `{"id":"log-0@5"}`, `{"id":"log-0@6"}`, false},
	} {
		require.Equal(t, c.compatible, differs(c.command, result{stdout: c.was}, result{stdout: c.is}) == "", "%+v", c)
	}
	require.NotEmpty(t, differs(prose+"stat", result{}, result{code: 4}))
}
