package partition

import (
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/writer"
)

// SetPolicy sets the rules for trimming and re-signing an audit log, which InitAudit signs after it has signed the
// records. nil means none.
func (o *privateOptions) SetPolicy(policy *merkle.Policy) { o.policy = policy }

// SignPolicy signs the given policy, which then determines what may be trimmed without the signing key. The log must
// be an audit log that is open with its key.
func (v *privatePartition) SignPolicy(policy merkle.Policy) error {
	p := (*Partition)(v)
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error { return s.SetPolicy(policy, p.audit.meta.current().Start) })
}

// AcceptChanges records in the signed history that the key holder accepts the given changes, which a verification of
// the log has reported as problems. The log must be an audit log that is open with its key.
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

// signAlone applies change to the signer and signs a checkpoint, while w keeps other processes from
// appending. The caller must not hold the locks of a shared log.
func (a *auditor) signAlone(w *writer.Writer, change func(*merkle.Signer) error) error {
	if a.signing == nil {
		return fmt.Errorf("%s: %w", a.local.Path, ErrNoKey)
	}
	return w.Alone(func(writer.Turn) error { return a.signing.signWith(change) })
}

// closeShared signs that the log was closed cleanly, if w shares the log with other processes (Options.Shared) and has
// appended with a signing key. Otherwise it does nothing.
func (a *auditor) closeShared(w *writer.Writer) (err error) {
	if a.signing == nil || !a.opts.Shared || !a.signing.appending.Load() {
		return nil
	}
	// A failure to take the locks is ignored: the writer that holds them, or takes them next, signs the close instead.
	_ = w.Alone(func(writer.Turn) error {
		err = a.signing.signClosed(a.warn)
		return nil
	})
	return err
}

// renewWhileIdle signs the log again whenever its signed policy asks for a fresh signature, even if
// nothing was appended. The first renewal comes after wait. It runs until ctx ends or w fails.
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
