package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/store"
)

// lease implements store.Lock as an entry of the key-value bucket that the server removes after
// Options.Lease. The holder rewrites it five times in that period. The clocks of clients need not
// agree with each other or with the servers.
type lease struct {
	*backend
	msg      *nats.Msg
	sequence uint64                    // the sequence number of the last write of the entry that is known to be stored
	until    atomic.Pointer[time.Time] // when the lease expires unless it is renewed; nil once it is lost or closed

	stop    context.CancelFunc
	stopped chan struct{}
}

var errExpired = errors.New("the lease has expired")

func (s *backend) Lock(name string, _ store.LockKind, _ fs.FileMode, data []byte) (store.Lock, error) {
	subject, err := subjectOf(name)
	if err != nil {
		return nil, err
	}
	header := nats.Header{writeHeader: {rand.Text()}, jetstream.MsgTTLHeader: {s.opts.Lease.String()}}
	l := &lease{backend: s, msg: &nats.Msg{Subject: subject, Header: header, Data: data}, stopped: make(chan struct{})}
	if err := s.retry(context.Background(), l.write); err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	go l.renew(ctx)
	return l, nil
}

// Present reports whether an existing lease has a live holder. That is always so, because the
// server removes an expired lease.
func (*backend) Present(string, bool) (bool, error) { return true, nil }

// Lease implements [store.Replicated]. Each renewal stores a message with a new sequence number.
func (s *backend) Lease(name string) (data []byte, revision uint64, err error) {
	e, err := s.file(name)
	return e.Data, e.Sequence, err
}

// write tries once to acquire or renew the lease.
func (l *lease) write(ctx context.Context) error {
	sent := time.Now()
	sequence, err := l.put(ctx, l.msg, l.sequence)
	if err == nil {
		// The holder treats the lease as expired a tenth early, in case a new leader's clock is ahead.
		l.sequence = sequence
		l.until.Store(new(sent.Add(l.opts.Lease - l.opts.Lease/10)))
	}
	if err != store.ErrConflict {
		return err
	}
	switch e, err := l.entry(ctx, l.msg.Subject); {
	case err != nil:
		return err
	case !l.owns(e) && l.until.Load() != nil:
		return errExpired
	case !l.owns(e) && e.exists:
		return fs.ErrExist
	default: // a reply was lost, or the name has just become free
		l.sequence = e.Sequence
		return transient{store.ErrConflict}
	}
}

func (l *lease) owns(e entry) bool { return e.header(writeHeader) == l.msg.Header.Get(writeHeader) }

// renew rewrites the entry until ctx ends or the lease has expired.
func (l *lease) renew(ctx context.Context) {
	defer close(l.stopped)
	interval := l.opts.Lease / 5
	for wait := interval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		attempt, stop := l.within(ctx, min(firstAttempt, 2*interval))
		err := l.write(attempt)
		stop()
		if err == errExpired || l.conn.IsClosed() {
			l.until.Store(nil)
			return
		}
		if wait = interval; err != nil {
			wait = min(interval, maxPause)
		}
	}
}

func (*lease) Expires() bool  { return true }
func (*lease) Intact() bool   { return true }
func (*lease) Publish() error { return nil }

func (l *lease) Held() bool {
	until := l.until.Load()
	return until != nil && time.Until(*until) > 0
}

func (l *lease) Close() error {
	l.stop()
	<-l.stopped
	held := l.Held()
	l.until.Store(nil)
	if !held {
		return nil // the server has removed the entry, or soon will
	}
	return l.retry(context.Background(), func(ctx context.Context) error {
		for {
			e, err := l.entry(ctx, l.msg.Subject)
			if err != nil || !l.owns(e) {
				return err
			}
			// A renewal that was in flight may replace this message, so the loop checks again.
			request := map[string]any{"seq": e.Sequence, "no_erase": true}
			if err := l.api(ctx, "STREAM.MSG.DELETE."+bucketStream, request, &struct{}{}); err != nil {
				return transient{err}
			}
		}
	})
}
