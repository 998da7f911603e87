package cluster_test

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

func TestEqualConnectionsShareTheirURL(t *testing.T) {
	t.Parallel()
	address := natstest.Start(t, 1).Address()
	var all [2]*cluster.Cluster
	for i := range all {
		c, err := cluster.Connect(address, &cluster.Options{Timeout: patience})
		require.NoError(t, err)
		defer c.Close()
		require.Equal(t, address+"/orders", c.Path("orders"))
		all[i] = c
	}
	p := open(t, all[1].Path("orders"), nil)
	for range 2 {
		require.NoError(t, all[0].Close())
	}
	fill(t, p, 0, 3)
	require.Equal(t, records(0, 3), contents(t, openReader(t, address+"/orders", nil)))

	require.NoError(t, all[1].Close())
	_, err := partition.OpenReader(address+"/orders", nil)
	require.ErrorIs(t, err, store.ErrNotConnected)
}

func TestOtherOptionsKeepTheirConnection(t *testing.T) {
	t.Parallel()
	address := natstest.Start(t, 1).Address()
	first, second := connect(t, address, cluster.Options{Replicas: 3}), connect(t, address, cluster.Options{})
	_, err := first.Open("orders", nil)
	require.Error(t, err, "one server cannot keep three copies")
	p := open(t, second.Path("orders"), nil)
	require.NoError(t, first.Close())
	fill(t, p, 0, 3)

	missing := second.Path("missing")
	for name, call := range map[string]func() error{
		"partition": func() error { _, err := partition.OpenReader(missing, nil); return err },
		"topic":     func() error { _, err := topic.Open(missing, nil); return err },
		"group":     func() error { _, err := group.Open(missing, "g", nil); return err },
		"query":     func() error { _, err := query.Open(missing, nil); return err },
	} {
		err := call()
		require.ErrorIs(t, err, fs.ErrNotExist, name)
		require.ErrorContains(t, err, missing, name)
	}
}

func TestSecondAccountIsNamedByItsUser(t *testing.T) {
	t.Parallel()
	const accounts = `accounts {
		A {jetstream: enabled, users: [{user: alice, password: s3cr3t}]}
		B {jetstream: enabled, users: [{user: bob, password: s3cr3t}]}
	}
	authorization {timeout: 120}`
	address := natstest.Start(t, 1, accounts).Address()
	alice := connect(t, withUser(address, "alice:"+secret), cluster.Options{})
	bob := connect(t, withUser(address, "bob:"+secret), cluster.Options{})
	require.Equal(t, address+"/orders", alice.Path("orders"))
	require.Equal(t, withUser(address, "bob")+"/orders", bob.Path("orders"))
	fill(t, open(t, alice.Path("orders"), nil), 0, 3)
	_, err := partition.OpenReader(bob.Path("orders"), nil)
	require.ErrorContains(t, err, bob.Path("orders"))
	fill(t, open(t, bob.Path("orders"), nil), 0, 1)
}
