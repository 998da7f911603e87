package partition

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

func TestGoldenErasures(t *testing.T) {
	root := filepath.Join("..", "testdata", "erasures-v1")
	written := taken(t, erasedLog(t, "compressed"))
	if *update {
		delete(written, filename.Erasures+filename.LockExt)
		require.NoError(t, os.MkdirAll(root, 0o755))
		for name, content := range written {
			require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
		}
	}
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	files := map[string]string{}
	for _, e := range entries {
		files[e.Name()] = readFile(t, filepath.Join(root, e.Name()))
	}
	require.Equal(t, files[filename.Erasures], written[filename.Erasures])
	mem := vfstest.NewMem()
	put(t, mem, files)
	requireErased(t, mem)
}

func TestEraseRenewsSearchIndex(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "p")
	p := mustOpen(t, dir, &Options{SegmentRecords: 5, Sync: SyncOS})
	_, err := p.AppendBatch(secretBatch())
	require.NoError(t, errors.Join(err, p.Close()))
	log, err := reader.Open(dir, nil)
	require.NoError(t, err)
	defer log.Close()
	_, err = skipindex.Update(t.Context(), log, &skipindex.Options{TimeField: "n"})
	require.NoError(t, err)
	require.NoError(t, os.Remove(segment.PairAt(dir, 5).Search()))

	var done, total int64
	_, err = private.Of(&Options{Progress: func(d, t int64) { done, total = d, t }}).Erase(t.Context(), dir, erasure.Entry{Records: secrets.Records[:1]})
	require.NoError(t, err)
	require.True(t, done > 0 && done == total)
	require.FileExists(t, segment.PairAt(dir, 0).Search())
	require.NoFileExists(t, segment.PairAt(dir, 5).Search(), "another segment was read")
	require.Equal(t, "n", skipindex.TimeField(nil, log))
	status, err := skipindex.Check(t.Context(), log)
	require.NoError(t, err)
	require.Empty(t, status.Wrong)
}
