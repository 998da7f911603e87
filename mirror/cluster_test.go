package mirror

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// countRecords returns what 'jlq count' prints for the log at path.
func countRecords(t *testing.T, path string) uint64 {
	source, err := query.Open(path, nil)
	require.NoError(t, err)
	defer source.Close()
	n, err := source.Count(t.Context(), nil)
	require.NoError(t, err)
	return n
}

func TestCluster(t *testing.T) {
	testplan.From(t, testplan.CI)
	c, err := cluster.Connect(natstest.Start(t, 1).Address(), nil)
	require.NoError(t, err)
	defer c.Close()

	t.Run("audit topic", func(t *testing.T) {
		from, to := paths(t)
		opts := auditTopic(t, from, merkle.PartHashes*merkle.TileWidth+300) // two parts of audit.tiles1
		_, err := topic.Hide(from, 2, topic.Producers, nil)
		require.NoError(t, err)
		first, second := c.Path("first"), c.Path("second")
		mustCopy(t, from, first)
		mustCopy(t, first, second)
		mustCopy(t, second, to)
		requireSigned(t, from, to, opts.SigningKey)
		requireVerdict(t, first, to, Identical)

		up, down := follow(t, from, first, Options{}), follow(t, first, to, Options{})
		_, err = topic.AddPartitions(from, 1, &topic.Options{Partition: *opts})
		require.NoError(t, err)
		add(t, topic.PartitionPath(from, 0), opts, 10, 0)
		add(t, topic.PartitionPath(from, 3), opts, 10, 0)
		want, err := audit.Checkpoint(from)
		require.NoError(t, err)
		eventually(t, func() bool { got, _ := audit.Checkpoint(to); return bytes.Equal(want, got) })
		for _, wait := range []func(bool) (Result, error){up, down} {
			_, err = wait(true)
			require.ErrorIs(t, err, context.Canceled)
		}
		requireSame(t, nil, from, to)
		requireSigned(t, from, to, opts.SigningKey)
		add(t, topic.PartitionPath(to, 0), opts, 1, 0)
	})

	t.Run("unapplied erasures", func(t *testing.T) { testRemembered(t, c.Path("unapplied"), partition.Options{}) })
	t.Run("erasures", func(t *testing.T) { testErasedBeforeCopy(t, c.Path("erased")) })

	t.Run("blank lines", func(t *testing.T) {
		from, restored := paths(t)
		from += ".jsonl"
		first, second := c.Path("blank1"), c.Path("blank2")
		var lines string
		for i, more := range []string{"{}\n", "\n{}\n", strings.Repeat("{}\n", 2*store.MaxBatch) + " \t\r\n{}\n", "{}\n"} {
			lines += more
			require.NoError(t, os.WriteFile(from, []byte(lines), 0o600))
			mustCopy(t, from, first)
			mustCopy(t, first, second)
			mustCopy(t, second, restored)
			for _, path := range []string{from, first, second} {
				require.EqualValues(t, strings.Count(lines, "{}"), countRecords(t, path), "%s, update %d", path, i)
			}
		}
	})

	t.Run("erased records need no download", func(t *testing.T) {
		from, _ := paths(t)
		add(t, from, nil, 5, 0)
		eraseIn(t, from, partition.Options{}, blanked(1, 3))
		to := c.Path("blanked")
		mustCopy(t, from, to)
		require.EqualValues(t, 3, countRecords(t, to))
		_, err := store.Resolve(nil, to).Join(filename.Blanks).Stat()
		require.ErrorIs(t, err, fs.ErrNotExist)
	})

	t.Run("keys", func(t *testing.T) {
		testKeysNotCarried(t, c.Path("keyed"))
		_, to := paths(t)
		loadKeyed(t, c.Path("native"), nil, 0, 1)
		require.Contains(t, copyLogged(t, c.Path("native"), to, Options{}), "idempotency keys")
	})

	t.Run("tampered source", func(t *testing.T) { testTampered(t, c.Path("tampered")) })

	t.Run("tampered stream", func(t *testing.T) {
		from, restored := paths(t)
		add(t, from, &partition.Options{SigningKey: newKey(t)}, 2, 0)
		polluted := c.Path("polluted")
		log, err := store.Resolve(nil, polluted).OpenOrCreateLog(t.Context(), 0)
		require.NoError(t, err)
		_, _, err = log.Append(nil, [][]byte{[]byte(`{"x":0}`), []byte(`{"n":1}`)})
		require.NoError(t, err)
		for _, name := range []string{filename.History, filename.Checkpoint} {
			require.NoError(t, store.Resolve(nil, polluted).Join(name).Update(0, func([]byte) ([]byte, error) { return os.ReadFile(filepath.Join(from, name)) }))
		}
		for _, to := range []string{restored, c.Path("clean")} {
			_, err = Copy(t.Context(), polluted, to, nil)
			require.ErrorIs(t, err, audit.ErrMismatch)
			requireClean(t, to, 0)
		}
		requireVerdict(t, from, polluted, Different, "began as another log", "record 0: not the same", "records 0 to 1: the signed root does not match")
	})

	t.Run("frontier", func(t *testing.T) {
		from, _ := paths(t)
		opts := &partition.Options{SigningKey: newKey(t)}
		add(t, from, opts, 300, 300)
		add(t, from, opts, 500, 0)
		first, second := c.Path("frontier1"), c.Path("frontier2")
		// update adds a record, and returns the bytes that the second mirror hashed.
		update := func() (hashed int64) {
			add(t, from, opts, 1, 0)
			mustCopy(t, from, first)
			_, err := Copy(t.Context(), first, second, &Options{Checking: func(done, _ int64) { hashed = max(hashed, done) }})
			require.NoError(t, err)
			requireVerdict(t, first, second, Identical)
			return hashed
		}
		require.EqualValues(t, 5010, update())
		require.EqualValues(t, 10, update())
		require.NoError(t, store.Resolve(nil, second).Join(filename.Frontier).Update(0, func(old []byte) ([]byte, error) { return flip(0)(bytes.Clone(old)), nil }))
		require.EqualValues(t, 5030, update())
		require.EqualValues(t, 10, update())
	})

	t.Run("checkpoint of another writer", func(t *testing.T) {
		from, _ := paths(t)
		add(t, from, &partition.Options{SigningKey: newKey(t)}, 2, 0)
		file := store.Resolve(nil, c.Path("contested")).Join(filename.Checkpoint)
		_, err := Copy(t.Context(), from, c.Path("contested"), &Options{Progress: func(Result) {
			require.NoError(t, file.Update(0, func([]byte) ([]byte, error) { return []byte("other"), nil }))
		}})
		requireDiverged(t, err, "another writer replaced its checkpoint")
		kept, err := file.Read(100)
		require.NoError(t, err)
		require.Equal(t, "other", string(kept))
	})

	t.Run("check creates nothing", func(t *testing.T) {
		from, _ := paths(t)
		add(t, from, nil, 1, 0)
		_, err := Check(t.Context(), from, c.Path("absent"), nil)
		require.ErrorIs(t, err, fs.ErrNotExist)
		_, err = store.Resolve(nil, c.Path("absent")).OpenLog(t.Context())
		require.ErrorIs(t, err, fs.ErrNotExist)
	})

	t.Run("interrupted topic", func(t *testing.T) {
		from, _ := paths(t)
		require.NoError(t, topic.Create(from, 3, &topic.Options{Name: "orders"}))
		add(t, topic.PartitionPath(from, 1), nil, 5, 0)
		_, err := topic.Delete(from, topic.Deletion{Partitions: []int{0}, Force: true}, nil)
		require.NoError(t, err)
		_, err = store.Resolve(nil, c.Path("interrupted/0")).OpenOrCreateLog(t.Context(), 0)
		require.NoError(t, err)
		for _, to := range []string{c.Path("interrupted"), c.Path("headless")} {
			require.EqualValues(t, 5, mustCopy(t, from, to).Records)
			_, err = store.Resolve(nil, to).Stat()
			require.NoError(t, err)
		}
	})

	t.Run("names inside a log", func(t *testing.T) {
		from, _ := paths(t)
		add(t, from, nil, 5, 0)
		for _, name := range []string{"a/7", "a/0/1", "a/b"} {
			_, err := Copy(t.Context(), from, c.Path(name), nil)
			require.ErrorIs(t, err, fs.ErrNotExist, name)
		}
	})

	t.Run("resume", func(t *testing.T) {
		from, restored := paths(t)
		opts := &partition.Options{SigningKey: newKey(t)}
		add(t, from, opts, 7, 7)
		add(t, from, opts, 2500, 0)
		to := c.Path("resume")
		for _, want := range []uint64{1000, 1000, 500} {
			ctx, cancel := context.WithCancel(t.Context())
			r, _ := Copy(ctx, from, to, &Options{Progress: func(Result) { cancel() }})
			require.Equal(t, want, r.Records)
			if _, err := merkle.CheckpointAt(store.Resolve(nil, to)); r.Behind > 0 {
				require.ErrorIs(t, err, merkle.ErrNotAudit)
			}
			// A copy of the unfinished copy gets the trimmed hashes later.
			mustCopy(t, to, restored)
		}
		require.Zero(t, mustCopy(t, from, to).Records)
		mustCopy(t, to, restored)
		requireSigned(t, from, restored, opts.SigningKey)
	})

	t.Run("any bytes", func(t *testing.T) {
		from, restored := paths(t)
		require.NoError(t, os.WriteFile(from+".jsonl", []byte(oddLines+strings.Repeat("x", 2<<20)+"\n"), 0o600))
		r, err := Copy(t.Context(), from+".jsonl", c.Path("bytes"), nil)
		require.ErrorIs(t, err, partition.ErrTooLarge)
		require.ErrorContains(t, err, "record 5 ")
		require.EqualValues(t, 5, r.Records)
		mustCopy(t, c.Path("bytes"), restored)
		got, err := load(nil, restored)
		require.NoError(t, err)
		require.Equal(t, oddLines, got.Lines)

		log, err := store.Resolve(nil, c.Path("bytes")).OpenLog(t.Context())
		require.NoError(t, err)
		_, _, err = log.Append(nil, [][]byte{[]byte("{\n}")})
		require.NoError(t, err)
		r, err = Copy(t.Context(), c.Path("bytes"), restored, nil)
		require.ErrorIs(t, err, jsonl.ErrNewline)
		require.Zero(t, r.Records)
	})

	t.Run("diverged", func(t *testing.T) {
		from, other := paths(t)
		add(t, from, nil, 10, 0)
		to := c.Path("diverged")
		_, err := Copy(t.Context(), from, to, &Options{batch: 5, Progress: func(Result) {
			if log, err := store.Resolve(nil, to).OpenLog(t.Context()); err == nil {
				_, _, _ = log.Append(nil, [][]byte{[]byte("{}")})
			}
		}})
		requireDiverged(t, err, "another writer appended to it at offset 5")
		_, err = Copy(t.Context(), from, to, nil)
		requireDiverged(t, err, "the records at offset 5 differ")
		_, err = Copy(t.Context(), to, to+"/", nil)
		require.ErrorContains(t, err, "the same log")

		createTopic(t, other, 1)
		_, err = Copy(t.Context(), other, to, nil)
		requireDiverged(t, err, "is not a topic")
		mustCopy(t, other, c.Path("topic"))
		_, err = Copy(t.Context(), from, c.Path("topic"), nil)
		require.ErrorIs(t, err, partition.ErrTopic)
	})
}
