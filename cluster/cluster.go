package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// Errors to test for with [errors.Is].
var (
	// ErrUnavailable means that no server can be reached, or that an operation did not
	// finish within Options.Timeout, as when most replicas are down. It is safe to try again.
	ErrUnavailable = store.ErrUnavailable
	// ErrNeedsFiles means that only a local log supports the operation or option.
	ErrNeedsFiles = store.ErrNeedsFiles
)

// Cluster is a connection to a NATS server or cluster. It reconnects by itself. It is safe
// for concurrent use and must be closed.
type Cluster struct {
	prefix string
	close  func()
}

// Connect connects to one of the servers in address, which has the form
// nats://[USER:PASSWORD@|TOKEN@]HOST[:PORT][,HOST[:PORT]...]. The scheme tls:// requires
// TLS. Connect tries each server once, and then learns of the others in the cluster. opts may be nil. Errors
// and paths never contain a password or token.
func Connect(address string, opts *Options) (*Cluster, error) {
	o, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	public, servers, err := o.takeAddress(address)
	if err != nil {
		return nil, err
	}
	s := &backend{opts: o, limits: map[string]int{}, reads: make(chan struct{}, maxReads)}
	s.defaultTimeout = opts == nil || opts.Timeout == 0
	for range maxReads {
		s.reads <- struct{}{}
	}
	s.readBytes.Store(firstReadBytes)
	s.maxBatch.Store(store.MaxBatch)
	if err := s.connect(servers); err != nil {
		return nil, fmt.Errorf("%s: %w", public, err)
	}
	m := mount(public, s)
	return &Cluster{prefix: m.prefix, close: sync.OnceFunc(m.release)}, nil
}

// connect opens s.conn and checks that the server has the features that jlq uses.
func (s *backend) connect(servers string) error {
	options, err := s.opts.client()
	if err != nil {
		return err
	}
	s.conn, err = nats.Connect(servers, append(options, nats.ErrorHandler(s.asyncError), nats.SetCustomDialer(&s.link))...)
	if err != nil {
		return explainConnect(err, s.opts.TLSCA != "" || strings.HasPrefix(servers, "tls:"))
	}
	version := s.conn.ConnectedServerVersion()
	enabled, _ := s.conn.ConnectedServerJetStream()
	s.clustered, s.domain = s.conn.ConnectedClusterName() != "", cmp.Or(s.opts.Domain, s.conn.ConnectedDomain())
	switch {
	case s.opts.Domain != "": // the logs may be on another server, whose version each append checks
	case parseVersion(version) < versionAtomicBatches:
		err = fmt.Errorf("the server has version %q; atomic batches need nats-server 2.12 or later", version)
	case !enabled && !s.clustered:
		err = errors.New("JetStream is not enabled; start the server with --jetstream, or name the JetStream domain that it is a leaf node of")
	}
	if err != nil {
		s.conn.Close()
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	go s.link.watch(ctx, s.conn)
	s.close = func() {
		s.conn.Close() // Close may wait for a blocked write, which link.watch must still be running to end
		stop()
	}
	s.maxBytes = int(s.conn.MaxPayload()) - headerBytes
	return nil
}

// Path returns the URL of the log or topic with a name, such as orders, or of one partition
// of a topic, such as orders/0. Names follow the rule of [example.com/jlq/topic.CheckName].
// The URL is valid in this process until c is closed.
//
// Clusters with the same address and options share their connection and their URLs. If an
// open Cluster with other options already has the address, the URL selects c by its user, as in
// nats://bob@HOST/orders. If that is not possible, a name such as connection-2 replaces the user.
func (c *Cluster) Path(name string) string {
	if name == "" {
		return c.prefix
	}
	return c.prefix + "/" + name
}

// Open is [partition.Open] for the log with a name. It creates the log if necessary.
func (c *Cluster) Open(name string, opts *partition.Options) (*partition.Partition, error) {
	return partition.Open(c.Path(name), opts)
}

// Close closes the connection, unless another Cluster shares it. Close logs and group members
// first, because their later calls fail. A second call has no effect.
func (c *Cluster) Close() error {
	c.close()
	return nil
}
