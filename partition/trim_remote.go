package partition

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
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
	holds = policy.binding(holds)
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

const (
	sizesFormat   = 1
	maxSizesBytes = 1 << 20

	// rangesPerLimit is the number of ranges into which the records within a size limit are divided
	// when they are measured. Background retention drops only whole ranges, so it can exceed the
	// limit by that fraction.
	rangesPerLimit = 32

	// roundBytes is how much a background round may read beyond what its writer has appended,
	// so that a short-lived writer closes soon after a limit was set on a large log.
	roundBytes = 64 << 20
)

// sizesFile is the content of sizes.json, which caches the sizes of the records of a log on a
// cluster. The cluster reports only a total size, which includes an overhead that differs between records. Applying a
// size limit therefore requires reading the records. With this cache, all writers together read each record about once.
type sizesFile struct {
	Format int    `json:"format"`
	Log    string `json:"log"` // identifies the log, so that a new log of the same name ignores the file
	Ranges sizes  `json:"ranges"`
}

// sizedRange is the size of the records [From, To), with a newline after each.
type sizedRange struct {
	From  uint64 `json:"from"`
	To    uint64 `json:"to"`
	Bytes int64  `json:"bytes"`
}

// sizes lists ranges that do not overlap, newest first.
type sizes []sizedRange

// after returns the total size in bytes of the ranges that begin at offset or later.
func (s sizes) after(offset uint64) (bytes int64) {
	for _, r := range s {
		if r.From >= offset {
			bytes += r.Bytes
		}
	}
	return bytes
}

// cut returns the highest offset that is known to be followed by at least limit bytes.
// It returns 0 if there is none, or if limit is 0.
func (s sizes) cut(limit int64) uint64 {
	for i := 0; i < len(s) && limit > 0; i++ {
		limit -= s[i].Bytes
		if limit <= 0 {
			return s[i].From
		}
	}
	return 0
}

// measure returns the sizes of the newest records of a log on a cluster, as far back as the size
// limits of policy reach. It reads the records that sizes.json does not cover, and updates that
// file if save is set. The sizes are those of ranges of offsets. For an explicit trim, a range begins exactly where
// each limit is reached. Background retention accepts coarser ranges, to read less.
func (t *trimmer) measure(ctx context.Context, state store.State, policy *TrimPolicy, save bool) (measured sizes, _ error) {
	limits := slices.DeleteFunc([]int64{min(policy.MaxBytes, policy.MaxHeldBytes), max(policy.MaxBytes, policy.MaxHeldBytes)}, func(n int64) bool {
		// Ignore a limit that is unset, or that the log has not reached. Background retention measures before the
		// limit is reached too, so that no later round has much to read.
		return n == 0 || n > state.Bytes && !policy.background
	})
	if len(limits) == 0 {
		return nil, nil
	}
	file := t.loc.Join(filename.Sizes)
	data, err := file.Read(maxSizesBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, vfs.ErrTooLarge) {
		return nil, err
	}
	known := decodeSizes(data, state)

	var total, read int64
	need, at := limits[len(limits)-1], state.Next
	reaches := func(bytes int64) bool {
		return slices.ContainsFunc(limits, func(limit int64) bool { return total < limit && total+bytes >= limit })
	}
	rangeBytes := func() int64 { return max(limits[0], total) / rangesPerLimit }
	sealed := false // the last range begins exactly where a limit is reached, so it must not grow
	add := func(r sizedRange) {
		if last := len(measured) - 1; last >= 0 && !sealed && measured[last].Bytes+r.Bytes <= rangeBytes() {
			measured[last].From = r.From
			measured[last].Bytes += r.Bytes
		} else {
			measured = append(measured, r)
		}
		sealed = reaches(r.Bytes)
		at = r.From
		total += r.Bytes
	}
	budget := roundBytes + int64(t.appender.Stats().Bytes)
	more := func() bool { return at > state.Start && total < need && (!policy.background || read < budget) }
	// An unreadable record counts as empty, so the trim keeps more rather than less.
	log := t.log.View(ctx, reader.ViewOptions{Skip: func(Damage) error { return nil }})
	for more() {
		if len(known) > 0 && known[0].To >= at {
			r := known[0]
			// A cached range in which a limit is reached is read again if it is too coarse to
			// locate the limit.
			coarse := !policy.background || r.Bytes > rangeBytes()
			known = known[1:]
			if r.To == at && !(coarse && reaches(r.Bytes)) {
				add(r)
			}
			continue
		}
		from := at
		for rec, err := range log.Backward(at) {
			if errors.As(err, new(*RangeError)) {
				break // Another process has trimmed the older records.
			}
			if err != nil {
				return nil, err
			}
			size := int64(len(rec.Data)) + 1
			add(sizedRange{rec.Offset, at, size})
			read += size
			if t.opts.Progress != nil && !policy.background && rec.Offset%1024 == 0 {
				t.opts.Progress(min(total, need), need)
			}
			if !more() || len(known) > 0 && known[0].To >= at {
				break
			}
		}
		if at == from {
			break // nothing was read, so another process has trimmed the older records
		}
	}
	if !save || read == 0 {
		return measured, nil
	}
	// If this round stopped early, keep the older ranges that earlier rounds have measured.
	known = slices.DeleteFunc(known, func(r sizedRange) bool { return r.To > at || total >= need })
	if data, err = json.Marshal(sizesFile{sizesFormat, state.ID, slices.Concat(measured, known)}); err == nil {
		// The file is simply overwritten, because the sizes that any writer has measured are valid.
		err = file.Update(0, func([]byte) ([]byte, error) { return append(data, '\n'), nil })
	}
	if err != nil { // only warn, because full storage must not stop the trim that frees it
		t.opts.Logger.Warn("cannot save the sizes of the records, so the next trim reads them again", "log", t.local.Path, "error", err)
	}
	return measured, nil
}

// decodeSizes returns the ranges of a sizes.json that still have records. It returns none if the
// file is invalid, or describes an earlier log of the same name.
func decodeSizes(data []byte, state store.State) sizes {
	var f sizesFile
	if json.Unmarshal(data, &f) != nil || f.Format != sizesFormat || f.Log != state.ID {
		return nil
	}
	for i, r := range f.Ranges {
		if r.From >= r.To || r.Bytes < 0 || i > 0 && r.To > f.Ranges[i-1].From {
			return nil
		}
	}
	return slices.DeleteFunc(f.Ranges, func(r sizedRange) bool { return r.To <= state.Start })
}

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
