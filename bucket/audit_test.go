package bucket

import (
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
)

// newAuditedHost returns a host whose audit log has n records, and a copy in MinIO.
func newAuditedHost(t *testing.T, n int) *host {
	testplan.From(t, testplan.CI)
	t.Parallel()
	h := newHost(t, s3test.NewBucket(t, s3test.MinIO), true)
	h.add(n)
	h.run("mirror", "orders", h.url)
	return h
}

func monitorArgs(url string) []string {
	return []string{"audit", "monitor", url, "--public-key", "shop.key.pub", "--checkpoint", "saved"}
}

func (h *host) read(name string) string {
	text, err := os.ReadFile(filepath.Join(h.dir, name))
	require.NoError(h.t, err)
	return string(text)
}

func TestMonitorOfABucket(t *testing.T) {
	h := newAuditedHost(t, 5)
	h.run("mirror", "orders", h.url+"-older")
	h.run(monitorArgs(h.url)...)
	first := h.read("saved")
	h.add(5)
	h.run("mirror", "orders", h.url)
	require.Empty(t, h.run(monitorArgs(h.url)...))
	want := first + h.run("audit", "checkpoint", h.url)
	require.Equal(t, want, h.read("saved"))

	require.Contains(t, h.fail(4, monitorArgs(h.url+"-older")...), "rollback")
	require.Equal(t, want, h.read("saved"))

	h.run("erase", "orders", "3", "--signing-key", "shop.key", "--execute")
	h.run("mirror", "--erasures=false", "orders", h.url)
	require.Contains(t, h.run(monitorArgs(h.url)...), "still holds 1 record")
	require.Empty(t, h.run(monitorArgs(h.url)...))
}

// A mirror has uploaded objects, and publishes them during a verification. Each verification ends with one listing.
func TestMonitorWaitsForTheMirror(t *testing.T) {
	h := newAuditedHost(t, 5)
	h.run(monitorArgs(h.url)...)
	catalog := "shop/orders/" + filename.Catalog
	unpublished := h.bucket.Get(catalog)
	h.add(5)
	h.run("mirror", "orders", h.url)
	published := h.bucket.Get(catalog)

	var listings atomic.Int64
	publishAt := func(listing int64) {
		h.bucket.Put(catalog, unpublished)
		listings.Store(0)
		h.bucket.Inject(func(r *http.Request) s3test.Fault {
			if r.URL.Query().Has("list-type") && r.URL.Query().Get("prefix") == "shop/orders/" && listings.Add(1) == listing {
				if _, err := h.bucket.Do("PUT", catalog, "", published); err != nil {
					t.Error(err)
				}
			}
			return s3test.None
		})
	}
	publishAt(2)
	require.Contains(t, h.verify(h.url), "has not published yet")
	publishAt(1)
	require.Empty(t, h.verify(h.url))
	publishAt(2)
	require.Empty(t, h.run(monitorArgs(h.url)...))
	require.EqualValues(t, 2, listings.Load())
}

func TestProofsFromABucket(t *testing.T) {
	h := newAuditedHost(t, 3000)
	requests := func(offsets ...string) int64 {
		h.bucket.Traffic()
		proofs := h.run(append([]string{"audit", "prove", h.url}, offsets...)...)
		n, _ := h.bucket.Traffic()
		require.Equal(t, h.run(append([]string{"audit", "prove", "orders"}, offsets...)...), proofs)
		return n
	}
	few := requests("2999", "10:12", "-5")
	require.Less(t, requests("2000:2500", "0:500"), 2*few, "the requests must not grow with each record")
}
