package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// After a power loss at any step, a topic with a signed partition refuses producers
// without a key, and repeating the operation completes it.
func TestInterruptedTopicChange(t *testing.T) {
	old, key := memoryKey(t), memoryKey(t)
	with := func(fsys vfs.FS, key *SigningKey) *topic.Options {
		return &topic.Options{Partition: partition.Options{FS: fsys, SigningKey: key}}
	}
	for _, c := range []struct {
		name   string
		before *SigningKey
		do     func(vfs.FS) error
	}{
		{"create", nil, func(fsys vfs.FS) error { return topic.Create("t", 2, with(fsys, key)) }},
		{"init", nil, func(fsys vfs.FS) error { return Init(t.Context(), "t", &with(fsys, key).Partition) }},
		{"add", key, func(fsys vfs.FS) error {
			_, err := topic.AddPartitions("t", 1, with(fsys, key))
			return err
		}},
		{"rotate", old, func(fsys vfs.FS) error {
			text, err := Rotate(t.Context(), "t", key, &with(fsys, old).Partition)
			if n := strings.Count(string(text), "\n— "); err == nil && n != 4 {
				err = fmt.Errorf("the handover has %d signatures", n)
			}
			return err
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			base := vfstest.NewMem()
			if c.name != "create" {
				require.NoError(t, topic.Create("t", 2, with(base, c.before)))
			}
			fresh := func() *vfstest.Mem {
				return base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
			}
			whole := vfstest.NewFault(fresh(), nil)
			require.NoError(t, c.do(whole))
			writes := slices.DeleteFunc(whole.Ops(), func(op vfstest.Op) bool { return !op.Kind.Changes() })
			for _, op := range testplan.Sample(t, writes, 8, 8) {
				mem := fresh()
				require.Error(t, c.do(vfstest.NewFault(mem, vfstest.CrashAt(op.N))))
				mem = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesSubset, Seed: testplan.Seed(t) + uint64(op.N)})
				if top, err := topic.Open("t", with(mem, nil)); err == nil {
					require.NoError(t, top.Close())
					require.ErrorIs(t, merkle.CheckSigner(mem, "t/0", key), ErrNotAudit, "%+v", op)
				}
				if err := c.do(mem); !errors.Is(err, topic.ErrExists) {
					require.NoError(t, err, "%+v", op)
				}
				dirs, m, err := partitions(store.Resolve(mem, "t"))
				require.NoError(t, err)
				require.True(t, m.Audit)
				for i, dir := range dirs {
					require.NoError(t, merkle.CheckSigner(mem, dir, key), "%+v", op)
					signed, err := merkle.ReadCheckpoint(mem, dir)
					require.NoError(t, err)
					require.Equal(t, merkle.Member{Topic: "t", Partition: i, Partitions: max(i+1, 2)}, signed.Member)
				}
			}
		})
	}
}

func TestInitLeavesALockedTopicUnchanged(t *testing.T) {
	opts := topic.Options{Partition: partition.Options{FS: vfstest.NewMem()}}
	require.NoError(t, topic.Create("t", 2, &opts))
	top, err := topic.Open("t", &opts)
	require.NoError(t, err)
	opts.Partition.SigningKey = memoryKey(t)
	require.ErrorIs(t, Init(t.Context(), "t", &opts.Partition), partition.ErrLocked)
	require.NoError(t, top.Refresh())
	_, err = top.Append(nil, []byte("1"))
	require.NoError(t, errors.Join(err, top.Close()))
}

func TestInitAfterTrim(t *testing.T) {
	mem, key := vfstest.NewMem(), memoryKey(t)
	p, err := partition.Open("log", &partition.Options{FS: mem, SegmentRecords: 2})
	require.NoError(t, err)
	require.NoError(t, p.AppendAt(0, numberedRecord(0), numberedRecord(1), numberedRecord(2), numberedRecord(3)))
	_, err = p.ApplyTrim(partition.TrimPolicy{Retention: partition.Retention{MaxSegments: 1}})
	require.NoError(t, errors.Join(err, p.Close()))
	require.NoError(t, Init(t.Context(), "log", &partition.Options{FS: mem, SigningKey: key}))
	require.Contains(t, string(requireProvable(t, mem, key, 3)), "\nindex 1\n")
}

func TestInitRefusesDamage(t *testing.T) {
	for _, damage := range []string{`{"n":x}`, `{"n":7}`} { // only the checksum reveals the second
		l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SegmentRecords: 2}}
		l.append(0, 3)
		l.replace(ledgerPair(0).Records, `{"n":1}`, damage)
		l.opts.SigningKey = memoryKey(t)
		require.ErrorAs(t, Init(t.Context(), ledgerDir, &l.opts), new(*partition.CorruptError))
		_, err := l.verify(l.opts.FS)
		require.ErrorIs(t, err, ErrNotAudit)

		_, err = partition.Repair(t.Context(), ledgerDir, &partition.Options{FS: l.opts.FS}, partition.RepairOptions{Execute: true, AcceptEdits: true})
		require.NoError(t, err)
		l.extend(ledgerPair(2).Records, `{"torn`) // a crash is not damage
		require.NoError(t, Init(t.Context(), ledgerDir, &l.opts))
		require.Equal(t, Range{0, 3}, l.passes().Verified)
	}
}

func TestVerifyPartitionThatIsNewerThanTheSavedCheckpoint(t *testing.T) {
	mem, key := vfstest.NewMem(), memoryKey(t)
	opts := &topic.Options{Partition: partition.Options{FS: mem, SigningKey: key}}
	require.NoError(t, topic.Create("t", 1, opts))
	saved, err := merkle.ReadCheckpoint(mem, "t/0")
	require.NoError(t, err)
	_, err = topic.AddPartitions("t", 1, opts)
	require.NoError(t, err)
	verify := &VerifyOptions{FS: mem, UseLogKey: true, Checkpoint: saved.Note}
	_, err = Verify(t.Context(), "t", verify)
	require.NoError(t, err)
	_, err = Verify(t.Context(), "t/1", verify)
	require.ErrorContains(t, err, "covers only other partitions")
}
