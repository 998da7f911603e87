package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatKeepsARelativePath(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("logs", 0o700))
	f := serve(t, "logs")
	f.post("app/records", "{}\n")
	require.Equal(t, filepath.Join("logs", "app"), decode[struct{ Log string }](t, f.get("app/stat")).Log)
}
