package reader

import (
	"io/fs"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// checksumOpens counts how often a checksum file is opened.
type checksumOpens struct {
	vfs.FS
	n int
}

func (c *checksumOpens) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, filename.ChecksumsExt) {
		c.n++
	}
	return c.FS.Open(name, flag, perm)
}

func TestReadersKeepTheirChecksums(t *testing.T) {
	const readers, apart, each = 3, 5000, 1000 // A page of checksums covers about 4,000 of these records.
	opens := &checksumOpens{FS: vfs.OS}
	d := disk{opens, t.TempDir()}
	d.checkedPair(t, 0, text(slices.Repeat([]string{strings.Repeat("1", 1023)}, (readers-1)*apart+each)...))
	log := d.open(t, "", Options{})
	var pulls []func() (Record, error, bool)
	for i := range uint64(readers) {
		next, stop := iter.Pull2(log.Range(i*apart, i*apart+each))
		defer stop()
		pulls = append(pulls, next)
	}
	opens.n = 0
	for k := range each {
		for i, next := range pulls {
			rec, err, _ := next()
			require.NoError(t, err)
			require.EqualValues(t, i*apart+k, rec.Offset)
		}
	}
	require.Equal(t, readers, opens.n)
}

func TestPagesSeeChanges(t *testing.T) {
	const size, changeAt = 100, 500
	records := numbered(0, 9000)
	// pages reads the records [from, to), and overwrites each, as a caller may.
	pages := func(t *testing.T, log *Log, from, to uint64) {
		for from < to {
			end := min(from+size, to)
			for rec, err := range log.Range(from, end) {
				require.NoError(t, err)
				require.Equal(t, from, rec.Offset)
				require.Equal(t, records[from], string(rec.Data))
				clear(rec.Data)
				from++
			}
			require.Equal(t, end, from)
		}
	}
	firstError := func(log *Log, from uint64) error {
		for _, err := range log.Range(from, from+size) {
			return err
		}
		return nil
	}
	for name, check := range map[string]func(*testing.T, disk, *Log, checksum.Block){
		"next segment":  func(t *testing.T, _ disk, log *Log, _ checksum.Block) { pages(t, log, changeAt, 9000) },
		"repeated page": func(t *testing.T, _ disk, log *Log, _ checksum.Block) { pages(t, log, changeAt-size, 1000) },
		"abandoned page": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.NoError(t, firstError(log, changeAt))
			pages(t, log, changeAt+size, 1000)
		},
		"other reads": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.Len(t, collect(t, log.Backward(7000)), 7000)
			pages(t, log, changeAt, 1000)
		},
		"later edit": func(t *testing.T, d disk, log *Log, sum checksum.Block) {
			d.rename(t, firstPair.Records, text(flipped(records, sum.Next-1)[:8050]...))
			pages(t, log, changeAt, sum.First)
			require.ErrorIs(t, firstError(log, sum.First), segment.ErrChecksum)
		},
		"trim": func(t *testing.T, d disk, log *Log, _ checksum.Block) {
			require.NoError(t, d.fs.Remove(d.path(firstPair.Records)))
			require.Empty(t, collect(t, log.Range(changeAt, changeAt+size)))
		},
		"close": func(t *testing.T, _ disk, log *Log, _ checksum.Block) {
			require.NoError(t, log.Close())
			require.ErrorIs(t, firstError(log, changeAt), ErrClosed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := osDisk(t)
			sums := d.checkedPair(t, 0, text(records[:8050]...))
			d.checkedPair(t, 8050, text(records[8050:]...))
			log := d.open(t, "", Options{OnMismatch: MismatchFail})
			pages(t, log, 0, changeAt)
			check(t, d, log, sums[2])
		})
	}
}

func TestPlainGetMakesThreeCalls(t *testing.T) {
	testplan.NeedUnix(t, "it counts Unix system calls")
	defer func(tick time.Duration) { vfs.TimestampTick = tick }(vfs.TimestampTick)
	vfs.TimestampTick = -1 << 62 // No file counts as recently changed, although the simulated clock is decades behind.
	for name, change := range map[string]func(disk){
		"rotated":   func(d disk) { d.rename(t, "app.log", text("1", "2", "333", "444")) },
		"rewritten": func(d disk) { d.write(t, "app.log", text("1", "2", "333")) },
	} {
		synctest.Test(t, func(t *testing.T) {
			calls, data := 0, text("111", "222", "333")
			d := disk{vfstest.NewFault(vfs.OS, func(vfstest.Op) error {
				calls++
				return nil
			}), t.TempDir()}
			d.write(t, "app.log", data)
			d.write(t, "app.log.index", entries(data))
			log := d.open(t, "app.log", Options{})
			get := func() string {
				calls = 0
				got, err := log.Get(1)
				require.NoError(t, err, name)
				return string(got)
			}
			require.Equal(t, "222", get())
			require.Equal(t, "222", get())
			require.Equal(t, 3, calls)
			change(d)
			require.Equal(t, "2", get(), name)
		})
	}
}

func TestFollowerReopensChecksumsOnlyAfterChange(t *testing.T) {
	simulated(t, func(t *testing.T, d disk) {
		opens := &checksumOpens{FS: d.fs}
		d.fs = opens
		records := numbered(0, 9000)
		d.checkedPair(t, 0, text(records[0]))
		next, stop := iter.Pull2(d.open(t, "", Options{OnMismatch: MismatchFail}).Follow(t.Context(), 0))
		defer stop()
		opens.n = 0
		for n := 1; n <= 20; n++ {
			d.pair(t, 0, text(records[:n]...))
			_, err, _ := next()
			require.NoError(t, err)
		}
		require.LessOrEqual(t, opens.n, 3)
		d.checkedPair(t, 0, text(records...))
		d.write(t, firstPair.Records, text(flipped(records, 20)...))
		_, err, _ := next()
		require.ErrorIs(t, err, segment.ErrChecksum)
	})
}
