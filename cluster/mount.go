package cluster

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/storage/store"
)

// mounted is a connection that is registered with package store, which passes it the URLs that begin with prefix.
type mounted struct {
	address string
	backend *backend
	// prefix is how the URLs that this connection serves begin. It is the address, plus a label if another connection
	// has the same address.
	prefix  string
	unmount func()
	users   int // the number of open Clusters that share the connection
}

var mounts struct {
	sync.Mutex
	all []*mounted
}

// mount registers s under address, and takes ownership of it. If an open connection has the same address and options,
// mount closes s and returns that connection. A connection with other options gets a different prefix, because
// callers select a connection by URL alone.
func mount(address string, s *backend) *mounted {
	mounts.Lock()
	defer mounts.Unlock()
	for _, m := range mounts.all {
		if m.address == address && m.backend.opts == s.opts && m.backend.defaultTimeout == s.defaultTimeout && !m.backend.conn.IsClosed() {
			s.close()
			m.users++
			return m
		}
	}
	m := &mounted{address: address, backend: s, prefix: address, users: 1}
	for n := 1; ; n++ {
		var ok bool
		m.unmount, ok = store.Mount(m.prefix, s)
		if ok {
			mounts.all = append(mounts.all, m)
			return m
		}
		label := fmt.Sprintf("connection-%d", n+1)
		if opts := s.opts; n == 1 && opts.User != "" && opts.Password != "" { // without a password, User is a token
			label = url.User(opts.User).String()
		}
		m.prefix = strings.Replace(address, "://", "://"+label+"@", 1)
	}
}

// release drops one user of the connection, and closes the connection if that was the last.
func (m *mounted) release() {
	mounts.Lock()
	defer mounts.Unlock()
	m.users--
	if m.users == 0 {
		mounts.all = slices.DeleteFunc(mounts.all, func(other *mounted) bool { return other == m })
		m.unmount()
		m.backend.close()
	}
}
