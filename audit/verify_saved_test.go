package audit

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

func (l *ledger) plain() []byte {
	c, err := merkle.ReadCheckpoint(l.opts.FS, ledgerDir)
	require.NoError(l, err)
	return c.Plain()
}

func TestManySavedCheckpoints(t *testing.T) {
	testplan.From(t, testplan.CI)
	l := newLedger(t, 300)
	l.save()
	l.append(300, 1000)
	l.save()
	operations := func() int {
		counter := vfstest.NewFault(l.opts.FS, nil)
		_, err := l.verify(counter)
		require.NoError(t, err)
		return len(counter.Ops())
	}
	few := operations()
	l.saved = bytes.Repeat(l.saved, 600)
	require.Equal(t, few, operations())
	p := l.passes()
	require.Equal(t, []int{1000, 200}, []int{len(p.Saved), p.SavedOmitted})
	require.Equal(t, Range{0, 1000}, p.Saved[999].Matched)

	// A fork is reported after any number of other failures.
	l.saved = bytes.ReplaceAll(l.saved, []byte("\n300\n"), []byte("\n301\n"))
	l.fork(5)
	p = l.failed()
	require.Equal(t, []int{11, 590}, []int{len(p.Problems), p.Omitted})
	require.Equal(t, KindFork, p.Problems[10].Kind)
}

func TestSavedCheckpointsAreReadToTheEnd(t *testing.T) {
	l := newLedger(t, 3)
	l.save()
	for rest, want := range map[io.Reader]error{
		iotest.ErrReader(syscall.EIO):                        syscall.EIO,
		bytes.NewReader(l.saved[:40]):                        ErrMismatch,
		strings.NewReader(strings.Repeat("x", 2<<20)):        ErrMismatch,
		strings.NewReader(strings.Repeat("origin\n", 1<<18)): ErrMismatch,
	} {
		saved := io.MultiReader(bytes.NewReader(l.saved), bytes.NewReader(l.saved), rest)
		r, err := Verify(t.Context(), ledgerDir, &VerifyOptions{FS: l.opts.FS, UseLogKey: true, CheckpointReader: saved})
		require.ErrorIs(t, err, want)
		require.Empty(t, r.Partitions)
	}
}

func TestSavedCheckpointsNarrowFromBothSides(t *testing.T) {
	l := newLedger(t, 1000)
	l.save()
	l.append(1000, 1010)
	l.save()
	l.append(1010, 1020)
	l.edit(900, "1005", "1", 1)
	p := l.failed()
	require.Equal(t, []string{"unverified 1000-1010", "unverified 1010-1020"}, named(p))
	require.Equal(t, Range{0, 1000}, p.Verified)
}

func TestPlainSavedCheckpoints(t *testing.T) {
	l := newLedger(t, 100)
	l.saved = l.plain()
	l.append(100, 1000)
	l.saved = append(l.saved, l.plain()...)
	next := memoryKey(t)
	l.with(func(p *partition.Partition) error { return p.RotateKey(next) })
	l.opts.SigningKey = next
	l.saved = append(l.saved, l.plain()...)
	l.trim(400)
	require.Equal(t, []Comparison{{Uncompared: Range{0, 100}}, {Matched: Range{0, 1000}}, {Matched: Range{0, 1000}}}, l.passes().Saved)

	undo := l.snapshot()
	l.append(1000, 1005)
	l.saved = l.plain()
	undo()
	l.fails(KindRollback, Range{1000, 1005}, Range{400, 1000})
	l.append(5000, 5010)
	l.fails(KindFork, Range{0, 1005}, Range{400, 400})
	l.saved = bytes.Replace(l.plain(), []byte("\n1010\n"), []byte("\n1000\n"), 1)
	l.fails(KindSignature, Range{}, Range{400, 1010})
}

// A plain checkpoint has a valid signature, but says nothing about offsets and adoptions.
func TestPlainCheckpointCannotReplaceAFullOne(t *testing.T) {
	mem, _, key := provableLog(t, 5)
	c, err := merkle.ReadCheckpoint(mem, "log")
	require.NoError(t, err)
	proof := bytes.Replace(requireProvable(t, mem, key, 2), c.Note, c.Plain(), 1)
	_, err = Check(proof, numberedRecord(2), key.Public())
	require.ErrorIs(t, err, ErrMismatch)

	l := newLedger(t, 5)
	l.write(ledgerFile(filename.Checkpoint), l.plain())
	require.Equal(t, KindAuditFile, l.failed().Problems[0].Kind)
	_, err = partition.Open(ledgerDir, &l.opts)
	require.ErrorIs(t, err, ErrMismatch)
}
