package cluster

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"example.com/jlq/internal/storage/store"
)

// Options configures [Connect]. The zero value of each field selects its default. The
// credentials and TLS settings have the meaning of the flags of the nats command.
type Options struct {
	// Credentials is the path of a .creds file, and NKey that of a file with an NKey seed.
	Credentials, NKey string
	// Token, or User and Password, identify the client unless the address does. A User
	// without a Password is a token.
	Token, User, Password string

	// TLSCA is the path of the certificates that may sign the server's. The default is
	// those of the system.
	TLSCA string
	// TLSCert and TLSKey are the paths of the client's certificate and private key.
	TLSCert, TLSKey string
	// TLSFirst starts TLS before the server's greeting, for a server with handshake_first.
	TLSFirst bool

	// Domain is the JetStream domain that stores the logs, if it is not that of the server in the
	// address, as with a leaf node.
	Domain string

	// Timeout limits each operation after Connect, including its retries. The default is 30
	// seconds. Electing a new leader takes up to about 10 seconds. An operation may take longer
	// while a slow network is carrying its data.
	//
	// If Timeout is zero, a running follower or consumer warns and tries again after such a
	// failure. Otherwise it ends with the error.
	Timeout time.Duration
	// Lease is how long a consumer keeps its partitions after it has died or lost its
	// connection. It is rounded up to whole seconds. The default is 15 seconds. If an
	// election outlasts the lease, records since the last commit are delivered again.
	Lease time.Duration
	// Replicas is the number of copies of a new log, from 1 to 5. The default is 3 on a cluster and 1 on a single
	// server. Added partitions and dead letters default to the number of replicas that their log has.
	Replicas int
	// MaxStreamBytes limits the size of each new partition, in bytes. A full partition refuses appends. The default is
	// no limit, unless the account requires one. The default is then a sixteenth of the account's unreserved storage.
	MaxStreamBytes int64

	// Logger receives warnings, such as that the connection is lost. Nil disables logging.
	Logger *slog.Logger
}

// The defaults of Options.Timeout and Options.Lease.
const (
	DefaultTimeout = 30 * time.Second
	DefaultLease   = 15 * time.Second
)

// silent is the default logger. All connections share it, so that their Options compare equal.
var silent = slog.New(slog.DiscardHandler)

func (o *Options) withDefaults() (Options, error) {
	c := *cmp.Or(o, &Options{})
	switch {
	case c.Timeout < 0 || c.Lease < 0 || c.MaxStreamBytes < 0:
		return c, errors.New("cluster: the timeout, the lease and the size limit must not be negative")
	case strings.ContainsAny(c.Domain, ".*> \t\r\n"):
		return c, fmt.Errorf("cluster: invalid JetStream domain %q; it cannot contain spaces, dots, * or >", c.Domain)
	case c.Replicas < 0 || c.Replicas > 5:
		return c, fmt.Errorf("cluster: invalid number of replicas %d; use 1 to 5", c.Replicas)
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return c, errors.New("cluster: a TLS client certificate and its key must be given together")
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Lease = (cmp.Or(c.Lease, DefaultLease) + time.Second - 1).Truncate(time.Second)
	c.Logger = cmp.Or(c.Logger, silent)
	return c, nil
}

var hostPort = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([\w.-]+|\[[0-9a-fA-F:.]+\])(:\d{1,5})?$`) })

// takeAddress moves the credentials in address to o. It returns the rest of the address, and
// the list of servers in the client's syntax.
func (o *Options) takeAddress(address string) (public, servers string, err error) {
	// The error does not quote the address, because a malformed one may contain a secret anywhere.
	invalid := errors.New("invalid cluster address; use nats://HOST:PORT or nats://HOST:PORT,HOST:PORT, and percent-encode special characters in credentials")
	scheme, hosts, _ := strings.Cut(address, "://")
	if !store.IsURL(scheme + "://") {
		return "", "", invalid
	}
	if at := strings.LastIndexByte(hosts, '@'); at >= 0 {
		user, password, _ := strings.Cut(hosts[:at], ":")
		var userErr, passwordErr error
		o.User, userErr = url.PathUnescape(user)
		o.Password, passwordErr = url.PathUnescape(password)
		// After a slash, the @ may be part of a name, and what follows is then not a host.
		if userErr != nil || passwordErr != nil || strings.Contains(hosts[:at], "/") {
			return "", "", invalid
		}
		o.Token, hosts = "", hosts[at+1:]
	}
	// The nats command repeats the scheme for each server.
	list := strings.Split(strings.ReplaceAll(strings.TrimSuffix(hosts, "/"), ","+scheme+"://", ","), ",")
	for _, host := range list {
		if !hostPort().MatchString(host) {
			return "", "", invalid
		}
	}
	scheme += "://"
	return scheme + strings.Join(list, ","), scheme + strings.Join(list, ","+scheme), nil
}

// client returns the options of the NATS client.
func (o *Options) client() ([]nats.Option, error) {
	options := []nats.Option{
		nats.Name("jlq"),
		nats.MaxReconnects(-1), nats.ReconnectWait(250 * time.Millisecond),
		// A buffered write could be stored long after it was reported as failed.
		nats.ReconnectBufSize(-1),
		// The client's own checks are off, because the type link decides when a server is dead.
		nats.PingInterval(0), nats.FlusherTimeout(0), nats.ReconnectOnFlusherError(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil {
				o.Logger.Warn("lost the connection to a NATS server; reconnecting", "error", err)
			}
		}),
	}
	if o.Password != "" {
		options = append(options, nats.UserInfo(o.User, o.Password))
	} else if token := cmp.Or(o.Token, o.User); token != "" {
		options = append(options, nats.Token(token))
	}
	for _, file := range [][2]string{{"credentials", o.Credentials}, {"NKey", o.NKey}, {"TLS key", o.TLSKey}} {
		// The error does not quote the path, because the user may have passed the secret itself by mistake.
		if _, err := os.Stat(file[1]); file[1] != "" && err != nil {
			return nil, fmt.Errorf("cannot read the %s file: %v", file[0], errors.Unwrap(err))
		}
	}
	if o.Credentials != "" {
		options = append(options, nats.UserCredentials(o.Credentials))
	}
	if o.NKey != "" {
		option, err := nats.NkeyOptionFromSeed(o.NKey)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", o.NKey, err)
		}
		options = append(options, option)
	}
	if o.TLSCA != "" {
		options = append(options, nats.RootCAs(o.TLSCA))
	}
	if o.TLSCert != "" {
		options = append(options, nats.ClientCert(o.TLSCert, o.TLSKey))
	}
	if o.TLSFirst {
		options = append(options, nats.TLSHandshakeFirst())
	}
	return options, nil
}

// explainConnect classifies a failure to connect. secure reports that the client asked for TLS.
func explainConnect(err error, secure bool) error {
	network, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, nats.ErrAuthorization):
		return fmt.Errorf("%w: %v; check the credentials", os.ErrPermission, err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("cannot connect: %v; specify the CA that signed the server's certificate", err)
	case secure && isNetwork && network.Op != "dial" && !network.Timeout():
		// In TLS 1.3, a server refuses the client's certificate only after the handshake.
		return fmt.Errorf("the server closed the TLS connection: %v; check whether it requires a client certificate", err)
	case isNetwork && network.Op == "remote error": // a TLS alert
	case isNetwork, errors.Is(err, nats.ErrNoServers), errors.Is(err, io.EOF):
		return fmt.Errorf("%w: cannot connect: %v; check the address, and that a server is running", ErrUnavailable, err)
	}
	return fmt.Errorf("cannot connect: %v", err)
}
