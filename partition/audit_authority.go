package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/writer"
)

// This file keeps a writer within what the key holder has authorized, and signs what the holder
// adds to that. docs/format.md has the rules.
//
// The effect of a power loss before each step of a writer with the key:
//
//	sign that the log is open    nothing is stored, and later lines came after a clean close
//	store and sign records       unsigned records are adopted as the remains of a crash
//	sign that the log is closed  the same, and the next writer signs the close
//
// and of a signed trim:
//
//	sign the trim                nothing has changed
//	raise the start offset       the records are present, but anyone may drop them

// maxSkew is how long retention waits after records have expired, so that a verifier whose clock
// is slightly behind agrees. Short age limits get a fraction of the limit instead.
const (
	maxSkew     = time.Minute
	skewsPerAge = 32
)

// SetPolicy makes InitAudit sign policy too, unless it is nil.
func (o *privateOptions) SetPolicy(policy *merkle.Policy) { o.policy = policy }

// SignPolicy signs policy as the policy of an audit log that is open with its key.
func (v *privatePartition) SignPolicy(policy merkle.Policy) error {
	p := (*Partition)(v)
	return p.signAlone(func(s *merkle.Signer) error { return s.SetPolicy(policy, p.meta.current().Start) })
}

// AcceptChanges signs the acceptance of changes, in an audit log that is open with its key.
func (v *privatePartition) AcceptChanges(changes []merkle.Event) error {
	return (*Partition)(v).signAlone(func(s *merkle.Signer) error {
		for _, e := range changes {
			if err := s.AcceptChange(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// signAlone is signing.signWith for a caller that does not hold the locks of a shared log.
func (p *Partition) signAlone(change func(*merkle.Signer) error) error {
	if p.signing == nil {
		return fmt.Errorf("%s: %w", p.place.Path, ErrNoKey)
	}
	return p.Writer().Alone(func(writer.Turn) error { return p.signing.signWith(change) })
}

// closeShared signs the clean close of a shared writer that has appended.
func (p *Partition) closeShared() (err error) {
	if p.signing == nil || !p.opts.Shared || !p.signing.appending.Load() {
		return nil
	}
	// Without a turn, the close is left to the writer that holds the locks or takes them next.
	_ = p.Writer().Alone(func(writer.Turn) error {
		err = p.signing.markClosed(p.warn)
		return nil
	})
	return err
}

// signIdle renews the signature at the interval of the policy, first after wait, until ctx ends
// or the writer fails.
func (p *Partition) signIdle(ctx context.Context, wait time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if p.Writer().Err() != nil {
			return
		}
		err := p.Writer().Alone(func(writer.Turn) error {
			err := p.signing.sign()
			wait = p.signing.untilDue()
			return err
		})
		if err != nil && ctx.Err() == nil {
			p.warn("cannot renew the signature: " + err.Error())
			wait = retryRetention
		}
	}
}

// trimAuthority is how far an audit log can be trimmed without the key.
type trimAuthority struct {
	limit    uint64 // dropping a record from this offset on is unauthorized
	binds    bool   // the trim stops at limit
	away     bool   // limit is where a writer found records missing
	stricter bool   // the trim has limits beyond those of the signed policy
}

// trimAuthority judges policy in the log with the checkpoint c. It returns nil if c is nil.
//
// The signed policy binds routine retention, whose limits anyone may have edited, and limits that
// are no stricter than its own. Any other trim is deliberate, and is only reported.
func (p *Partition) trimAuthority(c *merkle.Checkpoint, policy *TrimPolicy) (*trimAuthority, error) {
	if c == nil || c.Origin == "" || policy.Sign { // a mirror has no origin before its first checkpoint
		return nil, nil
	}
	a, err := merkle.AuthorityAt(p.loc, c)
	if err != nil && (policy.routine || !errors.Is(err, ErrAuditMismatch)) {
		return nil, fmt.Errorf("nothing was dropped, because the signed policy cannot be read: %w", err)
	}
	now, signed := time.Now(), a.Policy
	if signed == nil {
		return &trimAuthority{limit: a.MayTrim(c, now)}, nil
	}
	within := policy.Before == 0 && policy.MaxBytes == 0 && policy.MaxSegments == 0 &&
		(policy.MaxAge == 0 || signed.MaxAge > 0 && policy.MaxAge >= signed.MaxAge) &&
		(policy.MaxRecords == 0 || signed.MaxRecords > 0 && policy.MaxRecords >= signed.MaxRecords)
	binds := policy.routine || within
	if binds {
		now = now.Add(-min(maxSkew, signed.MaxAge/skewsPerAge))
	}
	limit := a.MayTrim(c, now)
	return &trimAuthority{limit: limit, binds: binds, away: a.Away(limit + 1), stricter: !within}, nil
}
