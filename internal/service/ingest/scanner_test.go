package ingest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// drain reads an input to its end and shows each item as line:data.
func drain(t *testing.T, in *scanner) (items []string, raw []byte, err error) {
	t.Helper()
	for {
		batch, err := in.next(t.Context())
		if err != nil {
			return items, raw, err
		}
		for _, it := range batch {
			raw = append(raw, it.raw...)
			switch {
			case it.continued:
			case it.err != nil:
				items = append(items, fmt.Sprintf("%d!%.20s", it.line, it.raw))
			default:
				items = append(items, fmt.Sprintf("%d:%s", it.line, it.data))
			}
		}
	}
}

func TestScannerLines(t *testing.T) {
	for name, test := range map[string]struct {
		in   string
		want []string
	}{
		"empty":           {"", nil},
		"one":             {"a\n", []string{"1:a"}},
		"no newline":      {"a\nb", []string{"1:a", "2:b"}},
		"blank lines":     {"\na\n\n", []string{"1:", "2:a", "3:"}},
		"carriage return": {"a\r\nb\r\n", []string{"1:a\r", "2:b\r"}},
		"too large":       {"a\n" + strings.Repeat("x", 50) + "\nb\n", []string{"1:a", "2:" + strings.Repeat("x", 50), "3:b"}},
	} {
		for reader, wrap := range map[string]func(io.Reader) io.Reader{
			"whole": func(r io.Reader) io.Reader { return r }, "bytes": iotest.OneByteReader, "with EOF": iotest.DataErrReader,
		} {
			t.Run(name+"/"+reader, func(t *testing.T) {
				in := newScanner(t.Context(), wrap(strings.NewReader(test.in)), jsonl.Splitter{}, 64)
				got, raw, err := drain(t, in)
				require.ErrorIs(t, err, io.EOF)
				require.Equal(t, test.want, got)
				require.Equal(t, test.in, string(raw))
			})
		}
	}
}

func TestScannerValues(t *testing.T) {
	for name, test := range map[string]struct {
		in   string
		want []string
	}{
		"empty":       {" \n\t", nil},
		"pretty":      {"{\n  \"a\": 1\n}\n[\n 1,\n 2\n]\n", []string{`1:{"a":1}`, `4:[1,2]`}},
		"one line":    {`{"a":1}{"b":[]} [] "x" 1 true`, []string{`1:{"a":1}`, `1:{"b":[]}`, `1:[]`, `1:"x"`, `1:1`, `1:true`}},
		"brackets":    {`{"a":"]}\"{"} "\\" 5`, []string{`1:{"a":"]}\"{"}`, `1:"\\"`, `1:5`}},
		"numbers":     {"1.10\n1E400 -0\n", []string{"1:1.10", "2:1E400", "2:-0"}},
		"stray":       {"{}\n}\n{}", []string{"1:{}", "2!}", "3:{}"}},
		"torn string": {"{\"a\":\"b\n{\"c\":1}\n", []string{"1!{\"a\":\"b\n", `2:{"c":1}`}},
		"unfinished":  {"{}\n{\"a\":\n", []string{"1:{}", "2!{\"a\":\n"}},
		"bad word":    {"nul\n{}", []string{"1!nul", "2:{}"}},
	} {
		for reader, wrap := range map[string]func(io.Reader) io.Reader{
			"whole": func(r io.Reader) io.Reader { return r }, "bytes": iotest.OneByteReader,
		} {
			t.Run(name+"/"+reader, func(t *testing.T) {
				in := newScanner(t.Context(), wrap(strings.NewReader(test.in)), jsonl.Splitter{Values: true}, 1<<10)
				got, _, err := drain(t, in)
				require.ErrorIs(t, err, io.EOF)
				require.Equal(t, test.want, got)
			})
		}
	}
}

func TestScannerBOM(t *testing.T) {
	for text, want := range map[string][]string{
		"":                    nil,
		"\xef":                {"1:\xef"},
		"\xef\xbb{}":          {"1:\xef\xbb{}"},
		"\xef\xbb\xbf":        nil,
		"\xef\xbb\xbf{}\n1":   {"1:{}", "2:1"},
		"{}\n\xef\xbb\xbf1\n": {"1:{}", "2:1"},
	} {
		in := newScanner(t.Context(), iotest.OneByteReader(strings.NewReader(text)), jsonl.Splitter{}, 64)
		got, _, err := drain(t, in)
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, want, got)
		require.Equal(t, strings.HasPrefix(text, jsonl.BOM), in.split.SkippedBOM)
	}
}

// A record that is too large is reported once and returned in fragments.
func TestScannerHuge(t *testing.T) {
	testplan.From(t, testplan.CI)
	huge := strings.Repeat("y", 3<<20)
	for _, text := range []string{"a\n" + huge + "\nb\n", "a\n" + huge, huge + "\n"} {
		in := newScanner(t.Context(), strings.NewReader(text), jsonl.Splitter{}, 1000)
		got, raw, err := drain(t, in)
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, text, string(raw), "byte for byte")
		require.Contains(t, strings.Join(got, " "), "!yyyyyyyyyyyyyyyyyyyy")
		require.Equal(t, 1, strings.Count(strings.Join(got, " "), "!"))
		require.Less(t, cap(in.buf), 4<<20)
	}
	in := newScanner(t.Context(), strings.NewReader("{}[\n"+strings.Repeat(" 1,\n", 3<<20)+"2]\n{\"b\":1}"), jsonl.Splitter{Values: true}, 1000)
	got, _, err := drain(t, in)
	require.ErrorIs(t, err, io.EOF)
	require.Len(t, got, 3)
	require.Equal(t, "3145731:{\"b\":1}", got[2])
}

// Whitespace between values is not buffered, and
// lines are counted through it.
func TestScannerSpace(t *testing.T) {
	space := strings.Repeat(" \n", 8<<20)
	in := newScanner(t.Context(), strings.NewReader(`{"a":1}`+space+`{"b":2}`+space), jsonl.Splitter{Values: true}, 64)
	got, _, err := drain(t, in)
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, []string{`1:{"a":1}`, fmt.Sprintf(`%d:{"b":2}`, 8<<20+1)}, got)
	require.Less(t, cap(in.buf), 4*batchBytes)
}

func TestScannerReadError(t *testing.T) {
	broken := errors.New("broken")
	in := newScanner(t.Context(), io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(broken)), jsonl.Splitter{}, 100)
	got, _, err := drain(t, in)
	require.ErrorIs(t, err, broken)
	require.Equal(t, []string{"1:a"}, got)
	require.Equal(t, "b", string(in.buf[in.pos:]))
}

// Complete records are returned as soon as the input pauses.
func TestScannerPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		in := newScanner(t.Context(), r, jsonl.Splitter{}, 100)
		for _, line := range []string{"a", "b"} {
			go func() { _, _ = w.Write([]byte(line + "\n" + "half")) }()
			items, err := in.next(t.Context())
			require.NoError(t, err)
			require.Len(t, items, 1)
			require.Equal(t, line, strings.TrimPrefix(string(items[0].data), "half"))
		}
		require.NoError(t, w.Close())
		items, err := in.next(t.Context())
		require.NoError(t, err)
		require.Equal(t, "half", string(items[0].data))
	})
}

// Input that arrives while a batch is stored forms one full batch, however little each Read returns.
func TestScannerFillsBatchesFromABusyPipe(t *testing.T) {
	var text []byte
	for i := 0; len(text) < 3*batchBytes; i++ {
		text = fmt.Appendf(text, "%0246d\n", i)
	}
	for _, size := range []int{247, 5000, 64 << 10} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			go func() {
				var err error
				for chunk := range slices.Chunk(text, size) {
					if _, err = w.Write(chunk); err != nil {
						break
					}
				}
				w.CloseWithError(err)
			}()
			counted := &countingReader{r: r}
			in := newScanner(t.Context(), counted, jsonl.Splitter{}, 0)
			var got []byte
			for range 4 {
				synctest.Wait() // This stands for an fsync.
				require.Less(t, int(counted.n.Load())-len(got), batchBytes+247, "bytes read ahead")
				items, err := in.next(t.Context())
				require.NoError(t, err)
				for _, it := range items {
					got = append(got, it.raw...)
				}
			}
			require.True(t, slices.Equal(text, got), "reads of %d bytes", size)
		})
	}
}
