package integrity

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

// A file can have millions of invalid lines, so none may get buffers of its own.
func TestCleanCopyReusesItsBuffers(t *testing.T) {
	line := []byte(`{"level":"info","req":{"path":"/ite`)
	reason := jsonl.CheckStrict(line, -1)
	clean := CleanCopy{Limit: jsonl.DefaultMaxBytes}
	const runs = 100
	allocations := testing.AllocsPerRun(runs, func() {
		clean.Add(1, line, reason)
		clean.Finish()
	})
	require.Equal(t, runs+1, clean.Damaged)
	require.LessOrEqual(t, allocations, 4.0)
}
