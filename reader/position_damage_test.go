package reader

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A check of a damaged record would make a saved position look like one of another history.
func TestDamagedRecordHasNoCheck(t *testing.T) {
	require.NotEmpty(t, checkOfStored([]byte(`{"n":1}`)))
	for _, record := range []string{"", "       ", "\x00\x00\x00\x00:1}"} {
		require.Empty(t, checkOfStored([]byte(record)), "%q", record)
	}
}
