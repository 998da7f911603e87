package compress

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/ulikunitz/xz"

	"example.com/jlq/internal/record/frame"
)

func gzipped(t testing.TB, text string) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func zstded(t testing.TB, text string) []byte {
	w, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	return w.EncodeAll([]byte(text), nil)
}

func TestReader(t *testing.T) {
	for name, test := range map[string]struct {
		in   []byte
		want string
	}{
		"empty":             {nil, ""},
		"short":             {[]byte("1"), "1"},
		"plain":             {[]byte(`{"a":1}`), `{"a":1}`},
		"begins like gzip":  {[]byte("\x1f"), "\x1f"},
		"begins like bzip2": {[]byte("BZh9 is text"), "BZh9 is text"},
		"padded gzip":       {slices.Concat(gzipped(t, "a"), make([]byte, 3), gzipped(t, ""), gzipped(t, "b"), make([]byte, 9000)), "ab"},
		"padded xz":         {append(archives(t)["xz"], 0, 0, 0, 0), sample},
		"pzstd":             {append([]byte("\x50\x2a\x4d\x18\x04\x00\x00\x00size"), zstded(t, "a")...), "a"},
		"begins like zstd":  {[]byte("\x28\xb5"), "\x28\xb5"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(test.in))))
			require.NoError(t, err)
			require.Equal(t, test.want, string(got))
		})
	}
}

// Detection must not wait for input after a short first line.
func TestReaderDoesNotWait(t *testing.T) {
	r := io.MultiReader(bytes.NewReader([]byte("1\n")), iotest.ErrReader(io.ErrNoProgress))
	line := make([]byte, 2)
	_, err := io.ReadFull(NewReader(r), line)
	require.NoError(t, err)
	require.Equal(t, "1\n", string(line))
}

const sample = "abc\ndef\n"

// archives returns sample in every format.
func archives(t testing.TB) map[string][]byte {
	var b bytes.Buffer
	w, err := xz.WriterConfig{DictCap: 4096}.NewWriter(&b)
	require.NoError(t, err)
	_, err = io.WriteString(w, sample)
	require.NoError(t, errors.Join(err, w.Close()))
	bz, err := hex.DecodeString("425a68313141592653590fb6f614000001410000103f002000221802180aca665c2ee48a70a1201f6dec28")
	require.NoError(t, err)
	return map[string][]byte{"gzip": gzipped(t, sample), "zstd": zstded(t, sample), "xz": b.Bytes(), "bzip2": bz}
}

func decode(parts ...[]byte) (string, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(slices.Concat(parts...))))
	return string(text), err
}

func TestMembersAndDamage(t *testing.T) {
	for name, whole := range archives(t) {
		t.Run(name, func(t *testing.T) {
			got, err := decode(whole, whole)
			require.NoError(t, err)
			require.Equal(t, sample+sample, got)

			got, err = decode(whole, []byte("a line that was appended\n"))
			require.ErrorIs(t, err, frame.ErrMalformed)
			require.ErrorContains(t, err, name+" data is corrupt")
			require.Equal(t, sample, got)

			for cut := 1; cut < len(whole); cut++ {
				got, err = decode(whole, whole[:cut])
				require.ErrorIs(t, err, frame.ErrMalformed, cut)
				require.ErrorIs(t, err, io.ErrUnexpectedEOF, cut)
				require.ErrorContains(t, err, name+" data is truncated")
				require.Contains(t, got, sample)

				_, err = io.ReadAll(NewReader(io.MultiReader(bytes.NewReader(whole[:cut]), iotest.ErrReader(io.ErrClosedPipe))))
				require.Same(t, io.ErrClosedPipe, err)
			}
		})
	}
}

// A file reader returns what a stream reader does, also before damage. It needs only one Read for many gzip members.
func TestFileReader(t *testing.T) {
	text := strings.Repeat(sample, 20_000)
	whole := slices.Concat(gzipped(t, text), make([]byte, 3), gzipped(t, ""), gzipped(t, text), []byte("trailing text"))
	for cut := len(whole); cut > 2; cut -= 7 {
		want, wantErr := decode(whole[:cut])
		got := make([]byte, 2*len(text)+1)
		n, err := NewFileReader(bytes.NewReader(whole[:cut])).Read(got)
		require.True(t, want == string(got[:n]), "cut at %d: %d bytes, want %d", cut, n, len(want))
		require.Equal(t, cmp.Or(wantErr, io.EOF), err)
	}
}

// A gzip stream on a pipe must deliver what was flushed, without waiting for more.
func TestGzipReaderDoesNotWait(t *testing.T) {
	var flushed bytes.Buffer
	w := gzip.NewWriter(&flushed)
	_, err := w.Write([]byte(sample))
	require.NoError(t, errors.Join(err, w.Flush()))
	got := make([]byte, 100)
	n, err := NewReader(io.MultiReader(&flushed, iotest.ErrReader(io.ErrNoProgress))).Read(got)
	require.NoError(t, err)
	require.Equal(t, sample, string(got[:n]))
}

func TestWindowLimit(t *testing.T) {
	_, err := decode([]byte("\x28\xb5\x2f\xfd\x00\xa0\x01\x00\x00"))
	require.ErrorIs(t, err, ErrWindow)
	require.NotErrorIs(t, err, frame.ErrMalformed)
	require.ErrorContains(t, err, "limit of 512 MiB; decompress it first with 'zstd -dc --long=31'")

	// A block that is larger than its frame's window is damage.
	_, err = decode([]byte("\x28\xb5\x2f\xfd\x00\x00\x01\x00\x01"))
	require.ErrorIs(t, err, frame.ErrMalformed)
}

// xzDeclaring returns sample as an xz stream whose block declares the dictionary size with that code.
func xzDeclaring(t *testing.T, code byte) []byte {
	stream := archives(t)["xz"]
	header := stream[12:24]
	header[4] = code
	binary.LittleEndian.PutUint32(header[8:], crc32.ChecksumIEEE(header[:8]))
	return stream
}

func TestXzDictionaryGrowsWithContent(t *testing.T) {
	for size, code := range map[string]byte{"8 MiB, as by default": 22, "64 MiB, as with xz -9": 28, "512 MiB": 34} {
		stream := xzDeclaring(t, code)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := decode(stream, stream)
		runtime.ReadMemStats(&after)
		require.NoError(t, err, size)
		require.Equal(t, sample+sample, got, size)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20), size)
	}
}

func TestXzDictionaryLimit(t *testing.T) {
	for size, code := range map[string]byte{"768 MiB": 35, "2 GiB": 38, "4 GiB": 40} {
		_, err := decode(xzDeclaring(t, code))
		require.ErrorIs(t, err, ErrWindow, size)
		require.NotErrorIs(t, err, frame.ErrMalformed, size)
		require.ErrorContains(t, err, "limit of 512 MiB; decompress it first with 'xz -dc'", size)

		got, err := decode(archives(t)["xz"], xzDeclaring(t, code))
		require.ErrorIs(t, err, ErrWindow, size)
		require.Equal(t, sample, got, size)
	}
	_, err := decode(xzDeclaring(t, 41)) // The format has no such code.
	require.ErrorIs(t, err, frame.ErrMalformed)
}

// The buffer reports its end to a reader that looks ahead, which fails the next read.
func TestGzipIsDeliveredAsItArrives(t *testing.T) {
	var pipe bytes.Buffer
	w, r := gzip.NewWriter(nil), NewReader(&pipe)
	for range 2 {
		w.Reset(&pipe)
		for _, flush := range []func() error{w.Flush, w.Flush, w.Close} {
			_, err := io.WriteString(w, sample)
			require.NoError(t, errors.Join(err, flush()))
			got := make([]byte, 100)
			n, err := r.Read(got)
			require.NoError(t, err)
			require.Equal(t, sample, string(got[:n]))
		}
	}
}

func FuzzReader(f *testing.F) {
	for _, data := range archives(f) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := io.ReadAll(io.LimitReader(NewReader(bytes.NewReader(data)), int64(len(data))+1<<20))
		if name, _ := frame.Compression(data); name == "" {
			require.NoError(t, err)
			require.Equal(t, string(data), string(got))
		} else if err != nil && !errors.Is(err, ErrWindow) {
			require.ErrorIs(t, err, frame.ErrMalformed)
		}
	})
}
