package partition

import (
	"context"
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

// SetPolicy makes InitAudit sign policy too, unless it is nil.
func (o *privateOptions) SetPolicy(policy *merkle.Policy) { o.policy = policy }

// SignPolicy signs policy as the policy of an audit log that is open with its key.
func (v *privatePartition) SignPolicy(policy merkle.Policy) error {
	p := (*Partition)(v)
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error { return s.SetPolicy(policy, p.audit.meta.current().Start) })
}

// AcceptChanges signs the acceptance of changes, in an audit log that is open with its key.
func (v *privatePartition) AcceptChanges(changes []merkle.Event) error {
	p := (*Partition)(v)
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error {
		for _, e := range changes {
			if err := s.AcceptChange(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// signAlone is signing.signWith for a caller that does not hold the locks of a shared log.
func (a *auditor) signAlone(w *writer.Writer, change func(*merkle.Signer) error) error {
	if a.signing == nil {
		return fmt.Errorf("%s: %w", a.path, ErrNoKey)
	}
	return w.Alone(func(writer.Turn) error { return a.signing.signWith(change) })
}

// closeShared signs the clean close of a shared writer that has appended.
func (a *auditor) closeShared(w *writer.Writer) (err error) {
	if a.signing == nil || !a.opts.Shared || !a.signing.appending.Load() {
		return nil
	}
	// Without a turn, the close is left to the writer that holds the locks or takes them next.
	_ = w.Alone(func(writer.Turn) error {
		err = a.signing.signClosed(a.warn)
		return nil
	})
	return err
}

// renewWhileIdle renews the signature at the interval of the policy, first after wait, until ctx ends
// or the writer fails.
func (a *auditor) renewWhileIdle(ctx context.Context, w *writer.Writer, wait time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if w.Err() != nil {
			return
		}
		err := w.Alone(func(writer.Turn) error {
			err := a.signing.sign()
			wait = a.signing.untilDue()
			return err
		})
		if err != nil && ctx.Err() == nil {
			a.warn("cannot renew the signature: " + err.Error())
			wait = retryRetention
		}
	}
}
