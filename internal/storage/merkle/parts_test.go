package merkle

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
)

// TestParts compares the stored hashes with those of tlog, and pins their names and content.
func TestParts(t *testing.T) {
	testplan.From(t, testplan.CI)
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/log", 0o700))
	parts, f := Parts{Dir: store.Local(mem, "/log"), First: 7}, &Frontier{next: 7}
	var want []tlog.Hash
	reader := tlog.HashReaderFunc(func(indexes []int64) (hashes []tlog.Hash, _ error) {
		for _, i := range indexes {
			hashes = append(hashes, want[i])
		}
		return hashes, nil
	})
	for _, n := range []int{1, 254, 1, 300, TileWidth*TileWidth - 556, 300} {
		var lines []byte
		for i := f.size; i < f.size+int64(n); i++ {
			record := fmt.Append(nil, i)
			hashes, err := tlog.StoredHashes(i, record, reader)
			require.NoError(t, err)
			want, lines = append(want, hashes...), append(append(lines, record...), '\n')
		}
		require.NoError(t, parts.Add(f, lines, nil))
		root, err := tlog.TreeHash(f.size, reader)
		require.NoError(t, err)
		c := &Checkpoint{First: 7, Size: f.size, Root: root}
		require.NoError(t, CheckTrim(parts.Read, "", c, 7, 7+uint64(f.size/2+1)))
	}

	var got strings.Builder
	for _, name := range []string{"audit.edge-7", "audit.edge-65799", "audit.tiles1.0", "audit.tiles2.0"} {
		data, err := parts.Dir.Join(name).Read(PartHashes * tlog.HashSize)
		require.NoError(t, err)
		fmt.Fprintf(&got, "%s %d %x\n", name, len(data), sha256.Sum256(data))
	}
	golden, err := os.ReadFile(filepath.Join("testdata", "parts.golden"))
	require.NoError(t, err)
	require.Equal(t, string(golden), got.String())

	// Hashes that are stored again do not remove the later ones, and a gap is never filled with zeros.
	require.NoError(t, parts.Write(0, 0, want[0][:]))
	require.NoError(t, parts.Read(0, 0, make([]byte, tileBytes)))
	require.ErrorIs(t, parts.Write(0, f.size+1, want[0][:]), ErrMismatch)
}

func TestPartsRenewFillsWhatIsLost(t *testing.T) {
	const count = 2*PartHashes + 5
	want := make([]byte, count*tlog.HashSize)
	for i := range want {
		want[i] = byte(i % 251)
	}
	parts := Parts{Dir: store.Local(vfs.OS, t.TempDir())}
	require.NoError(t, parts.Write(1, 0, want[:(PartHashes+3)*tlog.HashSize]))
	require.ErrorIs(t, parts.Renew(1, 0, count), ErrMismatch)
	parts.Fill = func(_ int, index int64, dst []byte) error {
		copy(dst, want[index*tlog.HashSize:])
		return nil
	}
	require.NoError(t, parts.Renew(1, 0, count))
	for index := int64(0); index < count; index += PartHashes {
		got := make([]byte, min(PartHashes, count-index)*tlog.HashSize)
		require.NoError(t, parts.Read(1, index, got))
		require.Equal(t, want[index*tlog.HashSize:][:len(got)], got)
	}
}
