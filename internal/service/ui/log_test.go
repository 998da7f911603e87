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

	unfinished := notice.Newf(notice.LineUnfinished, "a", "unfinished")
	notice.Log(logger, unfinished)
	require.True(t, c.Notices.Affected())
	c.Warn(unfinished)
	require.Equal(t, "jlq: a: rotated\njlq: b: rotated\njlq: a: unfinished; to read it anyway, pipe the file to jlq\n", stderr.String())
}
