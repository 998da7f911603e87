package mirror

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// unsynced returns a copy of opts that does not sync, unless opts has its own file system.
func unsynced(opts *partition.Options) *partition.Options {
	o := *cmp.Or(opts, &partition.Options{})
	o.FS = cmp.Or(o.FS, nosync.FS)
	return &o
}

func createTopic(t *testing.T, path string, partitions int) {
	t.Helper()
	require.NoError(t, topic.Create(path, partitions, &topic.Options{Partition: *unsynced(nil)}))
}

// edit opens a partition, calls do and closes it.
func edit(t *testing.T, path string, opts *partition.Options, do func(*partition.Partition)) {
	t.Helper()
	p, err := partition.Open(path, unsynced(opts))
	require.NoError(t, err)
	do(p)
	require.NoError(t, p.Close())
}

// add appends n records that contain their offsets, and then trims the log to offset keep.
func add(t *testing.T, path string, opts *partition.Options, n int, keep uint64) {
	t.Helper()
	edit(t, path, opts, func(p *partition.Partition) {
		_, next := p.Bounds()
		var records [][]byte
		for i := range uint64(n) {
			records = append(records, fmt.Appendf(nil, `{"n":%d}`, next+i))
		}
		_, err := p.AppendBatch(records)
		require.NoError(t, err)
		if keep > 0 {
			require.NoError(t, p.Trim(keep))
		}
	})
}

type content struct {
	Start, Next uint64
	Lines       string
}

func load(fsys vfs.FS, path string) (c content, err error) {
	opts := &reader.Options{FS: fsys, MaxRecordBytes: -1}
	private.Of(opts).AsStored()
	log, err := reader.Open(path, opts)
	if err != nil {
		return c, err
	}
	defer log.Close()
	c.Start, c.Next, err = log.Bounds(context.Background())
	if err != nil {
		return c, err
	}
	var lines strings.Builder
	for record, err := range log.Records(c.Start) {
		if err != nil {
			return c, err
		}
		lines.Write(record.Data)
		lines.WriteByte('\n')
	}
	c.Lines = lines.String()
	return c, nil
}

func requireSame(t *testing.T, fsys vfs.FS, from, to string) {
	t.Helper()
	if m, err := topicfile.Read(store.Resolve(fsys, from)); err == nil {
		got, err := topicfile.Read(store.Resolve(fsys, to))
		require.NoError(t, err)
		require.Equal(t, m, got)
		for _, i := range m.All() {
			requireSame(t, fsys, topic.PartitionPath(from, i), topic.PartitionPath(to, i))
		}
		return
	}
	want, err := load(fsys, from)
	require.NoError(t, err)
	got, err := load(fsys, to)
	require.NoError(t, err)
	require.Equal(t, []uint64{want.Start, want.Next}, []uint64{got.Start, got.Next})
	require.True(t, want == got, "the records of %s differ", to)
	if id := idOf(t, fsys, from); id != "" {
		require.Equal(t, id, idOf(t, fsys, to))
	}
}

func mustCopy(t *testing.T, from, to string) Result {
	t.Helper()
	r, err := Copy(t.Context(), from, to, &Options{fs: nosync.BelowCI()})
	require.NoError(t, err)
	requireSame(t, nil, from, to)
	return r
}

func requireDiverged(t *testing.T, err error, reason string) {
	t.Helper()
	require.ErrorAs(t, err, new(*DivergedError))
	require.ErrorContains(t, err, reason)
}

func paths(t *testing.T) (from, to string) {
	dir := t.TempDir()
	return filepath.Join(dir, "from"), filepath.Join(dir, "to")
}

// follow starts a follower. wait returns its error, after canceling it if stop is set.
func follow(t *testing.T, from, to string, opts Options) (wait func(stop bool) (Result, error)) {
	ctx, cancel := context.WithCancel(t.Context())
	opts.Follow, opts.fs = true, cmp.Or(opts.fs, nosync.BelowCI())
	var running sync.WaitGroup
	var r Result
	var err error
	running.Go(func() { r, err = Copy(ctx, from, to, &opts) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return func(stop bool) (Result, error) {
		if stop {
			cancel()
		}
		running.Wait()
		return r, err
	}
}

func eventually(t *testing.T, done func() bool) {
	t.Helper()
	require.Eventually(t, done, time.Minute, 5*time.Millisecond)
}

func awaitNext(t *testing.T, path string, next uint64) {
	t.Helper()
	eventually(t, func() bool { c, _ := load(nil, path); return c.Next == next })
}

func newKey(t *testing.T) *audit.SigningKey {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	return key
}

// verify checks only for damage, because many tests trim without the key.
func verify(fsys vfs.FS, path string, key *audit.SigningKey) (audit.Report, error) {
	return audit.Verify(context.Background(), path, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{key.Public()}, FS: fsys, NoStrict: true})
}

// requireSigned checks that to verifies and has the checkpoints of from.
func requireSigned(t *testing.T, from, to string, key *audit.SigningKey) {
	t.Helper()
	_, err := verify(nil, to, key)
	require.NoError(t, err)
	want, err := audit.Checkpoint(from)
	require.NoError(t, err)
	got, err := audit.Checkpoint(to)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

func TestResume(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SegmentRecords: 100}
	add(t, from, opts, 450, 200)
	require.Equal(t, Result{Records: 250, Bytes: 2500}, mustCopy(t, from, to))
	require.Zero(t, mustCopy(t, from, to).Records)
	add(t, from, opts, 100, 0)

	ctx, cancel := context.WithCancel(t.Context())
	r, err := Copy(ctx, from, to, &Options{batch: 30, Progress: func(Result) { cancel() }})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, Result{Records: 30, Bytes: 300, Behind: 70, Group: r.Group}, r)
	require.EqualValues(t, 70, mustCopy(t, from, to).Records)
	require.Len(t, holds(t, from), 1)
}

func TestWhollyTrimmed(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 5, 5)
	mustCopy(t, from, to)
	add(t, from, nil, 5, 0)
	mustCopy(t, from, to)
}

const oddLines = "\xef\xbb\xbf{}\r\n\n   \n\xff\xfe not JSON\n\n"

func TestAnyBytes(t *testing.T) {
	testplan.From(t, testplan.CI)
	from, to := paths(t)
	from += ".jsonl"
	text := oddLines + strings.Repeat("x", jsonl.DefaultMaxBytes+5) + "\n{}"
	require.NoError(t, os.WriteFile(from, []byte(text), 0o600))
	require.EqualValues(t, 7, mustCopy(t, from, to).Records)
	mustCopy(t, to, to+"2")

	// A follower does not count the last line, which has no newline yet.
	wait := follow(t, from, to, Options{})
	eventually(t, func() bool { _, err := os.Stat(from + ".offsets.json"); return err == nil })
	f, err := os.OpenFile(from, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteString("\n1\n2\x00\n")
	require.NoError(t, err)
	r, err := wait(false)
	require.ErrorIs(t, err, jsonl.ErrNUL)
	require.ErrorContains(t, err, "record 8 ")
	require.EqualValues(t, 1, r.Records)
}

func TestDiverged(t *testing.T) {
	for reason, change := range map[string]func(t *testing.T, from, to string){
		"its next offset is 11, but that of the source is only 10": func(t *testing.T, _, to string) { add(t, to, nil, 1, 0) },
		"the source was trimmed to offset 12":                      func(t *testing.T, from, _ string) { add(t, from, nil, 2, 12) },
		"the records at offset 10 differ": func(t *testing.T, from, to string) {
			edit(t, to, nil, func(p *partition.Partition) { require.NoError(t, p.AppendAt(10, []byte("0"))) })
			add(t, to, nil, 3, 0)
			add(t, from, nil, 9, 0)
		},
		"it is an audit log, but the source is not": func(t *testing.T, _, to string) {
			require.NoError(t, audit.Init(t.Context(), to, &partition.Options{SigningKey: newKey(t)}))
		},
		"it is the audit log example.com/shop/": func(t *testing.T, from, to string) {
			opts := &partition.Options{SigningKey: newKey(t)}
			require.NoError(t, audit.Init(t.Context(), to, opts))
			require.NoError(t, audit.Init(t.Context(), from, opts))
		},
		"an event that the source lacks": func(t *testing.T, from, to string) {
			opts := &partition.Options{SigningKey: newKey(t)}
			require.NoError(t, audit.Init(t.Context(), from, opts))
			copyGroups(t, from, to)
			edit(t, to, opts, func(p *partition.Partition) { require.NoError(t, p.RotateKey(newKey(t))) })
		},
	} {
		t.Run(reason, func(t *testing.T) {
			from, to := paths(t)
			add(t, from, nil, 10, 0)
			add(t, to, nil, 10, 0)
			change(t, from, to)
			before, err := os.ReadFile(filepath.Join(to, "partition.json"))
			require.NoError(t, err)
			held := holds(t, from) // An update in change may have registered the group.
			r, err := Copy(t.Context(), from, to, &Options{Follow: true})
			requireDiverged(t, err, reason)
			require.Zero(t, r.Records)
			after, err := os.ReadFile(filepath.Join(to, "partition.json"))
			require.NoError(t, err)
			require.Equal(t, string(before), string(after))
			require.Len(t, holds(t, from), len(held))
		})
	}
}

func TestSourceReplacedWhileFollowing(t *testing.T) {
	from, to := paths(t)
	require.NoError(t, os.WriteFile(from, []byte("{}\n[1]\n"), 0o600))
	wait := follow(t, from, to, Options{})
	awaitNext(t, to, 2)
	require.NoError(t, os.WriteFile(from+".new", []byte("{}\n[2]\n[3]\n"), 0o600))
	require.NoError(t, vfs.OS.Rename(from+".new", from))
	_, err := wait(false)
	requireDiverged(t, err, "the records at offset 1 differ")
}

func TestRefusals(t *testing.T) {
	from, to := paths(t)
	_, err := Copy(t.Context(), from, to, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	add(t, from, nil, 1, 0)
	for _, bad := range []string{from, from + "/.", to + ".jsonl"} {
		_, err = Copy(t.Context(), from, bad, nil)
		require.ErrorIs(t, err, fs.ErrInvalid)
	}
	_, err = Copy(t.Context(), filepath.Dir(from), to, nil)
	require.ErrorIs(t, err, partition.ErrNotLog)
	require.NoDirExists(t, to)
	edit(t, to, nil, func(*partition.Partition) {
		_, err = Copy(t.Context(), from, to, nil)
		require.ErrorIs(t, err, partition.ErrLocked)
	})
}

func holds(t *testing.T, path string) []offsets.Hold {
	place, err := offsets.Locate(store.Resolve(nil, path))
	require.NoError(t, err)
	holds, err := offsets.Peek(place, place.Partition)
	require.NoError(t, err)
	return holds
}

func TestHold(t *testing.T) {
	dir, to := paths(t)
	createTopic(t, dir, 2)
	from, other := topic.PartitionPath(dir, 1), topic.PartitionPath(dir, 0)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 20, 0)
	wait := follow(t, from, to, Options{})
	awaitNext(t, to, 20)
	r, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []offsets.Hold{{Group: r.Group, Next: 20, Log: idOf(t, nil, from)}}, holds(t, from))

	add(t, from, opts, 30, 50)
	add(t, other, opts, 30, 0)
	r, err = Copy(t.Context(), from, to, nil)
	require.NoError(t, err)
	require.EqualValues(t, 30, r.Records)
	require.Equal(t, []offsets.Hold{{Group: r.Group, Next: 50, Log: idOf(t, nil, from)}}, holds(t, from))
	require.Equal(t, []offsets.Hold{{Group: r.Group, Next: 30}}, holds(t, other))
}

func TestReadOnlySource(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 3, 0)
	readOnly := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if strings.HasSuffix(op.Path, "offsets.json.lock") {
			return fs.ErrPermission
		}
		return nil
	})
	var logged bytes.Buffer
	wait := follow(t, from, to, Options{fs: readOnly, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	awaitNext(t, to, 3)
	r, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
	require.Empty(t, r.Group)
	require.Equal(t, 1, strings.Count(logged.String(), "cannot update the mirror's consumer group"))
}

func TestTopic(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, maxCopying+2)
	for i := range maxCopying + 2 {
		add(t, topic.PartitionPath(from, i), nil, i, 0)
	}
	_, err := topic.Hide(from, 1, topic.Consumers, nil)
	require.NoError(t, err)
	_, err = topic.Delete(from, topic.Deletion{Partitions: []int{2}, Force: true}, nil)
	require.NoError(t, err)
	mustCopy(t, from, to)

	wait := follow(t, from, to, Options{})
	add(t, topic.PartitionPath(from, 1), nil, 4, 0)
	awaitNext(t, topic.PartitionPath(to, 1), 5)
	_, err = topic.Delete(from, topic.Deletion{Partitions: []int{3}, Force: true}, nil)
	require.NoError(t, err)
	m, err := topic.AddPartitions(from, 1, nil)
	require.NoError(t, err)
	add(t, topic.PartitionPath(from, m.Partitions-1), nil, 7, 0)
	awaitNext(t, topic.PartitionPath(to, m.Partitions-1), 7)
	r, err := wait(true)
	require.ErrorIs(t, err, context.Canceled)
	requireSame(t, nil, from, to)
	require.Equal(t, []offsets.Hold{{Group: r.Group, Next: 5, Log: idOf(t, nil, topic.PartitionPath(from, 1))}}, holds(t, topic.PartitionPath(from, 1)))

	_, err = topic.AddPartitions(to, 1, nil)
	require.NoError(t, err)
	createTopic(t, to+"2", 1)
	for dest, reason := range map[string]string{to: "it has 12 partitions", to + "2": "it is the topic to2", topic.PartitionPath(from, 0): "is not a topic"} {
		_, err = Copy(t.Context(), from, dest, nil)
		requireDiverged(t, err, reason)
	}
}

// auditTopic creates an audit topic that was trimmed and whose key was rotated.
func auditTopic(t *testing.T, path string, trimmed int) *partition.Options {
	opts := partition.Options{SigningKey: newKey(t)}
	require.NoError(t, topic.Create(path, 3, &topic.Options{Partition: *unsynced(&opts)}))
	add(t, topic.PartitionPath(path, 0), &opts, trimmed, uint64(trimmed))
	add(t, topic.PartitionPath(path, 0), &opts, 1500, 0)
	add(t, topic.PartitionPath(path, 1), &opts, 3, 0)
	next := newKey(t)
	_, err := audit.Rotate(t.Context(), path, next, unsynced(&opts))
	require.NoError(t, err)
	return &partition.Options{SigningKey: next}
}

func TestAudit(t *testing.T) {
	from, to := paths(t)
	opts := auditTopic(t, from, 66_000) // enough for audit.tiles2
	mustCopy(t, from, to)
	requireSigned(t, from, to, opts.SigningKey)

	// The copy has its own segments and retention.
	edit(t, topic.PartitionPath(to, 0), nil, func(p *partition.Partition) { require.NoError(t, p.Trim(67_500)) })
	wait := follow(t, from, to, Options{})
	_, err := topic.AddPartitions(from, 1, &topic.Options{Partition: *opts})
	require.NoError(t, err)
	add(t, topic.PartitionPath(from, 0), opts, 300, 0)
	add(t, topic.PartitionPath(from, 3), opts, 1, 0)
	want, err := audit.Checkpoint(from)
	require.NoError(t, err)
	eventually(t, func() bool { got, _ := audit.Checkpoint(to); return bytes.Equal(want, got) })
	// A following mirror marks the backup when it copies the groups, which may be after the last record.
	eventually(t, func() bool {
		ledger, err := mirrorfile.Read(offsets.In(store.Resolve(nil, to), ""))
		return err == nil && ledger.Backup
	})
	_, err = wait(true)
	require.ErrorIs(t, err, context.Canceled)
	requireSigned(t, from, to, opts.SigningKey)

	_, err = topic.Open(to, &topic.Options{Partition: *opts})
	require.ErrorContains(t, err, "is a backup")
	_, err = Copy(t.Context(), from, to, withGroups)
	require.NoError(t, err)
	add(t, topic.PartitionPath(to, 0), opts, 300, 0)
	_, err = verify(nil, to, opts.SigningKey)
	require.NoError(t, err)
}

func TestAuditAfterTrim(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 5, 0)
	mustCopy(t, from, to+"old")
	add(t, from, nil, 0, 5)
	opts := &partition.Options{SigningKey: newKey(t)}
	require.NoError(t, audit.Init(t.Context(), from, opts))
	add(t, from, opts, 300, 305)
	add(t, from, opts, 5, 0)
	mustCopy(t, from, to)
	requireSigned(t, from, to, opts.SigningKey)
	_, err := Copy(t.Context(), from, to+"old", nil)
	require.ErrorAs(t, err, new(*DivergedError))
}

func TestEditedAuditLog(t *testing.T) {
	from, to := paths(t)
	add(t, from, &partition.Options{SigningKey: newKey(t)}, 2, 0)
	require.NoError(t, os.WriteFile(filepath.Join(from, "00000000000000000000.jsonl"), []byte("{\"n\":7}\n{\"n\":1}\n"), 0o600))
	_, err := Copy(t.Context(), from, to, nil)
	require.ErrorIs(t, err, audit.ErrMismatch)
	require.NoFileExists(t, filepath.Join(to, "audit.checkpoint"))
}

func TestRetentionWaitsForCheckpoint(t *testing.T) {
	_, to := paths(t)
	p, err := private.Of(&partition.Options{SegmentRecords: 1}).OpenMirror(to, 0, "", true)
	require.NoError(t, err)
	defer p.Close()
	require.NoError(t, p.AppendAt(0, []byte("1"), []byte("2")))
	require.NoError(t, p.Trim(1))
	start, _ := p.Bounds()
	require.Zero(t, start)
}
