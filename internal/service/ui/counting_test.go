package ui

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCountingHint: an index is suggested only after a long count.
func TestCountingHint(t *testing.T) {
	for _, c := range []struct {
		bytes int64
		told  bool
	}{{longCount - 1, false}, {longCount, true}} {
		var screen bytes.Buffer
		count := &Counting{console: New(nil, &screen), path: "a.jsonl"}
		count.Set(1, 4*longCount)
		count.Set(1+c.bytes/2, 4*longCount)
		count.Set(4*longCount, 4*longCount) // and later again
		count.Set(1, 4*longCount)
		count.Set(1+c.bytes-c.bytes/2, 4*longCount)
		count.Hint()
		if !c.told {
			require.Empty(t, screen.String())
			continue
		}
		require.Contains(t, screen.String(), "hint: finding offsets required scanning 1.1 GB; run 'jlq index a.jsonl'")
	}
}

// TestFirstByte: a bar beside what is printed ends for good with the first byte.
func TestFirstByte(t *testing.T) {
	var out, screen bytes.Buffer
	console := New(&out, &screen)
	bar := newProgress(console, "read log")
	bar.begun = bar.begun.Add(-progressDelay)
	console.Out.BeforeWrite(bar.Finish)
	bar.Set(1, 2)
	require.NotEmpty(t, screen.String())
	require.NoError(t, console.Out.WriteLine(nil, ""))
	require.NotContains(t, screen.String(), "\r\x1b[K")
	require.NoError(t, console.Out.WriteLine([]byte("{}"), "\n"))
	shown := screen.String()
	require.Contains(t, shown, "\r\x1b[K")
	bar.drawn = bar.begun
	bar.Set(2, 2)
	require.Equal(t, shown, screen.String())
}
