package bucket

import (
	"io/fs"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConnect(t *testing.T) {
	o := options(mock(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("unexpected request for %s", r.URL) }))
	first, err := Connect("s3://shared", &o)
	require.NoError(t, err)
	require.Equal(t, "s3://shared", first.Path(""))
	require.Equal(t, "s3://shared/a/b", first.Path("/a/b/"))
	second, err := Connect("s3://shared/", &o)
	require.NoError(t, err)

	other := o
	other.ObjectLock = 1
	require.NoError(t, first.Close())
	require.NoError(t, first.Close())
	_, err = Connect("s3://shared", &other)
	require.ErrorContains(t, err, "s3://shared is already connected with other options")
	require.NoError(t, second.Close())
	third, err := Connect("s3://shared", &other)
	require.NoError(t, err)
	require.NoError(t, third.Close())

	for _, address := range []string{"", "logs", "s3://", "s3://a", "s3://logs/prefix", "s3://id:hunter2@logs", "s3://id:a/hunter2@logs", "s3://host:9000"} {
		_, err := Connect(address, &o)
		require.ErrorContains(t, err, "s3://", address)
		require.NotContains(t, err.Error(), "hunter2")
	}

	_, err = Connect("s3://logs", &Options{Endpoint: o.Endpoint, Region: o.Region})
	require.ErrorIs(t, err, fs.ErrPermission)
	t.Setenv("AWS_CA_BUNDLE", "missing.pem")
	_, err = Connect("s3://logs", &o)
	require.ErrorContains(t, err, "missing.pem")
	require.NotErrorIs(t, err, fs.ErrNotExist)
}
