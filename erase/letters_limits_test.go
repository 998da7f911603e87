package erase

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

const letterFile = "log/dead/g/0/00000000000000000000.jsonl"

// putLetter stores l in letterFile, which becomes a sealed segment, and returns the content of that file.
func putLetter(t *testing.T, fsys vfs.FS, l group.Letter) string {
	t.Helper()
	require.NoError(t, fsys.Mkdir("log/dead", 0o755))
	require.NoError(t, fsys.Mkdir("log/dead/g", 0o755))
	line, err := json.Marshal(l)
	require.NoError(t, err)
	p, err := partition.Open("log/dead/g/0", &partition.Options{FS: fsys})
	require.NoError(t, err)
	_, err = p.Append(line)
	require.NoError(t, errors.Join(err, p.Roll(), p.Close()))
	return content(t, fsys, letterFile)
}

func TestUnchangeableLettersStopOnlyWhatTheyHold(t *testing.T) {
	mem := newLog(t)
	letter := putLetter(t, mem, group.Letter{Offset: 4, Record: []byte(record(4))})
	require.NoError(t, mem.Link(letterFile, "backup"))
	before := holders(t, mem, "log", secret)
	_, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.ErrorContains(t, err, "hard links")
	require.Equal(t, before, holders(t, mem, "log", secret))

	_, err = Run(t.Context(), "log", at(t, "7"), &Options{Execute: true, fs: mem})
	require.NoError(t, err)
	require.Empty(t, holders(t, mem, "log", record(7)))
	require.Equal(t, letter, content(t, mem, letterFile))
}

func TestLetterOfRecordThatRepairBlanked(t *testing.T) {
	mem := newLog(t)
	putLetter(t, mem, group.Letter{Offset: 4, Record: []byte(record(4))})
	put(t, mem, seg3+".jsonl", record(3)+"\n#"+record(4)[1:]+"\n"+record(5)+"\n")
	_, err := partition.Repair(t.Context(), "log", &partition.Options{FS: mem}, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	_, err = Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.NoError(t, err)
	require.Empty(t, holders(t, mem, "log", record(4)[1:]))
}

func TestLetterOfLongerRecordIsKept(t *testing.T) {
	mem := newLog(t)
	letter := putLetter(t, mem, group.Letter{Offset: 4, RecordB64: []byte(record(4) + " and more")})
	_, err := Run(t.Context(), "log", at(t, "4"), &Options{Execute: true, fs: mem})
	require.ErrorContains(t, err, "holds another record")
	require.Equal(t, letter, content(t, mem, letterFile))
	require.Contains(t, content(t, mem, seg3+".jsonl"), record(4))
}

func TestLetterThatMayKeepTheBytesIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		letter group.Letter
		what   Selection
	}{
		"not JSON":         {group.Letter{RecordB64: []byte(record(4)[1:])}, where(t, `.user == "ann"`)},
		"outside a string": {group.Letter{Record: []byte(`{"pin":4711}`)}, Selection{Text: "4711"}},
	} {
		mem := newLog(t)
		letter := putLetter(t, mem, c.letter)
		report, err := Run(t.Context(), "log", c.what, &Options{Execute: true, fs: mem})
		require.ErrorIs(t, err, ErrIncomplete, name)
		require.Equal(t, []Unreached{{KindDeadLetters, filepath.FromSlash("log/dead")}}, report.Unreached, name)
		require.Equal(t, letter, content(t, mem, letterFile), name)
		require.Empty(t, holders(t, mem, "log", secret), name)
	}
}
