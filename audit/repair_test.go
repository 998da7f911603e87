package audit

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

var execute = partition.RepairOptions{Execute: true}

// Each derived file is damaged in each way. Repair restores full function, or says that it cannot.
func TestRepairDerivedFiles(t *testing.T) {
	testplan.From(t, testplan.CI)
	damages := map[string]func(all files, name string){
		"removed":   func(all files, name string) { delete(all, name) },
		"emptied":   func(all files, name string) { all[name] = nil },
		"cut":       func(all files, name string) { all[name] = all[name][:len(all[name])-9] },
		"bad start": func(all files, name string) { all[name] = slices.Concat([]byte("XXXX"), all[name][4:]) },
		"bad end":   func(all files, name string) { all[name] = slices.Concat(all[name][:len(all[name])-4], []byte("XXXX")) },
	}
	for _, start := range []uint64{0, 300} {
		for _, signed := range []bool{true, false} {
			l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}
			if signed {
				l.opts.SigningKey = memoryKey(t)
			}
			l.append(0, 700)
			l.compress()
			l.append(700, 1000)
			l.trim(start)
			intact := l.files(l.opts.FS)
			for name := range intact {
				for kind, damage := range damages {
					if strings.Contains(name, ".jsonl") || name == filename.SpareCheckpoint {
						continue
					}
					what, all := fmt.Sprintf("start %d, signed %v: %s %s", start, signed, name, kind), maps.Clone(intact)
					damage(all, name)
					c := l.restore(all)
					plan := c.repair(partition.RepairOptions{})
					require.Len(t, c.files(c.opts.FS), len(all), what)
					report := c.repair(execute)
					require.Equal(t, []any{len(plan.Actions), plan.Left}, []any{len(report.Actions), report.Left}, what)
					require.Empty(t, report.Shifts, what)

					// Nothing else holds the signature, the history or the hashes of trimmed records.
					trimmedTile := start > 0 && name == "audit.tiles1" && kind != "cut" && kind != "bad end"
					if trimmedTile || name == filename.Checkpoint || name == filename.History || strings.HasPrefix(name, filename.EdgePrefix) {
						require.Len(t, report.Left, 1, what)
						require.Contains(t, report.Left[0], "from a copy", what)
						require.Equal(t, len(all[name]), len(c.files(c.opts.FS)[name]), what)
						continue
					}
					require.Empty(t, report.Left, what)
					// A checksum file without entries looks like that of an earlier version. An ID cannot be derived.
					if name != filename.ID && !strings.HasSuffix(name, ".json") && (!strings.HasSuffix(name, ".crc") || strings.HasPrefix(kind, "bad")) {
						require.Equal(t, intact[name], c.read(ledgerFile(name)), what)
					}
					if signed {
						c.passes()
					}
					c.requireWhole(start, 1000, what)
				}
			}
		}
	}
}

func TestRepairLargeTree(t *testing.T) {
	testplan.From(t, testplan.CI)
	const n = 1<<16 + 1000
	l := newLedger(t, 0)
	l.opts.SegmentRecords = 0
	l.append(0, 300)
	l.with((*partition.Partition).Roll)
	l.append(300, n)
	l.trim(300)
	intact := l.files(l.opts.FS)
	l.remove(ledgerPair(300).Hashes(), ledgerFile("audit.tiles2"))
	l.write(ledgerFile("audit.tiles1"), intact["audit.tiles1"][:32])
	require.Len(t, l.repair(execute).Actions, 3)
	require.True(t, maps.EqualFunc(intact, l.files(l.opts.FS), bytes.Equal))
}

func TestRepairAfterInitOfTrimmedLog(t *testing.T) {
	l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}
	l.append(0, 1000)
	l.trim(300)
	l.opts.SigningKey = memoryKey(t)
	require.NoError(t, Init(t.Context(), ledgerDir, &l.opts))
	l.trim(600)
	l.remove(ledgerPair(600).Hashes())
	require.Len(t, l.repair(execute).Actions, 1)
	require.Equal(t, Range{600, 1000}, l.passes().Verified)
}

func TestRepairConcealsNothing(t *testing.T) {
	testplan.From(t, testplan.CI)
	junk, last := []byte("XXXX"), ledgerPair(900)
	for name, tamper := range map[string]func(*ledger){
		"edit":              func(l *ledger) { l.edit(300, "400", "4", 0) },
		"edit and hashes":   func(l *ledger) { l.edit(300, "400", "4", 2) },
		"edit and bit rot":  func(l *ledger) { l.edit(300, "400", "4", 0); l.patch(last.Hashes(), 0, junk) },
		"edit of the end":   func(l *ledger) { l.edit(900, "999", "9", 1) },
		"truncation":        func(l *ledger) { l.edit(900, "{\"n\":999}\n", "", 0) },
		"last segment":      func(l *ledger) { l.remove(last.Records, last.Index, last.Checksums(), last.Hashes()) },
		"edited checkpoint": func(l *ledger) { l.replace(ledgerFile(filename.Checkpoint), "time 2", "time 3") },
		"forged spare": func(l *ledger) {
			l.edit(900, "{\"n\":999}\n", "", 0)
			l.replace(ledgerFile(filename.SpareCheckpoint), "\n1000\n", "\n999\n")
		},
		"edit, old spare": func(l *ledger) { l.edit(900, "999", "9", 0); l.write(ledgerFile(filename.SpareCheckpoint), l.saved) },
		"cut and early edit": func(l *ledger) {
			l.edit(900, "{\"n\":999}\n", "", 0)
			l.edit(0, "200", "2", 0)
			l.write(ledgerFile(filename.SpareCheckpoint), l.saved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(t, 950)
			l.save()
			l.append(950, 1000)
			tamper(l)
			l.saved = nil
			before := l.files(l.opts.FS)
			for _, rewind := range []bool{false, true} {
				require.NotEmpty(t, l.repair(partition.RepairOptions{Execute: true, AcceptEdits: true, Renumber: true, Rewind: rewind}).Left)
				_, err := l.verify(l.opts.FS)
				require.ErrorIs(t, err, ErrMismatch)
			}
			for name, data := range l.files(l.opts.FS) {
				if strings.HasPrefix(name, "audit.") || strings.HasSuffix(name, filename.HashesExt) {
					require.Equal(t, before[name], data, name)
				}
			}
		})
	}
}

// A record that changes after the plan was made must not get a new hash.
func TestRepairRechecksRecords(t *testing.T) {
	l := newLedger(t, 100)
	hashes := ledgerPair(0).Hashes()
	l.patch(hashes, 0, []byte("XXXX"))
	before, edited := l.read(hashes), false
	fsys := vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
		if op.Path == hashes+".tmp" && !edited {
			l.edit(0, "50", "55", 0)
			edited = true
		}
		return nil
	})
	_, err := partition.Repair(t.Context(), ledgerDir, &partition.Options{FS: fsys}, execute)
	require.ErrorContains(t, err, "signed root")
	require.Equal(t, before, l.read(hashes))
	require.NotContains(t, l.files(l.opts.FS), "00000000000000000000.hashes.tmp")
}

func TestDamagedHashesNameTheRemedy(t *testing.T) {
	for _, damage := range []func(*ledger){
		func(l *ledger) { l.patch(ledgerPair(0).Hashes(), 100, []byte("XXXX")) },
		func(l *ledger) { l.remove(ledgerPair(0).Hashes()) },
	} {
		l := newLedger(t, 100)
		damage(l)
		_, err := partition.Open(ledgerDir, &l.opts)
		require.ErrorContains(t, err, "jlq repair")
		_, err = l.verify(l.opts.FS)
		require.ErrorContains(t, err, "jlq repair")
		_, err = proofs.One(t.Context(), store.Resolve(l.opts.FS, ledgerDir), 7)
		require.ErrorContains(t, err, "jlq repair")
	}
}

// mixedCopy returns a copy that ends before its checkpoint, lacks hashes, and has a stale
// plain file beside a compressed one.
func mixedCopy(t *testing.T) (*ledger, files) {
	l := newLedger(t, 200)
	stale := l.read(ledgerPair(0).Records)
	l.append(200, 300)
	l.append(300, 550)
	l.compress()
	all := l.files(l.opts.FS)
	l.append(550, 560)
	all["00000000000000000300.jsonl"] = l.read(ledgerPair(300).Records)
	l.append(560, 800)
	for name, data := range l.files(l.opts.FS) {
		if name[0] != '0' {
			all[name] = data
		}
	}
	all["00000000000000000000.jsonl"] = stale
	delete(all, "00000000000000000000.hashes")
	return l, all
}

func TestVerifyExplainsShortCopy(t *testing.T) {
	l := newLedger(t, 1000)
	l.edit(900, "{\"n\":999}\n", "", 0)
	r, err := l.verify(l.opts.FS)
	require.ErrorContains(t, err, "ends before its checkpoint: signed records are missing from record 999 on, and all records that are present match")
	require.True(t, r.Partitions[0].EndsEarly)

	l.write(ledgerPair(900).Hashes())
	_, err = l.verify(l.opts.FS)
	require.ErrorContains(t, err, "the records before offset 768 match")

	l.edit(0, "200", "2", 0)
	r, err = l.verify(l.opts.FS)
	require.ErrorContains(t, err, "record 200 is the first that differs")
	require.False(t, r.Partitions[0].EndsEarly)
}

func TestRewindIsExplicit(t *testing.T) {
	l, all := mixedCopy(t)
	c := l.restore(all)
	require.Len(t, c.repair(execute).Left, 1)
	c.repair(partition.RepairOptions{Rewind: true})
	require.Equal(t, all[filename.Checkpoint], c.read(ledgerFile(filename.Checkpoint)))
	_, err := c.verify(c.opts.FS)
	require.ErrorContains(t, err, "ends before its checkpoint")
}

// A repair that loses power or fails at any step ends the same way when it runs again.
func TestRepairCopyCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	l, all := mixedCopy(t)
	how := partition.RepairOptions{Execute: true, Rewind: true}
	run := func(hook func(vfstest.Op) error) (*vfstest.Mem, []vfstest.Op, error) {
		mem := l.restore(all).opts.FS.(*vfstest.Mem)
		fsys := vfstest.NewFault(mem, hook)
		_, err := partition.Repair(t.Context(), ledgerDir, &partition.Options{FS: fsys}, how)
		return mem, fsys.Ops(), err
	}
	requireRestored := func(c *ledger, what string) {
		r, err := c.verify(c.opts.FS)
		require.NoError(t, err, what)
		require.Equal(t, []Range{{0, 550}, {550, 560}}, []Range{r.Partitions[0].Verified, r.Partitions[0].Unsigned}, what)
		require.Equal(t, all[filename.Checkpoint], c.read(ledgerFile("audit.checkpoint.ahead-800")), what)
		require.Equal(t, all["audit.tiles1"], c.read(ledgerFile("audit.tiles1")), what)
	}
	on := func(mem *vfstest.Mem) *ledger {
		c := &ledger{T: t, opts: l.opts}
		c.opts.FS = mem
		return c
	}
	mem, ops, err := run(nil)
	require.NoError(t, err)
	requireRestored(on(mem.Crash(vfstest.CrashConfig{})), "power loss after the repair")

	for _, op := range ops {
		if !op.Kind.Changes() {
			continue
		}
		mem, _, err := run(vfstest.CrashAt(op.N))
		require.Error(t, err)
		for _, cfg := range []vfstest.CrashConfig{
			{}, {Data: vfstest.DataZeroed, Names: vfstest.NamesKept},
			{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: testplan.Seed(t) + uint64(op.N)},
		} {
			c, what := on(mem.Crash(cfg)), fmt.Sprintf("%+v before %+v", cfg, op)
			require.Empty(t, c.repair(how).Left, what)
			requireRestored(c, what)
		}
	}
	for _, op := range testplan.Sample(t, ops, 60, 60) {
		mem, _, err := run(func(now vfstest.Op) error {
			if now.N == op.N && now.Kind != vfstest.OpClose {
				return syscall.EIO
			}
			return nil
		})
		if op.Kind != vfstest.OpClose {
			require.ErrorIs(t, err, syscall.EIO, "%+v", op)
		}
		require.Empty(t, on(mem).repair(how).Left, "%+v", op)
		requireRestored(on(mem), fmt.Sprint(op))
	}
}

func TestRebuiltHashesAreDurable(t *testing.T) {
	l := newLedger(t, 100)
	l.patch(ledgerPair(0).Hashes(), 0, []byte("XXXX"))
	l.repair(execute)
	l.opts.FS = l.opts.FS.(*vfstest.Mem).Crash(vfstest.CrashConfig{})
	l.passes()
}

// A backup tool syncs nothing, so the stale plain file may be the only durable form.
func TestStalePlainFileOutlivesUnsyncedCopy(t *testing.T) {
	l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}
	l.append(0, 200)
	pair := ledgerPair(0)
	stale := l.read(pair.Records)
	l.append(200, 300)
	l.append(300, 400)
	l.compress()
	compressed := l.read(pair.Compressed())
	l.remove(pair.Compressed())
	l.write(pair.Records, stale)
	f, err := l.opts.FS.Open(pair.Compressed(), os.O_WRONLY|os.O_CREATE, 0o600)
	require.NoError(t, err)
	_, err = f.WriteAt(compressed, 0)
	require.NoError(t, errors.Join(err, f.Close()))

	mem, removed := l.opts.FS.(*vfstest.Mem), false
	_, err = partition.Repair(t.Context(), ledgerDir, &partition.Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if removed {
			return vfstest.ErrCrashed
		}
		removed = op.Kind == vfstest.OpRemove
		return nil
	})}, execute)
	require.ErrorIs(t, err, vfstest.ErrCrashed)
	for seed := range uint64(16) {
		l.opts.FS = mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed})
		require.Equal(t, compressed, l.read(pair.Compressed()))
	}
}

// Damage can leave partition.json valid but wrong. Repair must not then report success
// for a log that still fails.
func TestRepairFlippedMeta(t *testing.T) {
	testplan.From(t, testplan.CI)
	l := newLedger(t, 1000)
	l.compress()
	l.trim(300)
	intact := l.files(l.opts.FS)
	for _, i := range testplan.Indexes(t, 2*len(intact[filename.Partition]), 80, 80) {
		all := maps.Clone(intact)
		all[filename.Partition] = slices.Clone(intact[filename.Partition])
		all[filename.Partition][i/2] ^= 1 << (i % 2)
		c, what := l.restore(all), string(all[filename.Partition])
		report, err := partition.Repair(t.Context(), ledgerDir, &partition.Options{FS: c.opts.FS}, execute)
		if errors.Is(err, segment.ErrNewerFormat) || len(report.Left) > 0 {
			continue
		}
		require.NoError(t, err, what)
		r, err := c.verify(c.opts.FS)
		require.NoError(t, err, what)
		c.requireWhole(r.Partitions[0].Trimmed.To, 1000, what) // a higher start looks like a trim
	}
}

// The next writer signs what a rewind leaves unsigned, so any sign of a change prevents it.
func TestRewindKeepsChangedRecordEvident(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, tamper := range map[string]func(*ledger){
		"record":          func(l *ledger) { l.edit(300, "400", "404", 0) },
		"record and leaf": func(l *ledger) { l.edit(300, "400", "404", 1) },
		"last tile":       func(l *ledger) { l.edit(900, "950", "959", 0) },
		"last tile, few leaves": func(l *ledger) {
			l.edit(900, "950", "959", 0)
			l.write(ledgerPair(900).Hashes(), l.read(ledgerPair(900).Hashes())[:60*32])
		},
		"last tile and its leaf": func(l *ledger) {
			all := l.read(ledgerPair(900).Hashes())
			l.edit(900, "950", "959", 1)
			l.extend(ledgerPair(900).Hashes(), string(all[99*32:]))
		},
		"only the tile's root": func(l *ledger) { l.edit(300, "400", "404", 0); l.remove(ledgerPair(300).Hashes()) },
		"only a checksum": func(l *ledger) {
			l.replace(ledgerPair(600).Records, "800", "808")
			l.remove(ledgerPair(600).Hashes())
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger(t, 350)
			how := partition.RepairOptions{Rewind: true, Checkpoint: string(l.read(ledgerFile(filename.Checkpoint)))}
			l.append(350, 600)
			l.append(600, 900)
			l.append(900, 1000)
			l.replace(ledgerPair(900).Records, "{\"n\":999}\n", "")
			require.Empty(t, l.repair(how).Left)
			tamper(l)
			for _, how.Execute = range []bool{false, true, true} {
				left := l.repair(how).Left
				require.Len(t, left, 1)
				require.Contains(t, left[0], "cannot be rewound")
			}
			_, err := l.verify(l.opts.FS)
			require.ErrorIs(t, err, ErrMismatch)
		})
	}
}

func TestFailedRepairKeepsChecksums(t *testing.T) {
	for _, base := range []uint64{0, 900} {
		l, path := newLedger(t, 1000), ledgerPair(base).Records
		original := l.read(path)
		l.replace(path, "55}", "66}")
		report := l.repair(execute)
		require.Len(t, report.Left, 1)
		require.Empty(t, report.Actions)
		l.write(path, original)
		l.passes()
		require.Empty(t, l.repair(execute).Actions)
	}
}

// Repair gives up the last segments only if they left no file, and then counts the loss.
func TestRepairLostLastSegments(t *testing.T) {
	l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 300}}
	l.append(0, 1000)
	intact := l.files(l.opts.FS)
	for _, kept := range []string{"", "600.crc", "600.index", "900.crc"} {
		all := maps.Clone(intact)
		maps.DeleteFunc(all, func(name string, _ []byte) bool {
			return name[0] == '0' && name[17:] >= "600" && name[17:] != kept
		})
		delete(all, "00000000000000000300.index") // so that the last segment needs a repair
		c := l.restore(all)
		for _, how := range []partition.RepairOptions{{}, execute} {
			report := c.repair(how)
			if kept != "" {
				require.NotEmpty(t, report.Left, kept)
				require.Equal(t, intact[filename.Partition], c.read(ledgerFile(filename.Partition)), kept)
				continue
			}
			require.Empty(t, report.Left)
			lost := report.Actions[1]
			require.Equal(t, []any{partition.ActionLost, uint64(600), uint64(301)}, []any{lost.Action, lost.Offset, lost.Lost})
			require.Contains(t, lost.String(), "at least 301 records lost, and the next append reuses offset 600")
		}
	}
}

// Hashes can be rebuilt only while their records exist.
func TestTrimKeepsDamagedHashesRepairable(t *testing.T) {
	for _, c := range []struct {
		file  string
		entry int
	}{{ledgerPair(300).Hashes(), 299}, {ledgerFile("audit.tiles1"), 1}} {
		l := newLedger(t, 1000)
		l.patch(c.file, c.entry*32, []byte("XXXX"))
		p, err := partition.Open(ledgerDir, &partition.Options{FS: l.opts.FS})
		require.NoError(t, err)
		require.ErrorContains(t, p.Trim(600), "jlq repair")
		require.NoError(t, p.Close())
		require.Empty(t, l.repair(execute).Left)
		require.Equal(t, Range{0, 1000}, l.passes().Verified)
		l.trim(600)
		require.Equal(t, Range{600, 1000}, l.passes().Verified)
	}

	l := newLedger(t, 1000)
	l.patch(ledgerPair(300).Hashes(), 299*32, []byte("XXXX"))
	l.remove(ledgerPair(300).Records)
	l.trim(600)
}
