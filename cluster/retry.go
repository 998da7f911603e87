package cluster

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	firstAttempt = 2 * time.Second // the time limit of the first attempt; each timeout makes the next limit longer
	maxPause     = 250 * time.Millisecond

	// afterOutage is the timeout of an operation that directly follows a timeout. Without it,
	// cleaning up after the failure would wait the whole timeout for each of its steps.
	afterOutage = time.Second

	// failoverPause is the least time between two moves to another server. Two pauses outlast an
	// election, so a client does not return to the first of three servers before the election ends.
	failoverPause = 5 * time.Second
)

// timeout returns the time limit of an operation that starts now.
func (s *backend) timeout() time.Duration {
	if at := s.timedOut.Load(); at != nil && time.Since(*at) < afterOutage {
		return min(s.opts.Timeout, afterOutage)
	}
	return s.opts.Timeout
}

// take waits for an element of pool, and returns how much of timeout is left for using it.
func take[T any](ctx context.Context, s *backend, pool chan T, timeout time.Duration) (v T, left time.Duration, err error) {
	select {
	case v = <-pool:
		return v, timeout, nil
	default:
	}
	wait, stop := s.within(ctx, timeout)
	select {
	case v = <-pool:
		return v, max(timeout-stop(), min(timeout, afterOutage)), nil
	case <-wait.Done():
		stop()
		return v, 0, cmp.Or(context.Cause(ctx), s.unavailable(nil))
	}
}

// within returns a context that ends after limit, and a function that cancels it and returns the
// elapsed time. Time during which the link is congested does not count towards limit. Time during
// which this process is suspended counts neither towards limit nor as elapsed.
func (s *backend) within(ctx context.Context, limit time.Duration) (_ context.Context, stop func() time.Duration) {
	ctx, cancel := context.WithCancelCause(ctx)
	begun, step := time.Now(), max(min(limit/4, beat/2), time.Millisecond)
	var steps atomic.Int64
	// Most replies arrive before the first step, and then no goroutine is started.
	timer := time.AfterFunc(step, func() {
		for counted := time.Duration(0); ctx.Err() == nil; {
			steps.Add(1)
			if !s.link.congested() {
				counted += step
				if counted >= limit {
					cancel(errNoReply)
				}
			}
			select {
			case <-ctx.Done():
			case <-time.After(step):
			}
		}
	})
	return ctx, func() time.Duration {
		timer.Stop()
		cancel(nil)
		return min(time.Since(begun), time.Duration(steps.Load()+1)*step)
	}
}

type beganKey struct{}

// began returns the start time of the operation that ctx belongs to, which is the same for all its
// attempts. Outside an operation, it returns the current time.
func began(ctx context.Context) time.Time {
	if t, ok := ctx.Value(beganKey{}).(time.Time); ok {
		return t
	}
	return time.Now()
}

// retry calls try until its error is not transient, or the timeout has passed.
func (s *backend) retry(ctx context.Context, try func(context.Context) error) error {
	return s.retryFor(ctx, s.timeout(), firstAttempt, try)
}

// retryFor calls try until its error is not transient, or timeout has passed. limit is the time
// limit of the first attempt.
func (s *backend) retryFor(ctx context.Context, timeout, limit time.Duration, try func(context.Context) error) error {
	ctx = context.WithValue(ctx, beganKey{}, began(ctx))
	var full error           // the refusal of a server whose storage is full
	var outage time.Duration // for how long no leader has answered
	for left, pause := timeout, 2*time.Millisecond; ; pause = min(2*pause, maxPause) {
		attempt, stop := s.within(ctx, min(limit, left))
		err := try(attempt)
		spent := stop()
		if hasCode(err, codeServerFull) && s.clustered {
			// A full server steps down at once. Unless a successor has room there will be no
			// leader, so the wait is shortened.
			full, err, left = err, transient{err}, min(left, spent+firstAttempt)
		}
		again, ok := errors.AsType[transient](err)
		switch {
		case !ok:
			return err
		case context.Cause(ctx) == errNoReply: // an enclosing attempt has timed out, and its own loop retries
			return transient{errNoReply}
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case s.conn.IsClosed():
			return errors.Join(errClosed{}, s.conn.LastError())
		}
		sleep := pause/2 + rand.N(pause)
		left -= spent + sleep
		if left <= 0 {
			s.timedOut.Store(new(time.Now()))
			return cmp.Or(full, s.unavailable(again.error))
		}
		outage += spent + sleep
		if !isOutage(err) {
			outage = 0
		} else if outage >= firstAttempt {
			s.failover()
		}
		if errors.Is(err, errNoReply) {
			limit += limit / 2
		}
		time.Sleep(sleep)
	}
}

// failover moves the connection to the next server. A server that has lost its routes still
// answers pings, so only the failures of operations show that it is of no use.
func (s *backend) failover() {
	last := s.failedOver.Load()
	if !s.clustered || last != nil && time.Since(*last) < failoverPause || !s.failedOver.CompareAndSwap(last, new(time.Now())) {
		return
	}
	if server := s.conn.ConnectedServerName(); server != "" {
		if last == nil || time.Since(*last) > 3*failoverPause { // a long outage is reported once
			s.opts.Logger.Warn("no leader answers through this NATS server; trying another", "server", server)
		}
		_ = s.conn.ForceReconnect() // it fails only on a closed connection, which the next attempt reports
	}
}
