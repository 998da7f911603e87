package ui

import (
	"bytes"
	"io"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
)

func TestLoggerDropsOnlyRepeats(t *testing.T) {
	var stderr bytes.Buffer
	c := New(io.Discard, &stderr)
	logger := c.Logger(slog.LevelWarn)
	for _, path := range []string{"a", "b", "a"} {
		logger.Warn("rotated", "path", path)
	}
	require.False(t, c.Notices.Affected())

	assumed := notice.Newf(notice.TimeOrderAssumed, "a", "assumed")
	notice.Log(logger, assumed)
	require.True(t, c.Notices.Affected())
	c.Warn(assumed)
	require.Equal(t, "jlq: a: rotated\njlq: b: rotated\njlq: a: assumed; for an exact result, add --scan\n", stderr.String())
}
