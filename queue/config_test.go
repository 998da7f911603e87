package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/partition"
)

func TestConfigReplacesDefaultSegmentBytes(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, partition.WriteConfig(dir, nil, partition.Config{SegmentBytes: 1}))
	q, err := Open(dir, &Options[int]{DropConsumed: true})
	require.NoError(t, err)
	for n := range 3 {
		_, err := q.Log().AppendValue(n)
		require.NoError(t, err)
	}
	require.Len(t, private.Of(q.Log().Log()).Files(), 3)
	require.NoError(t, q.Close())
}

func TestDropConsumedKeepsStoredSegmentCount(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, partition.WriteConfig(dir, nil, partition.Config{MaxSegments: 5}))
	var log partition.Options
	require.NoError(t, dropConsumed(dir, &log))
	require.Equal(t, 5, log.Retention.MaxSegments)

	log = partition.Options{Override: partition.SettingMaxSegments}
	require.NoError(t, dropConsumed(dir, &log))
	require.Equal(t, 1, log.Retention.MaxSegments)
}
