package cluster

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// beat is the pause between two pings.
	beat = time.Second

	// silentBeats is the number of beats without any traffic after which the client closes the connection.
	silentBeats = 4

	// queued is the delay above which a ping or a write is taken to have waited behind other data.
	queued = 250 * time.Millisecond

	// slowestUpload is the rate, in bytes per second, that is assumed for sending one large message. Progress
	// cannot be measured, because the server says nothing until it has the whole message.
	slowestUpload = 32 << 10
)

var errSilent = fmt.Errorf("the server sent nothing for %v", silentBeats*beat)

// link distinguishes a slow network from a dead one. The NATS client cannot do so, because it
// measures only the delay of its pings, which wait behind the records in both directions.
type link struct {
	socket  atomic.Pointer[socket] // the latest connection
	pinging atomic.Bool
}

// socket is one TCP connection.
type socket struct {
	net.Conn
	abandoned atomic.Bool // the client closed the connection because the server had fallen silent
	silent    int         // consecutive ping intervals without traffic; only the goroutine that pings uses it

	// These are monotonic times in nanoseconds. Zero means none.
	moved     atomic.Int64 // when data last arrived, or when a write that had to wait completed
	pinged    atomic.Int64 // when the unanswered ping was sent
	uploading atomic.Int64 // until when a large message may still be uploading, so that no reply is expected
}

var epoch = time.Now()

// clock returns a positive, monotonic time in nanoseconds.
func clock() int64 { return int64(time.Since(epoch)) + 1 }

// Dial implements nats.CustomDialer.
func (l *link) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, nats.DefaultTimeout)
	if err != nil {
		return nil, err
	}
	s := &socket{Conn: conn}
	l.socket.Store(s)
	return s, nil
}

// watch pings the server, and closes a socket that has fallen silent, until ctx ends. It counts intervals
// instead of elapsed time, so that a suspension of this process is not mistaken for a silent server.
func (l *link) watch(ctx context.Context, conn *nats.Conn) {
	for {
		before := clock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(beat):
		}
		s := l.socket.Load()
		s.silent++
		if s.activeSince(before) {
			s.silent = 0
		} else if s.silent == silentBeats {
			s.abandoned.Store(true)
			_ = s.Close() // the client then reconnects; it may have closed the socket itself
		}
		if l.pinging.CompareAndSwap(false, true) {
			go l.ping(s, conn)
		}
	}
}

// ping sends one ping, and waits until the server replies or the connection is lost.
func (l *link) ping(s *socket, conn *nats.Conn) {
	defer l.pinging.Store(false)
	uploading := s.uploading.Load()
	s.pinged.Store(clock())
	if conn.FlushTimeout(24*time.Hour) == nil {
		s.uploading.CompareAndSwap(uploading, 0) // the server has received any large message that preceded the ping
	}
	s.pinged.Store(0)
}

// congested reports whether replies are late because the network is still carrying other data.
func (l *link) congested() bool {
	s := l.socket.Load()
	pinged, now := s.pinged.Load(), clock()
	return pinged != 0 && now-pinged > int64(queued) && s.activeSince(max(pinged, now-int64(2*beat)))
}

// upload notes that a message of size bytes is about to be sent, so that the server's silence
// meanwhile does not count as a failure. It allows at most half of timeout, which leaves time to
// try another server if this one is dead.
func (l *link) upload(size int, timeout time.Duration) {
	if size > slowestUpload {
		l.socket.Load().uploading.Store(clock() + int64(min(time.Duration(size)*time.Second/slowestUpload, timeout/2)))
	}
}

func (s *socket) activeSince(t int64) bool { return max(s.moved.Load(), s.uploading.Load()) > t }

func (s *socket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if n > 0 {
		s.moved.Store(clock())
	}
	return n, s.explain(err)
}

// Write sends p. It counts as traffic only if it had to wait, because writes to a dead connection
// succeed at once until the buffer is full.
func (s *socket) Write(p []byte) (written int, err error) {
	const piece = 64 << 10
	for written < len(p) && err == nil {
		var n int
		begun := clock()
		n, err = s.Conn.Write(p[written:min(written+piece, len(p))])
		written += n
		if err == nil && clock()-begun > int64(queued) {
			s.moved.Store(clock())
		}
	}
	return written, s.explain(err)
}

func (s *socket) explain(err error) error {
	if err != nil && s.abandoned.Load() {
		return errSilent
	}
	return err
}
