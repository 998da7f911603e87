package erase

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
)

func TestLetterOfAnotherRecord(t *testing.T) {
	const dead = "log/dead/g/0"
	moved := group.Letter{Offset: 3, Record: []byte(record(2))}
	for name, c := range map[string]struct {
		letter         group.Letter
		what           Selection
		refused, named bool
	}{
		"its offset":      {letter: moved, what: at(t, "3"), refused: true},
		"filter":          {letter: moved, what: where(t, ".n == 3"), refused: true},
		"filter for both": {letter: moved, what: where(t, ".n < 4")},
		"its record":      {letter: moved, what: at(t, "2"), named: true},
		"past the end":    {letter: group.Letter{Offset: 9, Record: []byte(record(8))}, what: at(t, "8"), named: true},
		"another log":     {letter: group.Letter{Offset: 3, Record: moved.Record, LogID: "other"}, what: at(t, "3")},
		"masked":          {letter: group.Letter{Offset: 3, RecordB64: []byte(" **" + record(3)[2:])}, what: at(t, "3")},
		"large":           {letter: group.Letter{Offset: 3, Left: true, Check: position.Check([]byte(record(3)))}, what: at(t, "3")},
	} {
		t.Run(name, func(t *testing.T) {
			mem := newLog(t)
			require.NoError(t, mem.Mkdir("log/dead", 0o755))
			require.NoError(t, mem.Mkdir("log/dead/g", 0o755))
			line, err := json.Marshal(c.letter)
			require.NoError(t, err)
			p, err := partition.Open(dead, &partition.Options{FS: mem})
			require.NoError(t, err)
			_, err = p.Append(line)
			require.NoError(t, err)
			require.NoError(t, p.Close())

			opts := &Options{Execute: true, fs: mem}
			report, err := Run(t.Context(), "log", c.what, opts)
			if c.refused {
				require.ErrorContains(t, err, "jlq erase --execute "+human.ShellPath(filepath.FromSlash(dead))+" 0")
				require.NotEmpty(t, holders(t, mem, dead, record(2)))
				require.NotEmpty(t, holders(t, mem, "log", record(3)))
				_, err = Run(t.Context(), dead, at(t, "0"), opts)
				require.NoError(t, err)
				report, err = Run(t.Context(), "log", c.what, opts)
			}
			require.NoError(t, err)
			require.Equal(t, c.named, len(report.Unreached) > 0, report.Unreached)
		})
	}
}
