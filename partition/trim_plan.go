package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// TrimPlan lists the segments that a trim drops and keeps, with the reasons. Its
// JSON keys are stable.
type TrimPlan struct {
	Done     bool          `json:"done"`           // segments were dropped; always false from PlanTrim
	Start    uint64        `json:"start"`          // first retained offset before the trim
	NewStart uint64        `json:"new_start"`      // first retained offset after the trim
	Next     uint64        `json:"next"`           // offset of the next append
	Segments []TrimSegment `json:"segments"`       // oldest first
	Held     []Hold        `json:"held,omitempty"` // holds that keep segments from being dropped
	Lost     []Loss        `json:"lost,omitempty"` // held records that are dropped
	// Seals reports that the trim seals the active segment, to drop it now or in a later trim.
	Seals bool `json:"seals,omitempty"`
	// HoldsUnknown is the error from reading the holds, if Force ignored one.
	HoldsUnknown string `json:"holds_unknown,omitempty"`
	// Ranges reports that the log has no segments, as on a cluster. Segments then lists ranges
	// of records. Their Bytes are estimates, which include the servers' overhead.
	Ranges bool `json:"ranges,omitempty"`
	// Unauthorized reports that the trim drops records of an audit log although its signed policy does not allow that
	// and the trim is not signed. Verification then fails.
	Unauthorized bool `json:"unauthorized,omitempty"`

	awaitsPolicy bool // the trim stopped at a segment that the signed policy of an audit log keeps
	overruled    bool // awaitsPolicy is set, and the trim's limits are stricter than the signed ones
	misdated     bool // MaxAge keeps a segment because its file times are recent, although a later segment has expired
}

// TrimSegment is one segment in a [TrimPlan].
type TrimSegment struct {
	Base       uint64    `json:"base"` // first offset
	Records    uint64    `json:"records"`
	Bytes      int64     `json:"bytes"`                // uncompressed size of the records file
	LastAppend time.Time `json:"last_append,omitzero"` // the time from which Retention.MaxAge counts; zero if unknown
	Active     bool      `json:"active,omitempty"`     // this is the active segment
	Away       bool      `json:"away,omitempty"`       // the records file is missing
	Action     string    `json:"action"`               // TrimDrop or TrimKeep
	Reason     string    `json:"reason"`               // for display; the wording may change

	// CompressedBytes is the size of the records file on disk if it is compressed, or else 0.
	CompressedBytes int64 `json:"compressed_bytes,omitempty"`
}

// Values of [TrimSegment.Action].
const (
	TrimDrop = "drop"
	TrimKeep = "keep"
)

// Loss reports that a trim drops Records records, starting at Offset, that the
// consumer called Name still needed.
type Loss struct {
	Name    string `json:"name"`
	Offset  uint64 `json:"offset"`
	Records uint64 `json:"records"`
}

// Dropped returns the totals of the segments that the plan drops.
func (p *TrimPlan) Dropped() (segments int, records uint64, bytes int64) {
	for i := range p.Segments {
		if s := &p.Segments[i]; s.Action == TrimDrop {
			segments++
			records += s.Records
			bytes += s.Bytes
		}
	}
	return segments, records, bytes
}

// dropped returns the number of segments that the plan drops.
func (p *TrimPlan) dropped() (n int) {
	for n < len(p.Segments) && p.Segments[n].Action == TrimDrop {
		n++
	}
	return n
}

// prepend merges the plan of an earlier pass of the same trim into p, so that p reports everything
// that both passes dropped.
func (p *TrimPlan) prepend(earlier *TrimPlan) {
	p.Done = true
	p.Start = earlier.Start
	p.Unauthorized = p.Unauthorized || earlier.Unauthorized
	p.Segments = slices.Concat(earlier.Segments[:earlier.dropped()], p.Segments)
	for _, l := range earlier.Lost {
		if i := slices.IndexFunc(p.Lost, func(later Loss) bool { return later.Name == l.Name }); i >= 0 {
			p.Lost[i].Offset = l.Offset
			p.Lost[i].Records += l.Records
		} else {
			p.Lost = append(p.Lost, l)
		}
	}
}

// planTrim returns the plan for trimming a local log with policy and holds. The plan may include
// the active segment only if seal is set.
func (t *trimmer) planTrim(policy *TrimPolicy, holds []Hold, seal bool) (TrimPlan, error) {
	for {
		log, err := t.snapshot()
		if err != nil {
			return TrimPlan{}, err
		}
		if policy.Before > log.next && policy.Before != math.MaxUint64 {
			return TrimPlan{}, &RangeError{Offset: policy.Before, Start: log.start, Next: log.next}
		}
		d := trimPlanner{policy: policy, log: log, holds: policy.binding(holds), now: time.Now(), seal: seal}
		c, err := t.audit.checkpoint()
		if err != nil {
			return TrimPlan{}, err
		}
		d.authority, err = t.trimAuthority(c, policy)
		if err != nil {
			return TrimPlan{}, err
		}
		if t.audit.signing == nil {
			// Without the signing key, unsigned records must be kept. A writer with the key needs no such
			// limit, because it signs each segment when it seals it.
			d.signed = c
			if d.signed == nil && t.opts.mirror.audit {
				// This log copies an audit log, and has no checkpoint yet. An empty one keeps every record, because
				// each must be hashed before it is dropped.
				d.signed = &merkle.Checkpoint{}
			}
		}
		plan := d.plan()
		if seal && plan.dropped() == len(log.segs)-1 {
			// Only the active segment is kept, so its age matters. A dry run also works if partition.json is damaged,
			// which the reader has reported.
			meta, _, err := segment.ReadMeta(t.opts.FS, t.local.Path)
			if _, damaged := errors.AsType[*segment.CorruptError](err); err != nil && !damaged {
				return TrimPlan{}, err
			}
			d.activeSince = t.activeSince(meta)
			plan = d.plan()
		}

		// A user may have touched or replaced a sealed segment since its size and time were cached.
		// Check the dropped segments and the first one that is kept, and plan again if any has
		// changed.
		stale := false
		for _, old := range log.segs[:min(plan.dropped()+1, len(log.segs))] {
			if !old.cached {
				continue
			}
			s := old
			if err := t.statSegment(&s); err != nil {
				return plan, err
			}
			stale = stale || s.missing || s.indexed != old.indexed || s.bytes != old.bytes || !s.last.Equal(old.last)
		}
		if !stale {
			return plan, nil
		}
	}
}

// trimLog is the snapshot of a log from which a trim is planned.
type trimLog struct {
	start, next uint64    // the log has the offsets [start, next)
	segs        []trimSeg // oldest first; the last is the active segment

	// ranges is set for a log on a cluster. Its segs are ranges of records with estimated sizes,
	// and none is active. sizes then holds the measured sizes of its newest records.
	ranges bool
	sizes  sizes
}

// trimSeg is one segment of a trimLog.
type trimSeg struct {
	base       uint64    // the first offset, which names the segment's files
	from, end  uint64    // the retained records are the offsets [from, end)
	bytes      int64     // the uncompressed size of the records
	compressed int64     // the size on disk if the segment is compressed, otherwise 0
	last       time.Time // the time of the last append; zero if unknown
	indexed    uint64    // the number of records in the index if that is complete, otherwise 0
	active     bool      // the writer appends to this segment
	missing    bool      // there is no records file
	// cached means that the fields bytes, compressed, last and indexed come from the trimmer's cache, and may be stale.
	cached bool
}

// snapshot lists the segments of a local log with their offsets, sizes and times. It uses cached
// values for sealed segments.
func (t *trimmer) snapshot() (trimLog, error) {
	active := uint64(math.MaxUint64)
	if t.live != nil {
		active = t.live.Base()
	}
	if err := t.log.Refresh(); err != nil {
		return trimLog{}, err
	}
	found, err := t.segments().List()
	if err != nil {
		return trimLog{}, err
	}
	// Ignore the files of a roll in progress, which may still be undone.
	found = slices.DeleteFunc(found, func(f segment.Files) bool { return f.Base > active })
	start, next, err := t.log.Bounds(context.Background())
	if err != nil {
		return trimLog{}, err
	}
	var orphans []uint64 // the base offsets of missing segments whose index remains
	for _, f := range found {
		if n, err := t.segments().OrphanRecords(f, start); err != nil {
			return trimLog{}, err
		} else if n > 0 {
			orphans = append(orphans, f.Base)
		}
	}
	log := segmentsFrom(start, next, segment.WithRecords(found))
	for i := range log.segs {
		s := &log.segs[i]
		at, _ := segment.FindBase(found, s.base)
		v, _ := t.statCache.Load(s.base)
		if known, ok := v.(trimSeg); ok && !s.active && found[at].HasPlain == (known.compressed == 0) {
			s.compressed = known.compressed
			s.bytes = known.bytes
			s.last = known.last
			s.indexed = known.indexed
			s.cached = true
		} else if err := t.statSegment(s); err != nil {
			return trimLog{}, err
		}
	}
	return log.withMissing(orphans), nil
}

// segmentsFrom builds a trimLog from file names alone: each segment ends where the
// next one begins, and the last ends at next.
func segmentsFrom(start, next uint64, pairs []segment.Pair) trimLog {
	pairs = segment.Retained(pairs, start)
	log := trimLog{start: start, next: next}
	for i, pair := range pairs {
		s := trimSeg{base: pair.Base, from: max(pair.Base, start), end: next, active: i == len(pairs)-1}
		if !s.active {
			s.end = pairs[i+1].Base
		}
		log.segs = append(log.segs, s)
	}
	return log
}

// statSegment sets the sizes, time and record count of s from its files, and caches them if s is
// sealed. If the records file does not exist, it sets s.missing.
func (t *trimmer) statSegment(s *trimSeg) error {
	pair := t.segments().Pair(s.base)
	info, compressed, err := t.segments().StatStored(pair)
	s.compressed = 0
	if err == nil && compressed {
		s.compressed = info.Size
		info, err = t.segments().Stat(pair)
	}
	if err != nil {
		t.statCache.Delete(s.base)
		s.missing = errors.Is(err, fs.ErrNotExist)
		return ignoreMissing(err)
	}
	idx, err := t.segments().StatIndex(pair)
	if ignoreMissing(err) != nil {
		return err
	}
	s.bytes = info.Size
	s.indexed = 0
	s.last, err = t.segments().LastAppend(pair, info, idx)
	if err != nil || s.active {
		return err
	}
	n := index.Count(idx.Size)
	complete := n == 0 || s.base+n == s.end
	if !complete {
		complete, err = t.segments().IndexCovers(pair, n, s.bytes)
		if err != nil {
			return err
		}
	}
	if complete {
		s.indexed = n
	}
	// A read-only partition caches nothing: a segment that looks sealed to it
	// grows again if the writer's roll fails.
	if t.live != nil {
		t.statCache.Store(s.base, *s)
	}
	return nil
}

// withMissing returns l with a missing segment for each range of offsets that no file holds.
// Otherwise the range would count as part of the previous segment, and would be dropped unreported
// and by that segment's age. orphans has the sorted base offsets of segments of which only the
// index remains, and a range is split at each of them.
func (l trimLog) withMissing(orphans []uint64) trimLog {
	untilOrphan := func(from, end uint64) uint64 {
		if i, _ := slices.BinarySearch(orphans, from+1); i < len(orphans) {
			return min(end, orphans[i])
		}
		return end
	}
	all := make([]trimSeg, 0, len(l.segs))
	covered := l.start
	for _, s := range l.segs {
		for covered < s.from {
			gap := trimSeg{base: covered, from: covered, end: untilOrphan(covered, s.from), missing: true}
			all = append(all, gap)
			covered = gap.end
		}
		switch {
		case s.active:
		case s.indexed > 0:
			s.end = min(s.end, s.base+s.indexed)
		default:
			s.end = untilOrphan(s.base, s.end)
		}
		if s.end > s.from || s.active { // omit a segment that ends at or below the start of the log
			all = append(all, s)
			covered = s.end
		}
	}
	l.segs = all
	return l
}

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
		return d.age(c) + ", more than " + r.values().Text(SettingMaxAge)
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
