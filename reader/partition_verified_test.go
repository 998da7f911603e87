package reader

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

func TestPointReadsRememberUntilAnEdit(t *testing.T) {
	for _, fsys := range []vfs.FS{vfs.OS, unmapped{vfs.OS}} {
		synctest.Test(t, func(t *testing.T) {
			d, records := disk{fsys, t.TempDir()}, numbered(0, 4000)
			d.checkedPair(t, 0, text(records...))
			log := d.open(t, "", Options{OnMismatch: MismatchFail})
			warm(t, log, 0)
			before := log.Stats().Disk.Bytes
			warm(t, log, 5)
			require.Less(t, log.Stats().Disk.Bytes-before, uint64(4000), "the block is not read again")

			d.write(t, firstPair.Records, text(flipped(records, 5)...))
			time.Sleep(2 * recheckAfter)
			_, err := log.Get(5)
			require.ErrorIs(t, err, segment.ErrChecksum)

			warm(t, log, 3000)
			d.write(t, firstPair.Records, text(flipped(records, 3000)...))
			_, err = log.View(t.Context(), ViewOptions{}).Get(3000)
			require.ErrorIs(t, err, segment.ErrChecksum, "a new view does not wait")
			_, err = log.Get(3000)
			require.ErrorIs(t, err, segment.ErrChecksum)
		})
	}
}

func TestVerifiedSetHasOnlyWhatWasAdded(t *testing.T) {
	const records = 5000
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// The set is sized for fewer records, so ranges share cells.
		v := newVerifiedSet(vfs.Info{Size: 1 << (10 + seed)}, vfs.Info{Size: 1000 * index.EntrySize})
		var added [records]bool
		for range 40 {
			from := rng.Uint64N(records - 200)
			to := from + 1 + rng.Uint64N(200)
			v.add(from, to)
			for k := range uint64(records) {
				added[k] = added[k] || from <= k && k < to
				if v.has(k) && !added[k] || k == to-1 && !v.has(k) {
					t.Fatalf("seed %d: has(%d) is %v", seed, k, v.has(k))
				}
			}
		}
	}
}

func TestVerifiedSetIsBounded(t *testing.T) {
	liveCells.Add(maxCells - 1000)
	defer liveCells.Add(1000 - maxCells)
	require.Less(t, len(newVerifiedSet(vfs.Info{Size: 1 << 50}, vfs.Info{Size: 1 << 45}).cells), 1000)
}

func TestVerifiedSetLifetime(t *testing.T) {
	for name, c := range map[string]struct {
		settled, wait time.Duration
		written       bool
		growth        int64
		kept          bool
	}{
		"unchanged":          {settled: time.Hour, wait: forgetAfter / 2, kept: true},
		"old":                {settled: time.Hour, wait: forgetAfter},
		"too recent to tell": {wait: time.Second},
		"edited":             {settled: time.Hour, wait: time.Second, written: true},
		"growing":            {wait: 3 * time.Second, written: true, growth: 8, kept: true},
		"growing for long":   {wait: 4 * time.Second, written: true, growth: 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			info := vfs.Info{Size: 4 * recheckBytes, ChangeTime: time.Now().Add(-c.settled)}
			v := newVerifiedSet(info, info)
			time.Sleep(c.wait)
			info.Size += c.growth
			if c.written {
				info.ChangeTime = time.Now()
			}
			require.Equal(t, c.kept, v.renewed(info, info) == v, name)
		})
	}
}
