package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOffsets(t *testing.T) {
	type run struct{ From, To uint64 }
	require.Equal(t, "offset 3", Offsets(1, []run{{3, 4}}))
	require.Equal(t, "offsets 3 to 4", Offsets(2, []run{{3, 5}}))
	require.Equal(t, "offsets 3, 7 to 9", Offsets(4, []run{{3, 4}, {7, 10}}))
}
