package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func entryOf(offsets ...uint64) erasure.Entry {
	e := erasure.Entry{Time: time.Unix(1e9, 0).UTC(), Reason: "request 7"}
	for _, offset := range offsets {
		e.Add(offset)
	}
	return e
}

func (l *ledger) eraseWith(fsys vfs.FS, key *SigningKey, e erasure.Entry) error {
	_, err := private.Of(&partition.Options{FS: fsys, SigningKey: key, LockWait: time.Millisecond}).Erase(l.Context(), ledgerDir, e)
	return err
}

func (l *ledger) erase(offsets ...uint64) {
	require.NoError(l, l.eraseWith(l.opts.FS, l.opts.SigningKey, entryOf(offsets...)))
}

func (l *ledger) list(entries ...erasure.Entry) {
	require.NoError(l, erasure.NewList(entries...).Save(store.Local(l.opts.FS, ledgerDir), 0o600))
}

func (l *ledger) prove(offset uint64) ([]byte, error) {
	return proofs.One(l.Context(), store.Local(l.opts.FS, ledgerDir), offset)
}

func (l *ledger) repairAll() {
	_, err := partition.Repair(l.Context(), ledgerDir, &partition.Options{FS: l.opts.FS}, partition.RepairOptions{Execute: true})
	require.NoError(l, err)
}

func blankRecord(n uint64) string { return strings.Repeat(" ", len(numberedRecord(n))) }

func TestErasureKeepsTheTree(t *testing.T) {
	l := newLedger(t, 700)
	l.save()
	l.compress()
	public := l.opts.SigningKey.Public()
	earlier, err := l.prove(5)
	require.NoError(t, err)
	l.erase(5, 6, 299, 300, 699)
	l.erase(6, 7)
	require.Contains(t, string(l.read(ledgerFile(filename.Checkpoint))), "\nclosed\n")

	opts := &VerifyOptions{FS: l.opts.FS, PublicKeys: []*PublicKey{public}, Checkpoint: l.saved}
	r, err := Verify(t.Context(), ledgerDir, opts)
	require.NoError(t, err)
	found := r.Partitions[0].Erasures
	require.Equal(t, []Erasure{
		{Time: found[0].Time, Reason: "request 7", Records: []Range{{5, 7}, {299, 301}, {699, 700}}},
		{Time: found[1].Time, Reason: "request 7", Records: []Range{{7, 8}}},
	}, found)
	opts.RetainedFrom = new(uint64(699))
	_, err = Verify(t.Context(), ledgerDir, opts)
	require.ErrorContains(t, err, "erased with a signature")
	opts.RetainedFrom = new(uint64(700))
	_, err = Verify(t.Context(), ledgerDir, opts)
	require.NoError(t, err)

	_, err = l.prove(5)
	require.ErrorIs(t, err, partition.ErrErased)
	_, err = Check(earlier, numberedRecord(5), public)
	require.NoError(t, err)
	neighbor, err := l.prove(4)
	require.NoError(t, err)
	_, err = Check(neighbor, numberedRecord(4), public)
	require.NoError(t, err)

	// A writer adopts a line after an erased record, and a repair rebuilds the hashes of erased records.
	l.extend(ledgerPair(700).Records, string(numberedRecord(700))+"\n")
	l.append(701, 710)
	l.remove(ledgerPair(0).Hashes(), ledgerFile("audit.tiles1"))
	l.repairAll()
	l.trim(300) // the erased record 299 becomes part of the edge
	next := memoryKey(t)
	l.with(func(p *partition.Partition) error { return p.RotateKey(next) })
	l.opts.SigningKey = next
	l.erase(301)
	require.Equal(t, Range{300, 710}, l.passes().Verified)
}

func TestErasureIsRefused(t *testing.T) {
	l := newLedger(t, 400)
	fsys, key := l.opts.FS, l.opts.SigningKey
	l.edit(0, string(numberedRecord(9)), blankRecord(9), 1)
	history := l.read(ledgerFile(filename.History))
	require.ErrorIs(t, l.eraseWith(fsys, nil, entryOf(300)), ErrNoKey)
	require.ErrorIs(t, l.eraseWith(fsys, memoryKey(t), entryOf(300)), ErrWrongKey)
	require.ErrorContains(t, l.eraseWith(fsys, key, erasure.Entry{Masks: []erasure.Mask{{Offset: 300, Start: 2, End: 3}}}), "only whole records")
	require.ErrorAs(t, l.eraseWith(fsys, key, entryOf(400)), new(*partition.RangeError))
	require.ErrorIs(t, l.eraseWith(fsys, key, entryOf(9)), ErrMismatch) // its stored hash was changed too
	l.edit(0, blankRecord(9), string(numberedRecord(9)), 1)
	l.edit(0, string(numberedRecord(9)), blankRecord(9), 0)
	require.ErrorContains(t, l.eraseWith(fsys, key, entryOf(8, 9)), "record 9 differs from what was signed")
	l.with(func(*partition.Partition) error {
		require.ErrorIs(t, l.eraseWith(fsys, key, entryOf(1)), partition.ErrLocked)
		return nil
	})
	require.Equal(t, history, l.read(ledgerFile(filename.History)))
	_, err := fsys.Stat(ledgerFile(filename.Erasures))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestOnlySignedErasuresVerify(t *testing.T) {
	l := newLedger(t, 400)
	original := l.read(ledgerPair(0).Records)
	l.erase(5, 20)
	signed := entryOf(5, 20)
	for name, change := range map[string]func(l *ledger){
		"listed and blank": func(l *ledger) {
			l.edit(0, string(numberedRecord(9)), blankRecord(9), 0)
			l.list(signed, entryOf(9))
			l.fails(KindChanged, Range{9, 10}, Range{0, 9})
			r, _ := l.verify(l.opts.FS)
			for _, p := range r.Partitions[0].Problems {
				require.True(l, p.Note || p.Offset == 9, "%+v", p)
			}
			_, err := l.prove(9)
			require.ErrorIs(l, err, ErrMismatch)
		},
		"other content": func(l *ledger) {
			l.edit(0, "\n"+blankRecord(5), "\n{}"+blankRecord(5)[2:], 0)
			l.fails(KindChanged, Range{5, 6}, Range{0, 5})
		},
		"only listed": func(l *ledger) {
			forged := entryOf(9)
			forged.Pending = true
			l.list(signed, forged)
			l.fails(KindAuditFile, Range{9, 10}, Range{0, 400})
			require.ErrorIs(l, l.eraseWith(l.opts.FS, nil, signed), ErrMismatch)
			l.repairAll()
			l.passes()
		},
		"only listed as finished": func(l *ledger) {
			l.list(signed, entryOf(9))
			l.fails(KindAuditFile, Range{9, 10}, Range{0, 400})
			l.repairAll()
			l.passes()
		},
		"interrupted within a line": func(l *ledger) {
			unfinished := signed
			unfinished.Pending = true
			l.list(unfinished)
			l.replace(ledgerPair(0).Records, blankRecord(5)+"\n", blankRecord(5)[1:]+"}\n")
			r, err := l.verify(l.opts.FS)
			require.ErrorIs(l, err, ErrMismatch)
			require.Contains(l, fmt.Sprint(r.Partitions[0].Problems), "finish it with 'jlq repair --execute")
			l.repairAll()
			l.passes()
		},
		"signed but not listed": func(l *ledger) {
			l.remove(ledgerFile(filename.Erasures))
			l.passes()
		},
		"signed but not applied": func(l *ledger) {
			l.remove(ledgerFile(filename.Erasures), ledgerPair(0).Checksums())
			l.write(ledgerPair(0).Records, original)
			held := l.passes()
			require.EqualValues(l, 2, held.Erasures[0].Remaining)
			require.NotEmpty(l, held.Problems)
			for _, note := range held.Problems {
				require.Equal(l, partition.KindErasure, note.Kind)
				require.Contains(l, note.Reason, "still readable here")
			}
			require.NoError(l, l.eraseWith(l.opts.FS, nil, signed))
			require.Zero(l, l.passes().Erasures[0].Remaining)
		},
	} {
		undo := l.snapshot()
		t.Run(name, func(t *testing.T) { change(&ledger{t, l.opts, nil}) })
		undo()
	}
}

func TestErasureNotesAreSigned(t *testing.T) {
	l := newLedger(t, 400)
	var scattered []uint64
	for n := range uint64(maxErasedRanges + 2) {
		scattered = append(scattered, 2*n)
	}
	l.erase(scattered...)
	l.erase(299, 300)
	notes := func(erased int) (found []Problem) {
		r, _ := l.verify(l.opts.FS) // a damaged list fails
		require.EqualValues(t, erased, r.Partitions[0].Totals.Erased)
		for _, p := range r.Partitions[0].Problems {
			if p.Kind == partition.KindErased {
				found = append(found, Problem{Offset: p.Offset, Records: p.Records, Reason: p.Reason})
			}
		}
		return found
	}
	report, want := l.passes(), notes(104)
	require.Equal(t, ledgerPair(0).Records, report.Problems[0].Path)
	require.Len(t, want, maxErasedRanges+2)
	require.Contains(t, want[maxErasedRanges].Reason, "2 more records from offset 200 on")
	require.Equal(t, "records 299 to 300: erased with a signature at "+report.Erasures[1].Time.Format(time.RFC3339)+` (reason: "request 7")`, want[maxErasedRanges+1].Reason)

	edited := entryOf(2, 299)
	edited.Reason = "another"
	l.list(edited)
	require.Equal(t, want, notes(104))
	l.write(ledgerFile(filename.Erasures), []byte("{"))
	require.Equal(t, want, notes(104))
	l.remove(ledgerFile(filename.Erasures))
	require.Equal(t, want, notes(104))
	l.trim(300)
	require.Equal(t, want, notes(1))
}

func TestErasureBesideSharedWriter(t *testing.T) {
	l := newLedger(t, 10)
	l.opts.Shared = true
	l.with(func(p *partition.Partition) error {
		for n := uint64(10); n < 13; n++ {
			if _, err := p.Append(numberedRecord(n)); err != nil {
				return err
			}
			l.erase(n)
		}
		_, err := p.Append(numberedRecord(13))
		return err
	})
	p := l.passes()
	require.Len(t, p.Erasures, 3)
	require.Empty(t, p.Unauthorized)
	require.Equal(t, Range{0, 14}, p.Verified)
}

func TestErasureDuringVerify(t *testing.T) {
	l := newLedger(t, 400)
	var once sync.Once
	_, err := l.verify(vfstest.NewFault(l.opts.FS, func(op vfstest.Op) (err error) {
		if op.Path == ledgerPair(0).Records {
			once.Do(func() { err = l.eraseWith(l.opts.FS, l.opts.SigningKey, entryOf(5)) })
		}
		return err
	}))
	require.NoError(t, err)
}

func TestInitAfterErasure(t *testing.T) {
	l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem()}}
	l.append(0, 10)
	l.erase(3, 9)
	l.opts.SigningKey = memoryKey(t)
	unfinished := entryOf(4)
	unfinished.Pending = true
	l.list(entryOf(3, 9), unfinished)
	require.ErrorContains(t, Init(t.Context(), ledgerDir, &l.opts), "is unfinished")
	require.NoError(t, l.eraseWith(l.opts.FS, nil, unfinished))
	require.NoError(t, Init(t.Context(), ledgerDir, &l.opts))
	l.repairAll()
	require.Empty(t, l.passes().Erasures)
	_, err := l.prove(3)
	require.ErrorIs(t, err, partition.ErrErased)
}

// TestCrashErasure stops an erasure before each change. A record is never blank or listed without a signature, and a
// repeat finishes the work with one signed event.
func TestCrashErasure(t *testing.T) {
	testplan.From(t, testplan.CI)
	l := newLedger(t, 8)
	l.save()
	key, wanted := l.opts.SigningKey, entryOf(2, 7)
	clean := l.opts.FS.(*vfstest.Mem)
	fresh := func() *vfstest.Mem {
		return clean.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
	}
	trace := vfstest.NewFault(fresh(), nil)
	require.NoError(t, l.eraseWith(trace, key, wanted))
	changes := slices.DeleteFunc(trace.Ops(), func(op vfstest.Op) bool { return !op.Kind.Changes() })
	for _, op := range testplan.Sample(t, changes, 2, 12) {
		for _, cfg := range []vfstest.CrashConfig{{}, {Data: vfstest.DataKept, Names: vfstest.NamesKept}, {Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: uint64(op.N)}} {
			mem := fresh()
			_ = l.eraseWith(vfstest.NewFault(mem, vfstest.CrashAt(op.N)), key, wanted) // some late failures are only warnings
			l.opts.FS = mem.Crash(cfg)
			when := fmt.Sprintf("%+v, %+v", op, cfg)
			r, _ := l.verify(l.opts.FS)
			require.Equal(t, Range{0, 8}, r.Partitions[0].Verified, when)
			for _, p := range r.Partitions[0].Problems {
				require.True(t, p.Note || strings.Contains(p.Reason, "is unfinished"), "%s: %+v", when, p)
			}
			require.NoError(t, l.eraseWith(l.opts.FS, key, wanted), when)
			found := l.passes().Erasures
			require.Len(t, found, 1, when)
			require.Zero(t, found[0].Remaining, when)
		}
	}
}

// TestGoldenErasure verifies a log that the first version with signed erasures wrote. Do not regenerate it.
func TestGoldenErasure(t *testing.T) {
	root, key := filepath.Join("..", "testdata", "audit-erasure-v1"), goldenKey(t, "erasure")
	path, savedPath := filepath.Join(root, "log"), filepath.Join(root, "saved.checkpoint")
	if *createGolden {
		require.NoError(t, os.Mkdir(root, 0o755))
		growGolden(t, path, key, 0, 8)
		saved, err := Checkpoint(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(savedPath, saved, 0o644))
		_, err = private.Of(&partition.Options{SigningKey: key}).Erase(t.Context(), path, entryOf(2, 3, 6))
		require.NoError(t, err)
	}
	saved, err := os.ReadFile(savedPath)
	require.NoError(t, err)
	r, err := Verify(t.Context(), path, &VerifyOptions{PublicKeys: []*PublicKey{key.Public()}, Checkpoint: saved})
	require.NoError(t, err)
	found := r.Partitions[0].Erasures
	require.Equal(t, []Erasure{{Time: found[0].Time, Reason: "request 7", Records: []Range{{2, 4}, {6, 7}}}}, found)
}
