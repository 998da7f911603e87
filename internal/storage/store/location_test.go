package store

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

func TestURLsSurviveFilepath(t *testing.T) {
	const url = "nats://a:4222,[::1]:4223/orders"
	require.Equal(t, url+"/0", Resolve(nil, url).Join("0").Path())
	require.Equal(t, url+"/0/x", Resolve(nil, filepath.Join(url, "0")).Join("x").Path())
	require.Equal(t, url, Resolve(nil, url+"/0").Dir().Path())
	require.Equal(t, "tls://a", Resolve(nil, "tls://a/orders").Dir().Path())
	for _, path := range []string{"orders", "nats", "nats:4222", "/tmp/nats:/a", "x/nats://a"} {
		require.True(t, Resolve(nil, path).Can(Segments), path)
		require.Equal(t, filepath.Join(path, "0"), Resolve(nil, path).Join("0").Path())
	}
}

func TestLocalPathsDoNotBecomeURLs(t *testing.T) {
	testplan.NeedUnix(t, "a name cannot contain a colon on Windows")
	for _, loc := range []Location{Resolve(nil, "./s3:/x"), Resolve(nil, "a/../nats:/x"), Resolve(nil, "tls:"), Resolve(nil, ".").Join("s3:")} {
		require.False(t, IsURL(filepath.Join(loc.Path(), "0")), loc)
	}
	require.Equal(t, "./a:/x", Resolve(nil, "./a:/x").Path(), "other paths keep their spelling")
}

func TestMessagesOmitCredentials(t *testing.T) {
	for text, want := range map[string]string{
		"nats://u:p@a/x":       "nats://a/x",
		"tls://p@s s/s@a:1/x":  "tls://a:1/x",
		"nats:/u:p@a/x":        "nats://a/x",
		"nats://a/x":           "nats://a/x",
		"backups:/me@home/log": "backups:/me@home/log",
	} {
		require.Equal(t, want, Resolve(nil, text).String())
	}
	_, err := Resolve(nil, "nats://u:secret@b/orders").Stat()
	require.ErrorIs(t, err, ErrNotConnected)
	require.NotContains(t, err.Error(), "secret")
	_, err = vfs.OS.Stat("nats://u:secret@b/orders")
	require.ErrorIs(t, err, ErrNeedsFiles)
	require.NotContains(t, err.Error(), "secret")
}

func TestMount(t *testing.T) {
	backend := local{vfs.OS}
	unmount, ok := Mount("nats://a", backend)
	require.True(t, ok)
	_, ok = Mount("nats://a", unmounted{})
	require.False(t, ok)
	loc := Resolve(nil, filepath.Join("nats://a", "orders", "0"))
	require.Equal(t, Location{backend: backend, address: "nats://a", name: "orders/0"}, loc)
	unmount()
	require.ErrorIs(t, Resolve(nil, "nats://a/orders").Connected(), ErrNotConnected)
	require.NoError(t, loc.Connected(), "a location keeps its backend")
}
