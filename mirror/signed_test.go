package mirror

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// copySignedErasures copies an audit log to one destination before its erasure, and to another only after it.
func copySignedErasures(t *testing.T, existing, fresh string) {
	from, _ := paths(t)
	opts := partition.Options{SigningKey: newKey(t), SegmentRecords: 200}
	add(t, from, &opts, 300, 0)
	mustCopy(t, from, existing)
	add(t, from, &opts, 300, 0)
	eraseIn(t, from, opts, blanked(250, 310), blanked(599, 600))
	for range 2 { // the second copy continues after an erased record
		for to, remaining := range map[string]uint64{existing: 50, fresh: 0} {
			_, restored := paths(t)
			for _, pair := range [][2]string{{from, to}, {to, restored}} {
				_, err := Copy(t.Context(), pair[0], pair[1], &Options{NoErasures: true})
				require.NoError(t, err)
			}
			if remaining > 0 {
				requireVerdict(t, from, to, Behind, "250 to 299: erased only in the source")
			} else {
				requireVerdict(t, from, to, Identical)
			}
			requireSigned(t, from, restored, opts.SigningKey)
			r, err := verify(nil, restored, opts.SigningKey)
			require.NoError(t, err)
			require.Equal(t, remaining, r.Partitions[0].Erasures[0].Remaining)

			// By default, a restore applies the signed erasures.
			erased := restored + "-erased"
			require.Empty(t, copyLogged(t, to, erased, Options{}))
			requireSame(t, nil, from, erased)
			requireSigned(t, from, erased, opts.SigningKey)
		}
		add(t, from, &opts, 10, 0)
	}
}

func TestSignedErasures(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Run("directory", func(t *testing.T) {
		existing, fresh := paths(t)
		copySignedErasures(t, existing, fresh)
	})
	t.Run("bucket", func(t *testing.T) {
		_, url := archivetest.New(t)
		copySignedErasures(t, url+"/existing", url+"/fresh")
	})
	t.Run("cluster", func(t *testing.T) {
		c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
		require.NoError(t, err)
		defer c.Close()
		copySignedErasures(t, c.Path("existing"), c.Path("fresh"))
	})
}

func TestSignedErasureDuringCopy(t *testing.T) {
	from, to := paths(t)
	opts := partition.Options{SigningKey: newKey(t), SegmentRecords: 10}
	add(t, from, &opts, 30, 0)
	var once sync.Once
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpOpen && op.Path == segment.PairAt(from, 10).Records {
			once.Do(func() { eraseIn(t, from, opts, blanked(15, 16)) })
		}
		return nil
	})
	_, err := Copy(t.Context(), from, to, &Options{fs: fsys})
	require.NoError(t, err)
	requireSame(t, nil, from, to)
	requireSigned(t, from, to, opts.SigningKey)
}
