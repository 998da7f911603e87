package group

import (
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
)

const (
	// isolateAfter is the number of crashes after which the suspects are delivered one at a time. A single crash is
	// usually a deploy or a lack of memory, and no record is at fault.
	isolateAfter = 2
	// lastTurnAfter is the lowest number of crashes after which a suspect is blamed although it has not run alone. With
	// fewer, one record that crashes its consumer could take along an earlier one that only hangs.
	lastTurnAfter = 4
)

// suspects tracks the records of one partition that can have been running when a consumer crashed. A suspect is cleared
// when it is finished or nacked. The zero value means that there are none.
type suspects struct {
	offsets.Suspects // what the next commit stores

	// A record below watchTo is delivered only once a commit has stored an End above it. Another crash then has few
	// suspects. A record below isolateTo is also delivered alone.
	watchTo, isolateTo uint64
	// first is the record that had its turn at the last crash. If Options.Parallel allows any order, it goes before the
	// earlier suspects, so that it runs alone even if one of them hangs.
	first uint64

	watched   time.Duration // how long records below watchTo have been delivered
	nacked    ranges        // the suspects that were nacked under this claim
	announced bool          // the start of the isolation was logged
}

// newSuspects returns the suspects of a partition that c has just claimed.
func newSuspects(c *claim) (x suspects) {
	if c.suspects.Crashes == 0 || c.g.opts.leases {
		return x
	}
	x.Suspects = c.suspects
	x.End = min(x.End, c.logEnd)
	x.watchTo = c.logEnd // nothing shows how far a consumer came after its last commit
	switch limit := c.g.opts.MaxAttempts; {
	case limit > 0 && limit <= isolateAfter && (c.crashed || x.End == 0): // there is no attempt to spare
		x.isolateTo = x.watchTo
	case x.Crashes >= isolateAfter:
		x.isolateTo = x.End
	}
	if x.Turn != "" && x.Offset < x.End {
		x.isolateTo = max(x.isolateTo, x.Offset+1)
		if c.g.opts.Parallel {
			x.first = x.Offset
		}
	}
	return x
}

// isolates reports whether the record at offset is to be delivered alone.
func (x *suspects) isolates(offset uint64) bool { return offset < x.isolateTo && !x.nacked.has(offset) }

// openSuspects returns the suspects below the offset to that have been read from the log, and are not cleared yet.
func (s *stream) openSuspects(to uint64) (open []uint64) {
	for _, record := range s.window.slots[s.window.head:] {
		if record.offset >= to {
			break
		}
		if !record.done && !s.suspects.nacked.has(record.offset) {
			open = append(open, record.offset)
		}
	}
	return open
}

// cleared reports whether the record at offset has been finished or nacked.
func (s *stream) cleared(offset uint64) bool {
	return s.window.next > offset && !slices.Contains(s.openSuspects(offset+1), offset)
}

// clearedTo reports whether no suspect remains below the offset to.
func (s *stream) clearedTo(to uint64) bool {
	return s.window.next >= to && len(s.openSuspects(to)) == 0
}

// remainingSuspects forgets the suspects that were cleared, and returns what a commit stores about the others.
func (s *stream) remainingSuspects() offsets.Suspects {
	x := &s.suspects
	if x.Crashes == 0 || s.clearedTo(x.watchTo) {
		*x = suspects{}
		return x.Suspects
	}
	if x.Turn != "" && s.cleared(x.Offset) {
		x.EndTurn()
	}
	if x.Blamed > 0 && s.cleared(x.Culprit) {
		x.Blamed, x.Culprit = 0, 0
	}
	if x.isolateTo > 0 && s.clearedTo(x.isolateTo) {
		x.Crashes = 1 // only the latest crash can involve the remaining records
	}
	return x.Suspects
}

// awaitsTurn reports whether the partition is ready to deliver a suspect alone.
func (s *stream) awaitsTurn() bool {
	x := &s.suspects
	if x.isolateTo == 0 || s.blocked() || !s.errs.resume.IsZero() {
		return false
	}
	if s.window.next < min(x.isolateTo, s.until) && s.full.since.IsZero() {
		return true
	}
	return s.retry.queue.hasUndelayed(x.isolates)
}

// suspectGoesFirst reports whether the next record of the log goes before the retries that are due. Those would otherwise
// prolong the isolation for as long as they fail.
func (s *stream) suspectGoesFirst() bool {
	x, next := &s.suspects, s.window.next
	return next < x.isolateTo && (next <= x.first || !s.retry.queue.due().Equal(noDelay()))
}

// isLastTurn reports whether one more crash uses up the attempts of the partition's suspects.
func (s *stream) isLastTurn() bool {
	limit := s.opts.MaxAttempts
	return limit > 0 && s.suspects.Crashes >= max(limit-1, lastTurnAfter)
}

// chargeCrashes adds the crashes that count against the record of m to m.Attempts, which so far counts its nacks and this
// delivery. It returns the reason for a dead letter if the crashes have used up the record's attempts.
func (s *stream) chargeCrashes(m *Message) error {
	x, limit := &s.suspects, s.opts.MaxAttempts
	crashes := 0
	if m.Offset == s.claim.next {
		crashes = s.retry.crashes
	}
	blamed := x.Blamed > 0 && x.Culprit == m.Offset
	if blamed {
		crashes = max(crashes, x.Crashes+x.Blamed)
	}
	used := crashes
	if s.opts.RetryFor <= 0 {
		used += m.Attempts - 1
	}
	m.Attempts += crashes
	switch {
	case limit < 0 || crashes == 0:
		return nil
	case used >= limit && (blamed || limit == 1):
		// This record explains the crashes, so they must not add up against the other suspects.
		x.Crashes = min(x.Crashes, isolateAfter)
		m.Attempts--
		return crashCountError(crashes)
	case used+1 >= limit && m.Offset < x.watchTo:
		x.isolateTo = max(x.isolateTo, m.Offset+1) // a crash in the last attempt must identify the record
	}
	return nil
}

// crashCountError is the dead-letter reason of a record that keeps crashing its consumers. Its value is the number
// of crashes.
type crashCountError int

func (n crashCountError) Error() string {
	return "consumer crashed " + human.Count(n, "time") + " while processing the record"
}
