package erase

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/query"
)

func TestGuessChangesNothing(t *testing.T) {
	mem := newLog(t)
	put(t, mem, seg3+".torn-900", record(1)+"\n"+`{"note":"only copy"}`+"\n")
	run := func(expr string) error {
		where, err := query.CompileFilter(expr, time.Now())
		require.NoError(t, err)
		_, err = Run(t.Context(), "log", Selection{Where: where}, &Options{Execute: true, fs: mem})
		return err
	}
	before := holders(t, mem, "log", secret)
	require.ErrorContains(t, run(`.uesr != "bob"`), ".uesr is missing; the record has .user")
	require.Equal(t, before, holders(t, mem, "log", secret))

	require.NoError(t, run(`.user != "bob"`))
	require.Empty(t, holders(t, mem, "log", secret))
	require.Len(t, holders(t, mem, "log", "nothing to hide"), 3)
	require.Len(t, holders(t, mem, "log", "only copy"), 1, "a quarantined line is not erased on a guess either")
}

func TestUnsetCutoffErasesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	p, err := partition.Open(dir, nil)
	require.NoError(t, err)
	line := `{"ts":"2026-01-05T00:00:00Z"}`
	_, err = p.Append([]byte(line))
	require.NoError(t, err)
	require.NoError(t, p.Close())

	unset := query.Range{From: query.Bound{Kind: query.AtStart}, To: query.Bound{Kind: query.AtTime}}
	_, err = Run(t.Context(), dir, Selection{Ranges: []query.Range{unset}}, &Options{Execute: true})
	require.NoError(t, err)
	stored, err := os.ReadFile(filepath.Join(dir, "00000000000000000000.jsonl"))
	require.NoError(t, err)
	require.Equal(t, line+"\n", string(stored))
}
