package offsets

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoldenOrdered(t *testing.T) {
	stored, err := os.ReadFile("testdata/v1/ordered.json")
	require.NoError(t, err)
	f, err := decode(stored)
	require.NoError(t, err)
	require.True(t, f.IsOrdered("replica"))
	require.False(t, f.IsOrdered("mail"))
	data, err := encode(&f)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(data))

	delete(f.Groups, "replica")
	data, err = encode(&f)
	require.NoError(t, err)
	require.NotContains(t, string(data), "ordered")
}

func TestDecodeRefusesBadOrdered(t *testing.T) {
	for _, list := range []string{`null`, `true`, `{"g":true}`, `[1]`, `[["g"]]`, `["../g"]`} {
		_, err := decode([]byte(`{"format":1,"groups":{"g":{}},"ordered":` + list + `}`))
		require.ErrorContains(t, err, "ordered: ", list)
	}
}
