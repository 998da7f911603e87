package partition

import (
	"cmp"
	"context"
	"math"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
)

// planArchive returns the plan for trimming a log in object storage. Each object counts as a
// segment, and no consumer group holds records back.
func (t *trimmer) planArchive(policy *TrimPolicy) (TrimPlan, error) {
	if err := policy.check(); err != nil {
		return TrimPlan{}, err
	}
	log := private.Of(t.log).Remote().(store.Archive)
	ctx := cmp.Or(policy.ctx, context.Background())
	state, err := log.State(ctx)
	if err != nil {
		return TrimPlan{}, t.loc.Error("trim", err)
	}
	if policy.Before > state.Next && policy.Before != math.MaxUint64 {
		return TrimPlan{}, &RangeError{Offset: policy.Before, Start: state.Start, Next: state.Next}
	}
	extents, err := log.Extents(ctx)
	if err != nil {
		return TrimPlan{}, t.loc.Error("trim", err)
	}
	d := trimPlanner{policy: policy, now: time.Now(), log: trimLog{start: state.Start, next: state.Next}}
	for _, e := range extents {
		if e.To <= state.Next {
			d.log.segs = append(d.log.segs, trimSeg{base: e.From, from: e.From, end: e.To, bytes: e.Bytes, compressed: e.Stored, last: e.Time})
		}
	}
	d.signed, err = t.audit.storedCheckpoint()
	if err != nil {
		return TrimPlan{}, err
	}
	d.authority, err = t.trimAuthority(d.signed, policy)
	if err != nil {
		return TrimPlan{}, err
	}
	return d.plan(), nil
}
