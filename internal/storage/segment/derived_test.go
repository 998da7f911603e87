package segment

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// recordsOnly returns a partition that has only a records file with the given content.
func recordsOnly(t *testing.T, data []byte) Set {
	s := LocalLog{Path: "/p"}.Segments(vfstest.NewMem())
	require.NoError(t, s.FS.Mkdir("/p", 0o700))
	require.NoError(t, vfs.ReplaceFile(s.FS, s.Pair(0).Records, data, 0o600))
	return s
}

func requireDerivedLikeStored(t *testing.T, data []byte, block uint8) {
	want := index.AppendEntry(nil, 0)
	for i, b := range data {
		if b == '\n' {
			want = index.AppendEntry(want, int64(i+1))
		}
	}
	s := recordsOnly(t, data)
	h, err := s.Open(s.Pair(0))
	require.NoError(t, err)
	counts, err := countNewlines(t.Context(), h, int64(block)+1)
	require.NoError(t, err)
	h.derive(counts)
	require.NoError(t, iotest.TestReader(io.NewSectionReader(h.Idx, 0, h.IdxInfo.Size), want))
	require.NoError(t, h.Close())
}

func TestDerivedIndex(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(100, 300, 10000) {
		data := bytes.Repeat([]byte{'x'}, 1+rng.IntN(300))
		for range rng.IntN(40) {
			data[rng.IntN(len(data))] = '\n'
		}
		requireDerivedLikeStored(t, data, uint8(rng.IntN(40)))
	}
}

func FuzzDerivedIndex(f *testing.F) {
	f.Add([]byte("1\n\n22222222\n3"), uint8(2))
	f.Fuzz(requireDerivedLikeStored)
}

func TestDerivedIndexOmitsUnacknowledgedLines(t *testing.T) {
	s := recordsOnly(t, []byte("1\n2\n"))
	published := func(synced Boundary) uint64 {
		require.NoError(t, WriteMeta(s.FS, "/p", Meta{Sync: SyncAlwaysName, Validate: ValidateStrictName, Synced: synced}, 0o600))
		h, err := s.OpenDerived(t.Context(), s.Pair(0), nil)
		require.NoError(t, err)
		defer h.Close()
		n, err := h.Published()
		require.NoError(t, err)
		return n
	}
	require.EqualValues(t, 2, published(Boundary{}), "a copy has no writer")
	require.NoError(t, vfs.ReplaceFile(s.FS, "/p/partition.json.id", []byte("7c1e5a90d3b2f846\n"), 0o600))
	require.Zero(t, published(Boundary{Position: 2}))
	require.EqualValues(t, 2, published(Boundary{Position: 4}))
	require.EqualValues(t, 2, published(Boundary{Base: 2}))
}

// indexOnStat creates an empty index just before it is looked for, as a writer that opens the log would.
type indexOnStat struct{ vfs.FS }

func (f indexOnStat) Stat(name string) (vfs.Info, error) {
	if name == PairAt("/p", 0).Index {
		if err := vfs.ReplaceFile(f.FS, name, index.AppendEntry(nil, 0), 0o600); err != nil {
			return vfs.Info{}, err
		}
	}
	return f.FS.Stat(name)
}

func TestDerivedIndexYieldsToNewWriter(t *testing.T) {
	s := recordsOnly(t, []byte("1\n"))
	s.FS = indexOnStat{s.FS}
	h, err := s.OpenDerived(t.Context(), s.Pair(0), nil)
	require.NoError(t, err)
	defer h.Close()
	require.Nil(t, h.Derived)
	require.EqualValues(t, index.EntrySize, h.IdxInfo.Size)
}
