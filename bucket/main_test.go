package bucket

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/s3test"
)

// patience bounds every operation that must succeed. Only a bug reaches it.
const patience = 2 * time.Minute

func TestMain(m *testing.M) {
	// No test may find the account of whoever runs it.
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			must(os.Unsetenv(name))
		}
	}
	must(os.Setenv("AWS_CONFIG_FILE", os.DevNull))
	must(os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull))
	must(os.Setenv("AWS_EC2_METADATA_DISABLED", "true"))
	must(flag.Set("test.parallel", "8")) // the tests mostly wait; the command line overrides this value
	os.Exit(s3test.Main(m))
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// options returns the options for a server on loopback.
func options(endpoint string) Options {
	return Options{Endpoint: endpoint, Region: s3test.Region, AccessKeyID: s3test.AccessKey, SecretAccessKey: s3test.SecretKey, Timeout: patience}
}

// variables returns a getenv for pairs of names and values.
func variables(pairs ...string) func(string) string {
	env := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		env[pairs[i]] = pairs[i+1]
	}
	return func(name string) string { return env[name] }
}

// dial returns a client that is not mounted.
func dial(t *testing.T, address string, o Options, env ...string) *client {
	t.Helper()
	conf, err := configure(strings.TrimPrefix(address, "s3://"), o, variables(env...))
	require.NoError(t, err)
	c, err := newClient(conf)
	require.NoError(t, err)
	t.Cleanup(c.transport.CloseIdleConnections)
	return c
}

// mock starts a server on loopback, and returns its URL.
func mock(t *testing.T, handler http.HandlerFunc) string {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.URL
}
