package alert

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	maxQueued      = 1000 // notifications that wait for one receiver
	maxAttempts    = 12
	maxBackoff     = 5 * time.Minute
	attemptTimeout = 30 * time.Second
)

// receiver sends notifications to one destination.
type receiver interface {
	// send makes one attempt, and returns soon after ctx is done. Its errors hold no secrets.
	// ctx ends after attemptTimeout, unless send calls allow, which sets the time that remains.
	send(ctx context.Context, n notification, allow func(time.Duration)) error
}

// permanentError is a failure that another attempt would repeat.
type permanentError struct{ error }

// partialError is a failure for some of a receiver's recipients. The next attempt uses rest,
// which leaves out those whose outcome is settled.
type partialError struct {
	error
	rest receiver
}

// timeoutError is the failure of an attempt that has waited so long for an answer.
type timeoutError time.Duration

func (e timeoutError) Error() string { return fmt.Sprintf("no answer within %v", time.Duration(e)) }

// notification is what a receiver learns of an event. The JSON is part of the webhook body.
type notification struct {
	ID          string    `json:"id"` // random, and the same for all delivery attempts and receivers
	Time        time.Time `json:"time"`
	Rule        string    `json:"rule"`
	Log         string    `json:"log"`
	Group       string    `json:"group"`
	State       string    `json:"state"`
	Summary     string    `json:"summary"`
	Lag         uint64    `json:"lag"`
	AgeSeconds  float64   `json:"age_seconds"`
	DeadLetters uint64    `json:"dead_letters"`
	Matches     uint64    `json:"matches,omitempty"`
}

// subject names the log or group. Quoting keeps line breaks and control characters out.
func (n notification) subject() string {
	if n.Group == "" {
		return fmt.Sprintf("log %q", n.Log)
	}
	return fmt.Sprintf("group %q of log %q", n.Group, n.Log)
}

// text returns the notification as one line.
func (n notification) text() string {
	return fmt.Sprintf("[%s] %s: %s", strings.ToUpper(n.State), n.Rule, n.Summary)
}

// job is a notification on its way to one receiver.
type job struct {
	notification
	Receiver string    `json:"receiver"`
	progress *Delivery // the state of this delivery; guarded by Manager.mu
	sample   sample    // the record whose name ends the summary; zero if there is none, and after a restart
}

// deliver sends j with retries. Later jobs of the receiver wait, which keeps them in order.
func (m *Manager) deliver(ctx context.Context, to receiver, j job) {
	m.mu.Lock() // This waits until j is saved, so that a crash cannot repeat it with another ID.
	wait, closing := m.backoff, m.closing
	m.mu.Unlock()
	for attempt := 1; ctx.Err() == nil; attempt++ {
		n := m.quoted(ctx, j) // The record may have been erased since the last attempt.
		next, err := sendOnce(ctx, to, n)
		to = next
		_, permanent := errors.AsType[permanentError](err)
		retry := err != nil && !permanent && attempt < maxAttempts
		m.mu.Lock()
		j.progress.Attempts = attempt
		switch {
		case err == nil:
			j.progress.State, j.progress.Error = stateSent, ""
		case !retry:
			m.fail(j, err.Error())
		case ctx.Err() == nil: // An interrupted attempt says nothing about the receiver.
			j.progress.Error = err.Error()
			if attempt == 1 {
				m.logger.Warn("alert notification will be retried", "receiver", j.progress.Receiver, "rule", j.Rule, "error", err)
			}
		}
		if !retry {
			m.forget(j)
		}
		m.save()
		m.mu.Unlock()
		if !retry {
			return
		}

		select {
		case <-time.After(wait):
			wait = min(2*wait, maxBackoff)
		case <-closing:
			// A long backoff would outlast the time that shutdown allows.
			wait, closing = m.backoff, nil
		case <-ctx.Done():
		}
	}
	// The job stays in the state file, so that the next start sends it.
	m.mu.Lock()
	defer m.mu.Unlock()
	reason := "stopped by shutdown"
	if j.progress.Error != "" {
		reason += " after: " + j.progress.Error
	}
	m.fail(j, reason)
}

// sendOnce makes one attempt within its time limit. It also returns the receiver for the next attempt.
func sendOnce(ctx context.Context, to receiver, n notification) (receiver, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(attemptTimeout, func() { cancel(timeoutError(attemptTimeout)) })
	err := to.send(ctx, n, func(limit time.Duration) {
		timer.Stop()
		timer = time.AfterFunc(limit, func() { cancel(timeoutError(limit)) })
	})
	timer.Stop()

	if partial, ok := errors.AsType[partialError](err); ok {
		to = partial.rest
	}
	_, permanent := errors.AsType[permanentError](err)
	if timeout, ok := context.Cause(ctx).(timeoutError); ok && err != nil && !permanent {
		return to, timeout
	}
	return to, err
}

// forget removes j from the jobs that are saved for the next start. The caller holds m.mu.
func (m *Manager) forget(j job) {
	m.pending = slices.DeleteFunc(m.pending, func(other job) bool { return other.progress == j.progress })
}

// fail gives up on j. The caller holds m.mu.
func (m *Manager) fail(j job, reason string) {
	j.progress.State, j.progress.Error = stateFailed, reason
	if m.closed {
		m.unsent++
	}
	m.logger.Error("alert notification failed", "receiver", j.progress.Receiver, "rule", j.Rule, "state", j.State, "error", reason)
}
