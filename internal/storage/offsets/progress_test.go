package offsets

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoldenProgress(t *testing.T) {
	stored, err := os.ReadFile("testdata/v1/progress.json")
	require.NoError(t, err)
	f, err := decode(stored)
	require.NoError(t, err)
	require.Equal(t, Entry{Gen: 2, Progress: Progress{
		Acked: [][2]uint64{{1, 70}, {71, 5000}}, Nacks: [][2]uint64{{0, 2}, {70, 1}}, Check: "9f86d081884c7d65",
	}}, f.Groups["queue"]["0"])
	data, err := encode(&f)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(data))
}

func TestDecodeRefusesBadProgress(t *testing.T) {
	for _, field := range []string{
		`"acked":null`, `"acked":[1,2]`, `"acked":[[1]]`, `"acked":[[1,2,3]]`, `"acked":[[2,2]]`, `"acked":[[-1,2]]`,
		`"acked":[[1,5],[4,9]]`, `"acked":[[6,9],[1,5]]`, `"acked":[[1,9223372036854775808]]`,
		`"nacks":[[0,0]]`, `"nacks":[[0,1],[0,2]]`, `"nacks":[[0,4294967296]]`, `"check":"x"`,
	} {
		_, err := decode([]byte(entryOf(`"next":0,"progress":{` + field + `}`)))
		require.ErrorContains(t, err, "progress: ", field)
	}
}

func TestProgressRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var p Progress
		first := rng.Uint64N(MaxNext / 2)
		for at := first; rng.IntN(8) > 0; at = p.End() {
			p.Nacks = append(p.Nacks, [2]uint64{at, 1 + rng.Uint64N(MaxNacks)})
			p.Acked = append(p.Acked, [2]uint64{at + 1, at + 2 + rng.Uint64N(5)})
		}
		var f File
		f.Set("g", "0", Entry{Next: first, Progress: p.From(first + rng.Uint64N(10))})
		data, err := encode(&f)
		require.NoError(t, err)
		got, err := decode(data)
		require.NoError(t, err)
		require.Equal(t, f, got)
	}
}

func TestProgressOfAFileIsBounded(t *testing.T) {
	var f File
	full := Entry{Next: 7, Progress: Progress{Acked: make([][2]uint64, MaxPairs)}}
	for i := range 300 {
		f.Set("g", strconv.Itoa(i), full)
	}
	f.limitProgress(maxFilePairs)
	pairs := 0
	for _, e := range f.Groups["g"] {
		require.Equal(t, full.Next, e.Next)
		pairs += len(e.Progress.Acked)
	}
	require.Equal(t, maxFilePairs, pairs)
}
