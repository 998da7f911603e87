package reader

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// blockRecords is the number of records in a log of [withBlockRecords]. Their checksums take several pages.
const blockRecords = 250

// withBlockRecords runs test on a log in which each record fills one checksum block, and the last one was changed.
// The clock stands still, so that no cache expires.
func withBlockRecords(t *testing.T, test func(t *testing.T, log *Log, opens *checksumOpens)) {
	synctest.Test(t, func(t *testing.T) {
		opens := &checksumOpens{FS: vfs.OS}
		d := disk{opens, t.TempDir()}
		data := bytes.Repeat(text(strings.Repeat("1", checksum.BlockBytes)), blockRecords)
		d.checkedPair(t, 0, data)
		data[len(data)-2] = '2'
		d.write(t, firstPair.Records, data)
		log := d.open(t, "", Options{OnMismatch: MismatchFail})
		opens.n = 0
		test(t, log, opens)
	})
}

func getEach(t *testing.T, log *Log, offsets []int) {
	for _, offset := range offsets {
		_, err := log.Get(uint64(offset))
		require.NoError(t, err)
	}
}

func TestRandomGetsLoadAllChecksums(t *testing.T) {
	offsets := testplan.Rand(t).Perm(blockRecords - 1)
	withBlockRecords(t, func(t *testing.T, log *Log, opens *checksumOpens) {
		getEach(t, log, offsets[:100])
		opens.n = 0
		getEach(t, log, offsets[100:])
		require.Zero(t, opens.n)
		_, err := log.Get(blockRecords - 1)
		require.ErrorIs(t, err, segment.ErrChecksum)
	})
}

func TestAscendingGetsLoadOnlyPages(t *testing.T) {
	offsets := slices.Sorted(slices.Values(testplan.Rand(t).Perm(blockRecords - 1)))
	withBlockRecords(t, func(t *testing.T, log *Log, _ *checksumOpens) {
		before := liveChecksums.Load()
		getEach(t, log, offsets)
		require.LessOrEqual(t, liveChecksums.Load(), before)
	})
}

// Once the process holds maxChecksums, random Gets load no more. They read pages from the file instead, and still find a
// changed record.
func TestLoadedChecksumsAreBounded(t *testing.T) {
	liveChecksums.Add(maxChecksums)
	defer liveChecksums.Add(-maxChecksums)
	offsets := testplan.Rand(t).Perm(blockRecords - 1)
	withBlockRecords(t, func(t *testing.T, log *Log, opens *checksumOpens) {
		before := liveChecksums.Load() // It can fall meanwhile, when the sets of earlier tests are collected.
		getEach(t, log, offsets[:100])
		opens.n = 0
		getEach(t, log, offsets[100:])
		require.LessOrEqual(t, liveChecksums.Load(), before)
		require.Positive(t, opens.n)
		_, err := log.Get(blockRecords - 1)
		require.ErrorIs(t, err, segment.ErrChecksum)
	})
}
