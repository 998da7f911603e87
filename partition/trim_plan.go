package partition

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
)

// trimPlanner decides which segments a policy drops. It does no I/O.
type trimPlanner struct {
	policy *TrimPolicy
	log    trimLog
	holds  []Hold
	now    time.Time
	seal   bool // the active segment may be sealed, and dropped too

	activeSince time.Time // when the active segment was started; zero if unknown

	// signed is the checkpoint of an audit log, or nil. The records after it are not signed yet, and must be kept.
	signed    *merkle.Checkpoint
	authority *trimAuthority // how far an audit log may be trimmed without its key; nil if no such limit applies
}

// trimCandidate is a segment with the values that retention limits are compared with: how much of
// the log follows it, and its age.
type trimCandidate struct {
	*trimSeg
	newerRecords  uint64
	newerBytes    int64
	newerSegments int
	// appended is the time of the segment's last append. If that is unknown or in the future, it is
	// the time of the next segment that has a valid one, which is an upper bound. It is zero if
	// there is no such segment.
	appended time.Time
}

// plan returns a plan that drops the oldest segments, up to the first that must be kept. It gives a
// reason for each segment.
func (d *trimPlanner) plan() TrimPlan {
	candidates := make([]trimCandidate, len(d.log.segs))
	var c trimCandidate
	for i := len(candidates) - 1; i >= 0; i-- {
		c.trimSeg = &d.log.segs[i]
		if !c.last.IsZero() && !c.last.After(d.now) {
			c.appended = c.last
		}
		if d.log.ranges {
			c.newerBytes = d.log.sizes.after(c.end)
		}
		candidates[i] = c
		c.newerRecords += c.end - c.from
		c.newerBytes += c.bytes
		if c.end > c.from { // an empty active segment does not count, or a roll alone could drop the newest records
			c.newerSegments++
		}
	}

	plan := TrimPlan{Start: d.log.start, NewStart: d.log.start, Next: d.log.next, Ranges: d.log.ranges, Segments: make([]TrimSegment, len(candidates))}
	for i, c := range candidates {
		oldest := i == 0 || plan.Segments[i-1].Action == TrimDrop
		action := TrimKeep
		reason, holds := d.dropReason(c)
		switch {
		case c.from == c.end:
			reason = "is the empty active segment"
		case !c.active && c.indexed > 0 && c.base+c.indexed > c.end:
			// The index has more records than fit before the next segment. Keep this one, because a drop would also
			// delete records at offsets that the log retains.
			reason = "overlaps the next segment; run 'jlq verify' for details"
		case reason == "":
			reason = d.keepReason(c)
		case d.signed != nil && c.end > d.signed.Next():
			reason = "has unsigned records; a writer with the signing key must adopt them first"
		case d.authority != nil && d.authority.binds && c.end > d.authority.limit:
			if d.authority.away {
				reason += ", but a writer found signed records missing; move them back and open the log with its key, or use a signed trim"
			} else {
				reason += ", but the signed policy does not release it yet"
			}
			if oldest {
				plan.awaitsPolicy, plan.overruled = true, d.authority.stricter
			}
		case len(holds) > 0:
			if oldest {
				plan.Held = holds
			}
		case c.active && !d.seal:
			reason = "is the active segment"
		case !oldest:
			reason = "follows a segment that is kept"
		default:
			action, plan.NewStart = TrimDrop, c.end
			if c.missing {
				reason += "; its files are missing"
			}
		}
		if d.seal && c.active && oldest && c.end > c.from {
			plan.Seals = action == TrimDrop
			if !plan.Seals {
				var note string
				plan.Seals, note = d.sealEarly(c.trimSeg)
				reason += note
			}
		}
		plan.Segments[i] = TrimSegment{
			Base: c.base, Records: c.end - c.from, Bytes: c.bytes, CompressedBytes: c.compressed, LastAppend: c.last,
			Active: c.active, Away: c.missing, Action: action, Reason: reason,
		}
	}
	// A segment whose files were all copied or rebuilt looks newer than the segments after it, and
	// blocks their expiry. It cannot be told from one that was written before the clock was set
	// back. It is therefore kept, and its reason explains the situation.
	if n := plan.dropped(); n < len(candidates) && !candidates[n].missing && len(plan.Held) == 0 {
		byAge := Retention{MaxAge: d.policy.MaxAge}
		expired := func(c trimCandidate) bool { return c.end > c.from && d.exceeds(c, &byAge) != "" }
		if c := candidates[n]; !expired(c) && slices.ContainsFunc(candidates[n+1:], expired) {
			plan.misdated = true
			plan.Segments[n].Reason += fmt.Sprintf(", but a later segment has expired; if this one was copied or repaired, drop it with 'jlq trim --before %d'", c.end)
		}
	}
	plan.Unauthorized = d.authority != nil && plan.NewStart > max(plan.Start, d.authority.limit)
	for _, h := range d.holds {
		if from := max(h.Offset, plan.Start); from < plan.NewStart {
			plan.Lost = append(plan.Lost, Loss{Name: h.Name, Offset: from, Records: plan.NewStart - from})
		}
	}
	return plan
}

// A trim seals an active segment once sealShare of it exceeds a limit. The segment can be dropped one limit later, so
// the log peaks at a little over twice that limit. An offset implies no size, so a trim by offset also waits for
// sealBytes or sealAge. Otherwise frequent trims would each cause a roll.
const (
	sealShare = 1.0 / 8
	sealBytes = 64 << 10
	sealAge   = time.Hour
)

// sealEarly reports whether to seal the active segment s, which is the only one that the trim keeps. If that has to
// wait although s exceeds a limit, the note says so, as the last clause of a reason.
func (d *trimPlanner) sealEarly(s *trimSeg) (seal bool, note string) {
	p, records := d.policy, float64(s.end-s.from)
	age := d.now.Sub(cmp.Or(d.activeSince, d.now))
	beyond := func(limit, size float64) float64 {
		if limit == 0 || size <= limit {
			return 0
		}
		return 1 - limit/size
	}
	share := max(beyond(float64(p.MaxRecords), records), beyond(float64(p.MaxBytes), float64(s.bytes)), beyond(float64(p.MaxAge), float64(age)))
	below := float64(max(p.Before, s.from)-s.from) / records
	switch {
	case p.MaxSegments == 1: // The next trim would drop the whole segment, and with it records within the other limits.
	case share >= sealShare, below >= sealShare && (s.bytes >= sealBytes || age >= sealAge):
		return true, ""
	case below >= sealShare:
		return false, "; a trim seals it once it has 64 KiB or is an hour old"
	case share > 0, below > 0:
		return false, "; a trim seals it once an eighth of it exceeds the limit"
	}
	return false, ""
}

// dropReason describes the retention limit that the segment c exceeds, or returns "" if there is none. If consumers
// still hold records of c, so that it is kept despite that limit, dropReason returns their holds and describes the
// earliest instead.
func (d *trimPlanner) dropReason(c trimCandidate) (reason string, holds []Hold) {
	p := d.policy
	switch {
	case p.Before == math.MaxUint64:
		reason = "all records are dropped"
	case p.Before > 0 && c.end <= p.Before:
		reason = fmt.Sprintf("is below offset %d", p.Before)
	default:
		reason = d.exceeds(c, &p.Retention)
	}
	if reason == "" || p.Force {
		return reason, nil
	}
	for _, h := range d.holds {
		if h.Offset < c.end {
			holds = append(holds, h)
		}
	}
	if len(holds) == 0 {
		return reason, nil
	}
	first := slices.MinFunc(holds, func(a, b Hold) int { return cmp.Compare(a.Offset, b.Offset) })
	reason = fmt.Sprintf("held by %s, which needs offset %d", first.Name, first.Offset)
	if override := d.exceeds(c, &Retention{MaxBytes: p.MaxHeldBytes, MaxAge: p.MaxHeldAge}); override != "" {
		return fmt.Sprintf("is %s, but %s", reason, override), nil
	}
	return reason, holds
}

// exceeds describes the first limit of r that c exceeds, or returns "".
func (d *trimPlanner) exceeds(c trimCandidate, r *Retention) string {
	const followed = "is followed by at least "
	switch {
	case r.MaxRecords > 0 && c.newerRecords >= r.MaxRecords:
		return followed + human.Count(r.MaxRecords, "record")
	case r.MaxBytes > 0 && c.newerBytes >= r.MaxBytes:
		return followed + human.Count(r.MaxBytes, "byte")
	case r.MaxSegments > 0 && c.newerSegments >= r.MaxSegments:
		return followed + human.Count(r.MaxSegments, "segment")
	case r.MaxAge > 0 && !c.missing && !c.appended.IsZero() && d.now.Sub(c.appended) > r.MaxAge:
		return fmt.Sprintf("%s, more than %v", d.age(c), r.MaxAge)
	}
	return ""
}

// keepReason explains why c is within every limit.
func (d *trimPlanner) keepReason(c trimCandidate) string {
	p := d.policy
	if p.brief {
		return ""
	}
	var why []string
	if p.beforeReason != "" {
		why = append(why, p.beforeReason)
	} else if p.Before > 0 {
		why = append(why, fmt.Sprintf("extends past offset %d", p.Before-1))
	}
	if p.MaxRecords > 0 {
		why = append(why, "is needed for the last "+human.Count(p.MaxRecords, "record"))
	}
	if p.MaxBytes > 0 {
		why = append(why, "is needed for the last "+human.Count(p.MaxBytes, "byte"))
	}
	if p.MaxSegments > 0 {
		why = append(why, "is among the last "+human.Count(p.MaxSegments, "segment"))
	}
	if p.MaxAge > 0 {
		why = append(why, d.age(c))
	}
	return cmp.Or(strings.Join(why, ", "), "is kept because no limit is set")
}

// age describes when c was last appended to.
func (d *trimPlanner) age(c trimCandidate) string {
	ago := d.now.Sub(c.appended).Round(time.Second)
	switch {
	case c.missing:
		return "is missing, so its age is unknown"
	case c.appended.IsZero():
		return "has a modification time in the future, so its age is unknown"
	case !c.appended.Equal(c.last):
		return fmt.Sprintf("has a modification time in the future; a later segment was last appended to %v ago", ago)
	}
	return fmt.Sprintf("was last appended to %v ago", ago)
}
