package reader_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader"
)

// A Waiter wakes when another process appends to any of its logs, when its channel receives, or when its context ends.
func TestWaiterIsWokenByAnyLog(t *testing.T) {
	dir := t.TempDir()
	var places []reader.Place
	var names []string
	for _, name := range []string{"a.jsonl", "b.jsonl"} {
		name = filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(name, []byte("1\n"), 0o600))
		log, err := reader.Open(name, nil)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, log.Close()) })
		require.Equal(t, name, log.Path())
		places, names = append(places, reader.Place{Log: log, Next: 1}), append(names, name)
	}
	var w reader.Waiter
	defer func() { require.NoError(t, w.Close()) }()
	wake := make(chan struct{}, 1)
	for _, name := range names {
		require.NoError(t, w.Wait(t.Context(), wake, 0, places...)) // watching has begun
		f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = f.WriteString("2\n")
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.NoError(t, w.Wait(t.Context(), wake, time.Hour, places...))
	}
	require.NoError(t, w.Close()) // discards file events that are still on their way
	wake <- struct{}{}
	require.NoError(t, w.Wait(t.Context(), wake, time.Hour))
	require.Empty(t, wake)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, w.Wait(ctx, nil, time.Hour, places...), context.Canceled)
}

// A Waiter can also wait for the growth of a file that is not open as a log.
func TestWaiterIsWokenByFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a.log")
	require.NoError(t, os.WriteFile(name, []byte("1\n"), 0o600))
	var w reader.Waiter
	defer func() { require.NoError(t, w.Close()) }()
	info, err := vfs.OS.Stat(name)
	require.NoError(t, err)
	require.NoError(t, private.Of(&w).WaitFile(t.Context(), name, info, 2)) // watching has begun
	require.NoError(t, os.WriteFile(name, []byte("1\n2\n"), 0o600))
	require.NoError(t, private.Of(&w).WaitFile(t.Context(), name, info, 2))
}
