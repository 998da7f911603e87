package segment

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// orderRecorder records the removal order of each file that is removed.
type orderRecorder struct {
	vfs.FS
	orders []uint8
}

func (r *orderRecorder) Remove(name string) error {
	r.orders = append(r.orders, filename.Classify(filepath.Base(name)).Order)
	return r.FS.Remove(name)
}

func TestRemoveFollowsTheTableOfNames(t *testing.T) {
	dir, fsys := t.TempDir(), &orderRecorder{FS: vfs.OS}
	for _, name := range append(filename.SegmentFiles(7), filepath.Base(PairAt(dir, 7).temp())) {
		require.NoError(t, createFile(fsys, filepath.Join(dir, name), 0o600))
	}
	f, err := os.Create(PairAt(dir, 7).Compressed()) // only a file with a seek table is removed
	require.NoError(t, err)
	require.NoError(t, errors.Join(seekable.Compress(f, strings.NewReader("{}\n")), f.Close()))

	set := LocalLog{Path: dir}.Segments(fsys)
	found, err := set.List()
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.NoError(t, set.Remove(found[0]))
	require.Equal(t, []uint8{0, 1, 2, 3, 4, 5}, fsys.orders)
}
