package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// addLines appends the words of text as records, in the validation mode v.
func addLines(t *testing.T, fsys vfs.FS, path string, v partition.Validate, text string) {
	t.Helper()
	edit(t, path, &partition.Options{FS: fsys, Validate: v}, func(p *partition.Partition) {
		for word := range strings.FieldsSeq(text) {
			_, err := p.Append([]byte(word))
			require.NoError(t, err)
		}
	})
}

// problemsOf returns the findings of a verification, without the paths.
func problemsOf(t *testing.T, fsys vfs.FS, path string) (found []string) {
	t.Helper()
	p, err := partition.OpenReader(path, &partition.Options{FS: fsys})
	require.NoError(t, err)
	defer p.Close()
	for problem, err := range p.Verify(t.Context()) {
		require.NoError(t, err)
		if problem.Kind == partition.KindChecksum {
			problem.Offset = 0 // The blocks of checksums depend on how the records were written.
		}
		if !problem.Note {
			found = append(found, fmt.Sprintf("%s at %d", problem.Kind, problem.Offset))
		}
	}
	return found
}

// TestRestoredLogIsTheLog damages a log and its restored copy in the same way, and then uses both.
func TestRestoredLogIsTheLog(t *testing.T) {
	random := testplan.Rand(t)
	for i := range testplan.Count(6, 20, 400) {
		random := rand.New(rand.NewPCG(random.Uint64(), 0))
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			// A segment ends only between two appends, so both logs get the same segments only from single records.
			perSegment, batch := 8, 1
			if i%2 == 0 {
				perSegment, batch = 1000, 1+random.IntN(20)
			}
			dir := t.TempDir()
			original, backup, restored := filepath.Join(dir, "original"), filepath.Join(dir, "backup"), filepath.Join(dir, "restored")
			mirror := func(from, to string) {
				_, err := Copy(t.Context(), from, to, &Options{Groups: true, fs: nosync.FS, batch: batch})
				require.NoError(t, err)
			}
			require.NoError(t, partition.WriteConfig(original, unsynced(nil), partition.Config{SegmentRecords: uint64(perSegment)}))
			next := 0
			for range 1 + random.IntN(4) {
				n, mode := 2+random.IntN(12), partition.Strict
				if random.IntN(4) == 0 {
					mode = partition.Frame
					addLines(t, nil, original, mode, "text")
					next++
				}
				var text string
				for range n {
					text += fmt.Sprintf(`{"n":%d} `, next)
					next++
				}
				addLines(t, nil, original, mode, text)
				if random.IntN(2) == 0 {
					mirror(original, backup)
				}
			}
			if sealed := (next - 1) / perSegment * perSegment; sealed > 0 && random.IntN(2) == 0 {
				offset := uint64(random.IntN(sealed))
				eraseIn(t, original, partition.Options{}, blanked(offset, offset+1))
				require.NoError(t, os.RemoveAll(backup)) // A backup would keep the record.
			}
			consumed := 1 + random.IntN(next-1)
			setEntry(t, original, "g", "0", offsets.Entry{Next: uint64(consumed)})
			mirror(original, backup)
			mirror(backup, restored)

			base, kind, where := uint64(random.IntN(next)/perSegment*perSegment), random.IntN(6), random.Float64()
			use := func(path string) (results []any) {
				// A writer syncs the records that it finds, so this gives both logs the same durable watermark.
				p, err := private.Of(unsynced(nil)).Reopen(path)
				require.NoError(t, err)
				require.NoError(t, p.Close())
				damageSegment(t, segment.PairAt(path, base), kind, where)

				results = append(results, problemsOf(t, nil, path))
				report, err := partition.Repair(t.Context(), path, unsynced(nil), partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
				require.NoError(t, err)
				for _, a := range report.Actions {
					// The blocks of checksums depend on how the records were written, and a renumbering moves a group
					// back to the start of its block.
					if a.Action != partition.ActionChecksum && a.Action != partition.ActionGroup {
						results = append(results, fmt.Sprintf("%s at %d loses %d", a.Action, a.Offset, a.Lost))
					}
				}
				results = append(results, len(report.Left), problemsOf(t, nil, path))
				edit(t, path, nil, func(p *partition.Partition) {
					offset, err := p.Append([]byte(`"last"`))
					require.NoError(t, err)
					results = append(results, offset, p.Recovery().WasChecked)
				})
				return append(results, consumeUntil(t, path, uint64(consumed), `"last"`))
			}
			require.Equal(t, use(original), use(restored), "damage %d at %.2f of segment %d", kind, where, base)
		})
	}
}

// damageSegment applies one of six kinds of damage. where is its place, as a fraction of the records file.
func damageSegment(t *testing.T, pair segment.Pair, kind int, where float64) {
	data, err := os.ReadFile(pair.Records)
	require.NoError(t, err)
	at := int(where * float64(len(data)))
	switch kind {
	case 0:
		data[at] = 'X'
	case 1:
		data[at] = 0
	case 2:
		data = slices.Delete(data, at, at+1)
	case 3:
		data = slices.Insert(data, at, '\n')
	case 4:
		data = data[:at]
	case 5:
		data[at] = 'X'
		require.NoError(t, os.Remove(pair.Index))
	}
	require.NoError(t, os.WriteFile(pair.Records, data, 0o600))
}

// consumeUntil returns what the group g gets, up to the record last or an error. It leaves out any earlier record
// whose offset is below from.
func consumeUntil(t *testing.T, path string, from uint64, last string) (got []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m, err := openGroup(t, nosync.FS, path, "g").Join(ctx)
	require.NoError(t, err)
	for msg, err := range m.Messages(ctx) {
		if err != nil {
			got = append(got, "error")
			break
		}
		if msg.Offset >= from || string(msg.Data) == last {
			got = append(got, fmt.Sprintf("%d %s", msg.Offset, msg.Data))
		}
		msg.Ack()
		if string(msg.Data) == last {
			break
		}
	}
	require.NoError(t, ctx.Err())
	return append(got, fmt.Sprint("closed: ", m.Close() == nil))
}

// requireStrictFrom checks at which position of its only segment a log begins to be validated strictly.
func requireStrictFrom(t *testing.T, fsys vfs.FS, path string, position int64) {
	t.Helper()
	meta, _, err := segment.ReadMeta(fsys, path)
	require.NoError(t, err)
	require.Equal(t, segment.ValidateStrictName, meta.Validate)
	require.Equal(t, segment.Boundary{Position: position}, meta.Unchecked)
	require.Empty(t, problemsOf(t, fsys, path))
}

func TestValidationOfCopy(t *testing.T) {
	t.Run("no mode in the source", func(t *testing.T) {
		from, to := paths(t)
		require.NoError(t, os.WriteFile(from+".jsonl", []byte("{}\n\n{}\n"), 0o600))
		mustCopy(t, from+".jsonl", to)
		meta, _, err := segment.ReadMeta(vfs.OS, to)
		require.NoError(t, err)
		require.False(t, meta.Strict(0, 3))
		require.True(t, meta.Strict(0, 4))

		require.NoError(t, os.WriteFile(from+".jsonl", []byte("{}\n\n{}\ntext\n{}\n"), 0o600))
		mustCopy(t, from+".jsonl", to)
		meta, _, err = segment.ReadMeta(vfs.OS, to)
		require.NoError(t, err)
		require.Equal(t, "frame", meta.Validate)
	})
	t.Run("bucket", func(t *testing.T) {
		from, to := paths(t)
		_, url := archivetest.New(t)
		add(t, from, nil, 5, 0)
		mustCopy(t, from, url+"/log")
		mustCopy(t, url+"/log", to)
		requireStrictFrom(t, vfs.OS, to, 0)
	})
	t.Run("a lost record", func(t *testing.T) {
		from, to := paths(t)
		add(t, from, nil, 5, 0)
		damageSegment(t, segment.PairAt(from, 0), 0, 0.2)
		_, err := partition.Repair(t.Context(), from, unsynced(nil), partition.RepairOptions{Execute: true})
		require.NoError(t, err)
		var logged strings.Builder
		_, err = Copy(t.Context(), from, to, &Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		require.NoError(t, err)
		requireStrictFrom(t, vfs.OS, to, 16) // The copy has no quarantine file that explains the blank line.
		require.Regexp(t, `only by their checksums.* before=2\n`, logged.String())
	})
	t.Run("a copy by an earlier release", func(t *testing.T) {
		from, to := paths(t)
		add(t, from, nil, 1, 0)
		addLines(t, nil, to, partition.Frame, `{"n":0}`)
		mustCopy(t, from, to)
		meta, _, err := segment.ReadMeta(vfs.OS, to)
		require.NoError(t, err)
		require.Equal(t, "frame", meta.Validate)
		add(t, from, nil, 1, 0)
		mustCopy(t, from, to)
		requireStrictFrom(t, vfs.OS, to, 8)
	})
	t.Run("maintenance keeps the mark", func(t *testing.T) {
		from, to := paths(t)
		add(t, from, nil, 2, 0)
		mustCopy(t, from, to)
		marked := func() bool {
			meta, _, err := segment.ReadMeta(vfs.OS, to)
			require.NoError(t, err)
			return meta.Mirror
		}
		eraseIn(t, to, partition.Options{}, blanked(0, 1))
		require.True(t, marked())
		add(t, to, nil, 1, 0)
		require.False(t, marked())
	})
}

// TestValidationCrash stops a mirror before each change to the files, while it goes from strict to frame and back.
func TestValidationCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	base := vfstest.NewMem()
	addLines(t, base, "/from", partition.Strict, "{}")
	_, err := Copy(t.Context(), "/from", "/to", &Options{fs: base})
	require.NoError(t, err)
	addLines(t, base, "/from", partition.Frame, "text {}")
	addLines(t, base, "/from", partition.Strict, "{} {}")
	for step, done := int64(1), false; !done; step++ {
		for _, crash := range []vfstest.CrashConfig{
			{Data: vfstest.DataKept, Names: vfstest.NamesKept},
			{Data: vfstest.DataKept, Names: vfstest.NamesLost},
			{Data: vfstest.DataLost, Names: vfstest.NamesKept},
			{Data: vfstest.DataTorn, Names: vfstest.NamesSubset, Seed: uint64(step)},
		} {
			mem := base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
			var changes atomic.Int64
			_, err := Copy(t.Context(), "/from", "/to", &Options{fs: vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind.Changes() && changes.Add(1) >= step {
					return vfstest.ErrCrashed
				}
				return nil
			})})
			done = changes.Load() < step
			if done {
				require.NoError(t, err)
			}
			mem = mem.Crash(crash)
			_, err = Copy(t.Context(), "/from", "/to", &Options{fs: mem})
			require.NoError(t, err, "step %d", step)
			requireSame(t, mem, "/from", "/to")
			requireStrictFrom(t, mem, "/to", 11)
		}
	}
}

func TestRestoreGolden(t *testing.T) {
	golden := testplan.Path("testdata/mirror-restore-v1")
	meta, _, err := segment.ReadMeta(vfs.OS, golden)
	require.NoError(t, err)
	require.True(t, meta.Mirror)
	ledger, err := mirrorfile.Read(offsets.In(store.Resolve(nil, golden), ""))
	require.NoError(t, err)
	require.Equal(t, "0123456789abcdef", ledger.Chosen)
	require.Equal(t, "fedcba9876543210", ledger.Declined)
}
