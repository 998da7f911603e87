package bucket

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/s3test"
)

func TestListedKeysAreDecodedOnlyIfConfirmed(t *testing.T) {
	for confirmation, want := range map[string]string{"<EncodingType>url</EncodingType>": "a b+\b", "": "a+b%2B%08"} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := simulate(t, func(w http.ResponseWriter, r *http.Request) {
				const key, token = "a+b%2B%08", "t+%41" // a token or version ID is never encoded
				switch query := r.URL.Query(); {
				case query.Get("encoding-type") != "url":
					s3test.Refuse(w, http.StatusBadRequest, "NotEncoded")
				case query.Get("continuation-token") == token:
					fmt.Fprintf(w, "<ListBucketResult><CommonPrefixes><Prefix>%s/</Prefix></CommonPrefixes>%s</ListBucketResult>", key, confirmation)
				case query.Has("list-type"):
					fmt.Fprintf(w, `<ListBucketResult><Contents><Key>%s</Key></Contents>%s
						<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken></ListBucketResult>`, key, confirmation, token)
				case query.Get("key-marker") == want && query.Get("version-id-marker") == token:
					fmt.Fprintf(w, "<ListVersionsResult><Version><Key>%s</Key><VersionId>old</VersionId></Version>%s</ListVersionsResult>", key, confirmation)
				default:
					fmt.Fprintf(w, `<ListVersionsResult><Version><Key>%s</Key><VersionId>new</VersionId></Version>%s<IsTruncated>true</IsTruncated>
						<NextKeyMarker>%[1]s</NextKeyMarker><NextVersionIdMarker>%[3]s</NextVersionIdMarker></ListVersionsResult>`, key, confirmation, token)
				}
			})
			require.Equal(t, []string{want, want + "/"}, list(t, c, ""))
			ids, err := c.Versions(t.Context(), want)
			require.NoError(t, err)
			require.Equal(t, []string{"new", "old"}, ids)
		})
	}
}

func TestBrokenXMLIsRetried(t *testing.T) {
	for document, check := range map[string]func(*testing.T, *client){
		`<?xml version="1.0"?> <ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>`: func(t *testing.T, c *client) {
			require.Equal(t, []string{"a"}, list(t, c, ""))
		},
		"<ListVersionsResult><Version><Key>a</Key><VersionId>1</VersionId></Version></ListVersionsResult>": func(t *testing.T, c *client) {
			ids, err := c.Versions(t.Context(), "a")
			require.NoError(t, err)
			require.Equal(t, []string{"1"}, ids)
		},
		"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>": func(t *testing.T, c *client) {
			c.lockable.Store(false)
			require.NoError(t, c.checkLockable(t.Context()))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			first := make(chan string, 1)
			c, _ := simulate(t, func(w http.ResponseWriter, _ *http.Request) {
				select {
				case broken := <-first:
					io.WriteString(w, broken)
				default:
					io.WriteString(w, document)
				}
			})
			for length := range len(document) {
				first <- document[:length]
				check(t, c)
			}
			first <- "<Error><Code>Internal"
			check(t, c)
		})
	}
}

func TestListingThatStaysBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		c, _ := simulate(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			io.WriteString(w, "<ListBucketResult><Contents><Key>a</Key></Contents><Cont")
		})
		err := c.List(t.Context(), "", func(name string) error { return fmt.Errorf("listed %s", name) })
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorContains(t, err, "incomplete or invalid XML")
		require.Greater(t, requests.Load(), int64(1))
	})
}

func TestListAwkwardKeys(t *testing.T) {
	t.Parallel()
	for _, kind := range []s3test.Kind{s3test.MinIO, s3test.SeaweedFS} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			b := s3test.NewLockedBucket(t, kind)
			c := dial(t, b.Address, options(b.Endpoint))
			const dir = "a b+%41ü"
			var want []string
			for _, name := range []string{"a b", "a+b", "a%20b", "100%", "ü&<", "back\bspace"} {
				b.Put(dir+"/"+name, []byte("1"))
				b.Put(dir+"/"+name, []byte("2"))
				b.Put(dir+"/dir "+name+"/key", []byte("x"))
				want = append(want, name, "dir "+name+"/")
			}
			for _, size := range []int{1000, 1} {
				c.pageSize = size
				require.ElementsMatch(t, want, list(t, c, dir), "pages of %d", size)
				for _, name := range []string{"a b", "a+b", "a%20b", "100%"} {
					ids, err := c.Versions(t.Context(), dir+"/"+name)
					require.NoError(t, err)
					require.Len(t, ids, 2, "%s in pages of %d", name, size)
				}
			}
		})
	}
}
