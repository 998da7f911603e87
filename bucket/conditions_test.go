package bucket

import (
	"net/http"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// connected calls use with the URL of a log on a new connection, which has not tested the store yet.
func connected(t *testing.T, endpoint string, use func(url string)) {
	b, err := Connect("s3://conditions", new(options(endpoint)))
	require.NoError(t, err)
	defer b.Close()
	use(b.Path("orders"))
}

// oneRecordTopic returns the path of a topic with one record, and its only partition.
func oneRecordTopic(t *testing.T) (string, *partition.Partition) {
	dir := filepath.Join(t.TempDir(), "orders")
	require.NoError(t, topic.Create(dir, 1, nil))
	p, err := partition.Open(topic.PartitionPath(dir, 0), nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	_, err = p.Append([]byte("{}"))
	require.NoError(t, err)
	return dir, p
}

// likeCeph changes a request so that a memoryStore matches its ETag only if that had no quotes.
func likeCeph(h http.Header) {
	if etag := h.Get("If-Match"); etag != "" {
		h.Set("If-Match", `"`+etag+`"`)
	}
}

// ignoreUnquoted removes an If-Match that is not valid HTTP.
func ignoreUnquoted(h http.Header) {
	if !strings.HasPrefix(h.Get("If-Match"), `"`) {
		h.Del("If-Match")
	}
}

func TestEveryWriteUsesTheAcceptedETag(t *testing.T) {
	for name, test := range map[string]struct {
		alter     func(http.Header)
		probeRead string // the code with which the store refuses a GET of the probe object
		rivals    int64  // how often another writer replaces the probe object just before this one
	}{
		"unquoted":            {alter: likeCeph},
		"unquoted and cold":   {alter: likeCeph, probeRead: "InvalidObjectState"},
		"unquoted and rivals": {alter: likeCeph, rivals: 3},
		"quoted and rivals":   {alter: ignoreUnquoted, rivals: 3},
		"quoted and denied":   {alter: ignoreUnquoted, probeRead: "AccessDenied"},
	} {
		t.Run(name, func(t *testing.T) {
			objects := newMemoryStore()
			var replacements atomic.Int64
			endpoint := mock(t, func(w http.ResponseWriter, r *http.Request) {
				test.alter(r.Header)
				probe := path.Base(r.URL.Path) == filename.Probe
				if probe && r.Method == http.MethodGet && test.probeRead != "" {
					s3test.Refuse(w, http.StatusForbidden, test.probeRead)
					return
				}
				objects.Lock()
				if etag := objects.etags[keyOf(r)]; probe && etag != "" && etag == r.Header.Get("If-Match") && replacements.Add(1) <= test.rivals {
					objects.etags[keyOf(r)] = `"rival` + etag[1:]
				}
				objects.Unlock()
				objects.ServeHTTP(w, r)
			})
			// An interrupted run has left a derived object, which the next one replaces.
			_, err := dial(t, "s3://conditions", options(endpoint)).Put(t.Context(), "orders/0/00000000000000000000.search", nil, absent)
			require.NoError(t, err)

			from, p := oneRecordTopic(t)
			for range 2 {
				connected(t, endpoint, func(url string) {
					copied, err := mirror.Copy(t.Context(), from, url, nil)
					require.NoError(t, err)
					require.EqualValues(t, 1, copied.Records)
				})
				_, err := p.Append([]byte("{}"))
				require.NoError(t, err)
			}
			connected(t, endpoint, func(url string) {
				log, err := store.Resolve(nil, url+"/0").OpenArchive(t.Context())
				require.NoError(t, err)
				require.NoError(t, log.Trim(t.Context(), 1))
				kept, err := log.Extents(t.Context())
				require.NoError(t, err)
				require.Len(t, kept, 1)
			})
			connected(t, endpoint, func(url string) {
				require.NoError(t, archive.StoreTopic(t.Context(), store.Resolve(nil, url), []byte(`{"partitions":2}`)))
			})
		})
	}
}

func TestRefusedStoreHoldsNothing(t *testing.T) {
	dir, _ := oneRecordTopic(t)
	groups, err := offsets.Locate(store.Resolve(nil, dir))
	require.NoError(t, err)
	for _, test := range []struct {
		want  string
		alter func(http.Header)
	}{
		{"ignores If-None-Match", func(h http.Header) { h.Del("If-None-Match") }},
		{"ignores If-Match", func(h http.Header) { h.Del("If-Match") }},
		{"ignores If-Match", func(h http.Header) {
			ignoreUnquoted(h)
			likeCeph(h)
		}},
		{"rejects If-Match", func(h http.Header) {
			if h.Get("If-Match") != "" {
				h.Set("If-Match", "other")
			}
		}},
	} {
		for _, run := range []struct {
			from    string
			catalog bool // releases up to 0.6.0 created the catalog before they tested the store
		}{{dir, false}, {topic.PartitionPath(dir, 0), false}, {topic.PartitionPath(dir, 0), true}} {
			objects := newMemoryStore()
			if run.catalog {
				connected(t, mock(t, objects.ServeHTTP), func(url string) {
					_, err := archive.OpenWriter(t.Context(), store.Resolve(nil, url), archive.NewLog{})
					require.NoError(t, err)
				})
			}
			var uploads atomic.Int64
			endpoint := mock(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut && path.Base(r.URL.Path) != filename.Probe {
					uploads.Add(1)
				}
				test.alter(r.Header)
				objects.ServeHTTP(w, r)
			})
			connected(t, endpoint, func(url string) {
				for range 2 {
					_, err := mirror.Copy(t.Context(), run.from, url, nil)
					require.ErrorIs(t, err, archive.ErrUnconditional)
					require.ErrorContains(t, err, test.want)
				}
			})
			require.Zero(t, uploads.Load())
			file, _, err := offsets.Read(groups)
			require.NoError(t, err)
			require.Empty(t, file.Groups, "a group would hold back retention")
		}
	}
}

func TestUnimplementedCondition(t *testing.T) {
	endpoint := mock(t, func(w http.ResponseWriter, _ *http.Request) {
		s3test.Refuse(w, http.StatusNotImplemented, "NotImplemented")
	})
	_, err := dial(t, "s3://logs", options(endpoint)).Put(t.Context(), "key", nil, absent)
	require.ErrorContains(t, err, "supports conditional writes")
}
