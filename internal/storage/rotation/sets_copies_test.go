package rotation

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

func TestCopies(t *testing.T) {
	archive := func(text string) string {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, err := w.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, w.Close())
		return out.String()
	}
	type files = map[string]string
	header := strings.Repeat("header\n", MaxHeadBytes)
	var copies Copies // shared, because it must notice that the files have changed
	mem := vfstest.NewMem()
	for _, c := range []struct {
		name  string
		files files
		want  string // the files that are left out, and a ! for each notice
	}{
		{"compressed", files{"x.log.1": "a\n", "x.log.1.gz": archive("a\n")}, "x.log.1.gz"},
		{"just created", files{"x.log.1": "a\n", "x.log.1.gz": ""}, "x.log.1.gz"},
		{"being compressed", files{"x.log.1": header, "x.log.1.gz": archive(header)[:40]}, "x.log.1.gz"},
		{"being decompressed", files{"x.log.1": "a\n", "x.log.1.gz": archive("a\nb\n")}, "x.log.1"},
		{"stale", files{"x.log.1": "a\n", "x.log.1.gz": archive("b\n")}, ""},
		{"not yet truncated", files{"x.log": string(numbered(0, 99)), "x.log.1": string(numbered(0, 99))}, "x.log.1!"},
		{"same lines again", files{"x.log": header + header, "x.log.1": header}, "!"},
		{"same first line", files{"x.log": "a\nb\n", "x.log.1": "a\n"}, "!"},
		{"backup", files{"x.log": "a\nb\n", "x.log.20260301": "a\n"}, "x.log.20260301!"},
		{"backup and edit", files{"x.log": "a\nB\nc\n", "x.log.20260301": "a\nb\nc\n"}, "!"},
		{"same header", files{"x.log": header + "b\n", "x.log.1": header + "a\n"}, ""},
		{"only the header", files{"x.log": header, "x.log.1": header + "a\n", "x.log.2": ""}, ""},
		{"unpacked earlier", files{"x.log.1": "a\n", "x.log.2.gz": archive("a\n")}, "!"},
	} {
		for name, text := range c.files {
			require.NoError(t, vfs.ReplaceFile(mem, name, []byte(text), 0o600))
		}
		set := Sets(slices.Sorted(maps.Keys(c.files)), func(string) bool { return false })["x.log"]
		require.Len(t, set, len(c.files), c.name)
		got := ""
		for name, finding := range copies.Find(mem, "x.log", set) {
			if finding.Omit {
				got += name
			}
			if finding.Notice != nil {
				got += "!"
			}
		}
		require.Equal(t, c.want, got, c.name)
	}
}

func TestKeptOriginal(t *testing.T) {
	for _, test := range []struct{ plain, archive, omitted, warning string }{
		{"a\nb\n", "a\nb\n", "x.log.gz", ""},
		{"a\n", "a\n", "x.log.gz", ""},
		{"a\nb\nc\n", "a\nb\n", "x.log.gz", ""},
		{"a\nb\n", "a\nb\nc\n", "x.log", ""},
		{"header\na\n", "header\n", "", "x.log begins with all the lines of x.log.gz"},
		{"header\n", "header\nb\n", "", "x.log.gz begins with all the lines of x.log"},
		{"a\nB\nc\n", "a\nb\nc\n", "", "x.log.gz shares many lines with x.log"},
		{"banner\n" + linesFrom(21, 40), "banner\n" + linesFrom(1, 20), "", ""},
		{"a\n", "", "", ""},
		{"", "a\n", "", ""},
	} {
		placeTest(t, func(t *testing.T, c *placeClient) {
			c.deliver("x.log", test.plain)
			c.deliver("x.log.gz", test.archive)
			switch found := KeptOriginal(c.fsys, "x.log.gz"); {
			case test.omitted != "":
				require.Equal(t, map[string]Finding{test.omitted: {Omit: true}}, found, test)
			case test.warning != "":
				require.False(t, found["x.log.gz"].Omit, test)
				require.ErrorContains(t, found["x.log.gz"].Notice, test.warning)
			default:
				require.Empty(t, found, test)
			}
		})
	}
}

func TestIsOlderFile(t *testing.T) {
	older := map[string]bool{
		"a.log": false, "a.log.1": true, "a.log-20260301": true, "a.log.8080": false, "b.log.2": true, "worker.1.log": false,
		"c-2026-03-01.log": true, "c-2026-03-02.log": false, "d.log.2026-03-01": true, "d.log.2026-03-02": false,
	}
	mem := vfstest.NewMem()
	for name := range older {
		require.NoError(t, vfs.ReplaceFile(mem, name, nil, 0o600))
	}
	for name, want := range older {
		require.Equal(t, want, IsOlderFile(mem, name), name)
	}
}

// The cost of a set must not grow with the square of its files, even if they all begin with the same banner.
func TestCopiesComparesFewPairs(t *testing.T) {
	mem := vfstest.NewMem()
	var set []string
	for day := range 28 {
		set = append(set, fmt.Sprintf("x.log-202602%02d", day+1))
	}
	set = append(set, "x.log")
	for _, name := range set {
		require.NoError(t, vfs.ReplaceFile(mem, name, []byte("banner\n"+name+"\n"), 0o600))
	}
	var copies Copies
	require.Empty(t, copies.Find(mem, "x.log", set))
	byHead := slices.SortedFunc(maps.Values(copies.files), func(a, b *setFile) int { return bytes.Compare(a.head, b.head) })
	current := copies.files["x.log"]
	for _, name := range set[:len(set)-1] {
		f := copies.files[name]
		require.Equal(t, []*setFile{current, f}, f.possibleOriginals(byHead, current), name)
	}
}
