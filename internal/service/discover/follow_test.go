package discover

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// stepped is a follower of the working directory that keeps no file open, and lists only on request.
type stepped struct {
	follower
	t                *testing.T
	records, notices []string
}

func newStepped(t *testing.T, path string) *stepped {
	t.Chdir(t.TempDir())
	s := &stepped{t: t}
	search, err := NewSearch([]string{path}, frame.Auto, true, nil, nil, nil, func(n *notice.Notice) { s.notices = append(s.notices, n.Error()) })
	require.NoError(t, err)
	s.follower = follower{Search: search, tails: map[string]*tail{}, known: map[string]seenFile{}}
	s.all.Notify = func(query.Event) {}
	s.fail = func(err error) { t.Error(err) }
	s.emit = func(_ string, _ *query.Source, rec *query.Record) error {
		s.records = append(s.records, string(rec.Data))
		return nil
	}
	return s
}

func (s *stepped) write(path, line string) {
	require.NoError(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(s.t, err)
	_, err = file.WriteString(line + "\n")
	require.NoError(s.t, errors.Join(err, file.Close()))
}

// expect lists the logs once, and checks the new records.
func (s *stepped) expect(records ...string) {
	s.t.Helper()
	var err error
	s.records = nil
	s.logs, err = s.list()
	require.NoError(s.t, err)
	for _, log := range s.logs {
		s.visit(s.t.Context(), log)
	}
	s.remember(s.logs)
	s.running.Wait()
	require.Equal(s.t, records, s.records)
}

func TestMovedFileIsContinued(t *testing.T) {
	s := newStepped(t, ".")
	s.write("a.log", `{"n":1}`)
	s.expect(`{"n":1}`)
	s.write("a.log", `{"n":2}`)
	require.NoError(t, os.Mkdir("old", 0o700))
	require.NoError(t, os.Rename("a.log", "old/a.log.1"))
	s.write("a.log", `{"n":3}`)
	s.expect(`{"n":2}`, `{"n":3}`)
	s.write("old/a.log.1", `{"n":4}`)
	s.expect(`{"n":4}`)
	require.NoError(t, os.Rename("old/a.log.1", "old/a.log.2"))
	require.NoError(t, os.Rename("a.log", "old/a.log.1"))
	s.write("a.log", `{"n":5}`)
	s.expect(`{"n":5}`)
	require.Empty(t, s.notices)
}

func TestLiveFileBesideStaleOne(t *testing.T) {
	s := newStepped(t, ".")
	s.write("a.log", `{"n":1}`)
	s.expect(`{"n":1}`)
	for range 2 {
		s.write("a-2026-01-01.log", `{"n":2}`)
		s.expect()
		require.Len(t, s.notices, 1)
	}
}

func TestMalformedFileIsReadOnce(t *testing.T) {
	s := newStepped(t, "a.gz")
	s.write("a.gz", "\x1f\x8b\x08\x00 is not followed by valid data")
	s.expect()
	s.expect()
	require.Len(t, s.notices, 1)
}

func TestNoticesAreReleased(t *testing.T) {
	s := newStepped(t, ".")
	s.write("a.jsonl", "text")
	for range 3 {
		s.expect()
	}
	require.Len(t, s.notices, 1)
	require.NoError(t, os.Remove("a.jsonl"))
	s.expect()
	require.Empty(t, s.warned)
}

func TestTopicKeepsItsPlace(t *testing.T) {
	s := newStepped(t, ".")
	require.NoError(t, topic.Create("t", 1, nil))
	log, err := topic.Open("t", nil)
	require.NoError(t, err)
	_, err = log.Append(nil, []byte(`{"n":1}`))
	require.NoError(t, errors.Join(err, log.Close()))
	early := s.add(filepath.Join("t", "0"))
	early.mayJoinTopic = true
	require.True(t, early.run(t.Context(), early.name, false, 0))
	require.Empty(t, s.records, "a partition that was listed before its topic is not read")

	tail := s.add("t")
	read := func() bool { return tail.run(t.Context(), "t", false, 0) }
	require.True(t, read())
	require.True(t, read())
	require.Len(t, s.records, 1)

	require.NoError(t, os.Rename("t", "away"))
	require.False(t, read())
	require.NoError(t, os.Rename("away", "t"))
	require.True(t, read())
	require.Len(t, s.notices, 1, "a repetition is reported")
}

func TestFileThatOneListingMisses(t *testing.T) {
	s := newStepped(t, ".")
	s.write("a.log", `{"n":1}`)
	s.expect(`{"n":1}`)
	require.NoError(t, os.Rename("a.log", ".hidden"))
	s.write("a.log", `{"n":2}`)
	s.expect(`{"n":2}`)
	require.NoError(t, os.Rename(".hidden", "a.1.log"))
	s.expect()
}
