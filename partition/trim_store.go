package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// trimStore applies policy to a log on a cluster. Any number of processes may run it at once. It
// takes no lock on the consumer groups, and plans again if one of them has meanwhile come to need
// the dropped records.
//
// The effect of a crash before each step:
//
//	save the measured sizes                 nothing has changed
//	settle the idempotency keys             nothing has changed
//	announce the new start in offsets.json  nothing has changed
//	drop the records                        the log is whole; a new or reset group waits briefly for the drop
func (t *trimmer) trimStore(policy *TrimPolicy) (TrimPlan, error) {
	ctx := cmp.Or(policy.ctx, context.Background())
	for {
		plan, err := t.withHolds(policy, false, func(holds []Hold) (TrimPlan, error) {
			plan, err := t.planStore(policy, holds, true)
			if err != nil || plan.NewStart == plan.Start {
				return plan, err
			}
			// A trim must work even if the keys cannot be updated, because the storage is full or
			// the user may access only the NATS stream that holds the records.
			log := private.Of(t.log).Remote()
			if err := log.SettleKeys(ctx); vfs.NoSpace(err) || errors.Is(err, fs.ErrPermission) {
				t.warn(fmt.Sprintf("cannot update the idempotency keys before a trim, so the repeat of an interrupted append may be refused: %v", err))
			} else if err != nil {
				return plan, t.loc.Error("trim", err)
			}
			if policy.Hold == nil && t.opts.Retention.Hold == nil {
				// With Force, the trim proceeds even if offsets.json cannot be updated. A new hold
				// still causes a new plan, so that the loss is reported.
				if err := t.announce(&plan, holds); err != nil && (!policy.Force || errors.Is(err, offsets.ErrNewHold)) {
					return plan, fmt.Errorf("nothing was dropped: %w", err)
				}
			}
			err = log.Trim(ctx, plan.NewStart)
			plan.Done = err == nil
			return plan, t.loc.Error("trim", err)
		})
		if !errors.Is(err, offsets.ErrNewHold) {
			return plan, err
		}
	}
}

// announce records the planned trim in offsets.json, so that no consumer group moves into the
// dropped records afterwards. holds are the group offsets from which plan was made. If a group now
// needs other dropped records, the error matches [offsets.ErrNewHold].
func (t *trimmer) announce(plan *TrimPlan, holds []Hold) error {
	groupStore, err := offsets.Locate(t.loc)
	if err != nil {
		return err
	}
	known := make(map[string]uint64, len(holds))
	for _, h := range holds {
		known[h.Name] = h.Offset
	}
	return offsets.Announce(groupStore, plan.NewStart, plan.Next, known)
}

// planStore returns the plan for trimming a log on a cluster, which has no segments. It divides the
// log at each offset where the decision can change, and gives the planner these ranges as segments.
// If save is set, it stores the sizes that it has measured.
func (t *trimmer) planStore(policy *TrimPolicy, holds []Hold, save bool) (TrimPlan, error) {
	ctx, log := cmp.Or(policy.ctx, context.Background()), private.Of(t.log).Remote()
	if policy.MaxSegments > 0 {
		return TrimPlan{}, t.loc.Error("trim", errNeedsSegments(SettingMaxSegments))
	}
	state, err := log.State(ctx)
	if err != nil {
		return TrimPlan{}, t.loc.Error("trim", err)
	}
	if policy.Before > state.Next && policy.Before != math.MaxUint64 {
		return TrimPlan{}, &RangeError{Offset: policy.Before, Start: state.Start, Next: state.Next}
	}
	d := trimPlanner{policy: policy, holds: holds, log: trimLog{start: state.Start, next: state.Next, ranges: true}}
	dated := !policy.brief || policy.MaxAge > 0 || policy.MaxHeldAge > 0
	if dated { // use the servers' clock, so that a client with a wrong one expires nothing early
		d.now, err = log.Now(ctx)
		if err != nil {
			return TrimPlan{}, t.loc.Error("trim", err)
		}
	}

	// Find the offsets at which to divide the log. The variable limit is the offset below which retention wants to drop
	// records. Those that a consumer group still needs are kept, unless they exceed MaxHeldBytes or MaxHeldAge. The
	// variable override is the offset below which they do.
	d.log.sizes, err = t.measure(ctx, state, policy, save)
	if err != nil {
		return TrimPlan{}, err
	}
	below := func(maxBytes int64, maxAge time.Duration) (offset uint64, err error) {
		if maxAge > 0 {
			offset, err = log.Since(ctx, d.now.Add(-maxAge))
		}
		return max(offset, d.log.sizes.cut(maxBytes)), t.loc.Error("trim", err)
	}
	limit, err := below(policy.MaxBytes, policy.MaxAge)
	if err != nil {
		return TrimPlan{}, err
	}
	limit = max(limit, policy.Before)
	if policy.MaxRecords > 0 {
		limit = max(limit, state.Next-min(state.Next, policy.MaxRecords))
	}
	limit = min(limit, state.Next)
	cuts, held := []uint64{limit, state.Next}, limit
	for _, h := range holds {
		held = min(held, h.Offset)
	}
	if held < limit && !policy.Force {
		override, err := below(policy.MaxHeldBytes, policy.MaxHeldAge)
		if err != nil {
			return TrimPlan{}, err
		}
		cuts = append(cuts, min(max(held, override), limit), held)
	}
	if limit > state.Start {
		d.signed, err = t.audit.storedCheckpoint()
		if err != nil {
			return TrimPlan{}, err
		}
		if d.signed != nil {
			cuts = append(cuts, min(d.signed.Next(), limit))
		}
		d.authority, err = t.trimAuthority(d.signed, policy)
		if err != nil {
			return TrimPlan{}, err
		}
		if d.authority != nil && d.authority.binds {
			cuts = append(cuts, min(d.authority.limit, limit))
		}
	}

	slices.Sort(cuts)
	from := state.Start
	for _, end := range cuts {
		if end <= from {
			continue
		}
		share := float64(end-from) / float64(state.Next-state.Start)
		s := trimSeg{base: from, from: from, end: end, bytes: int64(share * float64(state.Bytes))}
		if dated {
			// A range has the time of its last record. If that record is gone, the planner uses the time of the next range.
			s.last, err = log.StoredAt(ctx, end-1)
			if err != nil && !errors.Is(err, store.ErrMissing) {
				return TrimPlan{}, t.loc.Error("trim", err)
			}
			if s.last.After(d.now) { // the record was appended after d.now was read
				s.last = d.now
			}
		}
		d.log.segs = append(d.log.segs, s)
		from = end
	}
	plan := d.plan()
	if d.signed != nil && plan.NewStart > plan.Start {
		// Check that the hashes of the dropped records are stored. Without them, the rest of an audit log could not be
		// restored.
		if err := merkle.CheckTrimAt(t.loc, plan.Start, plan.NewStart); err != nil {
			return TrimPlan{}, err
		}
	}
	return plan, nil
}
