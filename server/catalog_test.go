package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/store"
)

// The monitor can open a file just before its rotation, and add it to the catalog while a request copies the rotated set.
func TestOpenAfterOutdatedOpen(t *testing.T) {
	dir := plant(t, map[string]string{"a.log": records(0, 2)})
	// Without New, no real monitor interferes.
	opts := &Options{Token: token, Discover: true, maxSpoolBytes: 1 << 20, maxIdle: 8}
	logs, err := newCatalog(t.Context(), []store.Location{store.Resolve(nil, dir)}, opts)
	require.NoError(t, err)
	defer logs.closeFences()
	outdated, err := logs.acquire("a.log")
	require.NoError(t, err)
	require.NoError(t, os.Rename(filepath.Join(dir, "a.log"), filepath.Join(dir, "a.log.1")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a.log"), []byte(records(2, 5)), 0o600))

	// The request drops the outdated log before it makes the copy, so that is the moment to add it again.
	drop := outdated.drop
	outdated.drop = func() {
		logs.logs["a.log"], outdated.drop = outdated, drop
	}
	l, err := logs.acquire("a.log")
	require.NoError(t, err)
	defer logs.release(l)
	defer logs.forget(l)
	count, err := l.source.Count(t.Context(), nil)
	require.NoError(t, err)
	require.EqualValues(t, 5, count)
}
