package bucket

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
)

func TestRepairFromBucket(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
		h := newHost(t, b, false)
		h.add(5)
		h.run("mirror", "orders", h.url)
		h.run("roll", "orders")
		h.add(5)
		require.NoError(t, os.Remove(filepath.Join(h.dir, "orders", "00000000000000000000.jsonl")))
		require.Contains(t, h.fail(4, "repair", "--from", h.url, "orders"), "--from "+h.url+" --execute")
		h.run("repair", "--from", h.url, "--execute", "orders")
		require.Equal(t, h.records, h.run("cat", "orders"))
	})
}
