package partition

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestFrequentTrims trims after every append, as a program does that consumes its own log.
func TestFrequentTrims(t *testing.T) {
	for _, held := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			opts := &Options{FS: vfstest.NewMem()}
			if held {
				opts.Retention.Hold = func() ([]Hold, func(), error) { return []Hold{{Name: "g"}}, nil, nil }
			}
			p := mustOpen(t, "p", opts)
			defer func() { require.NoError(t, p.Close()) }()
			for n := range 200 {
				offset, err := p.Append(fmt.Appendf(nil, "%1023d", n))
				require.NoError(t, err)
				require.NoError(t, p.Trim(offset))
			}
			start, _ := p.Bounds()
			if held {
				require.Zero(t, start)
				require.EqualValues(t, 1, p.Writer().Stats().Rolls, "more segments would free nothing")
				return
			}
			require.EqualValues(t, 3*64, start)
			require.EqualValues(t, 3, p.Writer().Stats().Rolls)

			time.Sleep(time.Hour)
			require.NoError(t, p.Trim(199))
			require.EqualValues(t, 4, p.Writer().Stats().Rolls, "a quiet log must not wait for 64 KiB")
		})
	}
}

// TestMaxAgeOfOldLog gives an age limit to a log whose partition.json does not say when its only segment was started.
func TestMaxAgeOfOldLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{FS: vfstest.NewMem()}
		for _, age := range []time.Duration{0, time.Hour} {
			opts.Retention.MaxAge = age
			p := mustOpen(t, "p", opts)
			_, err := p.Append(line(0))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			time.Sleep(2 * time.Hour)
		}
		p, err := OpenReader("p", opts)
		require.NoError(t, err)
		start, next := p.Bounds()
		require.NoError(t, p.Close())
		require.Equal(t, []uint64{1, 2}, []uint64{start, next})
	})
}
