package cluster

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTakeAddress(t *testing.T) {
	for address, want := range map[string][4]string{ // public form, servers, user, password
		"nats://a":                     {"nats://a", "nats://a"},
		"tls://a:1,[::1]:2/":           {"tls://a:1,[::1]:2", "tls://a:1,tls://[::1]:2"},
		"nats://a:1,nats://b:2":        {"nats://a:1,b:2", "nats://a:1,nats://b:2"},
		"nats://token@a":               {"nats://a", "nats://a", "token"},
		"nats://u%2C:p%2Fa:s@s@a:1,b/": {"nats://a:1,b", "nats://a:1,nats://b", "u,", "p/a:s@s"},
	} {
		var o Options
		public, servers, err := o.takeAddress(address)
		require.NoError(t, err, address)
		require.Equal(t, want, [4]string{public, servers, o.User, o.Password})
	}
	for _, address := range []string{"", "a:4222", "http://a", "nats://", "nats://a,", "nats://a/orders", "nats://u:secret@a/orders-0@42", "nats://u:secret", "nats://secret%@a", "nats://secret@a,nats://secret@b"} {
		_, _, err := new(Options).takeAddress(address)
		require.ErrorContains(t, err, "invalid cluster address", address)
		require.NotContains(t, err.Error(), "secret")
	}
}

// FuzzTakeAddress checks that any credentials reach the options, and only the options.
func FuzzTakeAddress(f *testing.F) {
	f.Add("user", "p@ss/word:%", "a:4222,b")
	f.Add("", "://", "[::1]")
	f.Add("token", "", "a/b")
	f.Fuzz(func(t *testing.T, user, password, hosts string) {
		want, _, wantErr := new(Options).takeAddress("nats://" + hosts)
		if strings.Contains(hosts, "@") {
			return
		}
		var o Options
		public, _, err := o.takeAddress("nats://" + url.UserPassword(user, password).String() + "@" + hosts)
		require.Equal(t, wantErr, err)
		if err == nil {
			require.Equal(t, [3]string{want, user, password}, [3]string{public, o.User, o.Password})
		}
	})
}
