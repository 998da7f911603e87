package merkle

import (
	"slices"
	"time"

	"example.com/jlq/internal/storage/store"
)

// periodsPerAge is the number of periods into which Policy.MaxAge is divided. For each period, a checkpoint stores one
// [AgeMark], which proves the age of that period's records. More periods make a checkpoint larger, and fewer keep records
// longer: a record can outlive MaxAge by one period.
const periodsPerAge = 32

// Policy holds the signed rules of an audit log. Even without the signing key, records may be trimmed once they are
// MaxAge old, or are not among the newest MaxRecords. An unchanged log is signed again every SignInterval. A zero field
// turns its rule off. Policy has only limits that can be verified from the signed checkpoint, in any copy of the log.
type Policy struct {
	MaxAge       time.Duration `json:"max_age_ns,omitempty"`
	MaxRecords   uint64        `json:"keep_records,omitempty"`
	SignInterval time.Duration `json:"sign_interval_ns,omitempty"`
}

// period returns the time between consecutive [AgeMark] values of a checkpoint, in whole seconds.
func (p *Policy) period() time.Duration {
	return max(p.MaxAge/periodsPerAge, time.Second).Truncate(time.Second)
}

// AgeMark states that the records below offset Next existed at Time. That may be after the
// time of the checkpoint. Age marks are the only evidence of the age of trimmed records.
type AgeMark struct {
	Next uint64
	Time time.Time
}

// ageMarks returns the age marks for the checkpoint c, which is about to be signed. Each one states that the records
// below an offset existed at a time. The result allows every trim that c.Marks allow under p. Time is divided into
// periods that are a fraction of p.MaxAge long, and a new mark is dated at the end of the current one. The mark can
// then be extended to later records of that period without a later date, which would delay the trim of its earlier
// records.
func (p *Policy) ageMarks(c *Checkpoint) []AgeMark {
	marks := slices.Clone(c.Marks)
	if p == nil || p.MaxAge == 0 {
		return marks
	}
	for len(marks) > 1 && c.Time.Sub(marks[1].Time) >= p.MaxAge {
		marks = marks[1:]
	}
	last, end := len(marks)-1, c.Time.Truncate(p.period()).Add(p.period())
	switch {
	case c.Size == 0, last >= 0 && marks[last].Next == c.Next():
	case last >= 0 && marks[last].Time.After(c.Time):
		marks[last].Next = c.Next()
	default:
		marks = append(marks, AgeMark{c.Next(), end})
	}
	return marks
}

// Authority is the state that results from replaying an audit log's signed history. It says which records may
// be absent, and which changes were made without the key.
type Authority struct {
	Policy *Policy // the latest signed policy; nil if there is none
	// Adoptions lists, oldest first, the ranges of records that a writer found without a signature and then signed. A
	// range is removed when the key holder accepts it.
	Adoptions []Event
	Accepted  []Event // the key holder's approvals of partitions that were deleted, or that consumers may no longer read
	Breach    *Event  // the first unauthorized trim that a writer found, until the key holder accepts it
	Erased    Erased  // the records that blank lines may replace

	trimmed uint64 // the key holder has authorized the absence of the records below this offset
	// away is the latest event in which a writer reported missing segments. The policy allows no trim past their start.
	away Event
}

// AuthorityAt replays the history that c signs. The result is as trustworthy as c. If the file
// contradicts c, the error matches [ErrMismatch].
func AuthorityAt(dir store.Location, c *Checkpoint) (Authority, error) {
	events, _, err := HistoryAt(dir, c)
	return replay(events), err
}

func replay(events []Event) (a Authority) {
	for _, e := range events {
		a.apply(e)
	}
	a.Erased = ErasedIn(events)
	return a
}

func (a *Authority) apply(e Event) {
	switch e.Kind {
	case EventAdopt:
		a.Adoptions = append(a.Adoptions, e)
	case EventPolicy:
		a.Policy, a.trimmed = e.Policy, max(a.trimmed, e.To)
	case EventTrim:
		// Raising a.trimmed authorizes the absence of all earlier records, including any that were trimmed without
		// authorization (a breach). A trim after a breach therefore counts only once the key holder accepts the breach.
		if a.Breach == nil {
			a.trimmed = max(a.trimmed, e.To)
		}
	case EventBreach:
		a.Breach = &e
	case EventAway:
		a.away = e
	case EventAccept:
		a.accept(e)
	}
}

func (a *Authority) accept(e Event) {
	switch e.Change {
	case ChangeAdopted, ChangeAfterClose:
		a.Adoptions = slices.DeleteFunc(a.Adoptions, func(adopt Event) bool { return e.From <= adopt.From && adopt.To <= e.To })
	case ChangeTrimmed:
		a.trimmed, a.Breach = max(a.trimmed, e.To), nil
	case ChangeDeleted, ChangeHidden:
		a.Accepted = append(a.Accepted, e)
	}
}

// MayTrim returns the offset below which records may be absent from a log with the checkpoint c.
func (a *Authority) MayTrim(c *Checkpoint, now time.Time) uint64 {
	return max(c.First, a.trimmed, a.released(c, now))
}

// released returns the offset below which the signed policy allows records to be trimmed at time now.
func (a *Authority) released(c *Checkpoint, now time.Time) (limit uint64) {
	if a.Policy == nil {
		return 0
	}
	if keep := a.Policy.MaxRecords; keep > 0 {
		limit = c.Next() - min(c.Next(), keep)
	}
	// When it signed c, the writer kept only the newest of the age marks that had expired by its own clock. If our clock
	// is behind, that mark would seem unexpired and a valid trim unauthorized, so use the writer's time.
	if c.Time.After(now) {
		now = c.Time
	}
	for _, m := range c.Marks {
		if a.Policy.MaxAge > 0 && now.Sub(m.Time) >= a.Policy.MaxAge {
			limit = max(limit, m.Next)
		}
	}
	if a.away.From < a.away.To {
		return min(limit, a.away.From)
	}
	return limit
}

// Away reports whether a writer found signed records missing below offset end. The policy allows no trim of
// those records or later ones.
func (a *Authority) Away(end uint64) bool { return a.away.From < min(a.away.To, end) }

// MustKeep returns the offset from which the log must still have its records. Unlike the result of [Authority.MayTrim],
// it is never past the start of a trim that a writer has found to be unauthorized.
func (a *Authority) MustKeep(c *Checkpoint, now time.Time) uint64 {
	if a.Breach != nil {
		return min(a.Breach.From, a.MayTrim(c, now))
	}
	return a.MayTrim(c, now)
}
