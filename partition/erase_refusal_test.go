package partition

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

func TestEraseRefusesBeforeListing(t *testing.T) {
	for name, c := range map[string]struct {
		form   string
		damage func(*vfstest.Mem)
		want   string
	}{
		"changed block": {"plain", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Records, 10, "E") }, "first restore the records with 'jlq repair --from COPY p'"},
		"bad frame":     {"compressed", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Compressed(), 30, "????") }, "first restore the records with 'jlq repair --from COPY p'"},
		"added line": {"unsummed", func(m *vfstest.Mem) {
			saveInPlace(t, m, firstPair.Records, fileText(t, m, firstPair.Records)+"1\n")
		}, "first restore the records with 'jlq repair --from COPY p'"},
		"two forms":  {"both", func(m *vfstest.Mem) { overwrite(t, m, firstPair.Compressed(), 30, "????") }, "files differ"},
		"no index":   {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove(firstPair.Index)) }, "the index is missing"},
		"no segment": {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove(firstPair.Records)) }, "missing"},
		"no meta":    {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Remove("p/"+filename.Partition)) }, "run 'jlq roll p'"},
		"hard link":  {"plain", func(m *vfstest.Mem) { require.NoError(t, m.Link(firstPair.Records, "backup")) }, "hard links"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := erasable(t, c.form)
			c.damage(mem)
			require.ErrorContains(t, eraseIn(t, mem, secrets), c.want)
			require.Nil(t, erasuresOf(t, mem))
		})
	}

	mem := erasable(t, "plain")
	require.ErrorAs(t, eraseIn(t, mem, erasure.Entry{Records: []erasure.Range{{From: 14, To: 16}}}), new(*RangeError))
	require.ErrorIs(t, eraseIn(t, mem, erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}, {From: 1, To: 2}}}), fs.ErrInvalid)
	require.Nil(t, erasuresOf(t, mem))

	require.NoError(t, eraseIn(t, mem, secrets.Within(12, 13)))
	require.NoError(t, mem.Remove(segment.PairAt("p", 10).Records))
	require.ErrorAs(t, eraseIn(t, mem, secrets), new(*SegmentAwayError))
}

func TestEraseAgainChangesNothing(t *testing.T) {
	mem := erasable(t, "compressed")
	require.NoError(t, eraseIn(t, mem, secrets))
	counted := vfstest.NewFault(mem, nil)
	require.NoError(t, eraseIn(t, counted, secrets))
	for _, op := range counted.Ops() {
		require.NotContains(t, []vfstest.OpKind{vfstest.OpWrite, vfstest.OpWriteAt}, op.Kind)
	}
}

func TestEraseBesideWriter(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncInterval, SyncOS, SyncBuffered} {
		for _, shared := range []bool{false, mode != SyncBuffered} {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				p := mustOpen(t, "p", &Options{FS: mem, SegmentRecords: 10, Sync: mode, Shared: shared, Validate: Frame, MaxRecordBytes: 1 << 25})
				_, err := p.AppendBatch(secretBatch())
				require.NoError(t, errors.Join(err, p.Sync()))
				before, _, err := segment.ReadMeta(mem, "p")
				require.NoError(t, err)

				if err := eraseIn(t, mem, secrets); shared {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, ErrLocked)
					require.Equal(t, []erasure.Entry{secrets.Within(0, 10)}, erasuresOf(t, mem).Entries())
				}
				_, err = p.Append([]byte("15"))
				require.NoError(t, errors.Join(err, p.Close()))
				require.NoError(t, eraseIn(t, mem, secrets))

				require.Equal(t, append(erasedLines(), "15"), recordsIn(t, mem))
				require.Empty(t, findings(t, mem, false))
				after, _, err := segment.ReadMeta(mem, "p")
				require.NoError(t, err)
				require.Equal(t, []any{before.Sync, before.Validate, before.Batch}, []any{after.Sync, after.Validate, after.Batch})
			})
		}
	}
}

func TestEraseKeepsKeys(t *testing.T) {
	mem := vfstest.NewMem()
	repeat := func() {
		t.Helper()
		p := mustOpen(t, "p", &Options{FS: mem})
		for i, batch := range [][][]byte{secretBatch()[:5], secretBatch()[5:10], secretBatch()[10:]} {
			first, err := p.AppendAtomic(batch, &AppendOptions{Key: strings.Repeat("k", i+1)})
			require.NoError(t, err)
			require.EqualValues(t, 5*i, first)
		}
		require.NoError(t, p.Close())
	}
	repeat()
	require.NoError(t, eraseIn(t, mem, secrets))
	repeat()
	require.Empty(t, repairActions(t, mem, RepairOptions{}))
	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, errors.Join(p.Trim(15), p.Close()))
	repeat()
}
