package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// inObjects copies with n records in each object.
func inObjects(t *testing.T, from, to string, n int) {
	t.Helper()
	_, err := Copy(t.Context(), from, to, &Options{batch: n, patience: time.Nanosecond, fs: nosync.BelowCI()})
	require.NoError(t, err)
	requireSame(t, nil, from, to)
}

// zstdcat returns what another program reads from the records objects beneath a prefix.
func zstdcat(t *testing.T, b *archivetest.Bucket, prefix string) string {
	decoder, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer decoder.Close()
	var all []byte
	for _, key := range b.Keys(filename.CompressedExt) {
		if strings.HasPrefix(key, prefix) {
			all, err = decoder.DecodeAll(b.Data(key), all)
			require.NoError(t, err)
		}
	}
	return string(all)
}

// requireArchived checks the copy of from with the name log, as other processes and programs see it.
func requireArchived(t *testing.T, from string, b *archivetest.Bucket, key *audit.SigningKey) {
	t.Helper()
	url := b.Mount(t) + "/log"
	requireSame(t, nil, from, url)
	want, err := load(nil, from)
	require.NoError(t, err)
	require.True(t, want.Lines == zstdcat(t, b, "log/"), "the objects do not hold each record once")
	_, restored := paths(t)
	mustCopy(t, url, restored)
	if key != nil {
		requireSigned(t, from, url, key)
		requireSigned(t, from, restored, key)
	}
}

func TestArchiveResume(t *testing.T) {
	testplan.From(t, testplan.CI)
	from, _ := paths(t)
	b, url := archivetest.New(t)
	opts := &partition.Options{SegmentRecords: 100}
	add(t, from, opts, 450, 200)
	require.Equal(t, uint64(250), mustCopy(t, from, url+"/log").Records)
	require.Zero(t, mustCopy(t, from, url+"/log").Records)
	add(t, from, opts, 1100, 0)
	inObjects(t, from, url+"/log", 1) // two levels of pages
	requireArchived(t, from, b, nil)
	requireVerdict(t, from, url+"/log", Identical)

	other, _ := paths(t)
	add(t, other, nil, 5, 0)
	_, err := Copy(t.Context(), other, url+"/log", nil)
	requireDiverged(t, err, "its next offset is 1550")
	mustCopy(t, other, url+"/shop/log")
	for _, to := range []string{url, url + "/log/0", url + "/log/a/b", url + "/topic.json", url + "/shop"} {
		_, err = Copy(t.Context(), other, to, nil)
		require.ErrorIs(t, err, fs.ErrInvalid, to)
	}
	_, err = Copy(t.Context(), other, url+"/other", &Options{Groups: true})
	require.ErrorIs(t, err, fs.ErrInvalid)
}

func TestArchiveIdleRunStoresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the date does not change
		from, _ := paths(t)
		b, url := archivetest.New(t)
		add(t, from, nil, 5, 0)
		mustCopy(t, from, url+"/log")
		b.Requests()
		mustCopy(t, from, b.Mount(t)+"/log")
		require.False(t, slices.ContainsFunc(b.Requests(), func(r archivetest.Request) bool { return r.Op == "put" }))
	})
}

func TestArchiveOfAuditTopic(t *testing.T) {
	testplan.From(t, testplan.CI)
	from, restored := paths(t)
	b, url := archivetest.New(t)
	to := url + "/years/2026.orders"
	opts := auditTopic(t, from, 66_000)
	inObjects(t, from, to, 200)
	add(t, topic.PartitionPath(from, 0), opts, 700, 0)
	inObjects(t, from, b.Mount(t)+"/years/2026.orders", 300)
	mustCopy(t, b.Mount(t)+"/years/2026.orders", restored)
	requireSigned(t, from, restored, opts.SigningKey)
}

// Records can reach the bucket before their signature: after a crash, or before the log is an audit log.
func TestArchiveSignsLater(t *testing.T) {
	from, _ := paths(t)
	b, url := archivetest.New(t)
	add(t, from, nil, 600, 0)
	inObjects(t, from, url+"/log", 250)
	opts := &partition.Options{SigningKey: newKey(t)}
	require.NoError(t, audit.Init(t.Context(), from, opts))
	inObjects(t, from, url+"/log", 250)
	requireArchived(t, from, b, opts.SigningKey)

	// One object holds records of two later checkpoints.
	file := filepath.Join(from, filename.Checkpoint)
	var checkpoints [][]byte
	for range 3 {
		c, err := os.ReadFile(file)
		require.NoError(t, err)
		checkpoints = append(checkpoints, c)
		add(t, from, opts, 200, 0)
	}
	last, err := os.ReadFile(file)
	require.NoError(t, err)
	for _, c := range append(checkpoints, last) {
		rewrite(t, file, func([]byte) []byte { return c })
		inObjects(t, from, url+"/log", 1000)
	}
	requireArchived(t, from, b, opts.SigningKey)
}

var errKilled = errors.New("killed")

// The mirror is killed before and after each write, also twice in a row, and the source grows in between.
func TestArchiveCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	key := newKey(t)
	for name, key := range map[string]*audit.SigningKey{"plain": nil, "audit": key} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := &partition.Options{SigningKey: key}
			var states []string // of the source, each an extension of the last
			for i, n := range []int{300, 400, 150, 150} {
				dir, _ := paths(t)
				if i > 0 {
					require.NoError(t, os.CopyFS(dir, os.DirFS(states[i-1])))
				}
				add(t, dir, opts, n, map[int]uint64{0: 300}[i])
				states = append(states, dir)
			}
			for step, finished := 0, false; !finished; step++ {
				b, _ := archivetest.New(t)
				for i, from := range states[1:3] {
					var mu sync.Mutex
					left := step >> i
					b.Hook(func(r archivetest.Request) error {
						mu.Lock()
						defer mu.Unlock()
						if r.Op == "put" || r.Op == "reply" {
							left--
						}
						if left < 0 {
							return errKilled
						}
						return nil
					})
					_, err := Copy(t.Context(), from, b.Mount(t)+"/log", &Options{batch: 170})
					require.NoError(t, ignore(err, errKilled), "step %d", step)
					finished = finished || i == 0 && err == nil
					b.Hook(nil)

					// Readers see a prefix, which is signed and includes all that retention may drop.
					url := b.Mount(t) + "/log"
					got, err := load(nil, url)
					require.NoError(t, ignore(err, fs.ErrNotExist), "step %d", step)
					want, err := load(nil, from)
					require.NoError(t, err)
					require.True(t, strings.HasPrefix(want.Lines, got.Lines) && strings.HasPrefix(want.Lines, zstdcat(t, b, "")), "step %d", step)
					if key != nil && got.Lines != "" {
						c, err := merkle.CheckpointAt(store.Resolve(nil, url))
						require.NoError(t, err)
						require.Equal(t, got.Next, c.Next(), "step %d", step)
					}
					for _, hold := range holds(t, from) {
						require.LessOrEqual(t, hold.Next, max(got.Next, want.Start), "step %d", step)
					}
					require.NoError(t, ignore(os.Remove(filepath.Join(from, filename.Offsets)), fs.ErrNotExist))
					require.NoError(t, ignore(os.Remove(filepath.Join(from, filename.Offsets+filename.PrevExt)), fs.ErrNotExist))
				}
				inObjects(t, states[3], b.Mount(t)+"/log", 170)
				requireArchived(t, states[3], b, key)
			}
		})
	}
}

// After a lost reply, the client repeats a put, which then fails its own condition.
func TestArchiveLostReplies(t *testing.T) {
	from, _ := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 700, 0)
	b, url := archivetest.New(t)
	b.Hook(func(r archivetest.Request) error {
		conditional := strings.HasSuffix(r.Key, filename.CompressedExt) || strings.HasSuffix(r.Key, filename.Catalog) || strings.Contains(r.Key, filename.TilesPrefix)
		if r.Op == "reply" && conditional {
			return store.ErrConflict
		}
		return nil
	})
	inObjects(t, from, url+"/log", 300)
	requireArchived(t, from, b, opts.SigningKey)
}

func TestArchiveRacingMirrors(t *testing.T) {
	testplan.Concurrent(t)
	for _, key := range []*audit.SigningKey{nil, newKey(t)} {
		from, _ := paths(t)
		add(t, from, &partition.Options{SigningKey: key}, 600, 0)
		b, _ := archivetest.New(t)
		errs := make([]error, 3)
		var running sync.WaitGroup
		for i := range errs {
			url := b.Mount(t) + "/log"
			running.Go(func() { _, errs[i] = Copy(t.Context(), from, url, &Options{batch: 100}) })
		}
		running.Wait()
		require.NoError(t, errors.Join(errs...))
		requireArchived(t, from, b, key)
	}
}

// A mirror of another log has stored an object, and was killed before it published it.
func TestArchiveTakenObject(t *testing.T) {
	from, other := paths(t)
	b, url := archivetest.New(t)
	add(t, from, nil, 10, 0)
	edit(t, other, nil, func(p *partition.Partition) {
		_, err := p.Append([]byte(`{"x":0}`))
		require.NoError(t, err)
	})
	b.Hook(func(r archivetest.Request) error {
		if strings.HasSuffix(r.Key, filename.SearchExt) {
			return errKilled
		}
		return nil
	})
	_, err := Copy(t.Context(), other, url+"/log", nil)
	require.ErrorIs(t, err, errKilled)
	b.Hook(nil)
	key := b.Keys(filename.CompressedExt)[0]
	taken := b.Data(key)
	_, err = Copy(t.Context(), from, url+"/log", nil)
	requireDiverged(t, err, key)
	require.True(t, bytes.Equal(taken, b.Data(key)))

	b.Set(key, nil)
	mustCopy(t, from, url+"/log")
	requireArchived(t, from, b, nil)

	// A new catalog would hide the records of a lost one.
	b.Set("log/"+filename.Catalog, nil)
	_, err = Copy(t.Context(), from, b.Mount(t)+"/log", nil)
	require.ErrorAs(t, err, new(*partition.CorruptError))
}

// A run from cron holds the records that arrive before the next one.
func TestArchiveHoldsRetention(t *testing.T) {
	from, _ := paths(t)
	_, url := archivetest.New(t)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 30, 0)
	require.NotEmpty(t, mustCopy(t, from, url+"/log").Group)
	add(t, from, opts, 30, 0)
	held := holds(t, from)
	require.Len(t, held, 1)
	require.EqualValues(t, 30, held[0].Next)

	// A copy with the same URL in another store must not release what the first one lacks.
	const address = "s3://same-name"
	for range 2 {
		b, _ := archivetest.New(t)
		unmount, ok := archive.Mount(address, b)
		require.True(t, ok)
		mustCopy(t, from, address+"/log")
		unmount()
	}
	require.Len(t, holds(t, from), 3)
}

func TestArchiveMaxLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxLag = 20 * time.Second
		from, _ := paths(t)
		b, url := archivetest.New(t)
		add(t, from, nil, 1, 0)
		wait := follow(t, from, url+"/log", Options{MaxLag: maxLag})
		for second := uint64(1); second <= 60; second++ {
			time.Sleep(time.Second)
			synctest.Wait()
			add(t, from, nil, 1, 0) // record n is appended at second n
			got, err := load(nil, url+"/log")
			require.NoError(t, err)
			require.Less(t, second-min(second, got.Next), uint64(maxLag/time.Second))
		}
		require.Len(t, b.Keys(filename.CompressedExt), 4, "an object for each round")

		for _, key := range b.Keys("") {
			b.Set(key, nil)
		}
		_, err := wait(false)
		require.ErrorIs(t, err, fs.ErrNotExist)
		require.ErrorContains(t, err, "the copy was deleted")
	})
}

func TestArchiveOfTopicLosesCatalog(t *testing.T) {
	from, _ := paths(t)
	createTopic(t, from, 2)
	add(t, topic.PartitionPath(from, 0), nil, 5, 0)
	b, url := archivetest.New(t)
	mustCopy(t, from, url+"/log")
	requireDamaged := func() {
		t.Helper()
		_, restored := paths(t)
		_, err := Copy(t.Context(), b.Mount(t)+"/log", restored, nil)
		require.ErrorAs(t, err, new(*partition.CorruptError))
	}
	b.Set("log/"+filename.Catalog, nil)
	requireDamaged()
	mustCopy(t, from, b.Mount(t)+"/log")

	// A new partition could start after records that only the lost one had.
	b.Set("log/1/"+filename.Catalog, nil)
	requireDamaged()
	_, err := Copy(t.Context(), from, b.Mount(t)+"/log", nil)
	require.ErrorAs(t, err, new(*partition.CorruptError))
}

func TestArchiveKeepsDeletedPartition(t *testing.T) {
	from, restored := paths(t)
	createTopic(t, from, 2)
	add(t, topic.PartitionPath(from, 1), nil, 15, 0)
	b, url := archivetest.New(t)
	mustCopy(t, from, url+"/log")
	want, err := load(nil, topic.PartitionPath(from, 1))
	require.NoError(t, err)
	rewrite(t, filepath.Join(from, filename.Topic), func([]byte) []byte {
		return []byte(`{"format":1,"name":"from","partitions":2,"deleted":[1]}`)
	})
	for range 2 {
		_, err = Copy(t.Context(), from, url+"/log", nil)
		require.NoError(t, err)
	}
	b.Set("log/"+filename.Catalog, nil)
	url = b.Mount(t)
	_, err = Copy(t.Context(), from, url+"/log", nil)
	require.NoError(t, err)
	checkWith(t, from, url+"/log", nil, Identical)
	mustCopy(t, url+"/log", restored)
	got, err := load(nil, topic.PartitionPath(restored, 1))
	require.NoError(t, err)
	require.Equal(t, want, got)

	for _, key := range b.Keys("") {
		if strings.HasPrefix(key, "log/1/") {
			b.Set(key, nil)
		}
	}
	_, err = Copy(t.Context(), from, b.Mount(t)+"/log", nil)
	require.ErrorAs(t, err, new(*partition.CorruptError))
	signed, err := audit.Enabled(b.Mount(t) + "/log")
	require.NoError(t, err)
	require.False(t, signed)
}

func TestArchiveOfRacingTopics(t *testing.T) {
	testplan.Concurrent(t)
	var topics [2]string
	for n := range topics {
		topics[n], _ = paths(t)
		createTopic(t, topics[n], 6)
		for i := range 6 {
			edit(t, topic.PartitionPath(topics[n], i), nil, func(p *partition.Partition) {
				_, err := p.Append(fmt.Appendf(nil, `{"topic":%d}`, n))
				require.NoError(t, err)
			})
		}
	}
	for range 10 {
		b, _ := archivetest.New(t)
		var errs [2]error
		var running sync.WaitGroup
		for n, from := range topics {
			url := b.Mount(t) + "/log"
			running.Go(func() { _, errs[n] = Copy(t.Context(), from, url, nil) })
		}
		running.Wait()
		winner := slices.Index(errs[:], nil)
		require.GreaterOrEqual(t, winner, 0, errs)
		require.ErrorAs(t, errs[1-winner], new(*DivergedError))
		requireSame(t, nil, topics[winner], b.Mount(t)+"/log")
	}
}

func TestArchiveOfRotatedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "app.jsonl")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		b, url := archivetest.New(t)
		wait := follow(t, file, url+"/log", Options{})
		synctest.Wait()
		require.NoError(t, os.WriteFile(file, []byte("1\n2\n"), 0o600))
		require.NoError(t, os.Rename(file, file+".1"))
		require.NoError(t, os.WriteFile(file, []byte("3\n4\n5\n"), 0o600))
		_, err := wait(false)
		require.ErrorAs(t, err, new(*DivergedError))
		require.Equal(t, "1\n2\n", zstdcat(t, b, ""))
	})
}

func TestArchiveHoldsAfterOutage(t *testing.T) {
	for cause, want := range map[error]int{store.ErrUnavailable: 1, fs.ErrPermission: 0} {
		for _, op := range []string{"get", "put"} {
			from, _ := paths(t)
			add(t, from, nil, 5, 0)
			b, url := archivetest.New(t)
			b.Hook(func(r archivetest.Request) error {
				if r.Op == op {
					return cause
				}
				return nil
			})
			_, err := Copy(t.Context(), from, url+"/log", nil)
			require.ErrorIs(t, err, cause)
			require.Len(t, holds(t, from), want, op)
		}
	}
}

func TestArchiveWarnsOfUnknownSource(t *testing.T) {
	from, other := paths(t)
	_, url := archivetest.New(t)
	opts := &partition.Options{SegmentRecords: 10}
	add(t, from, opts, 20, 10)
	require.Contains(t, warnings(t, from, url+"/log"), "the copy starts after them")
	add(t, from, opts, 10, 20)
	require.Empty(t, warnings(t, from, url+"/log"))
	add(t, other, opts, 40, 30)
	dropID(t, other)
	require.Contains(t, warnings(t, other, url+"/log"), "nothing shows that it is the same log")
}

func TestArchiveProvesWithHiddenHashes(t *testing.T) {
	from, _ := paths(t)
	add(t, from, &partition.Options{SigningKey: newKey(t)}, 10, 0)
	b, url := archivetest.New(t)
	b.Versioned = true
	mustCopy(t, from, url+"/log")
	key := b.Keys(filename.HashesExt)[0]
	b.Set(key, make([]byte, len(b.Data(key))))
	_, err := audit.Prove(t.Context(), url+"/log", 3)
	require.NoError(t, err)
}
