package ui

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoggerDetailsAreReadable(t *testing.T) {
	var stderr bytes.Buffer
	logger := (&Console{Out: new(Output), Stderr: &stderr}).Logger(slog.LevelInfo)
	logger.Info("copied the settings", "log", "backup", "settings", "keep-bytes,compress")
	logger.Info("no match", "rule", "lag", "group_pattern", "")
	require.Equal(t, "jlq: backup: copied the settings: keep-bytes,compress\njlq: no match (rule lag)\n", stderr.String())
}
