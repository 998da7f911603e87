package bucket

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/storage/store"
)

// ErrUnavailable matches the error of a request that kept failing for Options.Timeout. It is
// safe to try again. Package cluster has the same value.
var ErrUnavailable = store.ErrUnavailable

// ErrReadOnly matches the error of a call that would change a log in a bucket, or give it a
// consumer group. Such a call makes no request.
var ErrReadOnly = store.ErrReadOnly

// Bucket is a connection to a bucket. It is safe for concurrent use and must be closed.
type Bucket struct {
	address string
	close   func()
}

// mounted is a client that serves the URLs of its bucket.
type mounted struct {
	client  *client
	unmount func()
	users   int // the number of open Buckets that share the client
}

var mounts struct {
	sync.Mutex
	byAddress map[string]*mounted
}

// Connect makes the logs in a bucket available. address has the form s3://BUCKET. opts may be nil.
// Connect uses no network, so only the first use of a log reports a wrong endpoint or key.
//
// A URL has no room for options. Open connections to one bucket are therefore shared, and Connect
// fails if their options differ.
func Connect(address string, opts *Options) (*Bucket, error) {
	name, ok := strings.CutPrefix(address, "s3://")
	name = strings.TrimSuffix(name, "/")
	// Neither error repeats the address, because a key may be in it.
	if ok && strings.ContainsAny(name, ":@") {
		return nil, errors.New("an s3:// URL cannot have credentials or a port; set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL instead")
	}
	if !ok || s3utils.CheckValidBucketName(name) != nil {
		return nil, errors.New("invalid bucket: want s3://BUCKET, with a name of 3 to 63 letters, digits, dots and hyphens")
	}
	address = "s3://" + name
	if opts == nil {
		opts = new(Options)
	}
	conf, err := configure(name, *opts, os.Getenv)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}

	mounts.Lock()
	defer mounts.Unlock()
	m := mounts.byAddress[address]
	if m == nil {
		if m, err = mount(address, conf); err != nil {
			return nil, fmt.Errorf("%s: %w", address, err)
		}
	}
	if m.client.lasting() != conf.lasting() {
		return nil, fmt.Errorf("%s is already connected with other options; close that connection first", address)
	}
	m.users++
	return &Bucket{address, sync.OnceFunc(func() { m.release(address) })}, nil
}

// mount adds a client to mounts, which must be locked.
func mount(address string, conf config) (*mounted, error) {
	c, err := newClient(conf)
	if err != nil {
		return nil, err
	}
	unmount, ok := archive.Mount(address, c)
	if !ok {
		return nil, errors.New("another backend serves this address")
	}
	if mounts.byAddress == nil {
		mounts.byAddress = map[string]*mounted{}
	}
	m := &mounted{client: c, unmount: unmount}
	mounts.byAddress[address] = m
	return m, nil
}

// release closes the client after its last user.
func (m *mounted) release(address string) {
	mounts.Lock()
	defer mounts.Unlock()
	m.users--
	if m.users == 0 {
		delete(mounts.byAddress, address)
		m.unmount()
		m.client.transport.CloseIdleConnections()
	}
}

// Path returns the URL of the log or topic under a prefix, such as orders or shop/2026/orders.
// The URL is valid in this process until b is closed.
func (b *Bucket) Path(name string) string {
	return strings.TrimSuffix(b.address+path.Clean("/"+name), "/")
}

// Close closes the connection, unless another Bucket shares it. Close the logs first. A second
// call has no effect.
func (b *Bucket) Close() error {
	b.close()
	return nil
}
