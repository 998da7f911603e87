package proofs

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// The output is that of One for each record, in the given order, unless a record is repeated.
func TestWriteAllConcatenatesProofs(t *testing.T) {
	logs := []*ledger{newLedger(t, "a", 600), newLedger(t, "b", 20)}
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		var selected []Selection
		var want string
		repeated := false
		for range rapid.IntRange(1, 4).Draw(t, "selections") {
			l := logs[rapid.IntRange(0, 1).Draw(t, "log")]
			s := Selection{l.loc, rapid.Uint64Range(0, l.next-3).Draw(t, "first"), rapid.Uint64Range(1, 3).Draw(t, "count")}
			selected = append(selected, s)
			for i := range s.Count {
				text := l.proof(s.First + i)
				repeated = repeated || strings.Contains(want, text)
				want += text
			}
		}
		var out strings.Builder
		failures, err := WriteAll(ctx, &out, selected)
		require.Empty(t, failures)
		if repeated {
			require.ErrorContains(t, err, "is selected twice")
			want = ""
		} else {
			require.NoError(t, err)
		}
		require.Equal(t, want, out.String())
	})
}

func TestWriteAllWritesNothingAfterAFailure(t *testing.T) {
	a, b := newLedger(t, "a", 3), newLedger(t, "b", 250)
	require.NoError(t, b.Trim(100))
	var out bytes.Buffer
	failures, err := WriteAll(t.Context(), &out, []Selection{{a.loc, 0, 3}, {b.loc, 99, 3}, {b.loc, math.MaxUint64, 1}})
	require.NoError(t, err)
	require.Len(t, failures, 2)
	require.ErrorContains(t, failures[0].Err, "offset 99 was trimmed")
	require.ErrorAs(t, failures[1].Err, new(*partition.RangeError))
	require.Empty(t, out.String())

	for _, absent := range []uint64{maxFailures, maxFailures + 1, 100} {
		failures, err = WriteAll(t.Context(), &out, []Selection{{b.loc, 100 - absent, 120}})
		require.NoError(t, err)
		require.Len(t, failures, maxFailures)
		require.Equal(t, absent > maxFailures, failures[maxFailures-1].More)
		require.Empty(t, out.String())
	}
}

// requireOneCheckpoint proves some records of l through fsys, and requires valid proofs that share a checkpoint.
func (l *ledger) requireOneCheckpoint(fsys *vfstest.Fault, offsets ...uint64) {
	var selected []Selection
	var records string
	for _, offset := range offsets {
		selected, records = append(selected, Selection{store.Resolve(fsys, l.loc.Path()), offset, 1}), records+lineAt(offset)
	}
	var out strings.Builder
	failures, err := WriteAll(l.t.Context(), &out, selected)
	require.NoError(l.t, err)
	require.Empty(l.t, failures)
	_, err = CheckAll(strings.NewReader(out.String()), strings.NewReader(records), l.keys)
	require.NoError(l.t, err)
	_, checkpoint, _ := strings.Cut(split(l.t, out.String())[0], "\n\n")
	require.Equal(l.t, len(offsets), strings.Count(out.String(), checkpoint))
}

// The log grows and is trimmed before each file operation in turn.
func TestWriteAllKeepsItsCheckpoint(t *testing.T) {
	for n, reached := 1, true; reached; n += testplan.Count(3, 1, 1) {
		l := newLedger(t, "log", 530)
		reached = false
		l.requireOneCheckpoint(vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
			if op.N != n {
				return nil
			}
			reached = true
			l.add(1)
			return l.Trim(200)
		}), 520, 210, 300)
	}
}

func TestWriteAllWaitsForTheLastSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger(t, "log", 2)
		_, err := l.Append([]byte(strings.TrimSpace(lineAt(2))))
		require.NoError(t, err)
		reads := 0
		l.requireOneCheckpoint(vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, filename.Checkpoint) {
				reads++
			}
			return nil
		}), 0, 2, 1)
		require.Greater(t, reads, 1)
	})
}
