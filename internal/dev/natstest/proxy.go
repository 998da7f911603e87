package natstest

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Verdict is what a [Proxy] does with one frame of the NATS protocol.
type Verdict int

// The verdicts.
const (
	Pass Verdict = iota
	Drop
	Cut // drop the frame and close its connection
)

// Direction is one of the two ways through a [Proxy].
type Direction int

// The directions.
const (
	ToServer Direction = iota
	ToClient
)

// Proxy is a network link to one server. It relays the NATS protocol, without TLS, until
// its test ends. It is safe for concurrent use.
type Proxy struct {
	Address string // nats://127.0.0.1:PORT

	// Rule, unless it is nil, decides what happens to each frame in both directions. A frame is a
	// protocol line and its payload. While Rule runs, the later frames of that connection and
	// direction wait.
	Rule atomic.Pointer[func(frame []byte) Verdict]

	route bool // the proxy links two servers, not a client and a server

	mu    sync.Mutex
	epoch context.Context // the context of the open connections; canceling it closes them
	cut   context.CancelFunc
	conns int
	rate  int
	ways  [2]struct {
		released chan struct{} // closed when the paused traffic in this direction may continue; nil if it is not paused
		busy     time.Time     // when the data sent so far will have crossed the link at the limited rate
	}
}

// StartProxy starts a proxy for the clients of n. It hides the addresses that n advertises,
// because they would lead a client around its proxies.
func StartProxy(t testing.TB, n *Node) *Proxy {
	t.Helper()
	return startProxy(t, strings.TrimPrefix(n.Address, "nats://"), false)
}

func startProxy(t testing.TB, target string, route bool) *Proxy {
	t.Helper()
	p := &Proxy{route: route}
	p.epoch, p.cut = context.WithCancel(context.Background())
	var ended atomic.Bool
	p.Address = Listen(t, func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer server.Close()
		p.mu.Lock()
		ctx, end := context.WithCancel(p.epoch)
		p.conns++
		p.mu.Unlock()
		if ended.Load() {
			end()
		}
		var both sync.WaitGroup
		both.Go(func() { defer end(); p.relay(ctx, server, client, ToServer) })
		both.Go(func() { defer end(); p.relay(ctx, client, server, ToClient) })
		<-ctx.Done()
		client.Close()
		server.Close()
		both.Wait()
		p.mu.Lock()
		p.conns--
		p.mu.Unlock()
	})
	t.Cleanup(func() {
		ended.Store(true)
		p.Cut()
	})
	return p
}

// Listen serves each connection to a new loopback port until t ends, and returns its URL.
// serve must return when its connection is closed.
func Listen(t testing.TB, serve func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			running.Go(func() { serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return "nats://" + listener.Addr().String()
}

// relay copies frames in one direction until the connection fails or ctx ends.
func (p *Proxy) relay(ctx context.Context, to, from net.Conn, d Direction) {
	for r := bufio.NewReader(from); ; {
		frame, err := readFrame(r)
		if err != nil {
			p.cross(ctx, d, 0) // a hold also hides that the sender has gone
			return
		}
		if !p.route && bytes.HasPrefix(frame, []byte("INFO ")) {
			frame = bytes.Replace(frame, []byte(`"connect_urls"`), []byte(`"hidden_urls"`), 1)
		}
		if rule := p.Rule.Load(); rule != nil {
			switch (*rule)(frame) {
			case Drop:
				continue
			case Cut:
				return
			}
		}
		// On a slow link, the receiver must see a large frame arrive gradually.
		for packet := range slices.Chunk(frame, 8<<10) {
			p.cross(ctx, d, len(packet))
			if ctx.Err() != nil {
				return
			}
			if _, err := to.Write(packet); err != nil {
				return
			}
		}
	}
}

func readFrame(r *bufio.Reader) ([]byte, error) {
	line, err := r.ReadBytes('\n')
	words := strings.Fields(string(line))
	if err != nil || len(words) == 0 || !strings.HasSuffix(words[0], "PUB") && !strings.HasSuffix(words[0], "MSG") {
		return line, err
	}
	// The last word of these operations is the size of the payload that follows.
	size, err := strconv.Atoi(words[len(words)-1])
	if err != nil {
		return nil, err
	}
	frame := append(line, make([]byte, size+len("\r\n"))...)
	_, err = io.ReadFull(r, frame[len(line):])
	return frame, err
}

// cross waits until size bytes have crossed the link, or ctx ends.
func (p *Proxy) cross(ctx context.Context, d Direction, size int) {
	p.mu.Lock()
	way, delay := &p.ways[d], time.Duration(0)
	if p.rate > 0 {
		// Some credit makes up for sleeps that take longer than they should.
		if idle := time.Now().Add(-50 * time.Millisecond); way.busy.Before(idle) {
			way.busy = idle
		}
		way.busy = way.busy.Add(time.Duration(size) * time.Second / time.Duration(p.rate))
		delay = time.Until(way.busy)
	}
	released := way.released
	p.mu.Unlock()
	if released != nil {
		select {
		case <-released:
		case <-ctx.Done():
		}
	}
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

// Once replaces the rule. It applies v to the next frame that contains text, after it calls
// meanwhile, which may be nil. It returns a function that reports whether that has happened.
// To lose a reply, drop a frame that contains "MSG _INBOX".
func (p *Proxy) Once(text string, v Verdict, meanwhile func()) (happened func() bool) {
	var used, done atomic.Bool
	p.Rule.Store(new(func(frame []byte) Verdict {
		if !bytes.Contains(frame, []byte(text)) || used.Swap(true) {
			return Pass
		}
		if meanwhile != nil {
			meanwhile()
		}
		done.Store(true)
		return v
	}))
	return done.Load
}

// Cut closes the open connections, and discards the data that they hold. New ones are accepted.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
	p.epoch, p.cut = context.WithCancel(context.Background())
}

// Hold delays all data in one direction until Release, also on new connections. Neither end
// sees an error, as in a network that drops packets.
func (p *Proxy) Hold(d Direction) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ways[d].released == nil {
		p.ways[d].released = make(chan struct{})
	}
}

// Release ends the holds in both directions, and delivers the data that they delayed.
func (p *Proxy) Release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for d := range p.ways {
		if way := &p.ways[d]; way.released != nil {
			close(way.released)
			way.released = nil
		}
	}
}

// Limit sets the bytes per second that all connections share in each direction. 0 means no limit.
func (p *Proxy) Limit(rate int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = rate
}

// Connections returns the number of open connections.
func (p *Proxy) Connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conns
}
