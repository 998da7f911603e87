package partition

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/storage/merkle"
)

// maxSkew is how long retention waits after records have expired, so that a verifier whose clock
// is slightly behind agrees. Short age limits get a fraction of the limit instead.
const (
	maxSkew     = time.Minute
	skewsPerAge = 32
)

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
func (t *trimmer) trimAuthority(c *merkle.Checkpoint, policy *TrimPolicy) (*trimAuthority, error) {
	if c == nil || c.Origin == "" || policy.Sign { // a mirror has no origin before its first checkpoint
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
