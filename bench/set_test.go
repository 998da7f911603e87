package bench

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func sum(data []byte) string {
	h := sha256.Sum256(data)
	return hex.EncodeToString(h[:])
}

func sumFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return sum(data)
}

func TestOriginalIsTheOriginals(t *testing.T) {
	set := Original()
	require.Equal(t, OriginalCount, set.Len())
	require.Equal(t, "lorem ipsum", string(set.Record(0)))
	require.Equal(t, `mpsfn!jqtvn`, string(set.Record(1)))
	require.Equal(t, OriginalRecordsSum, sum(set.Lines(0, set.Len())))
}

func TestJSONRecords(t *testing.T) {
	set := JSON(10_000)
	escaped, wide := 0, 0
	for i := range set.Len() {
		r := set.Record(i)
		require.True(t, json.Valid(r), "record %d: %s", i, r)
		require.True(t, utf8.Valid(r))
		require.GreaterOrEqual(t, len(r), MeanRecord-maxSpread)
		require.LessOrEqual(t, len(r), MeanRecord+maxSpread)
		for _, c := range r {
			if c == '\\' {
				escaped++
				break
			}
		}
		if utf8.RuneCount(r) < len(r) {
			wide++
		}
	}
	require.EqualValues(t, MeanRecord*set.Len(), set.Payload())
	require.InDelta(t, set.Len()/64, escaped, 60)
	require.InDelta(t, set.Len()/16, wide, 150)
}

// The figures of two machines compare only while the records are the same.
func TestJSONIsPinned(t *testing.T) {
	set := JSON(1000)
	require.Equal(t, "c4c44628479076e439ebda1f677b8ab57c8e85a0eefe4664a761e398df8bfaf8", sum(set.Lines(0, set.Len())))
	require.Equal(t, set.Lines(0, 10), JSON(10).Lines(0, 10))
}

func TestShapes(t *testing.T) {
	const n = 500
	sums := map[string]string{
		"standard": sum(JSON(n).Lines(0, n)),
		"flat":     "e8d2a92f2b138a6b9ab2fe833c03eb555ef83d3363dd947dc8f9c700c949ac17",
		"nested":   "6b27fd6492873cd1a351e48da0f04b79903e4456f7c26fd05231a10a4b5fd27c",
		"long":     "52ef114ff7c8ea53e74035fc6c499ff48ddb3328ad1fdc162af37b509a88402b",
	}
	for _, s := range shapes {
		var out bytes.Buffer
		require.NoError(t, s.write(&out, n))
		require.InEpsilon(t, s.bytes*n, out.Len(), 0.05, s.name)
		traces := map[string]bool{}
		for line := range bytes.Lines(out.Bytes()) {
			var r struct {
				TS                time.Time
				Level, Msg, Trace string
				Amount            *float64
			}
			require.NoError(t, json.Unmarshal(line, &r), "%s", line)
			require.True(t, utf8.Valid(line) && !r.TS.IsZero() && r.Level != "" && r.Amount != nil, "%s", line)
			traces[r.Trace] = true
		}
		require.Len(t, traces, n, s.name)
		require.Equal(t, sums[s.name], sum(out.Bytes()), s.name)
	}
}

func TestSetParts(t *testing.T) {
	set := newSet([]byte("a\nbc\nd\n"), []int64{2, 5, 7})
	require.Equal(t, "bc\nd\n", string(set.Lines(1, 9)))
	require.Equal(t, [][]byte{[]byte("a"), []byte("bc")}, set.Batch(0, 2))
	require.Equal(t, [][]byte{[]byte("d")}, set.Batch(2, 4))
	require.EqualValues(t, 7, set.Size())
	require.EqualValues(t, 4, set.Payload())
}
