package archive_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

func openWriter(t *testing.T, url string) *archive.Writer {
	w, err := archive.OpenWriter(t.Context(), store.Resolve(nil, url), archive.NewLog{})
	require.NoError(t, err)
	return w
}

func TestStaleWriter(t *testing.T) {
	t.Parallel()
	b, url := archivetest.New(t)
	var stale [3]*archive.Writer
	for i := range stale {
		stale[i] = openWriter(t, b.Mount(t)+"/log")
	}
	fill(t, url+"/log", 0, 10, 20)
	for i, next := range []int{5, 10, 15} { // it has seen fewer records than the first object holds, as many, or more
		_, err := stale[i].Append(t.Context(), 0, lines(0, next), nil)
		require.ErrorIs(t, err, store.ErrConflict)
	}
	got, err := run(t, b.Mount(t)+"/log", &query.Query{})
	require.NoError(t, err)
	require.Equal(t, string(lines(0, 20)), string(got))
	found, _, err := verify(t, url+"/log")
	require.NoError(t, err)
	require.Empty(t, found)
}

func TestPublishChecksRoot(t *testing.T) {
	t.Parallel()
	_, url := archivetest.New(t)
	w, c := openWriter(t, url+"/log"), &merkle.Checkpoint{Size: 10}
	_, err := w.Append(t.Context(), 0, lines(0, 10), c)
	require.NoError(t, err)
	require.ErrorIs(t, w.Publish(t.Context(), c, nil), merkle.ErrMismatch)
	_, next, err := open(t, url+"/log", nil).Bounds(t.Context())
	require.NoError(t, err)
	require.Zero(t, next, "readers must see no record")
}
