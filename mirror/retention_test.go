package mirror

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// server is a NATS server that subtests share.
type server struct {
	*cluster.Cluster
	js    jetstream.JetStream // does what an operator does with the nats command
	names atomic.Int32
}

// path returns an unused path on the server, or a local one.
func (s *server) path(t *testing.T, remote bool) string {
	if remote {
		return s.Path(fmt.Sprint("log", s.names.Add(1)))
	}
	return filepath.Join(t.TempDir(), "log")
}

// source returns a log with n records, in segments of 100 if it is local.
func (s *server) source(t *testing.T, remote bool, key *audit.SigningKey, n int) string {
	local := s.path(t, false)
	opts := &partition.Options{SigningKey: key}
	if !remote {
		opts.SegmentRecords = 100
	}
	add(t, local, opts, n, 0)
	if !remote {
		return local
	}
	path := s.path(t, true)
	mustCopy(t, local, path)
	return path
}

// forgetHashes leaves a log as 9e84d87 stored it, if nothing was trimmed before.
func (s *server) forgetHashes(t *testing.T, path string) {
	bucket, err := s.js.Stream(t.Context(), "KV_jlq")
	require.NoError(t, err)
	loc := store.Resolve(nil, path)
	names, err := loc.List()
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, filename.EdgePrefix) || strings.HasPrefix(name, filename.TilesPrefix) {
			require.NoError(t, bucket.Purge(t.Context(), jetstream.WithPurgeSubject("$KV.jlq."+loc.Name()+"."+strings.ReplaceAll(name, ".", "="))))
		}
	}
}

// drop drops the records below offset, whatever holds them.
func drop(t *testing.T, path string, offset uint64) {
	if loc := store.Resolve(nil, path); !loc.Can(store.Segments) {
		log, err := loc.OpenLog(t.Context())
		require.NoError(t, err)
		require.NoError(t, log.Trim(t.Context(), offset))
		return
	}
	edit(t, path, nil, func(p *partition.Partition) {
		_, err := p.ApplyTrim(partition.TrimPolicy{Before: offset, Force: true})
		require.NoError(t, err)
	})
}

// createEmpty leaves what a first copy leaves if it stops before it stores a record.
func createEmpty(t *testing.T, path string) {
	if loc := store.Resolve(nil, path); loc.Can(store.Segments) {
		edit(t, path, nil, func(*partition.Partition) {})
	} else {
		_, err := loc.OpenOrCreateLog(t.Context(), 0)
		require.NoError(t, err)
	}
}

// requireRestorable checks that the log at path is copied whole, and that the copy verifies.
func requireRestorable(t *testing.T, path string, key *audit.SigningKey) {
	t.Helper()
	_, restored := paths(t)
	mustCopy(t, path, restored)
	requireVerdict(t, path, restored, Identical)
	if key != nil {
		_, err := verify(nil, restored, key)
		require.NoError(t, err)
	}
}

// warnings copies a log, and returns what was logged.
func warnings(t *testing.T, from, to string) string {
	t.Helper()
	var logged strings.Builder
	_, err := Copy(t.Context(), from, to, &Options{Logger: slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})), fs: nosync.BelowCI()})
	require.NoError(t, err)
	return logged.String()
}

func TestRetention(t *testing.T) {
	testplan.From(t, testplan.CI)
	address := natstest.Start(t, 1).Address()
	c, err := cluster.Connect(address, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	conn, err := nats.Connect(address)
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	s, key := &server{Cluster: c, js: js}, newKey(t)

	for i := range 4 {
		remoteFrom, remoteTo := i&1 > 0, i&2 > 0
		for _, key := range []*audit.SigningKey{nil, key} {
			t.Run(fmt.Sprintf("empty copy from cluster %t to cluster %t audit %t", remoteFrom, remoteTo, key != nil), func(t *testing.T) {
				from, to := s.source(t, remoteFrom, key, 700), s.path(t, remoteTo)
				createEmpty(t, to)
				drop(t, from, 300)
				r, err := Check(t.Context(), from, to, impatient())
				require.NoError(t, err)
				require.Equal(t, Behind, r.Verdict)
				require.Regexp(t, "trimmed before they were copied.* offset=0 records=300", warnings(t, from, to))
				requireVerdict(t, from, to, Identical)
				requireRestorable(t, to, key)

				// After a stored record, a gap is an error.
				to = s.path(t, remoteTo)
				ctx, cancel := context.WithCancel(t.Context())
				_, err = Copy(ctx, from, to, &Options{batch: 50, Progress: func(Result) { cancel() }})
				require.ErrorIs(t, err, context.Canceled)
				drop(t, from, 700)
				_, err = Copy(t.Context(), from, to, nil)
				requireDiverged(t, err, "its next offset is 350, but the source was trimmed to offset 700")

				to = s.path(t, remoteTo)
				createEmpty(t, to)
				mustCopy(t, from, to)
				requireRestorable(t, to, key)
			})
		}

		t.Run(fmt.Sprintf("trim between passes from cluster %t to cluster %t", remoteFrom, remoteTo), func(t *testing.T) {
			for _, start := range []uint64{400, 700} { // inside a batch, and at the end
				from, to := s.source(t, remoteFrom, key, 700), s.path(t, remoteTo)
				var once sync.Once
				_, err := Copy(t.Context(), from, to, &Options{batch: 150, Checking: func(done, total int64) {
					if done == total {
						once.Do(func() { drop(t, from, start) })
					}
				}})
				require.NoError(t, err)
				got, err := load(nil, to)
				require.NoError(t, err)
				require.Equal(t, []uint64{start, 700}, []uint64{got.Start, got.Next})
				requireRestorable(t, to, key)
			}
		})
	}

	t.Run("trim during the first pass", func(t *testing.T) {
		from, to := s.source(t, true, key, 9000), s.path(t, false) // more than one read
		var once sync.Once
		_, err := Copy(t.Context(), from, to, &Options{batch: 100, Checking: func(_, _ int64) { once.Do(func() { drop(t, from, 8500) }) }})
		require.NoError(t, err)
		requireSame(t, nil, from, to)
		requireRestorable(t, to, key)
	})

	t.Run("trim while a topic is created", func(t *testing.T) {
		local, to := paths(t)
		createTopic(t, local, 2)
		add(t, topic.PartitionPath(local, 1), nil, 10, 0)
		from := s.path(t, true)
		mustCopy(t, local, from)
		var once sync.Once
		wait := follow(t, from, to, Options{fs: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if strings.HasSuffix(op.Path, filename.TopicLock) && op.Kind == vfstest.OpLock {
				once.Do(func() { drop(t, from+"/1", 4) })
			}
			return nil
		})})
		awaitNext(t, topic.PartitionPath(to, 1), 10)
		r, err := wait(true)
		require.ErrorIs(t, err, context.Canceled)
		require.EqualValues(t, 6, r.Records)
		requireSame(t, nil, from, to)

		place, err := offsets.Locate(store.Resolve(nil, from))
		require.NoError(t, err)
		file, _, err := offsets.Read(place)
		require.NoError(t, err)
		require.Equal(t, []offsets.Hold{{Group: r.Group, Next: 10, Log: idOf(t, nil, from+"/1")}}, file.Holds(place.Key(1)))
	})

	t.Run("signed copy without records", func(t *testing.T) {
		for _, remote := range []bool{false, true} {
			from, to := s.source(t, false, key, 300), s.path(t, remote)
			mustCopy(t, from, to)
			drop(t, to, 300)
			add(t, from, &partition.Options{SigningKey: key}, 300, 600)
			add(t, from, &partition.Options{SigningKey: key}, 5, 0)
			mustCopy(t, from, to)
			requireRestorable(t, to, key)
		}
	})

	t.Run("purged audit log", func(t *testing.T) {
		from := s.source(t, true, key, 1100)
		for _, start := range []uint64{1, 256, 1000, 1099, 1100} {
			require.NoError(t, merkle.CheckTrimAt(store.Resolve(nil, from), 0, start))
			drop(t, from, start)
			requireRestorable(t, from, key)
		}
		require.ErrorContains(t, merkle.CheckTrimAt(store.Resolve(nil, from), 1100, 1101), "not signed yet")
		require.NoError(t, merkle.CheckTrimAt(store.Resolve(nil, s.source(t, true, nil, 5)), 0, 5))
	})

	t.Run("hashes precede records", func(t *testing.T) {
		local, middle := s.source(t, false, key, 600), s.path(t, true)
		ctx, cancel := context.WithCancel(t.Context())
		_, err := Copy(ctx, local, middle, &Options{batch: 300, Progress: func(r Result) {
			require.NoError(t, merkle.Parts{Dir: store.Resolve(nil, middle)}.Read(0, int64(r.Records-1), make([]byte, sha256.Size)))
			cancel()
		}})
		require.ErrorIs(t, err, context.Canceled)
		drop(t, middle, 290)
		drop(t, local, 300)
		require.Empty(t, warnings(t, local, middle))
		requireRestorable(t, middle, key)
	})

	t.Run("purge during a check", func(t *testing.T) {
		from, to := s.source(t, true, key, 9000), s.path(t, false)
		mustCopy(t, from, to)
		var last int64
		passes, start := 0, uint64(8300)
		r, err := Check(t.Context(), from, to, &Options{Checking: func(done, total int64) {
			// The second pass verifies the source. It has read its first block.
			if done == total && done > last {
				last, passes = done, passes+1
			} else if passes == 1 && start > 0 {
				drop(t, from, start)
				start = 0
			}
		}})
		require.NoError(t, err)
		require.Zero(t, start)
		require.Equal(t, Identical, r.Verdict, r.Findings)
	})

	t.Run("copy by an earlier release", func(t *testing.T) {
		for _, c := range []struct {
			purged, trimmed, restorable uint64 // the starts of the copy and the source, and the first start that verifies
			warning                     string
		}{
			{0, 0, 1, "^$"},
			{300, 0, 300, "^$"},
			{300, 600, 512, "cannot be restored until it is trimmed.* offset=512"},
			{550, 700, 0, "cannot store the hashes"},
		} {
			from, to := s.source(t, false, key, 700), s.path(t, true)
			mustCopy(t, from, to)
			s.forgetHashes(t, to)
			require.ErrorContains(t, merkle.CheckTrimAt(store.Resolve(nil, to), 0, 1), "run 'jlq mirror ORIGINAL "+to)
			drop(t, to, c.purged)
			if c.purged > 0 {
				_, err := Copy(t.Context(), to, s.path(t, false), nil)
				require.ErrorIs(t, err, audit.ErrMismatch)
				require.ErrorContains(t, err, "are lost")
				require.ErrorContains(t, err, "'jlq cat "+human.ShellPath(to)+"'")
			}
			drop(t, from, c.trimmed)
			if c.restorable == 0 { // the source loses the copy's last tile
				require.NoError(t, os.Remove(filepath.Join(from, "audit.edge-512")))
			}
			require.Regexp(t, c.warning, warnings(t, from, to))
			if c.restorable > 0 {
				drop(t, to, c.restorable)
				requireRestorable(t, to, key)
			}
		}
	})

	t.Run("two addresses", func(t *testing.T) {
		other, err := cluster.Connect(strings.Replace(address, "127.0.0.1", "localhost", 1), nil)
		require.NoError(t, err)
		defer other.Close()
		local, orders := s.path(t, false), s.path(t, true)
		createTopic(t, local, 2)
		mustCopy(t, local, orders)
		for _, from := range []string{s.source(t, true, nil, 1), orders, orders + "/1"} {
			to := other.Path(store.Resolve(nil, from).Name())
			_, err = Copy(t.Context(), from, to, nil)
			require.ErrorContains(t, err, "are the same log")
			_, err = Check(t.Context(), from, to, nil)
			require.ErrorContains(t, err, "are the same log")
		}
	})

	for _, side := range []int{0, 1} {
		t.Run(fmt.Sprint("recreated stream ", side), func(t *testing.T) {
			t.Parallel()
			ends := []string{s.source(t, true, nil, 5), s.path(t, true)}
			copied := make(chan struct{})
			wait := follow(t, ends[0], ends[1], Options{Progress: func(Result) { close(copied) }})
			<-copied
			require.NoError(t, js.DeleteStream(t.Context(), "jlq~"+store.Resolve(nil, ends[side]).Name()+"~0"))
			add(t, ends[side], nil, 5, 0)
			_, err := wait(false)
			require.Error(t, err)
			require.NoError(t, ignore(ignore(err, fs.ErrNotExist), partition.ErrReplaced))
		})
	}
}

// TestCrashWhileSkipping stops the move of an empty destination before each change to the files.
func TestCrashWhileSkipping(t *testing.T) {
	testplan.From(t, testplan.CI)
	base := vfstest.NewMem()
	opts := &partition.Options{FS: base}
	add(t, "/from", opts, 5, 5)
	_, err := Copy(t.Context(), "/from", "/to", &Options{fs: base})
	require.NoError(t, err)
	require.NoError(t, vfs.ReplaceFile(base, "/to/jlq-config.json", []byte(`{"segment_records":150}`), 0o600))
	add(t, "/from", opts, 5, 10)
	add(t, "/from", opts, 5, 0)
	for step, done := 1, false; !done; step++ {
		mem := base.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
		var changes atomic.Int64
		_, err := Copy(t.Context(), "/from", "/to", &Options{fs: vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind.Changes() && changes.Add(1) >= int64(step) {
				return vfstest.ErrCrashed
			}
			return nil
		})})
		if done = changes.Load() < int64(step); done {
			require.NoError(t, err)
		}
		for seed := range uint64(8) {
			after := mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesSubset, Seed: seed})
			_, err = Copy(t.Context(), "/from", "/to", &Options{fs: after})
			require.NoError(t, err, "step %d, seed %d", step, seed)
			requireSame(t, after, "/from", "/to")
		}
	}
}

func TestUnreadableTopicIsNoLog(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 1)
	mustCopy(t, from, to)
	for _, dir := range []string{from, to} {
		opts := &Options{fs: vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
			if op.Path == filepath.Join(dir, filename.Topic) {
				return store.ErrUnavailable
			}
			return nil
		})}
		_, err := Copy(t.Context(), from, to, opts)
		require.ErrorIs(t, err, store.ErrUnavailable)
		_, err = Check(t.Context(), from, to, opts)
		require.ErrorIs(t, err, store.ErrUnavailable)
	}
}
