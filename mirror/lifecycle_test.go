package mirror

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// threeRuns copies an audit log in three runs of 300 records, and returns the moment after the first.
func threeRuns(t *testing.T) (from string, opts *partition.Options, b *archivetest.Bucket, moment int) {
	from, _ = paths(t)
	opts = &partition.Options{SigningKey: newKey(t), SegmentRecords: 300}
	b, url := archivetest.New(t)
	for run := range 3 {
		add(t, from, opts, 300, 0)
		mustCopy(t, from, url+"/log")
		if run == 0 {
			moment = b.Now()
		}
	}
	return from, opts, b, moment
}

func TestLifecycleNeedsAuthority(t *testing.T) {
	from, opts, b, moment := threeRuns(t)
	b.Expire(moment)
	url := b.Mount(t) + "/log"
	require.Contains(t, warnings(t, from, url), "jlq trim --execute "+url)
	require.NoError(t, openArchive(t, url).Trim(t.Context(), 300))
	require.Empty(t, warnings(t, from, url))
	requireSigned(t, from, url, opts.SigningKey)

	strict := &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{opts.SigningKey.Public()}}
	_, err := audit.Verify(t.Context(), url, strict)
	require.ErrorContains(t, err, "trimmed without a signature")
	require.NoError(t, audit.SignPolicy(t.Context(), from, opts, func(p *audit.Policy) error { p.MaxRecords = 600; return nil }))
	require.Empty(t, warnings(t, from, url))
	_, err = audit.Verify(t.Context(), url, strict)
	require.NoError(t, err)
}

// Release 0.3.0 stores no edges, and renews nothing.
func TestLifecycleOfEarlierRelease(t *testing.T) {
	from, opts, b, moment := threeRuns(t)
	b.Expire(moment)
	for _, key := range b.Keys("") {
		if strings.Contains(key, "audit.") {
			b.Set(key, nil)
		}
	}
	url := b.Mount(t) + "/log"
	add(t, from, opts, 300, 900)
	require.Contains(t, warnings(t, from, url), "lost its oldest records")
	r, err := verify(nil, b.Mount(t)+"/log", opts.SigningKey)
	require.ErrorIs(t, err, audit.ErrMismatch)
	require.Equal(t, audit.Range{From: 600, To: 1200}, r.Partitions[0].Verified)
	require.Contains(t, restoreRest(t, url), "omits 300 expired records, 300 readable records that cannot be verified")
	require.ErrorContains(t, openArchive(t, url).Trim(t.Context(), 300), "jlq trim --before 600 --execute")
	require.NoError(t, openArchive(t, url).Trim(t.Context(), 600))
	b.Set(b.Keys(filename.HashesExt)[0], nil)
	requireSigned(t, from, b.Mount(t)+"/log", opts.SigningKey)
}

func TestLifecycleColdIsNotDamage(t *testing.T) {
	from, opts, b, moment := threeRuns(t)
	for _, minBytes := range []int{0, 9000} { // all objects, or only the hashes
		b.Freeze(moment, minBytes)
		r, err := verify(nil, b.Mount(t)+"/log", opts.SigningKey)
		require.ErrorIs(t, err, audit.ErrMismatch)
		require.Equal(t, audit.KindCold, r.Partitions[0].Problems[0].Kind)
		require.Contains(t, r.Partitions[0].Problems[0].Reason, "restore them from cold storage")
		require.Equal(t, audit.Range{From: 300, To: 900}, r.Partitions[0].Verified)
	}
	b.Freeze(moment, 0)
	url := b.Mount(t) + "/log"
	_, err := load(nil, url)
	require.ErrorIs(t, err, store.ErrCold)
	require.False(t, isDamage(err))
	_, err = Check(t.Context(), from, url, nil)
	require.ErrorIs(t, err, store.ErrCold)
	add(t, from, opts, 1, 300)
	require.Empty(t, warnings(t, from, url))
	checkWith(t, from, url, nil, Identical)
}

func TestLifecycleOfIdleTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, _ := paths(t)
		opts := partition.Options{SigningKey: newKey(t)}
		require.NoError(t, topic.Create(from, 2, &topic.Options{Partition: opts}))
		add(t, topic.PartitionPath(from, 0), &opts, 300, 0)
		b, url := archivetest.New(t)
		mustCopy(t, from, url+"/log")
		yesterday := b.Now()
		mustCopy(t, from, url+"/log")
		require.Equal(t, yesterday, b.Now(), "one renewal a day is enough")
		time.Sleep(24 * time.Hour)
		mustCopy(t, from, url+"/log")
		b.Expire(yesterday)
		url = b.Mount(t) + "/log"
		require.NoError(t, openArchive(t, url+"/0").Trim(t.Context(), 300))
		requireSigned(t, from, url, opts.SigningKey)
	})
}

func TestLifecycleBesideFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, restored := paths(t)
		createTopic(t, from, 2)
		b, url := archivetest.New(t)
		wait := follow(t, from, url+"/log", Options{MaxLag: 2 * time.Second})
		for round := range uint64(3) {
			synctest.Wait()
			moment := b.Now()
			add(t, topic.PartitionPath(from, 0), nil, 10, 0)
			time.Sleep(5 * time.Second)
			b.Expire(moment)
			require.NoError(t, openArchive(t, b.Mount(t)+"/log/0").Trim(t.Context(), 10*round))
		}
		_, err := wait(true)
		require.ErrorIs(t, err, context.Canceled)
		mustCopy(t, b.Mount(t)+"/log", restored)
		got, err := load(nil, topic.PartitionPath(restored, 0))
		require.NoError(t, err)
		require.Equal(t, numbered(20, 30), got)
	})
}

// Before each write of a trim, it is killed or a mirror runs. Before each write of a mirror, a trim runs.
func TestLifecycleTrimIsInterrupted(t *testing.T) {
	testplan.From(t, testplan.CI)
	from, _ := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 330, 0)
	model, url := archivetest.New(t)
	inObjects(t, from, url+"/log", 10)
	add(t, from, opts, 10, 0)

	var b *archivetest.Bucket
	trim := func() error { return openArchive(t, b.Mount(t)+"/log").Trim(t.Context(), 270) }
	kill := func() error { return errKilled }
	mirror := func() error {
		_, err := Copy(t.Context(), from, b.Mount(t)+"/log", nil)
		return err
	}
	for i, pair := range [][2]func() error{{trim, kill}, {trim, mirror}, {mirror, trim}} {
		for step := int32(1); ; step++ {
			b, _ = archivetest.New(t)
			for _, key := range model.Keys("") {
				b.Set(key, model.Data(key))
			}
			var puts atomic.Int32
			b.Hook(func(r archivetest.Request) error {
				if r.Op == "put" && puts.Add(1) == step {
					return pair[1]()
				}
				return nil
			})
			require.NoError(t, ignore(pair[0](), errKilled))
			if puts.Load() < step {
				break
			}
			if i == 0 {
				require.Empty(t, archiveFaults(t, b.Mount(t)+"/log"))
				require.NoError(t, errors.Join(trim(), mirror()))
			}
			url := b.Mount(t) + "/log"
			got, err := load(nil, url)
			require.NoError(t, err)
			require.Equal(t, numbered(270, 340), got, "pair %d, step %d", i, step)
			requireSigned(t, from, url, opts.SigningKey)
		}
	}
}

func TestLifecycleStillComparesLastRecord(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(file, []byte("1\n2\n"), 0o600))
	b, url := archivetest.New(t)
	mustCopy(t, file, url+"/log")
	b.Expire(b.Now() - 1)
	require.NoError(t, os.WriteFile(file, []byte("3\n4\n5\n"), 0o600))
	_, err := Copy(t.Context(), file, b.Mount(t)+"/log", nil)
	requireDiverged(t, err, "offset 1 differ")
	require.NoError(t, os.WriteFile(file, []byte("1\n2\n3\n"), 0o600))
	require.Contains(t, warnings(t, file, b.Mount(t)+"/log"), "lost its oldest records")
}

func TestArchiveRequestsDoNotGrow(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, key := range []*audit.SigningKey{nil, newKey(t)} {
		synctest.Test(t, func(t *testing.T) { // heads stay cached, however slow the machine is
			from, restored := paths(t)
			opts := partition.Options{SigningKey: key}
			require.NoError(t, topic.Create(from, 2, &topic.Options{Partition: opts}))
			b, url := archivetest.New(t)
			var counts [][2]int
			for _, earlier := range []int{5, 100} {
				add(t, topic.PartitionPath(from, 0), &opts, earlier, 0)
				inObjects(t, from, b.Mount(t)+"/log", 1)
				mustCopy(t, b.Mount(t)+"/log", restored)
				add(t, topic.PartitionPath(from, 0), &opts, 1, 0)
				b.Requests()
				require.Empty(t, warnings(t, from, b.Mount(t)+"/log"))
				// The probe takes one more request if the first run happened to make it in the other partition.
				upload := len(slices.DeleteFunc(b.Requests(), func(r archivetest.Request) bool { return filepath.Base(r.Key) == filename.Probe }))
				require.Empty(t, warnings(t, b.Mount(t)+"/log", restored))
				counts = append(counts, [2]int{upload, len(b.Requests())})
			}
			require.Equal(t, counts[0], counts[1])

			// A copy to a new prefix has larger objects, and the source can continue it.
			small := len(b.Keys(filename.CompressedExt))
			mustCopy(t, url+"/log", url+"/merged")
			require.Len(t, b.Keys(filename.CompressedExt), small+1)
			add(t, topic.PartitionPath(from, 0), &opts, 1, 0)
			require.Empty(t, warnings(t, from, url+"/merged"))
		})
	}
}

func TestArchiveRefusesDeletedLog(t *testing.T) {
	from, opts, b, _ := threeRuns(t)
	b.Versioned = true
	b.Expire(b.Now())
	url := b.Mount(t) + "/log"
	checkWith(t, from, url, nil, Different)
	_, err := Copy(t.Context(), from, url, nil)
	require.ErrorContains(t, err, "the log was deleted")
	require.Empty(t, b.Keys(""))

	require.NoError(t, openArchive(t, url).Trim(t.Context(), 900))
	require.Empty(t, warnings(t, from, url))
	b.Versioned = false
	requireSigned(t, from, b.Mount(t)+"/log", opts.SigningKey)

	b.Expire(b.Now())
	require.Contains(t, warnings(t, from, b.Mount(t)+"/log"), "an earlier copy was deleted")
	requireArchived(t, from, b, opts.SigningKey)
}

func TestArchiveMayBeBehindRotation(t *testing.T) {
	from, opts, b, _ := threeRuns(t)
	old, next := opts.SigningKey.Public(), newKey(t)
	handover, err := audit.Rotate(t.Context(), from, next, opts)
	require.NoError(t, err)
	for _, keys := range [][]*audit.PublicKey{{old}, {old, next.Public()}, {next.Public()}} {
		_, err := audit.Verify(t.Context(), b.Mount(t)+"/log", &audit.VerifyOptions{PublicKeys: keys, Checkpoint: handover})
		require.ErrorContains(t, err, "behind its source")
	}
}
