package server

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/service/discover"
)

// TestCopyFailsAfterMalformedFile copies a log whose rotated file is a truncated JSON array. That
// must not hide that the last file has vanished since it was listed.
func TestCopyFailsAfterMalformedFile(t *testing.T) {
	t.Parallel()
	truncated := "[\n" + strings.ReplaceAll(records(0, 5), "\n", ",\n")
	f := serve(t, plant(t, map[string]string{"a.log.1": truncated, "a.log": "[\n" + records(5, 6) + "]\n"}), discovering)
	set, err := f.catalog.findSet("a.log")
	require.NoError(t, err)
	require.Len(t, set.files, 2)
	require.NoError(t, os.Remove(f.path("a.log")))

	l := &openLog{name: "a.log", set: set}
	err = f.catalog.openCopy(l)
	require.NoError(t, l.close())
	require.ErrorIs(t, err, discover.ErrShifted)
}
