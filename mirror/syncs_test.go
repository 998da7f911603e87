package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestTopicSyncs(t *testing.T) {
	const n = 16
	opts := partition.Options{FS: vfstest.NewMem()}
	require.NoError(t, topic.Create("/from", n, &topic.Options{Partition: opts}))
	syncs := func() int {
		fsys := vfstest.NewFault(opts.FS, nil)
		_, err := Copy(t.Context(), "/from", "/to", &Options{fs: fsys, NoHold: true})
		require.NoError(t, err)
		return fsys.Syncs()
	}
	require.Equal(t, 7*n+4, syncs(), "the first copy")
	require.Equal(t, n+2, syncs(), "nothing to copy")
	add(t, "/from/3", &opts, 1, 0)
	require.Equal(t, n+8, syncs(), "one record")
}
