package group

import (
	"math"
	"time"
)

// noEnd is the end offset of an iteration that follows the log.
const noEnd = math.MaxUint64

// due returns the time of the stream's next retry, or before if that is earlier. A
// blocked stream is never due; otherwise the loop would spin.
func (s *stream) due(before time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.errs.resume
	switch {
	case s.blocked():
		return before // an ack, a nack or Resume wakes the loop
	case at.IsZero():
		at = s.retry.queue.due()
	}
	if soon := time.Now().Add(fastPoll); s.tail.rotating && (at.IsZero() || soon.Before(at)) && s.errs.resume.IsZero() {
		at = soon
	}
	if !at.IsZero() && at.Before(before) {
		return at
	}
	return before
}

// caughtUp reports whether all records of the iteration were delivered and no retry or
// redrive is pending. If finish is set, they must also be acked or nacked. A stopped,
// paused or failing stream counts as ended.
func (s *stream) caughtUp(finish bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	if s.stopped || s.paused || !s.errs.resume.IsZero() {
		return true
	}
	return s.w.next >= s.until && !s.tail.rotating && len(s.retry.queue) == 0 && s.redrive.idle() && (!finish || s.unacked == 0)
}
