package partition_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// zstdLog is a log with one compressed segment of ten frames, and an empty active segment.
type zstdLog struct {
	*testing.T
	segment.Pair
	dir           string
	plain, packed []byte
}

// zstdRecord returns a record whose line has 32 bytes. With equal lengths, a read at a wrong position still finds a
// whole line, so only its content shows the mistake.
func zstdRecord(offset uint64) []byte { return fmt.Appendf(nil, `{"n":"%023d"}`, offset) }

func newZstdLog(t *testing.T, perFrame int) *zstdLog {
	z := &zstdLog{T: t, dir: filepath.Join(t.TempDir(), "log")}
	z.Pair = segment.PairAt(z.dir, 0)
	p, err := partition.Open(z.dir, nil)
	require.NoError(t, err)
	var batch [][]byte
	for i := range uint64(10 * perFrame) {
		batch = append(batch, zstdRecord(i))
	}
	_, err = p.AppendBatch(batch)
	require.NoError(t, err)
	require.NoError(t, p.Roll())
	require.NoError(t, p.Close())
	z.plain, err = os.ReadFile(z.Records)
	require.NoError(t, err)
	var file bytes.Buffer
	require.NoError(t, seekable.CompressFrames(&file, bytes.NewReader(z.plain), 32*perFrame))
	z.packed = file.Bytes()
	z.compress()
	return z
}

func (z *zstdLog) compress() {
	require.NoError(z, os.WriteFile(z.Compressed(), z.packed, 0o600))
	require.NoError(z, os.RemoveAll(z.Records))
}

func (z *zstdLog) undo() {
	require.NoError(z, os.WriteFile(z.Records, z.plain, 0o600))
	require.NoError(z, os.Remove(z.Compressed()))
}

func (z *zstdLog) open(opts *reader.Options) *reader.Log {
	log, err := reader.Open(z.dir, opts)
	require.NoError(z, err)
	z.Cleanup(func() { require.NoError(z, log.Close()) })
	return log
}

// intact checks the records and counts those that repair has not blanked.
func (z *zstdLog) intact(records iter.Seq2[reader.Record, error]) (n int) {
	for rec, err := range records {
		require.NoError(z, err)
		if bytes.Equal(zstdRecord(rec.Offset), rec.Data) {
			n++
		} else {
			require.Empty(z, bytes.TrimSpace(rec.Data))
		}
	}
	return n
}

func (z *zstdLog) problems() (found []string) {
	log, err := partition.OpenReader(z.dir, nil)
	require.NoError(z, err)
	defer log.Close()
	for p, err := range log.Verify(z.Context()) {
		require.NoError(z, err)
		if !p.Note {
			found = append(found, fmt.Sprint(p.Kind, " ", p.Offset, "+", p.Records))
		}
	}
	return found
}

func (z *zstdLog) repair() partition.RepairReport {
	report, err := partition.Repair(z.Context(), z.dir, nil, partition.RepairOptions{Execute: true})
	require.NoError(z, err)
	return report
}

func (z *zstdLog) damageFrames(ids ...int) {
	frames := bytes.Split(z.packed, z.packed[:4])[1:]
	for _, id := range ids {
		frames[id][20] ^= 0xff
	}
	z.compress()
}

func TestZstdFramesAreDecodedOnce(t *testing.T) {
	z := newZstdLog(t, 2000)
	count := func(read func(*reader.Log)) int {
		var reads atomic.Int32
		read(z.open(&reader.Options{FS: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpReadAt && op.Path == z.Compressed() {
				reads.Add(1)
			}
			return nil
		})}))
		return int(reads.Load()) - 2 // the footer and the seek table
	}
	// A point read needs the frames that its checksum block overlaps.
	for offset, frames := range map[uint64]int{0: 2, 2000: 2, 18431: 2, 18432: 1, 19999: 1} {
		require.Equal(t, frames, count(func(log *reader.Log) {
			data, err := log.Get(offset)
			require.NoError(t, err)
			require.Equal(t, zstdRecord(offset), data)
		}))
	}
	require.Equal(t, 10, count(func(log *reader.Log) { require.Equal(t, 20000, z.intact(log.Records(0))) }))
	require.Equal(t, 10, count(func(log *reader.Log) { require.Equal(t, 20000, z.intact(log.Backward(20000))) }))
	require.Zero(t, count(func(log *reader.Log) { require.Len(t, slices.Collect(log.Pieces(t.Context(), 0, 20000)), 3) }))
}

func TestZstdDamagedFrames(t *testing.T) {
	z := newZstdLog(t, 10)
	z.damageFrames(0, 4, 9)
	require.Equal(t, []string{"checksum 0+10", "checksum 40+10", "checksum 90+10"}, z.problems())
	var skipped []uint64
	log := z.open(&reader.Options{Skip: func(d reader.Damage) error {
		skipped = append(skipped, d.Offset, d.Records)
		return nil
	}})
	require.Equal(t, 70, z.intact(log.Records(3)))
	require.Equal(t, 70, z.intact(log.Backward(95)))
	require.Equal(t, []uint64{3, 7, 40, 10, 90, 10, 90, 5, 40, 10, 0, 10}, skipped)
	_, err := log.Get(45)
	require.ErrorAs(t, err, new(*partition.CorruptError))

	require.Empty(t, z.repair().Left)
	require.Empty(t, z.problems())
	require.Equal(t, 70, z.intact(z.open(nil).Records(0)))
	require.FileExists(t, filepath.Join(z.dir, "00000000000000000000.zst.bad"), "the name must not match *.jsonl*")
}

func TestZstdInterruptedRepair(t *testing.T) {
	for step, interrupted := int32(1), true; interrupted; step++ {
		z := newZstdLog(t, 10)
		z.damageFrames(4)
		var renames atomic.Int32
		fsys := vfstest.NewFault(nosync.BelowCI(), func(op vfstest.Op) error {
			if (op.Kind == vfstest.OpRename || op.Kind == vfstest.OpSyncDir) && renames.Add(1) >= step {
				return syscall.EIO
			}
			return nil
		})
		_, err := partition.Repair(t.Context(), z.dir, &partition.Options{FS: fsys}, partition.RepairOptions{Execute: true})
		interrupted = err != nil
		if left := z.repair().Left; len(left) > 0 {
			require.Contains(t, left[0], "move the wrong one")
			require.NoError(t, os.Remove(z.Compressed()))
			require.Empty(t, z.repair().Left)
		}
		require.Empty(t, z.problems())
		require.Equal(t, 90, z.intact(z.open(nil).Records(0)))
	}
}

func TestZstdWrongSizeInTable(t *testing.T) {
	z := newZstdLog(t, 10)
	z.packed[len(z.packed)-9-10*12+4] ^= 32 // the first frame seems one line longer
	z.compress()
	_, err := z.open(nil).Get(55)
	require.ErrorContains(t, err, "seek table is damaged")
	require.Equal(t, []string{"checksum 0+100"}, z.problems())
	require.Len(t, z.repair().Left, 1)
	require.NoFileExists(t, z.Records)
}

func TestZstdReadErrorIsNotDamage(t *testing.T) {
	z := newZstdLog(t, 10)
	for failing := range int32(3) { // the footer, the table, a frame
		var reads atomic.Int32
		fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpReadAt && op.Path == z.Compressed() && reads.Add(1) == failing+1 {
				return syscall.EIO
			}
			return nil
		})
		log := z.open(&reader.Options{FS: fsys})
		_, err := log.Get(5)
		require.ErrorIs(t, err, syscall.EIO)
		require.NotErrorAs(t, err, new(*partition.CorruptError))
		require.Equal(t, 100, z.intact(log.Records(0)))

		reads.Store(-2) // repair first reads the table for the size
		_, err = partition.Repair(t.Context(), z.dir, &partition.Options{FS: fsys}, partition.RepairOptions{Execute: true})
		require.ErrorIs(t, err, syscall.EIO)
		require.NoFileExists(t, z.Records)
	}
}

func TestZstdBothCopies(t *testing.T) {
	z := newZstdLog(t, 10)
	require.NoError(t, os.WriteFile(z.Records, z.plain, 0o600))
	require.Empty(t, z.problems())
	var other bytes.Buffer
	require.NoError(t, seekable.Compress(&other, bytes.NewReader(bytes.Replace(z.plain, []byte("77"), []byte("78"), 1))))
	require.NoError(t, os.WriteFile(z.Compressed(), other.Bytes(), 0o600))
	require.Equal(t, []string{"segment 0+0"}, z.problems())
	require.Equal(t, 100, z.intact(z.open(nil).Records(0)))
}

func TestZstdLostSidecars(t *testing.T) {
	for name, lose := range map[string]func(z *zstdLog) error{
		"index":        func(z *zstdLog) error { return os.Remove(z.Index) },
		"meta":         func(z *zstdLog) error { return os.Remove(filepath.Join(z.dir, filename.Partition)) },
		"damaged meta": func(z *zstdLog) error { return os.Truncate(filepath.Join(z.dir, filename.Partition), 5) },
	} {
		t.Run(name, func(t *testing.T) {
			z := newZstdLog(t, 10)
			require.NoError(t, lose(z))
			require.Empty(t, z.repair().Left)
			p, err := partition.Open(z.dir, nil)
			require.NoError(t, err)
			_, err = p.Append(zstdRecord(100))
			require.NoError(t, err)
			require.Equal(t, 101, z.intact(p.Records(0)))
			require.NoError(t, p.Close())
			require.Empty(t, z.problems())
			require.NoFileExists(t, z.Records)
		})
	}
}

// racedListing omits both names of the first segment, as a listing can during a conversion.
type racedListing struct{ vfs.FS }

func (r racedListing) List(dir string) ([]string, error) {
	names, err := r.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "000.jsonl") }), err
}

func TestZstdConversionBeforeEveryCall(t *testing.T) {
	z := newZstdLog(t, 10)
	for step, reached := 1, true; reached; step++ {
		for _, convert := range []func(){z.undo, z.compress} {
			reached = false
			log := z.open(&reader.Options{FS: vfstest.NewFault(racedListing{vfs.OS}, func(op vfstest.Op) error {
				if op.N == step {
					convert()
					reached = true
				}
				return nil
			})})
			require.Equal(t, 100, z.intact(log.Records(0)))
			require.EqualValues(t, len(z.plain), log.Info().Segments[0].Bytes)
		}
	}
}

func TestZstdDeletedFileIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newZstdLog(t, 10)
		z.undo()
		var closed atomic.Int32
		p, err := partition.Open(z.dir, &partition.Options{FS: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpClose && op.Path == z.Records {
				closed.Add(1)
			}
			return nil
		})})
		require.NoError(t, err)
		defer func() { require.NoError(t, p.Close()) }()
		require.Equal(t, 100, z.intact(p.Records(0)))
		time.Sleep(90 * time.Second)
		require.Zero(t, closed.Load())
		z.compress()
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, closed.Load())
		require.Equal(t, 100, z.intact(p.Records(0)))
	})
}

// TestCompressBesideEverything converts segments back and forth while a writer appends,
// compresses and trims, and while a follower, a group, a scan and Verify read.
func TestCompressBesideEverything(t *testing.T) {
	testplan.SkipWine(t, "a file that is removed while Wine opens it can yield an invalid handle")
	record := func(n uint64) string { return fmt.Sprintf(`{"n":%d}`, n) }
	for _, shared := range testplan.Sample(t, []bool{false, true}, 1, 1) {
		ctx, path := t.Context(), filepath.Join(t.TempDir(), "p")
		w, err := partition.Open(path, &partition.Options{Sync: partition.SyncOS, Shared: shared, SegmentRecords: 4, Compress: true, FS: nosync.BelowCI(),
			Retention: partition.Retention{MaxSegments: 4, Hold: partition.HoldNothing}})
		require.NoError(t, err)
		r, err := partition.OpenReader(path, nil)
		require.NoError(t, err)
		g, err := group.Open(path, "g", nil)
		require.NoError(t, err)
		member, err := g.Join(ctx)
		require.NoError(t, err)
		follow, stopFollow := iter.Pull2(r.Follow(ctx, 0))
		consume, stopConsume := iter.Pull2(member.Messages(ctx))

		convert := func(undo bool) error {
			report, err := partition.Compress(ctx, path, nil, partition.CompressOptions{Undo: undo})
			if len(report.Skipped) > 0 {
				return fmt.Errorf("skipped %v", report.Skipped)
			}
			return err
		}
		scan := func(p *partition.Partition) error {
			for rec, err := range p.Records(partition.Earliest) {
				if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Gone() > 0 {
					break
				}
				if err != nil || string(rec.Data) != record(rec.Offset) {
					return fmt.Errorf("scan: %q at %d: %v", rec.Data, rec.Offset, err)
				}
			}
			return nil
		}
		// The writer is one round, or two segments, ahead of the follower and the group.
		const round = 8
		for next := uint64(0); next < testplan.Count[uint64](4, 4, 20)*round; next += round {
			eachOffset := func(from uint64, do func(n uint64) (string, error)) error {
				for n := from; n < from+round; n++ {
					if got, err := do(n); err != nil || got != record(n) {
						return fmt.Errorf("%q at %d: %v", got, n, err)
					}
				}
				return nil
			}
			tasks := []func() error{
				func() error { return errors.Join(convert(true), convert(false)) },
				func() error { return errors.Join(convert(false), convert(true)) },
				func() error { return errors.Join(scan(r), scan(w), scan(r), scan(w)) },
				func() error {
					for problem, err := range r.Verify(ctx) {
						// A stalled append can look like damage, so only older records count.
						if err != nil || !problem.Note && problem.Offset+4 < next {
							return fmt.Errorf("verify: %v, %v", problem, err)
						}
					}
					return nil
				},
				func() error {
					return eachOffset(next, func(n uint64) (string, error) { return record(n), w.AppendAt(n, []byte(record(n))) })
				},
			}
			if next > 0 {
				tasks = append(tasks, func() error {
					return eachOffset(next-round, func(uint64) (string, error) {
						rec, err, _ := follow()
						return string(rec.Data), err
					})
				}, func() error {
					return eachOffset(next-round, func(uint64) (string, error) {
						msg, err, _ := consume()
						if err != nil {
							return "", err
						}
						defer msg.Ack()
						return string(msg.Data), nil
					})
				})
			}
			var running sync.WaitGroup
			errs := make([]error, len(tasks))
			for i, task := range tasks {
				running.Go(func() { errs[i] = task() })
			}
			running.Wait()
			require.NoError(t, errors.Join(errs...))
		}
		stopFollow()
		stopConsume()
		require.NoError(t, errors.Join(member.Close(), r.Close(), w.Close()))
		require.Empty(t, w.Stats().Compression.Error)
		for pattern, want := range map[string]int{"*.jsonl.zst": 3, "*.jsonl": 1, "*.index": 4, "*.tmp": 0} {
			names, err := filepath.Glob(filepath.Join(path, pattern))
			require.NoError(t, err)
			require.Len(t, names, want, pattern)
		}
	}
}
