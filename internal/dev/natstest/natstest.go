// Package natstest runs nats-server processes on loopback for tests and benchmarks.
//
//	c := natstest.Start(t, 3)
//	connect(c.Address())
//	c.Nodes[0].Kill()
//
// A [Proxy] adds network faults between a client and a server, and [StartProxied] between servers.
//
// The package imports no NATS library. It reads the state of a server from its monitoring port.
// The servers are killed when the test ends. On Linux, they also die with the test process.
package natstest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/jlq/internal/dev/testplan"
)

// SyncAlways is the configuration that makes a server fsync each write. A test that
// only kills processes does not need it.
const SyncAlways = "jetstream {sync_interval: always}"

// patience bounds each wait. Only a broken server should reach it.
const patience = 2 * time.Minute

// Cluster is one server or several that replicate each other. Call its methods and those
// of its nodes from the goroutine of the test that started it.
type Cluster struct {
	Nodes  []*Node
	t      testing.TB
	routes map[[2]*Node]*Proxy // the proxies between servers, by the node that connects and the one that accepts
}

// Node is one server. It keeps its ports and its data when it restarts.
type Node struct {
	Name    string // the server_name, such as n1
	Address string // nats://127.0.0.1:PORT

	t        testing.TB
	dir      string
	monitor  string
	process  *os.Process // nil after Kill
	exited   chan struct{}
	paused   bool
	isolated bool
}

// Need skips t if nats-server is not in PATH.
func Need(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("nats-server"); err != nil {
		testplan.Missing(t, "nats-server: go install github.com/nats-io/nats-server/v2@v2.15.4")
	}
}

// Start calls [Need], starts the servers and waits until JetStream is ready. Each element
// of config is added to the configuration file of every server.
func Start(t testing.TB, nodes int, config ...string) *Cluster {
	t.Helper()
	return start(t, nodes, false, config)
}

func start(t testing.TB, nodes int, proxied bool, config []string) *Cluster {
	t.Helper()
	Need(t)
	clients := Ports(t, 3*nodes+1)
	monitors, peers, unused := clients+nodes, clients+2*nodes, clients+3*nodes
	c := &Cluster{t: t, routes: map[[2]*Node]*Proxy{}}
	for i := range nodes {
		c.Nodes = append(c.Nodes, &Node{
			Name:    fmt.Sprintf("n%d", i+1),
			Address: "nats://" + loopback(clients+i),
			t:       t,
			dir:     t.TempDir(),
			monitor: loopback(monitors + i),
		})
	}
	for i, n := range c.Nodes {
		var routes []string
		for j, peer := range c.Nodes {
			address := "nats://" + loopback(peers+j)
			if proxied && peer != n {
				route := startProxy(t, loopback(peers+j), true)
				c.routes[[2]*Node{n, peer}], address = route, route.Address
			}
			routes = append(routes, strconv.Quote(address))
		}
		advertise := peers + i
		if proxied {
			advertise = unused // a server connects to each address that its peers tell it of
		}
		text := fmt.Sprintf("server_name: %s\nlisten: %s\nhttp: %s\n", n.Name, loopback(clients+i), n.monitor)
		if nodes > 1 {
			text += fmt.Sprintf("cluster {name: c%d, listen: %s, advertise: %q, routes: [%s]}\n", clients, loopback(peers+i), loopback(advertise), strings.Join(routes, ", "))
		}
		text += strings.Join(config, "\n") + "\n"
		if err := os.WriteFile(filepath.Join(n.dir, "server.conf"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			n.Kill()
			if t.Failed() {
				t.Logf("end of the log of %s:\n%s", n.Name, n.log())
			}
		})
		n.launch()
	}
	c.Wait()
	return c
}

// Address returns a URL that lists every node: nats://127.0.0.1:P1,127.0.0.1:P2.
func (c *Cluster) Address() string {
	var hosts []string
	for _, n := range c.Nodes {
		hosts = append(hosts, strings.TrimPrefix(n.Address, "nats://"))
	}
	return "nats://" + strings.Join(hosts, ",")
}

// Node returns the node with the given name.
func (c *Cluster) Node(name string) *Node {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	c.t.Fatalf("no node is named %q", name)
	return nil
}

// Wait waits until every node that is not killed, paused or isolated is healthy and follows
// the same metadata leader. Those nodes must be a majority.
func (c *Cluster) Wait() {
	c.t.Helper()
	running := c.running()
	await(c.t, running, func() error {
		for _, n := range running {
			if err := n.get("/healthz", new(struct{})); err != nil {
				return err
			}
		}
		if len(c.Nodes) == 1 {
			return nil
		}
		// The leader places a stream only on the peers that it has heard from.
		current := 0
		for _, n := range running {
			meta, err := n.meta()
			if err != nil {
				return err
			}
			if meta.Leader != n.Name {
				continue
			}
			current = 1
			for _, peer := range meta.Replicas {
				if peer.Current && !peer.Offline {
					current++
				}
			}
		}
		if current < len(running) {
			return fmt.Errorf("%d of %d nodes are current", current, len(running))
		}
		return nil
	})
}

func (c *Cluster) running() (nodes []*Node) {
	for _, n := range c.Nodes {
		if n.process != nil && !n.paused && !n.isolated {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// metaGroup is what one server believes about the servers that replicate the metadata.
type metaGroup struct {
	Leader   string
	Replicas []struct{ Current, Offline bool }
}

func (n *Node) meta() (metaGroup, error) {
	var state struct {
		Meta metaGroup `json:"meta_cluster"`
	}
	err := n.get("/jsz", &state)
	return state.Meta, err
}

// Kill ends the server with SIGKILL and waits for it. It does nothing to a killed node.
func (n *Node) Kill() {
	if n.process == nil {
		return
	}
	n.process.Kill() // fails only if the server has already exited
	<-n.exited
	n.process, n.paused = nil, false
}

// Restart kills the server if it runs, starts it again and waits until it accepts
// clients. It does not wait for a quorum; [Cluster.Wait] does.
func (n *Node) Restart() {
	n.t.Helper()
	n.Kill()
	n.launch()
	await(n.t, []*Node{n}, func() error { return n.get("/healthz?js-enabled-only=true", new(struct{})) })
}

// Pause stops the server with SIGSTOP, so its connections stay open and get no replies.
func (n *Node) Pause() {
	n.t.Helper()
	Pause(n.t, n.process)
	n.paused = true
}

// Resume continues a paused server.
func (n *Node) Resume() {
	n.t.Helper()
	Resume(n.t, n.process)
	n.paused = false
}

func (n *Node) launch() {
	n.t.Helper()
	cmd := exec.Command("nats-server", "-c", filepath.Join(n.dir, "server.conf"), "-js", "-sd", n.dir)
	log, err := os.OpenFile(filepath.Join(n.dir, "server.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		n.t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	n.exited = Spawn(n.t, cmd)
	n.process = cmd.Process
}

// Spawn starts cmd and returns a channel that is closed after cmd.Wait returns. On Linux,
// the process is killed if the test process dies. The caller must end it otherwise.
func Spawn(t testing.TB, cmd *exec.Cmd) (exited chan struct{}) {
	t.Helper()
	dieWithParent(cmd)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		// Linux sends the signal when the parent thread ends, so that thread must stay.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(exited)
		err := cmd.Start()
		started <- err
		if err == nil {
			cmd.Wait() // the caller finds the result in cmd.ProcessState
		}
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	return exited
}

// await polls ready until it returns nil. It fails t at once if one of the nodes exits.
func await(t testing.TB, nodes []*Node, ready func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(25 * time.Millisecond) {
		for _, n := range nodes {
			select {
			case <-n.exited:
				t.Fatalf("%s exited:\n%s", n.Name, n.log())
			default:
			}
		}
		err := ready()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("nats-server is not ready: %v", err)
		}
	}
}

// get decodes a page of the monitoring port. It keeps no connection open, because some
// tests count goroutines and descriptors.
func (n *Node) get(page string, into any) error {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + n.monitor + page)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s%s: %s", n.Name, page, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}

func (n *Node) log() string {
	data, _ := os.ReadFile(filepath.Join(n.dir, "server.log"))
	return string(data[max(0, len(data)-2000):])
}

// Ports reserves n consecutive TCP ports on loopback until t ends, and returns the first.
//
// The port of a killed node must stay free. The ports are therefore below the range that
// the kernel assigns, and a UDP socket with the same number excludes other test processes.
func Ports(t testing.TB, n int) int {
	t.Helper()
	var last error
	for range 100 {
		// A seeded generator would make all test processes try the same ports.
		first := 20000 + rand.IntN(12000)
		var locks []net.PacketConn
		release := func() {
			for _, lock := range locks {
				lock.Close()
			}
		}
		for port := first; port < first+n; port++ {
			var lock net.PacketConn
			if lock, last = net.ListenPacket("udp", loopback(port)); last != nil {
				break
			}
			locks = append(locks, lock)
			var probe net.Listener
			if probe, last = net.Listen("tcp", loopback(port)); last != nil {
				break
			}
			probe.Close()
		}
		if last == nil {
			t.Cleanup(release)
			return first
		}
		release()
	}
	t.Fatalf("no free ports: %v", last)
	return 0
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
