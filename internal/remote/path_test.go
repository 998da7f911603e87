package remote

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLsSurviveFilepath(t *testing.T) {
	const url = "nats://a:4222,[::1]:4223/orders"
	require.Equal(t, url+"/0", Join(url, "0"))
	require.Equal(t, url+"/0/x", Join(filepath.Join(url, "0"), "x"))
	require.Equal(t, url, Dir(url+"/0"))
	require.Equal(t, "tls://a", Dir("tls://a/orders"))
	for _, path := range []string{"orders", "nats", "nats:4222", "/tmp/nats:/a", "x/nats://a"} {
		require.False(t, IsURL(path), path)
		require.Equal(t, filepath.Join(path, "0"), Join(path, "0"))
	}
}

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"nats://u:p@a/x":       "nats://a/x",
		"tls://p@s s/s@a:1/x":  "tls://a:1/x",
		"nats:/u:p@a/x":        "nats://a/x",
		"nats://a/x":           "nats://a/x",
		"backups:/me@home/log": "backups:/me@home/log",
	} {
		require.Equal(t, want, Redact(text))
	}
}

func TestMountsOfOneAddressAreSeparate(t *testing.T) {
	type store struct {
		Store
		id int
	}
	first, unmountFirst := Mount("nats://a", store{id: 1})
	second, unmountSecond := Mount("nats://a", store{id: 2})
	defer unmountSecond()
	unmountFirst()

	_, _, err := Find(first + "/orders")
	require.ErrorIs(t, err, ErrNotConnected)
	found, name, err := Find(filepath.Join(second, "orders", "0"))
	require.NoError(t, err)
	require.Equal(t, store{id: 2}, found)
	require.Equal(t, "orders/0", name)

	_, _, err = Find("nats://u:secret@b/orders")
	require.ErrorIs(t, err, ErrNotConnected)
	require.NotContains(t, err.Error(), "secret")
}
