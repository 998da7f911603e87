package partition

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/settings"
)

// Retention limits how much a log keeps. The zero value keeps everything.
//
// Retention drops whole sealed segments, oldest first. A size limit drops a
// segment only if the newer segments alone reach that limit. The log can
// therefore exceed a limit by one segment, plus the records appended during a
// round. If several limits are set, the strictest applies.
//
// The writer derives the segment limits that MaxBytes, MaxRecords and MaxAge need,
// unless [Options] sets them. A segment is then about an eighth of a large limit, or
// as large as a small one.
//
// The writer runs a round of retention in the background after Open, after each
// roll, periodically if MaxAge is set, and during Close. Dropped records cannot
// be recovered, and reading them returns a [*RangeError]. In an audit log with a signed
// policy, a round drops only what that policy allows too; see [example.com/jlq/audit.SignPolicy].
//
// A log on a cluster has no segments, so the limits apply to single records, and MaxSegments
// is refused. Ages come from the servers' clocks. A round runs at most five seconds after an
// append, periodically if MaxAge is set, and during Close. It can keep about 3% more than
// MaxBytes. To apply a size limit, the writer reads each record back once to measure it.
type Retention struct {
	// MaxBytes is the number of bytes of records to keep. It excludes the index,
	// which takes 8 bytes per record. 0 means no limit.
	//
	// It counts uncompressed bytes. Compression therefore lowers disk use, and neither
	// undoing it nor a delay in it makes retention drop more records.
	MaxBytes int64
	// MaxRecords is the number of records to keep. 0 means no limit.
	MaxRecords uint64
	// MaxSegments is the number of segments to keep, including the active segment
	// unless it is empty. 0 means no limit. It needs a segment limit or calls to
	// [Partition.Roll]. Without such a limit, Open warns even if there is no Logger.
	MaxSegments int
	// MaxAge is how long to keep a segment after its last append. 0 means no limit.
	// A number without a unit, such as 28, is in nanoseconds, and causes a warning even without a Logger.
	//
	// Age comes from the modification time of the records file, not from timestamps
	// in the records. If the segment's index and checksum file are both older, the
	// later of their times is used, so saving or touching the records has no effect.
	//
	// If that time is in the future, the time of the next segment with a valid time
	// is used. If there is none, the segment is kept. A missing segment, such as one
	// in cold storage, has no age, so MaxAge drops neither it nor any later segment.
	// Crash recovery rewrites the end of a segment, which resets its age.
	MaxAge time.Duration

	// Hold, if not nil, returns the records to keep despite the limits. It is called
	// before each round. If it fails, nothing is dropped.
	//
	// If Hold is nil, each consumer group that is registered with the log or its
	// topic holds the records that it has not consumed. See package group. Use
	// [HoldNothing] to ignore the groups.
	Hold HoldFunc

	// MaxHeldBytes and MaxHeldAge limit the effect of holds. A held segment that
	// exceeds one of the limits above is dropped once MaxHeldBytes of records follow
	// it, or once it is older than MaxHeldAge. The loss is reported in
	// [TrimPlan.Lost], in [RetentionStats] and to [Options.Logger]. 0 means no limit.
	MaxHeldBytes int64
	MaxHeldAge   time.Duration
}

// HoldNothing is a [HoldFunc] that lets retention drop records that consumer
// groups have not consumed.
func HoldNothing() (holds []Hold, release func(), err error) { return nil, nil, nil }

// HoldFunc returns the current holds on a log. They must not change until release
// is called, which happens once the outcome of the trim is durable. release may
// be nil.
type HoldFunc func() (holds []Hold, release func(), err error)

// Hold keeps the records from Offset on for the consumer called Name.
type Hold struct {
	Name   string `json:"name"`
	Offset uint64 `json:"offset"`
}

// any reports whether any limit is set.
func (r *Retention) any() bool {
	return r.MaxBytes > 0 || r.MaxRecords > 0 || r.MaxSegments > 0 || r.MaxAge > 0
}

// check rejects negative limits.
func (r *Retention) check() error {
	if r.MaxBytes < 0 || r.MaxSegments < 0 || r.MaxAge < 0 {
		return fmt.Errorf("%w: retention limits must not be negative: MaxBytes %d, MaxSegments %d, MaxAge %v", fs.ErrInvalid, r.MaxBytes, r.MaxSegments, r.MaxAge)
	}
	if r.MaxHeldBytes < 0 || r.MaxHeldAge < 0 {
		return fmt.Errorf("%w: hold limits must not be negative: MaxHeldBytes %d, MaxHeldAge %v", fs.ErrInvalid, r.MaxHeldBytes, r.MaxHeldAge)
	}
	return nil
}

// warnOfUnits warns of each age limit that looks like a number without a unit.
func (r *Retention) warnOfUnits(logger *slog.Logger, path string) {
	settings.WarnOfUnit(logger, path, "MaxAge", r.MaxAge)
	settings.WarnOfUnit(logger, path, "MaxHeldAge", r.MaxHeldAge)
}

// TrimPolicy selects the segments that [Partition.ApplyTrim] drops: those below
// Before, and those that exceed a limit of Retention.
type TrimPolicy struct {
	policyKey //lint:ignore U1000 private.Of uses it

	// Before drops the segments whose records are all below this offset. 0 drops
	// nothing, and math.MaxUint64 drops everything.
	Before uint64
	// Retention sets further limits. If its Hold is nil, the holds of
	// [Options.Retention] apply, which default to the consumer groups.
	Retention
	// Force ignores holds, and proceeds even if they cannot be read.
	Force bool
	// Sign records in the history of an audit log that the key holder authorizes this trim.
	// ApplyTrim then fails with [ErrNoKey] unless the partition has [Options.SigningKey].
	// Do not sign limits that others can edit, such as those of [ReadConfig].
	Sign bool

	// beforeReason is why the segments that are not below Before are kept, if the caller derived Before from something else.
	beforeReason string

	routine bool // the trim must stay within the signed policy of an audit log
	// brief makes the TrimPlan omit its reasons for keeping the segments that exceed no limit.
	brief      bool
	background bool            // this is background retention on a cluster, which may drop less to save reads
	ctx        context.Context // interrupts the trim of a log without segments; nil means never
}

type (
	policyKey     = private.Key[*privatePolicy]
	privatePolicy TrimPolicy
)

func (*privatePolicy) Bind(p *TrimPolicy) *privatePolicy { return (*privatePolicy)(p) }

// SetContext lets ctx interrupt the trim of a log without segments, such as one on a cluster. Such a trim may read many
// records.
func (p *privatePolicy) SetContext(ctx context.Context) { p.ctx = ctx }

// SetBeforeReason sets the reason that a plan gives for a segment that Before keeps, such as "has newer records".
func (p *privatePolicy) SetBeforeReason(reason string) { p.beforeReason = reason }

// SetRoutine makes the trim drop only what the signed policy of an audit log allows, as background retention does.
func (p *privatePolicy) SetRoutine() { p.routine = true }

// Values of [TrimSegment.Action].
const (
	TrimDrop = "drop"
	TrimKeep = "keep"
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
	// and the trim is not signed. A strict verification then fails.
	Unauthorized bool `json:"unauthorized,omitempty"`

	awaitsPolicy bool // the trim stopped at a segment that the signed policy of an audit log keeps
	overruled    bool // awaitsPolicy is set, and the trim's limits are stricter than the signed ones
	misdated     bool // MaxAge keeps a segment because its file times are recent, although a later segment has expired
}

// Loss reports that a trim drops Records records, starting at Offset, that the
// consumer called Name still needed.
type Loss struct {
	Name    string `json:"name"`
	Offset  uint64 `json:"offset"`
	Records uint64 `json:"records"`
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
