package logsink

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

func TestStoredSettings(t *testing.T) {
	opts := partition.Options{FS: vfstest.NewMem()}
	require.NoError(t, partition.WriteConfig("p", &opts, partition.Config{SegmentRecords: 2, MaxSegments: 2, Compress: true}))
	s := openSink(t, "p", opts)
	s.write("1\n2\n3\n4\n5\n")
	require.NoError(t, s.Close())

	p, err := partition.OpenReader("p", &opts)
	require.NoError(t, err)
	info := p.Log().Info()
	require.EqualValues(t, 2, info.Start)
	require.True(t, info.Segments[0].Compressed)
	require.NoError(t, p.Close())
}
