package charset

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var orders = map[string]binary.ByteOrder{"UTF-16LE": binary.LittleEndian, "UTF-16BE": binary.BigEndian}

func encode(t *testing.T, order binary.ByteOrder, units any) []byte {
	data, err := binary.Append(nil, order, units)
	require.NoError(t, err)
	return data
}

func inUTF16(t *testing.T, order binary.ByteOrder, text string) []byte {
	return encode(t, order, utf16.Encode([]rune(text)))
}

// read returns the text and the encoding of data, which must not depend on how the data arrives.
func read(t *testing.T, data []byte) (text, encoding string) {
	whole := NewReader(bytes.NewReader(data))
	want, err := io.ReadAll(whole)
	require.NoError(t, err)
	for _, divide := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
		r := NewReader(divide(bytes.NewReader(data)))
		got, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, whole.Encoding(), r.Encoding())
	}
	return string(want), whole.Encoding()
}

func checkAnyBytes(t *testing.T, data []byte) {
	if n := len(data); Of(data) != "" && data[n-1] == '\n' && data[n-2] != 0 {
		_, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(data))))
		require.ErrorIs(t, err, ErrUnsupported)
		return
	}
	text, encoding := read(t, data)
	require.Equal(t, Of(data), encoding)
	if encoding == "" {
		require.Equal(t, string(data), text)
	} else {
		require.True(t, utf8.ValidString(text), "%q", data)
	}
	lines := bytes.Split(data, []byte("\n"))
	require.Equal(t, slices.ContainsFunc(lines[:len(lines)-1], Misencoded), HasMisencoded(data), "%q", data)
}

func TestAnyBytes(t *testing.T) {
	rng := testplan.Rand(t)
	pieces := []string{"\xff", "\xfe", "\xff\xfe", "\ufeff", "\xe9", "\xd8", "\x00", "}\x00", "\n", "é"}
	for range testplan.Count(2000, 10_000, 100_000) {
		var data []byte
		for range rng.IntN(8) {
			data = append(data, pieces[rng.IntN(len(pieces))]...)
		}
		checkAnyBytes(t, data)
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte("\xff\xfe{\x00}\x00\n\x00"))
	f.Add([]byte("\ufeffcaf\xe9\n"))
	f.Fuzz(checkAnyBytes)
}

func TestMarkedTextIsConverted(t *testing.T) {
	for name, order := range orders {
		for _, want := range []string{"", "1", "a\r\n\ufeffb", strings.Repeat("é 𝄞 上\n", 2000)} {
			data := inUTF16(t, order, "\ufeff"+want)
			text, encoding := read(t, data)
			require.Equal(t, want, text)
			require.Equal(t, name, encoding)
			decoded, err := Decode(data)
			require.NoError(t, err)
			require.Equal(t, want, string(decoded))
		}
	}
}

func TestShortLineIsNotHeldBack(t *testing.T) {
	src := io.MultiReader(strings.NewReader("1\n"), strings.NewReader("2\n"))
	n, err := NewReader(src).Read(make([]byte, 100))
	require.NoError(t, err)
	require.Equal(t, 2, n)
}

func TestReadErrorFollowsTheText(t *testing.T) {
	for data, want := range map[string]string{"": "", "a": "a", "\xff": "\xff", "\xff\xfea\x00b": "a"} {
		src := io.MultiReader(strings.NewReader(data), iotest.ErrReader(io.ErrClosedPipe))
		got, err := io.ReadAll(NewReader(iotest.DataErrReader(src)))
		require.ErrorIs(t, err, io.ErrClosedPipe)
		require.Equal(t, want, string(got))
	}
}

func TestLimitCountsText(t *testing.T) {
	for _, data := range []string{"ab\xe9d", "\ufeffab\xe9d"} {
		got, err := ReadAll(strings.NewReader(data), 3)
		require.NoError(t, err)
		require.Equal(t, "ab\xe9", string(got))
	}
	got, err := ReadAll(bytes.NewReader(inUTF16(t, binary.BigEndian, "\ufeffabcd")), 3)
	require.NoError(t, err)
	require.Equal(t, "abc", string(got))
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	const line = "{}\r\n"
	path := filepath.Join(t.TempDir(), "text")
	for _, order := range orders {
		for _, data := range [][]byte{inUTF16(t, order, line), encode(t, order, []rune(line)), encode(t, order, []rune("\ufeff"+line))} {
			text, _ := read(t, data)
			require.True(t, HasMisencoded([]byte("{}\n"+text)), "%q", data)
			require.NoError(t, os.WriteFile(path, data, 0o600))
			_, err := ReadFile(path)
			require.ErrorIs(t, err, ErrUnsupported)
			require.ErrorContains(t, err, path)
		}
	}
	for _, damage := range []string{"\x00\n", "\x00\x00\x00\x00\n", "{\"a\":\x00\x00\x00\n", "{\"a\x00\":1}\n", "\xff\xfe{}\n"} {
		require.False(t, HasMisencoded([]byte(damage)), "%q", damage)
	}
}
