package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/bucket"
	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/storage/store"
)

// newBucket returns a bucket on MinIO, which the commands of the benchmark reach without a proxy.
func newBucket(b *testing.B) *s3test.Bucket {
	s3 := s3test.NewBucket(b, s3test.MinIO)
	for _, entry := range s3.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			b.Setenv(name, value)
		}
	}
	b.Setenv("AWS_ENDPOINT_URL_S3", s3.Direct)
	return s3
}

// runCounted measures the requests of a command, and the bytes that it downloads.
func runCounted(b *testing.B, s3 *s3test.Bucket, jlq string, args ...string) {
	b.Setenv("AWS_ENDPOINT_URL_S3", s3.Endpoint)
	var m Meter
	for b.Loop() {
		s3.Traffic()
		_, peak := runMeasured(b, jlq, args)
		requests, bytes := s3.Traffic()
		m.add("requests", float64(requests))
		m.add("kB", float64(bytes)/1e3)
		m.add("MiB", float64(peak)/(1<<20))
	}
	m.Report(b)
}

// BenchmarkBucket reads a million records on MinIO.
func BenchmarkBucket(b *testing.B) {
	s3, d := newBucket(b), newDataset(newFixtures(b), shapes[0], ManyRecords)
	jlq, url := d.jlq(b), s3.Address+"/log"
	source := b.TempDir() + "/log" // the mirror registers a group with it
	mustRun(b, jlq, "append", "--sync", "os", source, d.file(b))
	mustRun(b, jlq, "mirror", source, url)

	b.Run("scan/jlq", func(b *testing.B) { runJLQ(b, jlq, []string{"cat", url}, nil) })
	b.Run("scan/curl-zstdcat", func(b *testing.B) {
		script := fmt.Sprintf(`set -o pipefail; curl -sSf --aws-sigv4 aws:amz:%s:s3 -u %s:%s -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" | zstdcat`,
			s3test.Region, s3test.AccessKey, s3test.SecretKey)
		args := []string{"-c", script, "-"}
		for _, key := range s3.Keys() {
			if strings.HasPrefix(key, "log/") && strings.HasSuffix(key, ".zst") {
				args = append(args, s3.Direct+strings.TrimPrefix(s3.Address, "s3:/")+"/"+key)
			}
		}
		want, err := exec.Command(jlq, "cat", url).Output()
		require.NoError(b, err)
		got, err := exec.Command("bash", args...).Output()
		require.NoError(b, err)
		require.True(b, string(want) == string(got))
		runJLQ(b, "bash", args, nil)
	})
	b.Run("traffic/scan", func(b *testing.B) { runCounted(b, s3, jlq, "cat", url) })
	b.Run("traffic/get", func(b *testing.B) { runCounted(b, s3, jlq, "get", url, strconv.Itoa(ManyRecords/2)) })
	b.Run("traffic/search", func(b *testing.B) {
		id, err := os.ReadFile(d.ids(b, 1))
		require.NoError(b, err)
		runCounted(b, s3, jlq, "cat", url, "--where", fmt.Sprintf(".trace == %q", strings.TrimSpace(string(id))))
	})
}

// BenchmarkBucketObjects reads logs of few and of many objects, each with 100 records.
func BenchmarkBucketObjects(b *testing.B) {
	const records = 100
	s3, jlq, set := newBucket(b), newFixtures(b).jlq(b), JSON(ManyRecords)
	connection, err := bucket.Connect(s3.Address, nil)
	require.NoError(b, err)
	defer connection.Close()
	for _, objects := range []int{10, set.Len() / records} {
		url := connection.Path(strconv.Itoa(objects) + "-objects")
		w, err := archive.OpenWriter(b.Context(), store.Resolve(nil, url), archive.NewLog{})
		require.NoError(b, err)
		for first := 0; first < objects*records; first += records {
			_, err := w.Append(b.Context(), uint64(first), set.Lines(first, first+records), nil)
			require.NoError(b, err)
		}
		b.Run(fmt.Sprint("get/", objects), func(b *testing.B) { runCounted(b, s3, jlq, "get", url, strconv.Itoa(objects*records/2)) })
		b.Run(fmt.Sprint("scan/", objects), func(b *testing.B) { runCounted(b, s3, jlq, "cat", url) })
	}
}
