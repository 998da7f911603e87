package offsets

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/store"
)

func TestPeekParsesEachVersionOnce(t *testing.T) {
	p, err := Locate(store.Local(nil, t.TempDir()))
	require.NoError(t, err)
	for _, next := range []uint64{7, 3} { // files of equal size
		_, err := Update(p, 0, func(f *File) error {
			f.Groups["g"] = map[string]Entry{"0": {Next: next}}
			return nil
		})
		require.NoError(t, err)
		holds, err := Peek(p, 0)
		require.NoError(t, err)
		require.Equal(t, []Hold{{Group: "g", Next: next}}, holds)
		parsed := lastPeek.Load()
		require.NotNil(t, parsed)

		holds, err = Peek(p, 1)
		require.NoError(t, err)
		require.Equal(t, []Hold{{Group: "g", Next: 0}}, holds)
		require.Same(t, parsed, lastPeek.Load())
	}
}
