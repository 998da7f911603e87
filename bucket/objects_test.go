package bucket

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/storage/store"
)

var (
	whole  = archive.Part{Length: math.MaxInt64}
	absent = archive.Condition{Absent: true}
)

func list(t *testing.T, c *client, dir string) (names []string) {
	t.Helper()
	require.NoError(t, c.List(t.Context(), dir, func(name string) error {
		names = append(names, name)
		return nil
	}))
	return names
}

func TestGet(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		c := dial(t, b.Address, options(b.Endpoint))
		const key = "a b/ü+%41&=?#@.jsonl"
		etag, err := c.Put(t.Context(), key, []byte("0123456789"), absent)
		require.NoError(t, err)
		require.Equal(t, []string{key}, b.Keys())
		require.Equal(t, []string{"ü+%41&=?#@.jsonl"}, list(t, c, "a b"))
		for part, want := range map[archive.Part]string{
			whole: "0123456789", {Length: 10}: "0123456789", {Length: 1}: "0", {At: 3, Length: 4}: "3456",
			{At: 9, Length: math.MaxInt64}: "9", {At: 10, Length: 1}: "", {At: 99, Length: 5}: "",
		} {
			b.Traffic()
			got, err := c.Get(t.Context(), key, part)
			require.NoError(t, err, part)
			require.Equal(t, want, string(got.Data), part)
			require.Equal(t, etag, got.ETag)
			require.EqualValues(t, 10, got.Size)
			require.WithinDuration(t, time.Now(), got.ModTime, time.Hour)
			if requests, bytes := b.Traffic(); want != "" {
				require.Equal(t, []int64{1, int64(len(want))}, []int64{requests, bytes})
			}
		}

		etag, err = c.Put(t.Context(), "empty", nil, absent)
		require.NoError(t, err)
		got, err := c.Get(t.Context(), "empty", whole)
		require.NoError(t, err)
		require.Equal(t, archive.Object{ETag: etag, ModTime: got.ModTime}, got)

		_, err = c.Get(t.Context(), "missing", whole)
		require.ErrorIs(t, err, fs.ErrNotExist)
	})
}

func TestConditionalPut(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		c := dial(t, b.Address, options(b.Endpoint))
		first, err := c.Put(t.Context(), "key", []byte("first"), absent)
		require.NoError(t, err)
		second, err := c.Put(t.Context(), "key", []byte("second"), archive.Condition{ETag: first})
		require.NoError(t, err)
		require.NotEqual(t, first, second)

		// Without the proxy, a large upload meets the server's early refusal.
		direct := dial(t, b.Address, options(b.Direct))
		for _, condition := range []archive.Condition{absent, {ETag: first}} {
			for _, size := range []int{1, 20 << 20} {
				_, err = direct.Put(t.Context(), "key", make([]byte, size), condition)
				require.ErrorIs(t, err, store.ErrConflict)
			}
		}
		require.Equal(t, "second", string(b.Get("key")))

		var racers sync.WaitGroup
		errs := make([]error, 3)
		for i := range errs {
			racers.Go(func() { _, errs[i] = c.Put(t.Context(), "race", []byte{byte(i)}, absent) })
		}
		racers.Wait()
		winner := int(b.Get("race")[0])
		for i, err := range errs {
			if i == winner {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, store.ErrConflict)
			}
		}
	})
}

func TestListPages(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		c := dial(t, b.Address, options(b.Endpoint))
		c.pageSize = 3
		want := []string{"a/", "a-b/", "z/"}
		for _, key := range []string{"log/a/0", "log/a/1", "log/a-b/0", "log/z/deep/0", "log2/other", "top"} {
			b.Put(key, []byte("x"))
		}
		for i := range 8 {
			want = append(want, fmt.Sprint("k", i))
			b.Put(fmt.Sprint("log/k", i), []byte("x"))
		}
		require.ElementsMatch(t, want, list(t, c, "log"))
		requests, _ := b.Traffic()
		require.GreaterOrEqual(t, requests, int64(4))
		require.ElementsMatch(t, []string{"log/", "log2/", "top"}, list(t, c, ""))
		require.Empty(t, list(t, c, "lo"))

		stop := errors.New("stop")
		require.Equal(t, stop, c.List(t.Context(), "log", func(string) error { return stop }))

		// An outage after the first page is not the end of the listing.
		c.Timeout = 2 * time.Second
		b.Inject(func(r *http.Request) s3test.Fault {
			if r.URL.Query().Has("continuation-token") {
				return s3test.SlowDown
			}
			return s3test.None
		})
		require.ErrorIs(t, c.List(t.Context(), "log", func(string) error { return nil }), ErrUnavailable)
	})
}

func TestRetries(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		c := dial(t, b.Address, options(b.Endpoint))
		data := bytes.Repeat([]byte("0123456789"), 50_000)
		for _, fault := range []s3test.Fault{s3test.SlowDown, s3test.LoseRequest, s3test.LoseReply, s3test.CutBody} {
			count := 0
			b.Inject(func(*http.Request) s3test.Fault {
				count++
				if count%3 == 0 {
					return s3test.None
				}
				return fault
			})
			dir := fmt.Sprint(fault)
			if _, err := c.Put(t.Context(), dir+"/key", data, absent); fault == s3test.LoseReply {
				require.ErrorIs(t, err, store.ErrConflict)
			} else {
				require.NoError(t, err)
			}
			got, err := c.Get(t.Context(), dir+"/key", whole)
			require.NoError(t, err)
			require.Equal(t, data, got.Data)
			require.Equal(t, []string{"key"}, list(t, c, dir))
		}
	})
}

func TestWrongSettings(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		calls := func(c *client) []error {
			_, get := c.Get(t.Context(), "key", whole)
			_, versions := c.Versions(t.Context(), "key")
			return []error{get, versions, c.List(t.Context(), "", func(string) error { return nil })}
		}
		for _, err := range calls(dial(t, "s3://no-such-bucket", options(b.Endpoint))) {
			require.ErrorContains(t, err, "the bucket does not exist")
			require.NotErrorIs(t, err, fs.ErrNotExist)
		}
		o := options(b.Endpoint)
		o.SecretAccessKey = "wrong-secret"
		for _, err := range calls(dial(t, b.Address, o)) {
			require.ErrorIs(t, err, fs.ErrPermission)
			require.ErrorContains(t, err, "SignatureDoesNotMatch")
		}
		if o = options(b.Endpoint); b.Kind == s3test.MinIO { // SeaweedFS has no region
			o.Region = "eu-west-1"
			for _, err := range calls(dial(t, b.Address, o)) {
				require.EqualError(t, err, "the bucket is in the region us-east-1, not eu-west-1; set AWS_REGION=us-east-1")
			}
		}
	})
}

func TestBucketWithoutVersions(t *testing.T) {
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		o := options(b.Endpoint)
		o.ObjectLock = time.Hour
		c := dial(t, b.Address, o)
		_, err := c.Put(t.Context(), "key", []byte("x"), absent)
		require.ErrorContains(t, err, "the bucket does not have Object Lock")
		require.Empty(t, b.Keys())

		b.Put("key", []byte("x"))
		ids, err := c.Versions(t.Context(), "key")
		require.NoError(t, err)
		require.Empty(t, ids)
	})
}

func TestObjectLock(t *testing.T) {
	t.Parallel()
	for _, kind := range []s3test.Kind{s3test.MinIO, s3test.SeaweedFS} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			b := s3test.NewLockedBucket(t, kind)
			o := options(b.Endpoint)
			o.ObjectLock = 48 * time.Hour
			c := dial(t, b.Address, o)
			c.pageSize = 2
			begun := time.Now()
			_, err := c.Put(t.Context(), "log/key", []byte("1"), absent)
			require.NoError(t, err)

			var retention struct {
				Mode            string
				RetainUntilDate time.Time
			}
			data, err := b.Do("GET", "log/key", "retention", nil)
			require.NoError(t, err)
			require.NoError(t, xml.Unmarshal(data, &retention))
			require.Equal(t, "COMPLIANCE", retention.Mode)
			require.WithinRange(t, retention.RetainUntilDate, begun.Add(o.ObjectLock), time.Now().Add(o.ObjectLock+time.Second))

			b.Put("log/key", []byte("2"))
			b.Delete("log/key")
			b.Put("log/key", []byte("3"))
			b.Delete("log/key")
			b.Put("log/key2", []byte("other"))
			_, err = c.Get(t.Context(), "log/key", whole)
			require.ErrorIs(t, err, fs.ErrNotExist)
			ids, err := c.Versions(t.Context(), "log/key")
			require.NoError(t, err)
			require.Len(t, ids, 3)
			_, err = b.Do("DELETE", "log/key", "versionId="+ids[2], nil)
			require.Error(t, err)
			contents := ""
			for _, id := range ids {
				got, err := c.Get(t.Context(), "log/key", archive.Part{Length: 9, Version: id})
				require.NoError(t, err)
				contents += string(got.Data)
			}
			require.Equal(t, "321", contents)

			_, err = b.Do("DELETE", "log/key", "versionId="+ids[0], nil)
			require.NoError(t, err)
			_, err = c.Get(t.Context(), "log/key", archive.Part{Length: 9, Version: ids[0]})
			require.ErrorIs(t, err, fs.ErrNotExist)

			b.Inject(func(*http.Request) s3test.Fault { return s3test.Deny })
			ids, err = c.Versions(t.Context(), "log/key")
			require.NoError(t, err)
			require.Empty(t, ids)
		})
	}
}
