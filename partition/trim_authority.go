package partition

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/merkle"
)

// Retention of an audit log keeps expired records a little longer, so that a verifier whose clock
// is slightly behind agrees that they had expired. The delay is the signed age limit divided by
// skewsPerAge, but at most maxSkew.
const (
	maxSkew     = time.Minute
	skewsPerAge = 32
)

// trimAuthority describes how far an audit log may be trimmed without the signing key.
type trimAuthority struct {
	limit uint64 // dropping a record from this offset on is unauthorized
	binds bool   // the trim must stop at limit; otherwise passing it is only reported
	// away means that the signed policy allows no trim past limit, because a writer found signed records missing there.
	away     bool
	stricter bool // the limits of the trim are stricter than those of the signed policy
}

// trimAuthority returns how far a trim with policy may go in the audit log whose checkpoint is c.
// It returns nil if no limit applies, because c is nil or the trim will be signed.
//
// Two kinds of trim must stay within the signed policy: automatic retention, whose limits anyone may
// have edited, and a trim whose limits are no stricter than the signed ones. Any other trim is
// deliberate, so it proceeds and is reported as unauthorized.
func (t *trimmer) trimAuthority(c *merkle.Checkpoint, policy *TrimPolicy) (*trimAuthority, error) {
	// An empty Origin marks a copy of an audit log that has not received a checkpoint yet.
	if c == nil || c.Origin == "" || policy.Sign {
		return nil, nil
	}
	a, err := merkle.AuthorityAt(t.loc, c)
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
