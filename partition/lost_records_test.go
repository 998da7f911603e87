package partition

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

func TestLostRecordsNeedRepair(t *testing.T) {
	for name, c := range map[string]struct {
		left string
		next uint64
	}{
		"cut between lines": {"1\n22\n333\n", 3},
		"cut within a line": {"1\n22\n333\n44", 3},
		"emptied":           {"", 0},
		"line deleted":      {"1\n333\n4444\n55555\n666666\n", 6},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			p := mustOpen(t, "p", &Options{FS: mem})
			_, err := p.ReadFrom(strings.NewReader("1\n22\n333\n4444\n55555\n666666\n"))
			require.NoError(t, err)
			opts := &Options{FS: mem.Kill()}
			require.Error(t, p.Close())
			require.NoError(t, vfs.ReplaceFile(opts.FS, segment.PairAt("p", 0).Records, []byte(c.left), 0o600))

			before := readDisk(t, opts.FS)
			_, err = Open("p", opts)
			require.ErrorAs(t, err, new(*CorruptError))
			require.Equal(t, before, readDisk(t, opts.FS))

			_, err = Repair(t.Context(), "p", opts, RepairOptions{Execute: true, Renumber: true})
			require.NoError(t, err)
			p = mustOpen(t, "p", opts)
			require.NoError(t, p.AppendAt(c.next, []byte("7")))
			require.NoError(t, p.Close())
			for _, problem := range problemsOn(t, opts.FS, "p") {
				require.Equal(t, KindGap, problem.Kind)
			}
		})
	}
}

func TestLostNewlineNamesItsRecord(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem()}
	p := mustOpen(t, "p", opts)
	require.NoError(t, p.AppendAt(0, []byte("1"), []byte("2")))
	require.NoError(t, p.Close())
	require.NoError(t, vfs.ReplaceFile(opts.FS, segment.PairAt("p", 0).Records, []byte("1\n2\x00"), 0o600))
	_, err := Open("p", opts)
	require.ErrorContains(t, err, "corrupt at offset 1,")
}
