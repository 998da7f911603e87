package query

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/rotation"
)

// wildcard selects the files that match it.
type wildcard string

func (w wildcard) List(func(string) bool) (logs []rotation.Entry, missing, err error) {
	paths, err := filepath.Glob(string(w))
	for _, path := range paths {
		logs = append(logs, rotation.Entry{Path: path})
	}
	return logs, nil, err
}

func (wildcard) Exclusion() func(string) bool { return nil }

func (wildcard) Joined(string, *Source) {}

// A rotation truncates a file while a follower reads it, and the file grows again before the next listing has found the
// copy. The follower must continue in the copy where it stopped, and not at the new size of the file.
func TestFollowerKeepsPlaceInTruncatedFileThatGrows(t *testing.T) {
	testplan.NeedUnix(t, "it truncates a file that is open")
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	const before = "\"first\"\n\"second\"\n"
	write("a.log", before)
	write("b.log", "\"other\"\n")
	var logs Source
	private.Of(&logs).SetLogs(dir, wildcard(filepath.Join(dir, "*")), new(Options))

	var got []string
	ended := errors.New("the last record has arrived")
	_, err := logs.Run(context.Background(), &Query{Follow: true}, func(rec *Record) error {
		got = append(got, string(rec.Data))
		switch string(rec.Data) {
		case `"second"`:
			write("a.log.1", before)
			write("a.log", "")
		case `"other"`:
			write("a.log", "3\n")
		case "3":
			return ended
		}
		return nil
	})
	require.ErrorIs(t, err, ended)
	require.Equal(t, []string{`"first"`, `"second"`, `"other"`, "3"}, got)
}

func TestFollowerReportsReplacedFileAfterItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replaced := fmt.Errorf("app.log: %w", rotation.ErrReplaced)
		f := setFollower{setProgress: &setProgress{places: new(rotation.Places), failures: []error{replaced}}}
		require.NoError(t, f.report(rotation.LingerFor))
		require.ErrorIs(t, f.report(0), replaced, "the run ends during the wait")
		time.Sleep(rotation.LingerFor - time.Second)
		require.NoError(t, f.report(rotation.LingerFor))
		time.Sleep(time.Second)
		require.ErrorIs(t, f.report(rotation.LingerFor), replaced)
	})
}

// In each round, a line is written to a log whose writes raise no event for the first watch of its path. A line in a busy
// log follows and wakes the follower, which must then read both, and not leave the first for its next listing.
func TestFollowerKeepsPaceWithUnwatchedFile(t *testing.T) {
	testplan.NeedUnix(t, "it replaces a link, and removes a name of an open file")
	open := func(t *testing.T, path string) *os.File {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, file.Close()) })
		return file
	}
	// Each function runs once the follower watches logs/current/app.log, and returns the file that then has that path.
	for name, change := range map[string]func(*testing.T) *os.File{
		"moved link": func(t *testing.T) *os.File {
			file := open(t, "two/app.log")
			require.NoError(t, os.Symlink("../two", "next"))
			require.NoError(t, os.Rename("next", "logs/current"))
			return file
		},
		// As with a bind mount, the file has one name, and its writer has opened it in another directory.
		"other directory": func(t *testing.T) *os.File {
			require.NoError(t, os.Link("one/app.log", "outside.log"))
			file := open(t, "outside.log")
			require.NoError(t, os.Remove("outside.log"))
			return file
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			write := func(file *os.File, line string) {
				_, err := file.WriteString(line + "\n")
				require.NoError(t, err)
			}
			busy := open(t, "logs/other/busy.log")
			write(open(t, "one/app.log"), "0")
			write(busy, "1")
			require.NoError(t, os.Symlink("../one", "logs/current"))
			var logs Source
			private.Of(&logs).SetLogs(dir, wildcard("logs/*/*.log"), new(Options))

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var app *os.File
			var rounds, unread, inStep int
			keptPace := errors.New("the follower has kept pace")
			_, err := logs.Run(ctx, &Query{Follow: true}, func(rec *Record) error {
				switch string(rec.Data) {
				case "2":
					unread--
				case "1":
					rounds++
					inStep++
					if unread > 1 {
						inStep = 0
					}
					if inStep == 100 {
						return keptPace
					}
					if rounds == 10 {
						app = change(t)
					}
					if app != nil {
						write(app, "2")
						unread++
					}
					time.Sleep(time.Millisecond) // The log is busy, but must not occupy a processor.
					write(busy, "1")
				}
				return nil
			})
			require.ErrorIs(t, err, keptPace)
		})
	}
}
