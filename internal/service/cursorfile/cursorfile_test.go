package cursorfile

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/query"
)

func TestCursorNeverPassesTheOutput(t *testing.T) {
	path, outputErr := filepath.Join(t.TempDir(), "at"), io.ErrClosedPipe
	at, err := query.ParseCursor("0:5")
	require.NoError(t, err)
	f, err := Open(path, func() error { return outputErr })
	require.NoError(t, err)
	require.ErrorIs(t, f.Save(at), outputErr)
	require.NoFileExists(t, path)

	outputErr = nil
	require.NoError(t, f.Save(at))
	_, err = Open(path, nil)
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.NoError(t, f.Close())

	f, err = Open(path, nil)
	require.NoError(t, err)
	require.Equal(t, at, f.Cursor)
	require.NoError(t, f.Close())
}
