// Package shortage pauses a follower while a disk is full or no file descriptor is free.
package shortage

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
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

// Pause is the state of work that waits for shortages to pass. It is not safe for concurrent use.
type Pause struct {
	Logger *slog.Logger // is told when each pause begins and ends; nil means [slog.Default]
	Log    string       // names the log in those messages

	// Underway says that the work has succeeded before. Until then, a lack of descriptors is an error, because it most
	// likely means that their limit is too low.
	Underway bool

	delay time.Duration // the last delay, or 0 outside a pause
}

// Wait returns err unless that is a shortage. Otherwise it sleeps and returns nil, so that the caller tries again, or
// returns the cause if ctx ends first. The first call of a pause logs a warning.
func (p *Pause) Wait(ctx context.Context, err error) error {
	if !vfs.Shortage(err) || vfs.Exhausted(err) && !p.Underway || FailedSync(err) {
		return err
	}
	if p.delay == 0 && ctx.Err() == nil {
		notice.OrDefault(p.Logger).Warn(Message(err), "log", p.Log, "error", err)
	}
	p.delay = min(max(2*p.delay, firstDelay), maxDelay)
	defer idle.Busy(ctx, 0)() // An idle timeout would suggest that no records had arrived.
	select {
	case <-time.After(p.delay):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// Message returns the warning for a pause that err begins.
func Message(err error) string {
	if vfs.Exhausted(err) {
		return "paused for lack of file descriptors"
	}
	return "paused for lack of disk space"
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
	p.delay = 0
	notice.OrDefault(p.Logger).Warn("resumed", "log", p.Log)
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
