package seekable

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var update = flag.Bool("update", false, "rewrite the golden file")

func lines(n int) (content []byte) {
	for i := range n {
		content = fmt.Appendf(content, "{\"n\":%d,\"msg\":\"order placed\"}\n", i)
	}
	return content
}

func compressed(t testing.TB, content []byte, frameBytes int) []byte {
	var file bytes.Buffer
	require.NoError(t, CompressFrames(&file, bytes.NewReader(content), frameBytes))
	return file.Bytes()
}

func open(t *testing.T, file []byte) *Reader {
	r, err := NewReader(bytes.NewReader(file), int64(len(file)))
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

// readAll returns the content of a file, or false if it is damaged. The content must be
// what a stream decoder yields.
func readAll(t *testing.T, file []byte) (content []byte, ok bool) {
	r, err := NewReader(bytes.NewReader(file), int64(len(file)))
	if err == nil {
		defer r.Close()
		if err = r.CheckSizes(); err == nil {
			content, err = io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
		}
	}
	if err != nil {
		require.ErrorAs(t, err, new(*DamageError))
		return nil, false
	}
	stream, err := zstd.NewReader(bytes.NewReader(file), zstd.WithDecoderConcurrency(1))
	require.NoError(t, err)
	defer stream.Close()
	streamed, err := io.ReadAll(stream)
	require.NoError(t, err)
	require.Equal(t, string(streamed), string(content))
	return content, true
}

// The encoder's output may change between versions, so only the frames' content is compared.
func TestGolden(t *testing.T) {
	const path = "testdata/golden.jsonl.zst"
	now := compressed(t, lines(30), 300)
	if *update {
		require.NoError(t, os.WriteFile(path, now, 0o644))
	}
	golden, err := os.ReadFile(path)
	require.NoError(t, err)
	content, _ := readAll(t, golden)
	require.Equal(t, lines(30), content)
	require.Equal(t, golden[len(golden)-footerBytes-8:], now[len(now)-footerBytes-8:], "the last frame's size and checksum, and the footer")
}

func TestSampleLog(t *testing.T) {
	content, err := os.ReadFile(testplan.Path("testdata/sample/shop.jsonl"))
	require.NoError(t, err)
	var file bytes.Buffer
	require.NoError(t, Compress(&file, bytes.NewReader(content)))
	require.GreaterOrEqual(t, len(content), 8*file.Len())

	cmd := exec.Command(testplan.Program(t, "zstdcat"))
	cmd.Stdin = &file
	out, err := cmd.Output()
	require.NoError(t, err)
	require.True(t, bytes.Equal(content, out))
}

func TestRoundTrip(t *testing.T) {
	random := testplan.Rand(t)
	for i := range testplan.Count(15, 100, 100) {
		var content []byte
		for range i % 30 {
			content = append(content, strings.Repeat(fmt.Sprint(random.IntN(99)), random.IntN(50))+"\n"...)
		}
		content = append(content, "torn"[:i%5]...)
		frameBytes := 1 + random.IntN(200)
		r := open(t, compressed(t, content, frameBytes))
		r.ReadAhead(0, r.Size())
		require.NoError(t, iotest.TestReader(io.NewSectionReader(r, 0, r.Size()), content))
		for id := range r.table.NumFrames() {
			e, _ := r.table.EntryByID(id)
			require.True(t, id == 0 || content[e.DecompressedOffset-1] == '\n')
			frame := content[e.DecompressedOffset:][:e.DecompressedSize]
			require.True(t, len(frame) <= frameBytes || bytes.Count(frame, []byte("\n")) <= 1)
		}
	}
}

func TestLineLongerThanAnyFrame(t *testing.T) {
	testplan.From(t, testplan.CI)
	r := open(t, compressed(t, append(bytes.Repeat([]byte("x"), maxFrameBytes), "yz\n"...), FrameBytes))
	got := make([]byte, 4)
	_, err := r.ReadAt(got, maxFrameBytes-1)
	require.NoError(t, err)
	require.Equal(t, "xyz\n", string(got))
}

func TestDamageNeverChangesContent(t *testing.T) {
	file := compressed(t, lines(12), 150)
	for _, bit := range testplan.Indexes(t, 8*len(file), 400, testplan.All) {
		flipped := slices.Clone(file)
		flipped[bit/8] ^= 1 << (bit % 8)
		if content, ok := readAll(t, flipped); ok {
			require.Equal(t, lines(12), content)
		}
		_, ok := readAll(t, file[:bit/8])
		require.False(t, ok)
	}
}

func TestHiddenContent(t *testing.T) {
	le := binary.LittleEndian
	one := compressed(t, lines(1), 100)
	frame := one[:len(one)-headerBytes-12-footerBytes]
	n, size := uint32(len(frame)), uint32(len(lines(1)))
	// build appends a table without checksums. sizes are pairs of stored and content size.
	build := func(frames []byte, sizes ...uint32) []byte {
		file := le.AppendUint32(le.AppendUint32(slices.Clone(frames), 0x184D2A5E), uint32(4*len(sizes)+footerBytes))
		for _, s := range sizes {
			file = le.AppendUint32(file, s)
		}
		return le.AppendUint32(append(le.AppendUint32(file, uint32(len(sizes)/2)), 0), footerMagic)
	}
	two := slices.Concat(frame, frame)
	_, ok := readAll(t, build(two, n, size, n, size))
	require.True(t, ok)
	cases := map[string][]byte{
		"unlisted frame":     build(two, n, size),
		"listed as empty":    build(two, n, size, n, 0),
		"two in one entry":   build(two, 2*n, size),
		"concatenated files": slices.Concat(one, one),
		"frame at the end":   slices.Concat(one, frame),
		"huge frame":         build(frame, n, 1<<31),
	}
	for kind, extra := range map[string][]byte{"frame": frame, "skippable frame": one[n:]} {
		for i := 1; i < len(extra); i++ {
			cases[fmt.Sprint(i, " bytes of a ", kind)] = build(slices.Concat(frame, extra[:i]), n+uint32(i), size)
		}
	}
	for name, file := range cases {
		_, ok := readAll(t, file)
		require.False(t, ok, name)
	}
}

func TestCompressReportsReadError(t *testing.T) {
	failed := errors.New("read failed")
	require.ErrorIs(t, Compress(io.Discard, io.MultiReader(bytes.NewReader(lines(3)), iotest.ErrReader(failed))), failed)
}

func TestCacheIsBounded(t *testing.T) {
	file, limit := compressed(t, lines(4), 40), baseFrames+framesPerProc*runtime.GOMAXPROCS(0)
	var readers []*Reader
	for range 2 * limit {
		r := open(t, file)
		r.ReadAhead(0, r.Size())
		_, err := r.ReadAt(make([]byte, 1), 0)
		require.NoError(t, err)
		readers = append(readers, r)
	}
	require.Len(t, cache.frames, limit)
	for _, r := range readers {
		r.Close()
		_, err := r.ReadAt(make([]byte, 1), 0)
		require.ErrorIs(t, err, fs.ErrClosed)
	}
	require.Empty(t, cache.frames)
	require.Zero(t, cache.bytes)
	require.Zero(t, cache.unread)
}

func FuzzReader(f *testing.F) {
	f.Add(compressed(f, nil, 100))
	f.Add(compressed(f, lines(8), 100))
	f.Fuzz(func(t *testing.T, file []byte) { readAll(t, file) })
}
