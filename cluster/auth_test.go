package cluster_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// secret is part of every password and token, right or wrong.
const secret = "s3cr3t"

// accepted requires that a client can use a log, and that its paths and errors have no secret.
func accepted(t *testing.T, address string, opts cluster.Options) {
	t.Helper()
	c := connect(t, address, opts)
	require.NotContains(t, c.Path("orders"), secret)
	p := open(t, c.Path("orders"), nil)
	offset, err := p.Append(record(0))
	require.NoError(t, err)
	data, err := p.Get(offset)
	require.NoError(t, err)
	require.Equal(t, record(0), data)
	_, err = partition.OpenReader(c.Path("absent"), nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NotContains(t, err.Error(), secret)
}

// refused requires that Connect fails without revealing a secret, and returns the error.
func refused(t *testing.T, address string, opts cluster.Options) error {
	t.Helper()
	opts.Timeout = patience
	_, err := cluster.Connect(address, &opts)
	require.Error(t, err)
	require.NotContains(t, err.Error(), secret)
	return err
}

func withUser(address, userinfo string) string {
	return strings.Replace(address, "://", "://"+userinfo+"@", 1)
}

func writeFile(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	return filepath.ToSlash(path)
}

func TestToken(t *testing.T) {
	t.Parallel()
	address := natstest.Start(t, 1, fmt.Sprintf("authorization {token: %q, timeout: 120}", secret)).Address()
	accepted(t, address, cluster.Options{Token: secret})
	accepted(t, withUser(address, secret), cluster.Options{})
	require.ErrorIs(t, refused(t, address, cluster.Options{}), fs.ErrPermission)
	require.ErrorIs(t, refused(t, address, cluster.Options{Token: secret + "x"}), fs.ErrPermission)
	require.ErrorIs(t, refused(t, withUser(address, secret+"x"), cluster.Options{}), fs.ErrPermission)
}

func TestPassword(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const password = secret + "@/:" + secret
	address := natstest.Start(t, 1, fmt.Sprintf(`authorization {timeout: 120, users: [
		{user: alice, password: %q}
		{user: reader, password: %[1]q, permissions: {publish: {deny: "jlq.>"}}}
	]}`, password)).Address()
	accepted(t, address, cluster.Options{User: "alice", Password: password})
	accepted(t, withUser(address, "alice:"+strings.Replace(password, "/", "%2F", 1)), cluster.Options{})
	accepted(t, withUser(address, "alice:"+secret+"%40%2F%3A"+secret), cluster.Options{})
	require.ErrorIs(t, refused(t, withUser(address, "alice:"+secret), cluster.Options{}), fs.ErrPermission)
	for _, malformed := range []string{
		withUser(address, "alice:"+password), // its slash is not encoded
		withUser(address, "alice:"+secret+"%zz"),
		withUser(address, "alice:"+secret) + "/orders",
		withUser(address, "alice:"+secret) + "," + withUser(address, "alice:"+secret+"x"),
		strings.TrimPrefix(withUser(address, "alice:"+secret), "nats://"),
	} {
		refused(t, malformed, cluster.Options{})
	}

	// A URL that did not come from Cluster.Path may still have its password.
	_, err := partition.Open(withUser(address, "alice:"+password)+"/orders", nil)
	require.Error(t, err)
	require.NotContains(t, err.Error(), secret)

	p := open(t, connect(t, address, cluster.Options{User: "reader", Password: password}).Path("orders"), nil)
	require.Len(t, contents(t, p), 3)
	_, err = p.Append(record(0))
	require.ErrorIs(t, err, fs.ErrPermission)
	require.NotErrorIs(t, err, store.ErrUnknown)
	require.NotContains(t, err.Error(), secret)
}

// identity is an NKey.
type identity struct {
	pair         nkeys.KeyPair
	public, seed string
}

func newIdentity(t *testing.T, kind nkeys.PrefixByte) identity {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	// Unlike CreatePair, this function is the same in nkeys 0.5 and 1.0.
	pair, err := nkeys.FromPrivateKeyPEM(kind, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	require.NoError(t, err)
	public, err := pair.PublicKey()
	require.NoError(t, err)
	seed, err := pair.Seed()
	require.NoError(t, err)
	return identity{pair, public, string(seed)}
}

// issue returns a JWT for subject. Writing it here saves a dependency on the JWT library.
func (issuer identity) issue(t *testing.T, subject identity, kind, claims string) string {
	body, err := json.Marshal(map[string]any{
		"iss": issuer.public, "sub": subject.public,
		"nats": json.RawMessage(fmt.Sprintf(`{"type":%q,"version":2%s}`, kind, claims)),
	})
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"typ":"JWT","alg":"ed25519-nkey"}`)) + "." + encode(body)
	signature, err := issuer.pair.Sign([]byte(text))
	require.NoError(t, err)
	return text + "." + encode(signature)
}

func TestNKey(t *testing.T) {
	t.Parallel()
	user, stranger := newIdentity(t, nkeys.PrefixByteUser), newIdentity(t, nkeys.PrefixByteUser)
	address := natstest.Start(t, 1, fmt.Sprintf("authorization {timeout: 120, users: [{nkey: %s}]}", user.public)).Address()
	accepted(t, address, cluster.Options{NKey: writeFile(t, []byte(user.seed))})
	require.ErrorIs(t, refused(t, address, cluster.Options{NKey: writeFile(t, []byte(stranger.seed))}), fs.ErrPermission)
	refused(t, address, cluster.Options{NKey: writeFile(t, []byte("SU"+secret))})
	require.NotContains(t, refused(t, address, cluster.Options{NKey: user.seed}).Error(), user.seed)
}

func TestCredentialsFile(t *testing.T) {
	t.Parallel()
	operator := newIdentity(t, nkeys.PrefixByteOperator)
	system, account := newIdentity(t, nkeys.PrefixByteAccount), newIdentity(t, nkeys.PrefixByteAccount)
	const unlimited = `"subs":-1,"data":-1,"payload":-1`
	address := natstest.Start(t, 1,
		"operator: "+operator.issue(t, operator, "operator", ""),
		"system_account: "+system.public,
		"authorization {timeout: 120}",
		"resolver: MEMORY",
		fmt.Sprintf("resolver_preload {%s: %q, %s: %q}",
			system.public, operator.issue(t, system, "account", ""),
			account.public, operator.issue(t, account, "account", `,"limits":{`+unlimited+`,"conn":-1,"disk_storage":-1,"streams":-1}`)),
	).Address()
	user, stranger := newIdentity(t, nkeys.PrefixByteUser), newIdentity(t, nkeys.PrefixByteUser)
	creds := func(seed string) cluster.Options {
		return cluster.Options{Credentials: writeFile(t, fmt.Appendf(nil,
			"-----BEGIN NATS USER JWT-----\n%s\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n%s\n------END USER NKEY SEED------\n",
			account.issue(t, user, "user", ","+unlimited), seed))}
	}
	accepted(t, address, creds(user.seed))
	err := refused(t, address, creds(stranger.seed))
	require.ErrorIs(t, err, fs.ErrPermission)
	require.NotContains(t, err.Error(), stranger.seed)
	refused(t, address, creds("SU"+secret))
	refused(t, address, cluster.Options{Credentials: secret})
}

// certificate returns the files of a self-signed certificate for a loopback server or client.
func certificate(t *testing.T) (cert, key string) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})),
		writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func TestTLS(t *testing.T) {
	t.Parallel()
	serverCert, serverKey := certificate(t)
	clientCert, clientKey := certificate(t)
	start := func(settings string) string {
		return natstest.Start(t, 1, fmt.Sprintf("tls {cert_file: %q, key_file: %q, timeout: 120\n%s}", serverCert, serverKey, settings)).Address()
	}
	requireTLS := func(address string) string { return strings.Replace(address, "nats://", "tls://", 1) }
	trusting := cluster.Options{TLSCA: serverCert}

	address := start("")
	accepted(t, address, trusting)
	accepted(t, requireTLS(address), trusting)
	require.ErrorContains(t, refused(t, address, cluster.Options{Token: secret}), "certificate")
	require.ErrorContains(t, refused(t, address, cluster.Options{TLSCA: clientCert}), "certificate")

	address = start(fmt.Sprintf("verify: true, ca_file: %q", clientCert))
	accepted(t, address, cluster.Options{TLSCA: serverCert, TLSCert: clientCert, TLSKey: clientKey})
	refused(t, address, trusting)
	refused(t, address, cluster.Options{TLSCA: serverCert, TLSCert: serverCert, TLSKey: serverKey})
	refused(t, address, cluster.Options{TLSCA: serverCert, TLSCert: clientCert, TLSKey: secret})

	accepted(t, start("handshake_first: true"), cluster.Options{TLSCA: serverCert, TLSFirst: true})

	// A client that asks for TLS must not fall back to plain text.
	address = natstest.Start(t, 1).Address()
	refused(t, requireTLS(address), cluster.Options{Token: secret})
	refused(t, address, trusting)
}
