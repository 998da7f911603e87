package archive_test

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

var update = flag.Bool("update", false, "write the golden objects if they are missing")

// The golden bucket holds an audit topic. Its only partition was trimmed to goldenStart before
// the copy, and has enough objects for a page.
const goldenStart, goldenNext = 300, 640

func writeGolden(t *testing.T, dir string) {
	source, keyFile := filepath.Join(t.TempDir(), "orders"), filepath.Join(t.TempDir(), "key")
	key, err := audit.GenerateKey("example.com/shop", keyFile)
	require.NoError(t, err)
	opts := partition.Options{SigningKey: key}
	require.NoError(t, topic.Create(source, 1, &topic.Options{Partition: opts}))
	p, err := partition.Open(topic.PartitionPath(source, 0), &opts)
	require.NoError(t, err)
	b, url := archivetest.New(t)
	for n := 0; n < goldenNext; n += 10 {
		for i := n; i < n+10; i++ {
			line := lines(i, i+1)
			_, err = p.Append(line[:len(line)-1])
			require.NoError(t, err)
		}
		if n+10 == goldenStart {
			require.NoError(t, p.Trim(goldenStart))
		} else if n >= goldenStart {
			require.NoError(t, p.Sync())
			_, err = mirror.Copy(t.Context(), source, url+"/orders", nil)
			require.NoError(t, err)
		}
	}
	require.NoError(t, p.Close())
	download(t, b, dir)
	public, err := os.ReadFile(keyFile + ".pub")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key.pub"), public, 0o644))
}

func download(t *testing.T, b *archivetest.Bucket, dir string) {
	for _, name := range b.Keys("") {
		path := filepath.Join(dir, "bucket", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, b.Data(name), 0o644))
	}
}

func upload(t *testing.T, b *archivetest.Bucket, dir string) {
	files := os.DirFS(filepath.Join(dir, "bucket"))
	require.NoError(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		b.Set(name, data)
		return err
	}))
}

func TestGolden(t *testing.T) {
	dir := testplan.Path("testdata/bucket-v1")
	if _, err := os.Stat(dir); err != nil && *update {
		writeGolden(t, dir)
	}
	b, url := archivetest.New(t)
	upload(t, b, dir)

	found, intact, err := verify(t, url+"/orders/0")
	require.NoError(t, err)
	require.Empty(t, found)
	require.Equal(t, string(lines(goldenStart, goldenNext)), string(intact))
	for _, q := range []*query.Query{filter(t, `.id == "r421"`), {Times: reader.TimeRange{Since: at(421), Until: at(422)}}} {
		got, err := run(t, url+"/orders", q)
		require.NoError(t, err)
		require.Equal(t, string(lines(421, 422)), string(got))
	}

	restored := filepath.Join(t.TempDir(), "orders")
	_, err = mirror.Copy(t.Context(), url+"/orders", restored, nil)
	require.NoError(t, err)
	key, err := audit.LoadPublicKey(filepath.Join(dir, "key.pub"))
	require.NoError(t, err)
	for _, path := range []string{url + "/orders", restored} {
		report, err := audit.Verify(t.Context(), path, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{key}, NoStrict: true})
		require.NoError(t, err)
		require.Equal(t, audit.Range{From: goldenStart, To: goldenNext}, report.Partitions[0].Verified)
	}
}

func TestGoldenID(t *testing.T) {
	golden, err := os.ReadFile(testplan.Path("testdata/bucket-id-v1/jlq-catalog.json"))
	require.NoError(t, err)
	const key, id = "log/jlq-catalog.json", position.ID("5d1c0a7e93b4f268")
	b, url := archivetest.New(t)
	b.Set(key, golden)
	stored := func() position.ID {
		identity, err := store.Resolve(nil, b.Mount(t)+"/log").Identify(t.Context())
		require.NoError(t, err)
		return identity.Log
	}
	require.Equal(t, id, stored())

	w, err := archive.OpenWriter(t.Context(), store.Resolve(nil, url+"/log"), archive.NewLog{})
	require.NoError(t, err)
	require.NoError(t, w.SetID(t.Context(), "")) // as an update by release 0.3.0 does
	require.EqualValues(t, "0d838c20ff339749", stored())
	require.NoError(t, w.SetID(t.Context(), id))
	require.Equal(t, string(golden), string(b.Data(key)))
}

// The trimmed golden bucket is the other one, after a trim within its page and the expiry of those records.
func TestGoldenTrimmed(t *testing.T) {
	const start = 610
	whole, dir := testplan.Path("testdata/bucket-v1"), testplan.Path("testdata/bucket-trimmed-v1")
	key, err := audit.LoadPublicKey(filepath.Join(whole, "key.pub"))
	require.NoError(t, err)
	trimmed, url := archivetest.New(t)
	upload(t, trimmed, whole)
	loc := store.Resolve(nil, url+"/orders/0")
	log, err := loc.OpenArchive(t.Context())
	require.NoError(t, err)
	require.NoError(t, log.Trim(t.Context(), start))
	require.NoError(t, archive.Renew(t.Context(), loc, false))
	for _, name := range trimmed.Keys("") {
		if name < fmt.Sprintf("orders/0/%020d", start) || strings.HasSuffix(name, "edge-256") {
			trimmed.Set(name, nil)
		}
	}
	if _, err := os.Stat(dir); err != nil && *update {
		download(t, trimmed, dir)
	}

	golden, _ := archivetest.New(t)
	upload(t, golden, dir)
	for _, b := range []*archivetest.Bucket{trimmed, golden} {
		url := b.Mount(t) + "/orders"
		report, err := audit.Verify(t.Context(), url, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{key}, NoStrict: true})
		require.NoError(t, err)
		require.Equal(t, audit.Range{From: start, To: goldenNext}, report.Partitions[0].Verified)
		state, err := openWriter(t, url+"/0").State(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 3, state.Objects)
	}
}
