package group

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

func TestDeadLettersIgnoreStoredSettings(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 6)
	g := open(t, mem, "log", Options{MaxAttempts: 1})
	for i, path := range []string{"log", g.DeadPath(0)} {
		require.NoError(t, partition.WriteConfig(path, &partition.Options{FS: mem}, partition.Config{SegmentRecords: 1, MaxSegments: 1}))
		m := join(t, g)
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			msg.Nack(errors.New("no"))
			if msg.Offset == 2 {
				break
			}
		}
		require.NoError(t, m.Close())
		require.Len(t, listed(t, g), 3*(i+1), path)
	}
}
