// Package shortage pauses a follower or a consumer while a disk is full, no file descriptor is free, or a cluster is
// unavailable.
package shortage

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
)

// The delay between two attempts doubles from firstDelay to maxDelay.
const (
	firstDelay = 50 * time.Millisecond
	maxDelay   = time.Second
)

// ErrOutage matches the error of an unavailable cluster, unless the user has limited how long to wait for it.
var ErrOutage = errors.New("outage")

// Is reports whether err is a shortage, which running work waits out.
func Is(err error) bool { return vfs.Shortage(err) || errors.Is(err, ErrOutage) }

// Status tells the user once that some work has paused, and once that it has resumed, however many of its steps fail. It is
// safe for concurrent use.
type Status struct {
	logger *slog.Logger
	attrs  []any
	paused atomic.Bool
	loops  atomic.Int32 // how many loops are waiting in a Pause
}

// NewStatus returns the status of the work that attrs name in its warnings. A nil logger means [slog.Default].
func NewStatus(logger *slog.Logger, attrs ...any) *Status {
	return &Status{logger: logger, attrs: attrs}
}

// Paused reports whether a pause has begun and not ended.
func (s *Status) Paused() bool { return s.paused.Load() }

// Begin warns of the shortage err, with further attributes, unless the work is paused already.
func (s *Status) Begin(err error, attrs ...any) {
	if s.paused.Swap(true) {
		return
	}
	message := "paused for lack of disk space"
	if vfs.Exhausted(err) {
		message = "paused for lack of file descriptors"
	} else if errors.Is(err, ErrOutage) {
		message = "paused until the cluster is available"
	}
	notice.OrDefault(s.logger).Warn(message, slices.Concat(s.attrs, attrs, []any{"error", err})...)
}

// End logs that the work has resumed, with further attributes, if it was paused.
func (s *Status) End(attrs ...any) {
	if s.paused.Swap(false) {
		notice.OrDefault(s.logger).Warn("resumed", slices.Concat(s.attrs, attrs)...)
	}
}

type statusKey struct{}

// WithStatus returns a context in which every [Pause] reports to s, instead of by itself. The work resumes when
// the last of them does.
func WithStatus(ctx context.Context, s *Status) context.Context {
	return context.WithValue(ctx, statusKey{}, s)
}

// Pause is the state of a loop that waits for shortages to pass. It is not safe for concurrent use.
type Pause struct {
	Logger *slog.Logger // is told when each pause begins and ends; nil means [slog.Default]
	Log    string       // names the log in those messages

	// Underway says that the work has succeeded before. Until then, a lack of descriptors is an error, because it most
	// likely means that their limit is too low.
	Underway bool

	delay  time.Duration // the last delay, or 0 outside a pause
	status *Status       // reports the current pause
}

// Wait returns err unless that is a shortage. Otherwise it sleeps and returns nil, so that the caller tries again, or
// returns the cause if ctx ends first. The first call of a pause logs a warning.
func (p *Pause) Wait(ctx context.Context, err error) error {
	if !Is(err) || vfs.Exhausted(err) && !p.Underway || FailedSync(err) {
		p.leave()
		return err
	}
	if p.delay == 0 {
		p.status, _ = ctx.Value(statusKey{}).(*Status)
		if p.status == nil {
			p.status = NewStatus(p.Logger, "log", p.Log)
		}
		p.status.loops.Add(1)
	}
	if ctx.Err() == nil {
		p.status.Begin(err)
	}
	p.delay = min(max(2*p.delay, firstDelay), maxDelay)
	defer idle.Busy(ctx, 0)() // An idle timeout would suggest that no records had arrived.
	select {
	case <-time.After(p.delay):
	case <-ctx.Done():
		p.leave()
	}
	return context.Cause(ctx)
}

// End notes that an attempt has succeeded, and logs that if it ends a pause.
func (p *Pause) End() {
	p.Underway = true
	if p.delay != 0 {
		p.resume()
	}
}

// resume is separate from End, so that End is inlined in the loop over a follower's records.
func (p *Pause) resume() {
	if p.leave() {
		p.status.End()
	}
}

// leave ends the wait of this loop, if any, and reports whether it was the last to wait.
func (p *Pause) leave() (last bool) {
	if p.delay == 0 {
		return false
	}
	p.delay = 0
	return p.status.loops.Add(-1) == 0
}

// Retry calls try until it succeeds, or until [Pause.Wait] returns an error.
func (p *Pause) Retry(ctx context.Context, try func() error) error {
	for err := try(); err != nil; err = try() {
		if err := p.Wait(ctx, err); err != nil {
			return err
		}
	}
	p.End()
	return nil
}

// FailedSync reports whether err includes the failure of a sync. The kernel may have dropped the data by then, so a
// second sync could succeed without making it durable.
func FailedSync(err error) bool {
	if e, ok := err.(*fs.PathError); ok && (e.Op == "sync" || e.Op == "syncdir") {
		return true
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(joined.Unwrap(), FailedSync)
	}
	return err != nil && FailedSync(errors.Unwrap(err))
}
