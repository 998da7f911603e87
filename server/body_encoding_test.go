package server

import (
	"bytes"
	"compress/zlib"
	"net/http"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
)

func zlibStream(t *testing.T, text string, level int) string {
	var out bytes.Buffer
	w, err := zlib.NewWriterLevel(&out, level)
	require.NoError(t, err)
	_, err = w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.String()
}

// rawDeflate removes the header and the checksum of a zlib stream.
func rawDeflate(stream string) string { return stream[2 : len(stream)-4] }

func snappyBlock(text string) string { return string(snappy.Encode(nil, []byte(text))) }

// encodedBodies returns text in each of the encodings that share these tests, by the name of the encoding.
func encodedBodies(t *testing.T, text string) map[string]string {
	stream := zlibStream(t, text, zlib.DefaultCompression)
	return map[string]string{"gzip": gzipped(t, text), "deflate": stream, "zlib": stream, "snappy": snappyBlock(text)}
}

func TestEncodedBodiesAreStored(t *testing.T) {
	f := start(t)
	for route, text := range map[string]string{
		"POST inbox/records": records(0, 2),
		"POST /_bulk":        bulkBody,
		"POST /v1/logs":      otlpLogs("web", "{},{}"),
	} {
		for encoding, body := range encodedBodies(t, text) {
			f.expect(http.StatusOK, route, body, "Content-Encoding", encoding, "Content-Type", "application/json")
		}
	}
	require.JSONEq(t, `{"count":24}`, f.get("inbox/count"))
}

func TestLokiTakesDeflateWithOrWithoutZlib(t *testing.T) {
	f := start(t)
	for _, level := range []int{zlib.NoCompression, zlib.HuffmanOnly, zlib.BestCompression} {
		stream := zlibStream(t, lokiBody, level)
		f.pushJSON(http.StatusNoContent, "", stream, "Content-Encoding", "deflate")
		f.pushJSON(http.StatusNoContent, "/ingest/inbox", rawDeflate(stream), "Content-Encoding", "deflate")
	}
	require.JSONEq(t, `{"count":12}`, f.get("inbox/count"))
}

func TestEncodedBodiesAreLimited(t *testing.T) {
	const limit = 40_000
	f := start(t, func(o *Options) { o.MaxBodyBytes = limit })
	full := "1" + strings.Repeat(" ", limit-1)
	for encoding, body := range encodedBodies(t, full) {
		f.expect(http.StatusOK, "POST inbox/records", body, "Content-Encoding", encoding)
	}
	for encoding, body := range encodedBodies(t, full+" ") {
		f.expect(http.StatusRequestEntityTooLarge, "POST inbox/records", body, "Content-Encoding", encoding)
	}
	f.pushJSON(http.StatusRequestEntityTooLarge, "", rawDeflate(zlibStream(t, full+" ", zlib.BestSpeed)), "Content-Encoding", "deflate")
	require.JSONEq(t, `{"count":4}`, f.get("inbox/count"))
	f.await(func() bool { return f.bodyBytes.used.Load() == 0 })
}

func TestDamagedEncodingStoresNothing(t *testing.T) {
	f := start(t)
	stream := zlibStream(t, lokiBody, zlib.DefaultCompression)
	raw, block := rawDeflate(stream), snappyBlock(lokiBody)
	wrongChecksum := stream[:len(stream)-4] + "\x00\x00\x00\x00"
	for _, body := range []string{"", lokiBody, stream[:1], stream[:len(stream)-1], wrongChecksum, stream + stream, raw[:len(raw)/2], raw + raw} {
		require.Contains(t, f.pushJSON(http.StatusBadRequest, "", body, "Content-Encoding", "deflate"), "cannot read the body")
		f.expect(http.StatusBadRequest, "POST inbox/records?wrap_text=true", body, "Content-Encoding", "deflate")
	}
	f.expect(http.StatusBadRequest, "POST inbox/records", raw, "Content-Encoding", "deflate")
	for _, body := range []string{"", lokiBody, block[:len(block)-1], block + block} {
		require.Contains(t, f.expect(http.StatusBadRequest, "POST inbox/records?wrap_text=true", body, "Content-Encoding", "snappy"), "not a snappy block")
	}
	require.NoDirExists(t, f.path("inbox"))
}
