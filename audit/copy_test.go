package audit

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// files holds the content of a log's files by name.
type files map[string][]byte

func (l *ledger) files(fsys vfs.FS) files {
	names, _ := fsys.List(ledgerDir) // fails before the log is created
	all := files{}
	for _, name := range names {
		data, err := vfs.ReadFile(fsys, ledgerFile(name), 1<<30)
		require.NoError(l, err)
		all[name] = data
	}
	return all
}

// restore returns a ledger like l that consists of the given files.
func (l *ledger) restore(all files) *ledger {
	restored := &ledger{T: l.T, opts: l.opts}
	restored.opts.FS = vfstest.NewMem()
	require.NoError(l, restored.opts.FS.Mkdir(ledgerDir, 0o700))
	require.NoError(l, restored.opts.FS.SyncDir("."))
	for name, data := range all {
		restored.write(ledgerFile(name), data)
	}
	return restored
}

func (l *ledger) repair(how partition.RepairOptions) partition.RepairReport {
	report, err := partition.Repair(l.Context(), ledgerDir, &partition.Options{FS: l.opts.FS}, how)
	require.NoError(l, err)
	return report
}

// moment is the state of a live log between two changes to its files.
type moment struct {
	files files
	acked uint64 // offset after the acknowledged records
	start uint64
}

// live runs a random workload, and returns every state that a backup tool could see.
func (l *ledger) live(rng *rand.Rand) (history []moment) {
	mem, now := l.opts.FS, moment{}
	opts := l.opts
	p, err := partition.Open(ledgerDir, &opts)
	require.NoError(l, err)
	require.NoError(l, p.Close())
	opts.FS = vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind.Changes() && op.Kind != vfstest.OpSync && op.Kind != vfstest.OpSyncDir {
			now.files = l.files(mem)
			history = append(history, now)
		}
		return nil
	})
	p, err = partition.Open(ledgerDir, &opts)
	require.NoError(l, err)
	place, err := offsets.Locate(store.Resolve(opts.FS, ledgerDir))
	require.NoError(l, err)
	for range 60 {
		switch rng.IntN(12) {
		case 0:
			_, err = partition.Compress(l.Context(), ledgerDir, &partition.Options{FS: opts.FS}, partition.CompressOptions{})
		case 1:
			now.start = max(now.start, now.acked-min(now.acked, 600))
			err = p.Trim(now.start)
		case 2:
			_, err = offsets.Update(place, 0, func(f *offsets.File) error {
				f.Set("g", "0", offsets.Entry{Next: now.acked})
				return nil
			})
		case 3, 4, 5:
			err = p.Sync()
		default:
			batch := make([][]byte, 1+rng.IntN(120))
			for i := range batch {
				batch[i] = numberedRecord(now.acked + uint64(i))
			}
			_, err = p.AppendBatch(batch)
			now.acked += uint64(len(batch))
		}
		require.NoError(l, err)
	}
	require.NoError(l, p.Close())
	now.files = l.files(mem)
	return append(history, now)
}

// backup copies the log into dst as rsync, tar and restic do: it lists the directory at
// moment first, and reads each file at a later one. It deletes nothing from dst.
func backup(rng *rand.Rand, history []moment, first int, sorted bool, dst files) (last int, vanished bool) {
	names, pace := slices.Sorted(maps.Keys(history[first].files)), 1+rng.IntN(8)
	if !sorted {
		rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	}
	last = first
	for _, name := range names {
		// A listing between the two files of a roll looks like a lost segment, which repair reports.
		if stem, ok := strings.CutSuffix(name, ".index"); ok && !slices.Contains(names, stem+".jsonl") && !slices.Contains(names, stem+".jsonl.zst") {
			vanished = true
		}
		if data, ok := history[last].files[name]; ok {
			dst[name] = data
		} else if !strings.HasSuffix(name, ".tmp") {
			vanished = true
		}
		last = min(last+rng.IntN(pace+1), len(history)-1)
	}
	return last, vanished
}

// TestRestoreLiveCopy follows the procedure of the manual for copies that mix moments.
func TestRestoreLiveCopy(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng, actions := testplan.Rand(t), map[string]int{}
	for round := range testplan.Count(4, 4, 40) {
		l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}
		if round%2 == 0 {
			l.opts.SigningKey = memoryKey(t)
		}
		var history []moment
		// No timer fires in a bubble, so the history is reproducible.
		synctest.Test(t, func(t *testing.T) { history = (&ledger{T: t, opts: l.opts}).live(rng) })
		for try := range 60 {
			dst, sorted, first, last := files{}, try%2 == 0, 0, 0
			// Earlier runs leave stale files, and a run in which a file vanished is repeated.
			for runs, again := rng.IntN(3), true; again; runs-- {
				first = last + rng.IntN((len(history)-last+1)/2)
				last, again = backup(rng, history, first, sorted, dst)
				again = again || runs > 0
			}
			restored, before := l.restore(dst), history[first]
			what := fmt.Sprintf("round %d, try %d, moments %d to %d: %v", round, try, first, last, slices.Sorted(maps.Keys(dst)))
			how := partition.RepairOptions{Execute: true}
			report := restored.repair(how)
			if l.opts.SigningKey != nil {
				_, err := restored.verify(restored.opts.FS)
				require.Equal(t, len(report.Left) == 0, err == nil, "%s: %v, %v", what, report.Left, err)
				// The spare checkpoint is enough if it was read first.
				how.Rewind = true
				if !sorted {
					how.Checkpoint = string(before.files[filename.Checkpoint])
				}
				rewound := restored.repair(how)
				report.Actions, report.Left = append(report.Actions, rewound.Actions...), rewound.Left
			}
			require.Empty(t, append(report.Left, report.Shifts...), what)
			for _, a := range report.Actions {
				actions[a.Action]++
			}
			require.Empty(t, restored.repair(how).Actions, what)
			if l.opts.SigningKey != nil {
				spare, err := merkle.NewSavedReader(bytes.NewReader(before.files[filename.SpareCheckpoint])).Next()
				require.NoError(t, err)
				restored.saved = spare.Note
				restored.passes()
			}
			restored.requireWhole(history[last].start, before.acked, what)
		}
	}
	t.Log(actions)
	for _, action := range []string{partition.ActionIndex, partition.ActionPromise, partition.ActionRemove, partition.ActionHashes, partition.ActionRewind} {
		require.Positive(t, actions[action], action)
	}
}

// requireWhole checks that the log has the records [from, to), no gap and no group past
// its end, and that it accepts appends.
func (l *ledger) requireWhole(from, to uint64, what string) {
	p, err := partition.Open(ledgerDir, &l.opts)
	require.NoError(l, err, what)
	start, next, err := p.Log().Bounds(l.Context())
	require.NoError(l, err, what)
	require.True(l, start <= from && next >= to, "%s: has %d to %d, want %d to %d", what, start, next, from, to)
	place, err := offsets.Locate(store.Resolve(l.opts.FS, ledgerDir))
	require.NoError(l, err)
	groups, _, err := offsets.Read(place)
	require.NoError(l, err, what)
	require.LessOrEqual(l, groups.Groups["g"]["0"].Next, next, what)
	for range 2 {
		var batch [][]byte
		for range 200 {
			batch, next = append(batch, numberedRecord(next)), next+1
		}
		_, err = p.AppendBatch(batch)
		require.NoError(l, err, what)
	}
	var got, want []byte
	for block, err := range p.Log().Blocks(start, next) {
		require.NoError(l, err, what)
		got = append(got, block.Data...)
	}
	for n := start; n < next; n++ {
		want = append(append(want, numberedRecord(n)...), '\n')
	}
	require.True(l, string(want) == string(got), what)
	for problem, err := range p.Verify(l.Context()) {
		require.NoError(l, err, what)
		require.True(l, problem.Note, "%s: %+v", what, problem)
	}
	require.NoError(l, p.Close(), what)
	if l.opts.SigningKey != nil {
		require.Equal(l, next, l.passes().Verified.To, what)
	}
}
