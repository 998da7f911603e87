package mirror

import (
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// paged copies 35 objects of 10 records, of which a page lists 32. It returns the moments after 5 and 33.
func paged(t *testing.T) (from string, b *archivetest.Bucket, moments []int) {
	from, _ = paths(t)
	b, url := archivetest.New(t)
	for _, n := range []int{50, 280, 20} {
		moments = append(moments, b.Now())
		add(t, from, nil, n, 0)
		inObjects(t, from, url+"/log", 10)
	}
	return from, b, moments[1:]
}

// restoreRest restores url with SkipExpired, checks the result, and returns the warnings.
func restoreRest(t *testing.T, url string) string {
	t.Helper()
	var logged strings.Builder
	_, to := paths(t)
	_, err := Copy(t.Context(), url, to, &Options{SkipExpired: true, fs: nosync.BelowCI(), Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	require.NoError(t, err)
	checkWith(t, url, to, nil, Identical)
	return logged.String()
}

func TestLifecycleLostPage(t *testing.T) {
	_, b, _ := paged(t)
	require.Contains(t, b.Keys("")[0], filename.PageInfix)
	b.Set(b.Keys("")[0], nil)
	require.NotContains(t, archiveFaults(t, b.Mount(t)+"/log")[0].Reason(), "trim")

	b.Set(b.Keys(filename.CompressedExt)[0], nil)
	url := b.Mount(t) + "/log"
	found := archiveFaults(t, url)
	require.Len(t, found, 2)
	require.EqualValues(t, 310, found[0].Records)
	require.EqualValues(t, 10, found[1].Records)
	require.Contains(t, found[1].Reason(), "--before 320")
	require.Contains(t, restoreRest(t, url), "10 expired records, 310 records whose object or catalog page is lost")
}

func TestLifecycleColdThenExpired(t *testing.T) {
	_, b, moments := paged(t)
	b.Freeze(moments[1], 0)
	_, err := load(nil, b.Mount(t)+"/log")
	require.ErrorContains(t, err, "resume at offset 330")

	b.Expire(moments[0])
	url := b.Mount(t) + "/log"
	log := openArchive(t, url)
	var found []*store.Damage
	require.NoError(t, log.Verify(t.Context(), func(uint64, []byte) error { return nil }, func(d *store.Damage) { found = append(found, d) }))
	require.Len(t, found, 2)
	require.EqualValues(t, 50, found[0].Offset, "the cold records")
	require.EqualValues(t, 50, found[1].Records, "the expired records")
	require.Contains(t, found[1].Reason(), "restore that from cold storage")
	for offset, want := range map[uint64]bool{0: true, 49: true, 50: false, 325: false, 340: false} {
		d, err := log.Missing(t.Context(), offset)
		require.NoError(t, err)
		require.Equal(t, want, d != nil, offset)
	}
	require.Contains(t, restoreRest(t, url), "50 expired records, 280 records with objects in cold storage")
	require.NoError(t, log.Trim(t.Context(), 320))
}

func TestLifecycleOmitsReadableRecords(t *testing.T) {
	_, b, _ := paged(t)
	cold := b.Keys(filename.CompressedExt)[2]
	b.Hook(func(r archivetest.Request) error { return map[string]error{cold: store.ErrCold}[r.Key] })
	require.Contains(t, restoreRest(t, b.Mount(t)+"/log"), "omits 10 records with objects in cold storage, 20 readable records")
}

func TestLifecycleGapIsNotExpiry(t *testing.T) {
	from, b, _ := paged(t)
	for _, object := range []int{33, 0} {
		b.Set(b.Keys(filename.CompressedExt)[object], nil)
		_, err := Copy(t.Context(), from, b.Mount(t)+"/log", nil)
		require.ErrorContains(t, err, "at a new prefix")
		_, to := paths(t)
		_, err = Copy(t.Context(), b.Mount(t)+"/log", to, &Options{SkipExpired: true})
		require.ErrorContains(t, err, "cat --on-bad skip")
		require.NotContains(t, err.Error(), "--skip-expired")
	}
}

// After it has copied, a mirror asks for the oldest object, to learn whether a lifecycle rule has deleted it. If only
// that request fails, the copy is complete, so the mirror succeeds with a warning.
func TestLifecycleFailedProbeOnlyWarns(t *testing.T) {
	from, b, _ := paged(t)
	oldest := b.Keys(filename.CompressedExt)[0]
	b.Hook(func(r archivetest.Request) error {
		if r.Key == oldest {
			return store.ErrUnavailable
		}
		return nil
	})
	require.Contains(t, warnings(t, from, b.Mount(t)+"/log"), "cannot determine whether the oldest records of the copy have expired")
}

// Release 0.3.0 renews neither the catalog of a topic nor that of a quiet partition.
func TestLifecycleOfEarlierTopic(t *testing.T) {
	from, _ := paths(t)
	createTopic(t, from, 2)
	for i := range 2 {
		add(t, topic.PartitionPath(from, i), nil, 5, 0)
	}
	b, url := archivetest.New(t)
	mustCopy(t, from, url+"/log")
	renew := func(prefixes ...string) (before int) {
		before = b.Now()
		for _, key := range b.Keys("") {
			if slices.Contains(prefixes, path.Dir(key)) {
				b.Set(key, b.Data(key))
			}
		}
		return before
	}
	b.Freeze(renew("log/0", "log/1"), 0)
	require.Empty(t, warnings(t, from, b.Mount(t)+"/log"))
	checkWith(t, from, b.Mount(t)+"/log", nil, Identical)

	b.Expire(renew("log/0"))
	require.Regexp(t, `an earlier copy was deleted.*log/1`, warnings(t, from, b.Mount(t)+"/log"))
}
