package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// A rewrite never overwrites a records file other than the one that its caller has examined.
func TestRewriteKeepsUnexpectedFile(t *testing.T) {
	mem, pair := vfstest.NewMem(), PairAt("p", 0)
	set := LocalLog{Path: "p"}.Segments(mem)
	require.NoError(t, mem.Mkdir("p", 0o700))
	require.NoError(t, vfs.ReplaceFile(mem, pair.Records, []byte("1\n"), 0o600))
	_, err := set.LockMissing(pair, pair.Records)
	require.ErrorIs(t, err, ErrReplaced)

	r, err := set.LockRewrite(pair)
	require.NoError(t, err)
	r.Check = func() error { return vfs.ReplaceFile(mem, pair.Records, []byte("2\n"), 0o600) }
	r.Step = func(int64) error { return nil }
	blank := Splice{End: 1, Size: 1, Bytes: func() ([]byte, error) { return []byte(" "), nil }}
	require.ErrorIs(t, r.Apply([]Splice{blank}, nil), ErrEdited)
	require.NoError(t, r.Close())
	data, err := vfs.ReadFile(mem, pair.Records, 10)
	require.NoError(t, err)
	require.Equal(t, "2\n", string(data))
}
