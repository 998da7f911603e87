package jsonl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnfinished(t *testing.T) {
	const record = BOM + ` {"a":[1.5e-3,true,null],"b":{"c":"\u00e9\n é"}}`
	for n := len(BOM) + 2; n < len(record); n++ {
		require.True(t, Unfinished([]byte(record[:n])), record[:n])
	}
	for _, line := range []string{record, "", "12", "fatal error", "[ERROR] out of memory", "[2026-03-01 08:00] down", `{"a":1,panic`, "{} {"} {
		require.False(t, Unfinished([]byte(line)), line)
	}
}
