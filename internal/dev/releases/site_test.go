package releases

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// site is a temporary directory in which one binary runs. Its methods take paths within that directory,
// and fail the test on an error.
type site struct {
	t       *testing.T
	binary  string
	version string // the release that writes the data, or that wrote it
	dir     string
	env     []string
}

func newSite(t *testing.T, binary, version string) *site {
	// jlq stores paths without symbolic links, and the temporary directory of macOS has one.
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	return &site{t: t, binary: binary, version: version, dir: dir, env: os.Environ()}
}

// since reports whether the data is that of the given release or a later one.
func (s *site) since(version string) bool { return atLeast(s.version, version) }

// result is the outcome of one command.
type result struct {
	stdout, stderr string
	code           int // -1 after a signal
}

// try runs jlq with input on stdin. Its arguments are the words of command, and then each of more.
func (s *site) try(input, command string, more ...string) result {
	s.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), s.binary, append(strings.Fields(command), more...)...)
	cmd.Dir = s.dir
	cmd.Env = slices.DeleteFunc(slices.Clone(s.env), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	err := cmd.Run()
	if _, ran := errors.AsType[*exec.ExitError](err); !ran {
		require.NoError(s.t, err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// exits runs a command that must end with the given exit code.
func (s *site) exits(code int, input, command string, more ...string) result {
	s.t.Helper()
	r := s.try(input, command, more...)
	require.Equal(s.t, code, r.code, "the exit code of jlq %s %s\n%s%s", command, strings.Join(more, " "), r.stdout, r.stderr)
	return r
}

// feed runs a command that must succeed with input on stdin, and returns its stdout.
func (s *site) feed(input, command string) string {
	s.t.Helper()
	return s.exits(0, input, command).stdout
}

// jlq runs a command that must succeed, and returns its stdout.
func (s *site) jlq(command string, more ...string) string {
	s.t.Helper()
	return s.exits(0, "", command, more...).stdout
}

// prints runs a command that must succeed with the given stdout.
func (s *site) prints(want, command string) {
	s.t.Helper()
	require.Equal(s.t, want, s.jlq(command), "the output of jlq %s", command)
}

// printsUnordered is like prints for a command whose lines come from several partitions or files.
func (s *site) printsUnordered(want, command string) {
	s.t.Helper()
	require.Equal(s.t, slices.Sorted(strings.Lines(want)), slices.Sorted(strings.Lines(s.jlq(command))), "the output of jlq %s", command)
}

func (s *site) path(name string) string { return filepath.Join(s.dir, filepath.FromSlash(name)) }

func (s *site) read(name string) string {
	s.t.Helper()
	data, err := os.ReadFile(s.path(name))
	require.NoError(s.t, err)
	return string(data)
}

func (s *site) write(name, text string) {
	s.t.Helper()
	require.NoError(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	require.NoError(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

// logTo appends the records in [from, to) to a file, as a logger does. The file gets the time of the last one,
// so that the order of the files does not depend on the resolution of the clock.
func (s *site) logTo(name string, from, to int) {
	s.t.Helper()
	require.NoError(s.t, os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	f, err := os.OpenFile(s.path(name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(s.t, err)
	_, err = f.WriteString(records(from, to))
	require.NoError(s.t, errors.Join(err, f.Close()))
	require.NoError(s.t, os.Chtimes(s.path(name), time.Time{}, timeOf(to-1)))
}

func (s *site) rename(from, to string) {
	s.t.Helper()
	require.NoError(s.t, os.Rename(s.path(from), s.path(to)))
}

// users are the keys of the records, in turn.
var users = []string{"ann", "bob", "eve", "joe"}

func timeOf(n int) time.Time { return time.Date(2026, 3, 2, 8, 0, n, 0, time.UTC) }

// pick returns the lines of the records with the given numbers.
func pick(numbers ...int) string {
	var text strings.Builder
	for _, n := range numbers {
		fmt.Fprintf(&text, `{"ts":%q,"n":%d,"user":%q}`+"\n", timeOf(n).Format(time.RFC3339), n, users[n%len(users)])
	}
	return text.String()
}

// records returns the lines of the records in [from, to).
func records(from, to int) string {
	var text strings.Builder
	for n := from; n < to; n++ {
		text.WriteString(pick(n))
	}
	return text.String()
}

// decode returns the JSON values in text.
func decode[T any](t *testing.T, text string) (values []T) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	for {
		var value T
		err := decoder.Decode(&value)
		if err == io.EOF {
			return values
		}
		require.NoError(t, err, text)
		values = append(values, value)
	}
}
