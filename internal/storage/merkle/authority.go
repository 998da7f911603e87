package merkle

import (
	"slices"
	"time"

	"example.com/jlq/internal/storage/store"
)

// periodsPerAge is the number of periods into which Policy.MaxAge is divided. A checkpoint has one age mark for
// each period, so this bounds its size. A record can outlive MaxAge by one period.
const periodsPerAge = 32

// Policy is the signed retention rules of an audit log: which records may be trimmed without the key, and how
// often the log is signed. It has only limits that a checkpoint can prove in every copy of the log. Zero means
// no limit, or no interval.
type Policy struct {
	MaxAge       time.Duration `json:"max_age_ns,omitempty"`
	MaxRecords   uint64        `json:"keep_records,omitempty"`
	SignInterval time.Duration `json:"sign_interval_ns,omitempty"`
}

// period returns the time between two age marks of a checkpoint, in whole seconds.
func (p *Policy) period() time.Duration {
	return max(p.MaxAge/periodsPerAge, time.Second).Truncate(time.Second)
}

// AgeMark states that the records below offset Next existed at Time. That may be after the
// time of the checkpoint. Age marks are the only evidence of the age of trimmed records.
type AgeMark struct {
	Next uint64
	Time time.Time
}

// ageMarks returns the age marks for c, which is about to be signed. Each one states that the records below an
// offset existed at a time. The result allows every trim that c.Marks allow under p. To keep that so, a new
// mark gets the end of its period as its time: later records can then join it without making it newer.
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
	Policy    *Policy // the latest signed policy; nil if there is none
	Adoptions []Event // the ranges that were found unsigned and are not accepted yet, oldest first
	Accepted  []Event // the acceptances of deleted and hidden partitions
	Breach    *Event  // the first unauthorized trim that a writer found, until it is accepted

	trimmed uint64 // the key holder has authorized the absence of the records below this offset
	away    Event  // the latest report of missing segments; the policy allows no trim past their start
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
	return a
}

func (a *Authority) apply(e Event) {
	switch e.Kind {
	case EventAdopt:
		a.Adoptions = append(a.Adoptions, e)
	case EventPolicy:
		a.Policy, a.trimmed = e.Policy, max(a.trimmed, e.To)
	case EventTrim:
		if a.Breach == nil { // After a breach, this would authorize the breach too. Accepting the breach later covers both.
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
	if c.Time.After(now) { // The writer discarded old age marks by its own clock, so use no earlier time.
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

// MustKeep returns the offset from which absent records are a fault. Unlike [Authority.MayTrim],
// it does not move past a trim that a writer has found to be unauthorized.
func (a *Authority) MustKeep(c *Checkpoint, now time.Time) uint64 {
	if a.Breach != nil {
		return min(a.Breach.From, a.MayTrim(c, now))
	}
	return a.MayTrim(c, now)
}
