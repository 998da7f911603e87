package mirror

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// requireVerdict checks two logs on a file system that allows no change and no lock. Each
// finding must contain the text at its place in want.
func requireVerdict(t *testing.T, from, to string, verdict Verdict, want ...string) Report {
	t.Helper()
	opts := impatient()
	opts.fs = vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind.Changes() && op.Kind != vfstest.OpOpen && op.Kind != vfstest.OpSync || op.Kind == vfstest.OpLock {
			t.Errorf("the check changes or locks %s", op.Path)
		}
		return nil
	})
	r, err := Check(t.Context(), from, to, opts)
	require.NoError(t, err)
	require.Len(t, r.Findings, len(want))
	for i, f := range r.Findings {
		require.Contains(t, f.String(), want[i])
	}
	require.Equal(t, verdict, r.Verdict)
	return r
}

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(t *testing.T, from, to string)
		verdict Verdict
		want    []string
	}{
		"identical": {func(*testing.T, string, string) {}, Identical, nil},
		"behind": {func(t *testing.T, from, _ string) { add(t, from, nil, 5, 0) },
			Behind, []string{"to: records 9000 to 9004: not copied yet"}},
		"longer": {func(t *testing.T, _, to string) { add(t, to, nil, 1, 0) },
			Different, []string{"to: record 9000: not in the source"}},
		"polluted": {func(t *testing.T, _, to string) { rot(t, to, 5, firstBlock-1, firstBlock, 8999); accept(t, to) },
			Different, []string{"to: record 5: not the same", "to: records 6058 to 6059: not the same", "to: record 8999: not the same"}},
		"rot in the copy": {func(t *testing.T, _, to string) { rot(t, to, 5) },
			Different, []string{"records 0 to 6058: checksum mismatch", "to: record 5: not the same"}},
		"same rot in both": {func(t *testing.T, from, to string) { rot(t, from, 5); rot(t, to, 5); accept(t, to) },
			Different, []string{"records 0 to 3999: checksum mismatch"}},
		"source trimmed": {func(t *testing.T, from, _ string) { add(t, from, nil, 0, 4000) },
			Identical, []string{"to: records 0 to 3999: not compared: trimmed from the source"}},
		"rot in the only copy": {func(t *testing.T, from, to string) { add(t, from, nil, 0, 8000); rot(t, to, 5) },
			Different, []string{"records 0 to 7999: not compared", "records 0 to 6058: checksum mismatch"}},
		"copy trimmed": {func(t *testing.T, _, to string) { add(t, to, nil, 0, 9000) },
			Different, []string{"to: records 0 to 8999: not compared: trimmed from the copy"}},
		"partition.json": {func(t *testing.T, _, to string) { rewrite(t, filepath.Join(to, filename.Partition), flip(0)) },
			Different, []string{"partition.json: corrupt"}},
		"gap": {func(t *testing.T, from, _ string) { add(t, from, nil, 5, 9005) },
			Different, []string{"records 0 to 8999: not compared", "to: records 9000 to 9004: missing"}},
		"missing segment": {func(t *testing.T, from, to string) {
			require.NoError(t, os.Remove(segment.PairAt(from, 4000).Records))
			rot(t, to, 8500)
			accept(t, to)
		}, Different, []string{"from: records 4000 to 7999: the segment is missing", "to: record 8500: not the same"}},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := paths(t)
			add(t, from, &partition.Options{SegmentRecords: 4000}, 9000, 0)
			mustCopy(t, from, to)
			c.change(t, from, to)
			if r := requireVerdict(t, from, to, c.verdict, c.want...); c.want == nil {
				require.EqualValues(t, 9000, r.Compared)
			}
		})
	}
}

func TestCheckPlainFile(t *testing.T) {
	from, to := paths(t)
	require.NoError(t, os.WriteFile(from, []byte(oddLines+"{}"), 0o600))
	mustCopy(t, from, to)
	requireVerdict(t, from, to, Identical)
	rewrite(t, from, flip(3))
	requireVerdict(t, from, to, Different, "record 0: not the same")
}

func TestCheckBoundsItsReport(t *testing.T) {
	from, to := paths(t)
	require.NoError(t, os.WriteFile(from, []byte(strings.Repeat("0\n1\n1\n", maxFindings+7)), 0o600))
	require.NoError(t, os.WriteFile(to, []byte(strings.Repeat("0\n2\n2\n", maxFindings+7)), 0o600))
	r, err := Check(t.Context(), from, to, nil)
	require.NoError(t, err)
	require.Len(t, r.Findings, maxFindings)
	require.Equal(t, 7, r.Omitted)
}

func TestCheckErrors(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 5, 0)
	r, err := Check(t.Context(), from, to, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.Zero(t, r.Verdict)
	require.NoDirExists(t, to)
	mustCopy(t, from, to)
	_, err = Check(t.Context(), from, from, nil)
	require.ErrorIs(t, err, fs.ErrInvalid)
	_, err = Check(t.Context(), from, to, &Options{Follow: true})
	require.ErrorIs(t, err, fs.ErrInvalid)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Check(ctx, from, to, nil)
	require.ErrorIs(t, err, context.Canceled)

	for _, file := range []string{segment.PairAt(from, 0).Checksums(), segment.PairAt(to, 0).Records} {
		_, err = Check(t.Context(), from, to, &Options{fs: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpReadAt && op.Path == file {
				return &fs.PathError{Op: "read", Path: file, Err: syscall.EIO}
			}
			return nil
		})})
		require.ErrorIs(t, err, syscall.EIO)
	}
}

func TestCheckTopic(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	add(t, topic.PartitionPath(from, 1), nil, 5, 0)
	mustCopy(t, from, to)
	requireVerdict(t, from, to, Identical)
	requireVerdict(t, from, topic.PartitionPath(to, 1), Different, "it is not a topic")
	requireVerdict(t, topic.PartitionPath(from, 1), to, Different, "it is a topic")

	_, err := topic.Hide(from, 1, topic.Consumers, nil)
	require.NoError(t, err)
	requireVerdict(t, from, to, Behind, "a partition was hidden")
	_, err = topic.AddPartitions(from, 1, nil)
	require.NoError(t, err)
	requireVerdict(t, from, to, Behind, "it has 2 of 3 partitions")
	requireVerdict(t, to, from, Different, "it has 3 partitions, but the source has only 2")

	mustCopy(t, from, to)
	require.NoError(t, os.RemoveAll(topic.PartitionPath(to, 0)))
	rot(t, topic.PartitionPath(to, 1), 2)
	requireVerdict(t, from, to, Different, "0: the partition is missing", "checksum mismatch", "1: record 2: not the same")
	rewrite(t, filepath.Join(to, filename.Topic), flip(0))
	requireVerdict(t, from, to, Different, "topic.json: corrupt")
}

func TestCheckAudit(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 300, 0)
	mustCopy(t, from, to)
	requireVerdict(t, from, to, Identical)
	edit(t, from, opts, func(p *partition.Partition) { require.NoError(t, p.RotateKey(newKey(t))) })
	requireVerdict(t, from, to, Behind, "the latest checkpoint is not copied yet")
	requireVerdict(t, to, from, Different, "an event that the source lacks")
	mustCopy(t, from, to)

	for _, dir := range []string{from, to} {
		for _, name := range []string{filename.Checkpoint, filename.History, "audit.tiles1", "00000000000000000000.hashes"} {
			restore := rewrite(t, filepath.Join(dir, name), flip(20))
			r, err := Check(t.Context(), from, to, impatient())
			require.NoError(t, err)
			require.Equal(t, Different, r.Verdict, "%s in %s", name, dir)
			restore()
		}
	}
	for _, dir := range []string{from, to} {
		rot(t, dir, 7)
		accept(t, dir)
	}
	requireVerdict(t, from, to, Different, "from", "to")
}

func TestCheckBesideWriterAndMirror(t *testing.T) {
	testplan.Concurrent(t)
	for _, opts := range []*partition.Options{{SegmentRecords: 50}, {SegmentRecords: 50, SigningKey: newKey(t)}} {
		from, to := paths(t)
		add(t, from, opts, 1, 0)
		wait := follow(t, from, to, Options{})
		awaitNext(t, to, 1)
		edit(t, from, opts, func(p *partition.Partition) {
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error)
			go func() {
				var err error
				for n := uint64(1); err == nil && sleep(ctx, time.Millisecond) == nil; n++ {
					err = p.AppendAt(n, fmt.Appendf(nil, `{"n":%d}`, n))
				}
				done <- err
			}()
			defer func() { stop(); require.NoError(t, <-done) }()
			for r := (Report{}); r.Compared < 120; {
				var err error
				r, err = Check(t.Context(), from, to, &Options{patience: time.Minute})
				require.NoError(t, err)
				require.Empty(t, r.Findings)
			}
		})
		_, err := wait(true)
		require.True(t, errors.Is(err, context.Canceled), err)
	}
}
