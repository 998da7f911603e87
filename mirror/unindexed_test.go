package mirror

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// loseIndexOf calls write, and then undoes its changes to the files of the partition at path that a writer does not sync
// before it acknowledges a record.
func loseIndexOf(t *testing.T, path string, write func()) {
	t.Helper()
	pair, old := segment.PairAt(path, 0), map[string][]byte{}
	for _, file := range []string{pair.Index, pair.Checksums(), filepath.Join(path, filename.Partition)} {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		old[file] = data
	}
	write()
	for file, data := range old {
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
}

// addUnindexed leaves five acknowledged records at path, of which the index lists two.
func addUnindexed(t *testing.T, path string, opts *partition.Options) {
	t.Helper()
	add(t, path, opts, 2, 0)
	loseIndexOf(t, path, func() { add(t, path, opts, 3, 0) })
}

// failingSyncs is a file system that cannot sync the records of the partition at path.
func failingSyncs(path string) vfs.FS {
	return vfstest.NewFault(nosync.FS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync && op.Path == segment.PairAt(path, 0).Records {
			return syscall.EIO
		}
		return nil
	})
}

func TestUnindexedAreCopied(t *testing.T) {
	from, to := paths(t)
	addUnindexed(t, from, nil)
	consume(t, openGroup(t, nil, from, "g"), 5)
	for _, records := range []uint64{5, 0} {
		r, err := Copy(t.Context(), from, to, impatient())
		require.NoError(t, err)
		require.Equal(t, records, r.Records)
		require.Equal(t, 1, r.Groups)
	}
	require.EqualValues(t, 5, requireVerdict(t, from, to, Identical).Compared)
	add(t, from, nil, 1, 0)
	require.EqualValues(t, 1, mustCopy(t, from, to).Records)
}

func TestUnindexedBelowWatermark(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 5, 0)
	require.NoError(t, os.Truncate(segment.PairAt(from, 0).Index, 24))
	r, err := Copy(t.Context(), from, to, impatient())
	require.NoError(t, err)
	require.EqualValues(t, 5, r.Records)
	add(t, from, nil, 0, 0)
	requireSame(t, nil, from, to)
}

func TestUnindexedAreFollowed(t *testing.T) {
	from, to := paths(t)
	addUnindexed(t, from, nil)
	follow(t, from, to, Options{})
	awaitNext(t, to, 5)
	add(t, from, nil, 1, 0)
	awaitNext(t, to, 6)
	requireSame(t, nil, from, to)
}

func TestUnindexedKeepTheirKeys(t *testing.T) {
	from, to := paths(t)
	loadKeyed(t, from, nil, 0, 1)
	loseIndexOf(t, from, func() { loadKeyed(t, from, nil, 1, 3) })
	r, err := Copy(t.Context(), from, to, impatient())
	require.NoError(t, err)
	require.EqualValues(t, 21, r.Records)
	add(t, from, nil, 0, 0)
	requireRepeatable(t, nosync.FS, from, to, 3)
}

// TestUnindexedAtomicBatch cuts the power before each step of a keyed append, and copies the log before its recovery.
func TestUnindexedAtomicBatch(t *testing.T) {
	for step, done := 0, false; !done; step++ {
		for _, loss := range []vfstest.DataLoss{vfstest.DataLost, vfstest.DataKept} {
			mem, armed, left := vfstest.NewMem(), false, step
			loadKeyed(t, "/from", &partition.Options{FS: mem}, 0, 1)
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if armed && op.Kind.Changes() {
					left--
					if left < 0 {
						return vfstest.ErrCrashed
					}
				}
				return nil
			})
			p, err := partition.Open("/from", &partition.Options{FS: fsys})
			require.NoError(t, err)
			armed = true
			_, err = p.AppendAtomic([][]byte{[]byte("{}"), []byte("[]")}, &partition.AppendOptions{Key: "last"})
			done = left >= 0
			acknowledged := err == nil
			after := mem.Crash(vfstest.CrashConfig{Data: loss})
			_ = p.Close() // Its disk has crashed.

			r, err := Copy(t.Context(), "/from", "/to", &Options{fs: after})
			require.NoError(t, err)
			require.True(t, r.Records == 9 || r.Records == 7 && !acknowledged, "step %d: %d records", step, r.Records)
			after = after.Crash(vfstest.CrashConfig{})
			add(t, "/from", &partition.Options{FS: after}, 0, 0)
			requireSame(t, after, "/from", "/to")
			edit(t, "/to", &partition.Options{FS: after}, func(p *partition.Partition) {
				_, err := p.AppendAtomic([][]byte{[]byte("{}"), []byte("[]")}, &partition.AppendOptions{Key: "last"})
				require.NoError(t, err)
				_, next := p.Bounds()
				require.EqualValues(t, 9, next, "step %d", step)
			})
		}
	}
}

func TestUnindexedSigned(t *testing.T) {
	from, to := paths(t)
	key := newKey(t)
	addUnindexed(t, from, &partition.Options{SigningKey: key})
	_, err := Copy(t.Context(), from, to, &Options{fs: failingSyncs(from)})
	require.ErrorContains(t, err, "jlq repair --execute")
	r, err := Copy(t.Context(), from, to, impatient())
	require.NoError(t, err)
	require.EqualValues(t, 5, r.Records)
	requireSigned(t, from, to, key)
	requireVerdict(t, from, to, Identical)
}

func TestUnindexedThatRecoveryDrops(t *testing.T) {
	for tail, fsys := range map[string]func(string) vfs.FS{
		"{\"torn\n{}\n": func(string) vfs.FS { return nosync.FS },
		`{"torn`:        failingSyncs,
	} {
		from, to := paths(t)
		add(t, from, nil, 3, 0)
		rewrite(t, segment.PairAt(from, 0).Records, func(data []byte) []byte { return append(data, tail...) })
		r, err := Copy(t.Context(), from, to, &Options{fs: fsys(from)})
		require.NoError(t, err)
		require.EqualValues(t, 3, r.Records)
		requireVerdict(t, from, to, Identical)
	}
}

func TestUnindexedOfRunningWriter(t *testing.T) {
	testplan.SkipWine(t, "a lock does not block reads, so a reader cannot detect it")
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	edit(t, from, nil, func(*partition.Partition) {
		defer rewrite(t, segment.PairAt(from, 0).Records, func(data []byte) []byte { return append(data, "{}\n"...) })()
		require.EqualValues(t, 3, mustCopy(t, from, to).Records)
	})
}

// onNetwork is a file system on which the directory dir is mounted from another machine.
type onNetwork struct {
	vfs.FS
	dir string
}

func (n onNetwork) Network(dir string) (string, error) {
	if dir == n.dir {
		return "nfs", nil
	}
	return "", nil
}

func TestUnindexedOnNetwork(t *testing.T) {
	from, to := paths(t)
	addUnindexed(t, from, nil)
	past := time.Now().Add(-time.Hour)
	require.NoError(t, os.Chtimes(segment.PairAt(from, 0).Records, past, past))
	opts := &Options{fs: onNetwork{nosync.FS, from}}
	r, err := Copy(t.Context(), from, to, opts)
	require.ErrorContains(t, err, "jlq append --allow-network")
	require.EqualValues(t, 2, r.Records)
	add(t, from, &partition.Options{FS: opts.fs, AllowNetwork: true}, 0, 0)
	r, err = Copy(t.Context(), from, to, opts)
	require.NoError(t, err)
	require.EqualValues(t, 3, r.Records)
}

func TestUnindexedCannotBeRead(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	crashed := topic.PartitionPath(from, 0)
	addUnindexed(t, crashed, nil)
	add(t, topic.PartitionPath(from, 1), nil, 4, 0)
	consume(t, openGroup(t, nil, from, "g"), 9)
	opts := &Options{fs: failingSyncs(crashed), patience: time.Nanosecond}
	requireFailure := func(records uint64) {
		t.Helper()
		r, err := Copy(t.Context(), from, to, opts)
		require.ErrorAs(t, err, new(*partition.CorruptError))
		require.NotErrorIs(t, err, partition.ErrIndexMismatch)
		require.ErrorContains(t, err, "jlq repair --execute")
		require.Equal(t, records, r.Records)
	}
	requireFailure(6)
	report, err := Check(t.Context(), from, to, opts)
	require.NoError(t, err)
	require.Equal(t, Different, report.Verdict)
	require.Contains(t, report.Findings[0].Reason, "jlq repair --execute")

	_, err = Copy(t.Context(), from, to, impatient())
	require.NoError(t, err)
	requireFailure(0) // A copy that has those records has not diverged.
}
