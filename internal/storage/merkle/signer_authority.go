package merkle

import (
	"math"
	"slices"
	"time"
)

// The methods in this file prepare the next checkpoint, which [Signer.Sign] stores. A crash
// before that loses the whole change. start is always the first offset of the log.

// SetClosed sets whether the next checkpoint states that the log was closed cleanly. That promises that every
// record is signed, and that a writer will withdraw the statement before it stores another record.
func (s *Signer) SetClosed(closed bool) { s.head.Closed = closed }

// Policy returns the signed policy, or nil. It must not be modified.
func (s *Signer) Policy() *Policy { return s.authority.Policy }

// Never is the result of [Signer.UntilDue] if there is no policy or its SignInterval is 0.
const Never = time.Duration(math.MaxInt64)

// UntilDue returns the time until the policy asks for a new signature of an unchanged log.
func (s *Signer) UntilDue() time.Duration {
	p := s.Policy()
	if p == nil || p.SignInterval == 0 {
		return Never
	}
	return p.SignInterval - max(time.Since(s.signed.Time), 0)
}

// ObserveStart records an unauthorized trim in the history if the log's first offset, start, is higher than the policy
// allows. Call it before adding records: under a limit on the number of records, new ones could make that trim look
// allowed.
func (s *Signer) ObserveStart(start uint64) error {
	if s.Policy() == nil { // Without a policy, later records cannot make the trim look authorized.
		return nil
	}
	return s.noteBreach(start)
}

// MayTrim returns the offset below which records may have been trimmed with authorization. The first result is
// according to the last signed checkpoint, and the second according to the one that will be signed next.
func (s *Signer) MayTrim() (last, next uint64) {
	return s.authority.MayTrim(s.signed, now()), s.authority.MayTrim(&s.head, now())
}

// ObserveAway records in the history that segments are missing within the offsets [from, to), although no trim of them
// is allowed. An empty range, [0, 0), means that none is missing. It reports whether that differs from the last
// observation.
func (s *Signer) ObserveAway(from, to uint64) (changed bool, err error) {
	if old := s.authority.away; old.From == from && old.To == to {
		return false, nil
	}
	return true, s.addEvent(Event{Kind: EventAway, From: from, To: to})
}

// noteBreach records an unauthorized trim in the history if the log's first offset, start, is beyond what may be trimmed.
// It records only the first such trim, so that repeated ones cannot fill the history.
func (s *Signer) noteBreach(start uint64) error {
	allowed, _ := s.MayTrim()
	if start <= allowed || s.authority.Breach != nil {
		return nil
	}
	return s.addEvent(Event{Kind: EventBreach, From: allowed, To: start})
}

// SetPolicy replaces the policy in the next checkpoint. start is the log's first offset. Trims that the old policy
// allowed stay authorized. Records that are still present are protected by the new policy, even if the old one allowed
// trimming them.
func (s *Signer) SetPolicy(p Policy, start uint64) error {
	if old := s.Policy(); old != nil && *old == p {
		return nil
	}
	if err := s.noteBreach(start); err != nil {
		return err
	}
	// The last age mark, from which the age of the newest records is counted, may be dated in the future by a fraction of
	// the old MaxAge. That could be a long delay under the new one. Those records exist already, so date the mark now.
	s.head.Marks = slices.Clone(s.head.Marks)
	if last := len(s.head.Marks) - 1; last >= 0 && s.head.Marks[last].Time.After(now()) {
		s.head.Marks[last].Time = now().Add(time.Second)
	}
	allowed, _ := s.MayTrim()
	return s.addEvent(Event{Kind: EventPolicy, From: s.head.First, To: min(start, allowed), Policy: &p})
}

// SignFirst is [Signer.Adopt] for a new log without records. Its first checkpoint has the policy p, so no crash can leave
// an audit log without it.
func (s *Signer) SignFirst(p Policy) error {
	if err := s.addEvent(Event{Kind: EventInit, From: s.head.First, To: s.head.First, Key: s.key.public.text}); err != nil {
		return err
	}
	return s.signEvent(Event{Kind: EventPolicy, From: s.head.First, Policy: &p})
}

// AuthorizeTrim authorizes dropping the records [start, end), where start is the log's first offset. If records below
// start were trimmed without authorization, that trim stays unauthorized.
func (s *Signer) AuthorizeTrim(start, end uint64) error {
	if err := s.noteBreach(start); err != nil {
		return err
	}
	return s.addEvent(Event{Kind: EventTrim, From: start, To: end})
}

// AcceptChange records that the key holder accepts the change that e describes.
func (s *Signer) AcceptChange(e Event) error {
	e.Kind = EventAccept
	return s.addEvent(e)
}
