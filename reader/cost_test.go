package reader

import (
	"io/fs"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// checksumOpens counts how often a checksum file is opened.
type checksumOpens struct {
	vfs.FS
	n int
}

func (c *checksumOpens) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, filename.ChecksumsExt) {
		c.n++
	}
	return c.FS.Open(name, flag, perm)
}

func TestReadersKeepTheirChecksums(t *testing.T) {
	const readers, apart, each = 3, 5000, 1000 // A page of checksums covers about 4,000 of these records.
	opens := &checksumOpens{FS: vfs.OS}
	d := disk{opens, t.TempDir()}
	d.checkedPair(t, 0, text(slices.Repeat([]string{strings.Repeat("1", 1023)}, (readers-1)*apart+each)...))
	log := d.open(t, "", Options{})
	var pulls []func() (Record, error, bool)
	for i := range uint64(readers) {
		next, stop := iter.Pull2(log.Range(i*apart, i*apart+each))
		defer stop()
		pulls = append(pulls, next)
	}
	opens.n = 0
	for k := range each {
		for i, next := range pulls {
			rec, err, _ := next()
			require.NoError(t, err)
			require.EqualValues(t, i*apart+k, rec.Offset)
		}
	}
	require.Equal(t, readers, opens.n)
}
