package partition

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/erasure"
)

func TestEraseKeepsOtherRecords(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		t.Run(fmt.Sprint("compressed=", compressed), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			p, err := Open(dir, &Options{SegmentRecords: 3000, Sync: SyncOS, FS: nosync.FS})
			require.NoError(t, err)
			var want []string
			for i := range 7000 {
				want = append(want, fmt.Sprintf(`{"text":"secret","n":%d,"pad":"%040d"}`, i, i))
			}
			_, err = p.ReadFrom(strings.NewReader(strings.Join(want, "\n")))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			if compressed {
				_, err = Compress(t.Context(), dir, nil, CompressOptions{})
				require.NoError(t, err)
			}

			e := erasure.Entry{
				Records: []erasure.Range{{From: 0, To: 1}, {From: 2000, To: 3002}, {From: 6999, To: 7000}},
				Masks:   []erasure.Mask{{Offset: 5000, Start: 9, End: 15}},
			}
			_, err = private.Of(&Options{}).Erase(t.Context(), dir, e)
			require.NoError(t, err)

			for _, r := range e.Records {
				for i := r.From; i < r.To; i++ {
					want[i] = strings.Repeat(" ", len(want[i]))
				}
			}
			want[5000] = strings.Replace(want[5000], "secret", "******", 1)
			p, err = OpenReader(dir, nil)
			require.NoError(t, err)
			defer p.Close()
			r := p.Reader(0)
			for _, line := range want {
				rec, err := r.Next()
				require.NoError(t, err)
				require.Equal(t, line, string(rec.Data))
			}
			_, err = r.Next()
			require.Equal(t, io.EOF, err)
		})
	}
}
