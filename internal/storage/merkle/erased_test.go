package merkle

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/erasure"
)

// TestErasedLacking tries every pair of sets of six offsets.
func TestErasedLacking(t *testing.T) {
	for sets := range 1 << 12 {
		var signed Erased
		var asked, want erasure.Entry
		for offset := range uint64(6) {
			isSigned := sets>>offset&1 == 1
			if isSigned {
				signed.Add(offset, tlog.Hash{byte(offset)})
			}
			leaf, ok := signed.Leaf(offset)
			require.True(t, ok == isSigned && (!ok || leaf[0] == byte(offset)))
			if sets>>(offset+6)&1 == 1 {
				asked.Add(offset)
				if !isSigned {
					want.Add(offset)
				}
			}
		}
		require.Equal(t, want.Records, signed.Lacking(asked.Records))
	}
}

func TestLineHash(t *testing.T) {
	var h LineHash
	for _, line := range []string{"", "    ", "  x ", "x   ", "  "} {
		h.Write([]byte(line[:len(line)/2]))
		h.Write([]byte(line[len(line)/2:]))
		hash, blank := h.End(nil)
		require.Equal(t, tlog.RecordHash([]byte(line)), tlog.Hash(hash))
		require.Equal(t, erasure.IsBlank([]byte(line)), blank)
	}
}

func TestErasureRoom(t *testing.T) {
	million, entries := []erasure.Range{{To: 1e6}}, make([]erasure.Entry, 1)
	require.NoError(t, CheckErasureRoom(&Checkpoint{}, million, entries))
	require.ErrorContains(t, CheckErasureRoom(&Checkpoint{HistoryBytes: 43e6}, million, entries), "not for these 1000000")
}
