package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// golden serves the golden partition with another catalog.
type golden struct {
	Objects
	head []byte
}

var goldenDir = testplan.Path("testdata/bucket-v1/bucket/orders/0")

func (g golden) Get(_ context.Context, key string, part Part) (Object, error) {
	data := g.head
	if key != filename.Catalog {
		var err error
		if data, err = os.ReadFile(filepath.Join(goldenDir, key)); err != nil {
			return Object{}, fs.ErrNotExist
		}
	}
	size := int64(len(data))
	return Object{Data: data[min(part.At, size):min(part.At+part.Length, size)], Size: size}, nil
}

func (golden) Versions(context.Context, string) ([]string, error)     { return nil, nil }
func (golden) List(context.Context, string, func(string) error) error { return nil }

func goldenCatalog(t testing.TB) []byte {
	data, err := os.ReadFile(filepath.Join(goldenDir, filename.Catalog))
	require.NoError(t, err)
	var file headFile
	require.NoError(t, json.Unmarshal(data, &file))
	return file.Catalog
}

// checkCatalog reads a log whose catalog has a right checksum, but any content. Only damage may result.
func checkCatalog(t *testing.T, catalog []byte) {
	b := &backend{cache: newCache(), objects: golden{head: fmt.Appendf(nil, `{"format":1,"crc32c":%d,"catalog":%s}`, checksum(catalog), catalog)}}
	requireDamage := func(err error) {
		if err != nil && err != segment.ErrTopic {
			require.NotNil(t, asDamage(err), "%v in %s", err, catalog)
		}
	}
	opened, err := b.OpenLog(t.Context(), "")
	requireDamage(err)
	if err != nil {
		return
	}
	l := opened.(*log)
	if h := l.latest.Load(); h.Start < h.Next {
		for _, offset := range []uint64{h.Start, h.Next - 1} {
			c := l.Cursor()
			first, _, err := c.Forward(t.Context(), offset, offset+1)
			c.Close()
			requireDamage(err)
			require.LessOrEqual(t, first, offset)
		}
	}
	_, err = l.LoadIndex(t.Context(), skipindex.Lookup{Within: reader.Span{To: reader.UnknownOffset}})
	require.NoError(t, err)
	require.NoError(t, l.Verify(t.Context(), func(uint64, []byte) error { return nil }, func(*store.Damage) {}))
}

func TestAnyNumbersInCatalog(t *testing.T) {
	testplan.From(t, testplan.CI)
	catalog, random := goldenCatalog(t), testplan.Rand(t)
	numbers := regexp.MustCompile(`[:\[,](\d+)`).FindAllSubmatchIndex(catalog, -1)
	values := []string{"0", "1", "-1", "2", "300", "4294967295", "9223372036854775807", "18446744073709551615"}
	for range 100 {
		at := numbers[random.IntN(len(numbers))]
		checkCatalog(t, fmt.Appendf(nil, "%s%s%s", catalog[:at[2]], values[random.IntN(len(values))], catalog[at[3]:]))
	}
}

func FuzzCatalog(f *testing.F) {
	f.Add(goldenCatalog(f))
	f.Add([]byte(`{"id":1,"topic":{}}`))
	f.Fuzz(checkCatalog)
}

func TestNewerFormat(t *testing.T) {
	_, err := parseHead([]byte(`{"format":2,"catalog":[]}`))
	require.ErrorIs(t, err, segment.ErrNewerFormat)
}
