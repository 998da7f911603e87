package merkle

import (
	"slices"
	"time"

	"example.com/jlq/internal/storage/store"
)

// marksPerAge is the number of periods into which marks divide Policy.MaxAge. It bounds the
// size of a checkpoint. A record can outlive MaxAge by one period.
const marksPerAge = 32

// Policy is what the key holder lets happen without the key. It has only limits that a
// checkpoint can prove, in every copy of the log. Zero means no limit, or no interval.
type Policy struct {
	MaxAge       time.Duration `json:"max_age_ns,omitempty"`
	MaxRecords   uint64        `json:"keep_records,omitempty"`
	SignInterval time.Duration `json:"sign_interval_ns,omitempty"`
}

// period returns the time between two marks, in whole seconds.
func (p *Policy) period() time.Duration {
	return max(p.MaxAge/marksPerAge, time.Second).Truncate(time.Second)
}

// Mark states that the records below Next existed at Time, which may be after the time of
// the checkpoint. Marks are the only evidence of the age of trimmed records.
type Mark struct {
	Next uint64
	Time time.Time
}

// marks returns the marks for c, which is about to be signed. They prove all that c.Marks do
// under p, so a trim that an earlier checkpoint allowed stays allowed. That is why a mark has
// the end of its period as its time: later records can join it without making it newer.
func (p *Policy) marks(c *Checkpoint) []Mark {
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
		marks = append(marks, Mark{c.Next(), end})
	}
	return marks
}

// Authority is what a history says about changes that were made without the key.
type Authority struct {
	Policy    *Policy // the latest; nil if none was signed
	Adoptions []Event // those that were not accepted, oldest first
	Accepted  []Event // the acceptances of deleted and hidden partitions
	Breach    *Event  // the first unauthorized trim that a writer found, until it is accepted

	trimmed uint64 // the key holder has authorized the absence of the records below it
	away    Event  // the latest of its kind; unless its range is empty, the policy stops before it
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
		if a.Breach == nil { // otherwise it would cover the breach too; the acceptance covers both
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

// released returns the offset below which the policy releases the records.
func (a *Authority) released(c *Checkpoint, now time.Time) (limit uint64) {
	if a.Policy == nil {
		return 0
	}
	if keep := a.Policy.MaxRecords; keep > 0 {
		limit = c.Next() - min(c.Next(), keep)
	}
	if c.Time.After(now) { // the writer has discarded marks by its own clock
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

// Away reports whether a writer found signed records missing, below offset end. The policy
// releases nothing from them on.
func (a *Authority) Away(end uint64) bool { return a.away.From < min(a.away.To, end) }

// MustKeep returns the offset from which absent records are a fault. Unlike [Authority.MayTrim],
// it does not move past a trim that a writer has found to be unauthorized.
func (a *Authority) MustKeep(c *Checkpoint, now time.Time) uint64 {
	if a.Breach != nil {
		return min(a.Breach.From, a.MayTrim(c, now))
	}
	return a.MayTrim(c, now)
}
