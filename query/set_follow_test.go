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
