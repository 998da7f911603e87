package rotation

import (
	"bytes"
	"compress/gzip"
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
		want  string // with a ! for each notice
	}{
		{"compressed", files{"x.log.1": "a\n", "x.log.1.gz": archive("a\n")}, "x.log.1.gz"},
		{"just created", files{"x.log.1": "a\n", "x.log.1.gz": ""}, "x.log.1.gz"},
		{"being compressed", files{"x.log.1": header, "x.log.1.gz": archive(header)[:40]}, "x.log.1.gz"},
		{"being decompressed", files{"x.log.1": "a\n", "x.log.1.gz": archive("a\nb\n")}, "x.log.1"},
		{"stale", files{"x.log.1": "a\n", "x.log.1.gz": archive("b\n")}, ""},
		{"not yet truncated", files{"x.log": "a\n", "x.log.1": "a\n"}, "x.log.1!"},
		{"same header", files{"x.log": header + "b\n", "x.log.1": header + "a\n"}, ""},
		{"only the header", files{"x.log": header, "x.log.1": header + "a\n", "x.log.2": ""}, ""},
		{"unpacked earlier", files{"x.log.1": "a\n", "x.log.2.gz": archive("a\n")}, "x.log.2.gz!"},
	} {
		for name, text := range c.files {
			require.NoError(t, vfs.ReplaceFile(mem, name, []byte(text), 0o600))
		}
		set := Sets(slices.Sorted(maps.Keys(c.files)), func(string) bool { return false })["x.log"]
		require.Len(t, set, len(c.files), c.name)
		got := ""
		for name, doubt := range copies.Find(mem, "x.log", set) {
			if got += name; doubt != nil {
				got += "!"
			}
		}
		require.Equal(t, c.want, got, c.name)
	}
}
