package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnreadLastLineIsReported(t *testing.T) {
	f := start(t)
	f.write("torn.jsonl", "{\"n\":1}\n{\"n\":2}\n{\"n\":")
	const warning = "did not read the last line"
	for _, request := range []string{"page", "page?reverse=true", "count"} {
		require.Contains(t, f.get("torn.jsonl/"+request), warning, request)
	}
	require.NotContains(t, f.get("torn.jsonl/page?limit=1"), warning)
}
