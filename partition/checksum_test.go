package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

var firstPair = segment.PairAt("p", 0)

// payments returns the lines of the records [from, to), about 100 bytes each.
func payments(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, `{"n":%d,"amount":128.80,"pad":"%s"}`+"\n", i, strings.Repeat("x", 60+i%7))
	}
	return b.String()
}

func appendPayments(t *testing.T, p *Partition, from, to int) {
	t.Helper()
	_, err := p.ReadFrom(strings.NewReader(payments(from, to)))
	require.NoError(t, err)
}

// changeAmount edits record n of the first segment.
func changeAmount(t *testing.T, fsys vfs.FS, n int, amount string) {
	prefix := fmt.Sprintf(`{"n":%d,"amount":`, n)
	saveInPlace(t, fsys, firstPair.Records, strings.Replace(fileText(t, fsys, firstPair.Records), prefix+"128.80", prefix+amount, 1))
}

// requireClean verifies the log and returns how many bytes have no checksum.
func requireClean(t *testing.T, fsys vfs.FS, path string) int64 {
	t.Helper()
	p, err := OpenReader(path, &Options{FS: fsys})
	require.NoError(t, err)
	found, n, err := verifyIdle(p)
	require.NoError(t, err)
	require.Empty(t, found)
	require.NoError(t, p.Close())
	return n.Unchecksummed
}

// requireChanged checks that the only problem is the block of record n.
func requireChanged(t *testing.T, fsys vfs.FS, n uint64) {
	t.Helper()
	found := problemsOn(t, fsys, "p")
	require.Len(t, found, 1)
	p := found[0]
	require.Equal(t, KindChecksum, p.Kind)
	require.True(t, p.Offset <= n && n < p.Offset+p.Records && p.Length < 2*checksum.BlockBytes, "%+v", p)
}

func TestOnlyRepairAcceptsAnEdit(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, mode := range syncModes {
		for _, n := range []int{0, 1000, 1999} {
			opts := &Options{FS: vfstest.NewMem(), Sync: mode, OnMismatch: reader.MismatchWarn}
			p := mustOpen(t, "p", opts)
			appendPayments(t, p, 0, 2000)
			require.NoError(t, p.Close())
			require.Zero(t, requireClean(t, opts.FS, "p"))
			changeAmount(t, opts.FS, n, "928.80")
			requireChanged(t, opts.FS, uint64(n))

			p = mustOpen(t, "p", opts)
			appendPayments(t, p, 2000, 2001)
			require.Len(t, read(t, p, 0), 2001)
			require.NoError(t, p.Roll())
			require.NoError(t, p.Close())
			for _, execute := range []bool{false, true} {
				requireChanged(t, opts.FS, uint64(n))
				report, err := Repair(t.Context(), "p", opts, RepairOptions{Execute: execute, AcceptEdits: true})
				require.NoError(t, err)
				require.Len(t, report.Actions, 1)
				require.Equal(t, ActionChecksum, report.Actions[0].Action)
			}
			require.Zero(t, requireClean(t, opts.FS, "p"))
		}
	}
}

func TestEditBeforeChecksumsAreSaved(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem, Sync: SyncOS})
	appendPayments(t, p, 0, 10)
	changeAmount(t, mem, 3, "928.80")
	require.NoError(t, p.Close())
	requireChanged(t, mem, 3)
}

func TestRebuiltIndexHidesNoEdit(t *testing.T) {
	for _, amount := range []string{"99928.80", "1"} {
		for _, opts := range []Options{{}, {Sync: SyncOS}, {Shared: true}, {Shared: true, Sync: SyncOS}} {
			synctest.Test(t, func(t *testing.T) {
				opts.FS = vfstest.NewMem()
				p := mustOpen(t, "p", &opts)
				appendPayments(t, p, 0, 3000)
				time.Sleep(time.Second) // the records are published
				changeAmount(t, opts.FS, 1000, amount)
				_, err := p.Append([]byte("1"))
				if err = errors.Join(err, p.Close()); opts.Shared {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, ErrForeignWrite)
				}
				p = mustOpen(t, "p", &opts)
				appendPayments(t, p, 3000, 3010)
				require.NoError(t, p.Close())
				requireChanged(t, opts.FS, 1000)
			})
		}
	}
}

func TestCrashCausesNoChecksumMismatch(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, mode := range testplan.Sample(t, syncModes, 1, 1) {
		synctest.Test(t, func(t *testing.T) {
			for step, crashed := 1, true; crashed; step++ {
				mem := vfstest.NewMem()
				fsys := vfstest.NewFault(mem, vfstest.CrashAt(step))
				if p, err := Open("p", &Options{FS: fsys, Sync: mode, SegmentRecords: 18}); err == nil {
					for i := 0; i < 4 && err == nil; i++ {
						if _, err = p.ReadFrom(strings.NewReader(payments(6*i, 6*i+6))); err == nil && i == 1 {
							err = p.Sync()
						}
						time.Sleep(200 * time.Millisecond)
					}
					crashed = p.Close() != nil
				}
				if crashed && !fsys.Ops()[step-1].Kind.Changes() {
					continue
				}
				for _, records := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept, vfstest.DataSubset} {
					for sums := vfstest.DataLost; sums <= vfstest.DataSubset; sums++ {
						after := mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesKept, Seed: uint64(step), File: func(name string) vfstest.DataLoss {
							if strings.HasSuffix(name, ".crc") {
								return sums
							}
							return records
						}})
						if log, err := reader.Open("p", &reader.Options{FS: after, OnMismatch: reader.MismatchFail}); err == nil {
							for _, err := range log.Records(0) {
								require.NotErrorIs(t, err, ErrChecksum, "before recovery: %v, step %d", mode, step)
							}
							require.NoError(t, log.Close())
						}
						p := mustOpen(t, "p", &Options{FS: after})
						appendPayments(t, p, 100, 101)
						require.NoError(t, p.Close())
						if missing := requireClean(t, after, "p"); !p.Recovery().IndexRebuilt {
							require.Zero(t, missing, "%v, step %d", mode, step)
						}
					}
				}
			}
		})
	}
}

func TestSharedWritersChecksumEverything(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem(), Shared: true, SegmentRecords: 1500}
	writers := []*Partition{mustOpen(t, "p", opts), mustOpen(t, "p", opts)}
	for i := range 40 {
		appendPayments(t, writers[i%3%2], 100*i, 100*i+100)
		if i%7 == 0 {
			require.NoError(t, writers[i%2].Sync())
		}
	}
	require.NoError(t, writers[0].Close())
	require.NoError(t, writers[1].Close())
	require.Zero(t, requireClean(t, opts.FS, "p"))
	changeAmount(t, opts.FS, 150, "928.80")
	requireChanged(t, opts.FS, 150)
}

// Readers report no false mismatch while writers overwrite the last checksum, roll, compress and trim.
func TestLiveLogCausesNoChecksumMismatch(t *testing.T) {
	testplan.Concurrent(t)
	for _, shared := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "log")
		opts := &Options{Sync: SyncOS, Shared: shared, SegmentRecords: 2500, Notify: func(n *reader.Notice) { t.Error(n) }}
		writers := []*Partition{mustOpen(t, dir, opts)}
		if shared {
			writers = append(writers, mustOpen(t, dir, opts))
		}
		outside, err := OpenReader(dir, opts)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		check := func(_ Record, err error) bool {
			if err != nil && ctx.Err() == nil && !errors.As(err, new(*RangeError)) {
				t.Error(err)
			}
			return true
		}
		var readers sync.WaitGroup
		for _, p := range []*Partition{outside, writers[0]} {
			readers.Go(func() { p.Follow(ctx, reader.Earliest)(check) })
			readers.Go(func() {
				for ctx.Err() == nil {
					p.Records(reader.Earliest)(check)
					p.Backward(reader.UnknownOffset)(check)
					for offset, next := p.Bounds(); offset < next; offset += 97 {
						_, err := p.Get(offset)
						check(Record{}, err)
					}
				}
			})
		}
		for i := range 60 {
			w := writers[i%len(writers)]
			appendPayments(t, w, 200*i, 200*i+200)
			require.NoError(t, w.Sync())
			if i%15 == 14 {
				_, err := Compress(ctx, dir, nil, CompressOptions{})
				require.NoError(t, err)
				require.NoError(t, w.Trim(uint64(100*i)))
			}
		}
		stop()
		readers.Wait()
		for _, p := range append(writers, outside) {
			require.NoError(t, p.Close())
		}
	}
}

func TestMissingChecksums(t *testing.T) {
	mem := vfstest.NewMem()
	var logged bytes.Buffer
	p := mustOpen(t, "p", &Options{Logger: slog.New(slog.NewTextHandler(&logged, nil)), FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpOpen && op.Path == firstPair.Checksums() {
			return syscall.ENOSPC
		}
		return nil
	})})
	appendPayments(t, p, 0, 10)
	require.NoError(t, p.Close())
	require.Contains(t, logged.String(), "cannot save checksums")

	opts := &Options{FS: mem}
	p = mustOpen(t, "p", opts)
	appendPayments(t, p, 10, 20)
	require.NoError(t, p.Close())
	report, err := Repair(t.Context(), "p", opts, RepairOptions{Execute: true})
	require.NoError(t, err)
	require.Empty(t, report.Actions)
	require.EqualValues(t, len(payments(0, 10)), requireClean(t, mem, "p"))
	_, err = Repair(t.Context(), "p", opts, RepairOptions{Execute: true, AddChecksums: true})
	require.NoError(t, err)
	require.Zero(t, requireClean(t, mem, "p"))
}

func TestOnlyMatchingBlocksAreValid(t *testing.T) {
	mem := vfstest.NewMem()
	for i, validate := range []Validate{Strict, Frame} {
		p := mustOpen(t, "p", &Options{FS: mem, Validate: validate})
		appendPayments(t, p, 8000*i, 8000*i+8000)
		require.NoError(t, p.Close())
	}
	changeAmount(t, mem, 4000, "12x.80")
	log, err := reader.Open("p", &reader.Options{FS: mem, OnMismatch: reader.MismatchWarn})
	require.NoError(t, err)
	all, next, valid := []byte(payments(0, 5)), uint64(5), 0
	for lines, err := range log.Blocks(next, reader.UnknownOffset) {
		require.NoError(t, err)
		require.Equal(t, next, lines.First)
		all, next = append(all, lines.Data...), next+uint64(lines.Count)
		if lines.Valid {
			require.False(t, next > 8000 || bytes.Contains(lines.Data, []byte("12x")))
			valid += lines.Count
		}
	}
	require.Equal(t, fileText(t, mem, firstPair.Records), string(all))
	require.Greater(t, valid, 8000-2*700, "all but the partly read block and the changed one")
	require.NoError(t, log.Close())
}

// Every later version must accept and reproduce the checksums in testdata/checksums-v1. That log has one block of
// strictly validated records, and one that was validated only by Frame.
func TestGoldenChecksums(t *testing.T) {
	const golden = "../testdata/checksums-v1"
	require.Zero(t, requireClean(t, vfs.OS, golden))
	mem := vfstest.NewMem()
	for i, validate := range []Validate{Strict, Frame} {
		p := mustOpen(t, "p", &Options{FS: mem, Validate: validate})
		require.NoError(t, p.AppendAt(uint64(2*i), []byte(`{"n":1}`), []byte(`"two"`)))
		require.NoError(t, p.Close())
	}
	require.Equal(t, fileText(t, vfs.OS, segment.PairAt(golden, 0).Checksums()), fileText(t, mem, firstPair.Checksums()))
}

func TestRepairBesideASharedWriter(t *testing.T) {
	opts := &Options{FS: vfstest.NewMem(), Shared: true}
	p := mustOpen(t, "p", opts)
	appendPayments(t, p, 0, 6)
	changeAmount(t, opts.FS, 2, "12x.80")
	_, err := Repair(t.Context(), "p", opts, RepairOptions{Execute: true})
	require.NoError(t, err)
	appendPayments(t, p, 6, 7)
	require.NoError(t, p.Close())
	found := problemsOn(t, opts.FS, "p")
	require.Len(t, found, 1)
	require.Equal(t, KindGap, found[0].Kind)
}

// Scans must end their reads at the boundaries of checksum blocks, because a block that is split between two reads is
// compared by neither.
func TestScanComparesEveryChecksum(t *testing.T) {
	for _, size := range []int{30, 230, 3000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			dir, n := filepath.Join(t.TempDir(), "p"), min(20_000, 5<<20/size)
			p := mustOpen(t, dir, nil)
			_, err := p.ReadFrom(strings.NewReader(strings.Repeat(`"`+strings.Repeat("x", size)+"\"\n", n)))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			log, err := reader.Open(dir, nil)
			require.NoError(t, err)
			defer func() { require.NoError(t, log.Close()) }()
			for name, pieces := range map[string][]reader.Piece{
				"serial":   {log.Blocks(0, uint64(n))},
				"parallel": slices.Collect(log.Pieces(t.Context(), 0, uint64(n))),
			} {
				compared := 0
				for _, piece := range pieces {
					for lines, err := range piece {
						require.NoError(t, err)
						require.True(t, lines.Valid, "%s, offset %d", name, lines.First)
						compared += lines.Count
					}
				}
				require.Equal(t, n, compared, name)
			}
		})
	}
}
