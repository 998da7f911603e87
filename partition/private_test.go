package partition

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/merkle"
)

// TestDeprecatedForwarders also passes nil options, which a private view does not accept.
func TestDeprecatedForwarders(t *testing.T) {
	path := filepath.Join(t.TempDir(), "copy")
	var opts *Options
	require.NoError(t, opts.Check(path, []byte("{}")))
	require.ErrorIs(t, opts.Check(path, []byte("{\n}")), ErrNewline)
	require.ErrorIs(t, InitAudit(t.Context(), path, merkle.Member{}, opts), ErrNoKey)

	p, err := OpenMirror(path, 5, false, opts)
	require.NoError(t, err)
	var runs []run
	require.NoError(t, p.AppendRuns(nil, [][]byte{[]byte("text"), {}}, func(first uint64, n int) { runs = append(runs, run{first, n}) }))
	require.Equal(t, []run{{5, 2}}, runs)
	require.NoError(t, p.Close())
}

func TestCopyCheckpointRefusesPlainFile(t *testing.T) {
	p, err := Open(filepath.Join(t.TempDir(), "app.jsonl"), nil)
	require.NoError(t, err)
	require.ErrorIs(t, p.CopyCheckpoint(t.Context(), &merkle.Checkpoint{}, nil), ErrNoSegments)
	require.NoError(t, p.Close())
}
