package partition_test

import (
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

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
