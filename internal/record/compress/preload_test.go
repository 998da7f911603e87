package compress

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/ulikunitz/xz"
)

func preloaded(data []byte) io.Reader {
	return Preload(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
}

func TestPreloadReadsLikeNewReader(t *testing.T) {
	// The repetition at the end refers to data from before the dictionary grew.
	var far bytes.Buffer
	w, err := xz.NewWriter(&far)
	require.NoError(t, err)
	_, err = io.WriteString(w, "a distinctive start"+strings.Repeat("x", 200<<10)+"a distinctive start")
	require.NoError(t, err)
	require.NoError(t, w.Close())

	inputs := [][]byte{nil, []byte("text"), far.Bytes(), gzipped(t, strings.Repeat("long", 20<<10))}
	for _, data := range archives(t) {
		inputs = append(inputs, data, slices.Concat(data, data))
		for i := 1; i < len(data); i += 13 {
			damaged := slices.Clone(data)
			damaged[i] ^= 0x10
			inputs = append(inputs, data[:i], damaged)
		}
	}
	for _, data := range inputs {
		want, wantErr := io.ReadAll(NewReader(bytes.NewReader(data)))
		got, err := io.ReadAll(preloaded(data))
		require.Equal(t, fmt.Sprint(wantErr), fmt.Sprint(err), "%x", data)
		require.Equal(t, string(want), string(got), "%x", data)
	}
}

func TestPreloadKeepsNoDecoder(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pool
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for name, data := range archives(t) {
		before, readers := heap(), make([]io.Reader, 50)
		for i := range readers {
			readers[i] = preloaded(data)
		}
		require.Less(t, (heap()-before)/int64(len(readers)), int64(len(sample)+8<<10), name)
		runtime.KeepAlive(readers)
	}
}
