package merkle

import (
	"math"
	"slices"
	"time"
)

// The methods in this file prepare the next checkpoint, which [Signer.Sign] stores. A crash
// before that loses the whole change. start is always the first offset of the log.

// SetClosed states whether the log is at rest: every record is signed, and a writer will sign
// a checkpoint without that statement before it stores another.
func (s *Signer) SetClosed(closed bool) { s.head.Closed = closed }

// Policy returns the signed policy, or nil. It must not be modified.
func (s *Signer) Policy() *Policy { return s.authority.Policy }

// Never is the result of [Signer.UntilDue] if the policy has no interval.
const Never = time.Duration(math.MaxInt64)

// UntilDue returns the time until the policy asks for a new signature of an unchanged log.
func (s *Signer) UntilDue() time.Duration {
	p := s.Policy()
	if p == nil || p.SignInterval == 0 {
		return Never
	}
	return p.SignInterval - max(time.Since(s.signed.Time), 0)
}

// ObserveStart records a trim that the policy does not allow. Call it before adding records,
// because they could bring that trim within the policy.
func (s *Signer) ObserveStart(start uint64) error {
	if s.Policy() == nil { // nothing but the key can authorize the trim later
		return nil
	}
	return s.noteBreach(start)
}

// MayTrim is [Authority.MayTrim] for the last checkpoint, and for the next one.
func (s *Signer) MayTrim() (last, next uint64) {
	return s.authority.MayTrim(s.signed, now()), s.authority.MayTrim(&s.head, now())
}

// ObserveAway records that [from, to) spans the missing segments that are not released. Both are
// 0 if there are none. It reports whether that is new.
func (s *Signer) ObserveAway(from, to uint64) (changed bool, err error) {
	if old := s.authority.away; old.From == from && old.To == to {
		return false, nil
	}
	return true, s.addEvent(Event{Kind: EventAway, From: from, To: to})
}

// noteBreach records only the first unauthorized trim, so repeated ones cannot fill the history.
func (s *Signer) noteBreach(start uint64) error {
	allowed, _ := s.MayTrim()
	if start <= allowed || s.authority.Breach != nil {
		return nil
	}
	return s.addEvent(Event{Kind: EventBreach, From: allowed, To: start})
}

// SetPolicy replaces the policy. What the old one allowed and was trimmed stays authorized. What
// it allowed but is still present gets the protection of the new one.
func (s *Signer) SetPolicy(p Policy, start uint64) error {
	if old := s.Policy(); old != nil && *old == p {
		return nil
	}
	if err := s.noteBreach(start); err != nil {
		return err
	}
	// The old period may end long after the new limit. Its records exist already.
	s.head.Marks = slices.Clone(s.head.Marks)
	if last := len(s.head.Marks) - 1; last >= 0 && s.head.Marks[last].Time.After(now()) {
		s.head.Marks[last].Time = now().Add(time.Second)
	}
	allowed, _ := s.MayTrim()
	return s.addEvent(Event{Kind: EventPolicy, From: s.head.First, To: min(start, allowed), Policy: &p})
}

// AuthorizeTrim authorizes dropping the records [start, end), but no earlier trim.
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
