package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// transient marks the failure of one attempt that store.retry repeats.
type transient struct{ error }

func (e transient) Unwrap() error { return e.error }

const (
	firstAttempt = 2 * time.Second // each attempt that times out makes the next one longer
	maxPause     = 250 * time.Millisecond

	// afterOutage is the timeout of an operation that directly follows a timeout. Without it,
	// cleaning up after the failure would wait the whole timeout for each of its steps.
	afterOutage = time.Second
)

// errClosed reports that the connection has ended permanently.
type errClosed struct{}

func (errClosed) Error() string        { return "the connection to the cluster is closed" }
func (errClosed) Is(target error) bool { return target == fs.ErrClosed }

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
	begun := time.Now()
	select {
	case v = <-pool:
		return v, max(timeout-time.Since(begun), min(timeout, afterOutage)), nil
	case <-ctx.Done():
		return v, 0, context.Cause(ctx)
	case <-time.After(timeout):
		return v, 0, s.unavailable(nil)
	}
}

// retry calls try until its error is not transient, or the timeout has passed.
func (s *backend) retry(ctx context.Context, try func(context.Context) error) error {
	return s.retryFor(ctx, s.timeout(), firstAttempt, try)
}

// retryFor is retry with a timeout, and a limit for the first attempt.
func (s *backend) retryFor(ctx context.Context, timeout, limit time.Duration, try func(context.Context) error) error {
	for left, pause := timeout, 2*time.Millisecond; ; pause = min(2*pause, maxPause) {
		limit = min(limit, left)
		begun := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit)
		err := try(attempt)
		cancel()
		again, ok := errors.AsType[transient](err)
		switch {
		case !ok:
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case s.conn.IsClosed():
			return errors.Join(errClosed{}, s.conn.LastError())
		}
		// Time during which this process was suspended does not count.
		sleep := pause/2 + rand.N(pause)
		if left -= min(time.Since(begun), limit) + sleep; left <= 0 {
			s.timedOut.Store(new(time.Now()))
			return s.unavailable(again.error)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			limit += limit / 2
		}
		time.Sleep(sleep)
	}
}

// unavailable explains a timeout whose last attempt failed with err.
func (s *backend) unavailable(err error) error {
	reason := "a majority of its servers must be running"
	switch e, _ := errors.AsType[*jetstream.APIError](err); {
	case !s.conn.IsConnected():
		reason = "no server can be reached"
	case err == errShorter:
		reason = err.Error()
	case e != nil && e.ErrorCode == codeNoPeers:
		reason = fmt.Sprintf("it cannot place %d replicas (%s); start more servers or use fewer replicas", s.opts.Replicas, e.Description)
	case e != nil:
		reason = e.Description + "; " + reason
	}
	return fmt.Errorf("%w after %v: %s", ErrUnavailable, s.opts.Timeout, reason)
}
