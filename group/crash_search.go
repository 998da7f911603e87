package group

import (
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/offsets"
)

const (
	// shortTurn is how long the other records wait for a suspect that runs alone. longTurn is that time in the suspect's
	// last attempt, if short turns have failed to tell the suspects apart.
	shortTurn = 2 * time.Second
	longTurn  = time.Minute

	// The commits of the watch may take one part in commitShare of the time, plus commitAllowance. Within that, each covers
	// as few records as possible, because a crash makes suspects of them.
	commitShare     = 20
	commitAllowance = 50 * time.Millisecond
	// watchCommits is the length of the watch, in commit intervals. The dead consumer's last commit is at most one interval
	// before its crash, and the others allow for a slower start.
	watchCommits = 5
)

const (
	// isolateAfter is the number of crashes after which the suspects are delivered one at a time. A single crash is
	// usually a deploy or a lack of memory, and no record is at fault.
	isolateAfter = 2
	// lastTurnAfter is the lowest number of crashes after which a suspect is blamed although it has not run alone. With
	// fewer, one record that crashes its consumer could take along an earlier one that only hangs.
	lastTurnAfter = 4
)

// crashSearch looks for a record that crashes its consumer, in all partitions of a member. It has two stages.
//
// After any crash, the watch delivers at full concurrency, but commits ahead of delivery how far it may go. A second crash
// therefore has few suspects. The isolation then gives each of those a turn, in which the member starts no other record.
// A crash during a turn is blamed on that record alone.
//
// Only the goroutine that takes the member's messages uses it.
type crashSearch struct {
	held    *[]*stream // the member's partitions, when streams was selected from them
	streams []*stream  // the partitions that have yet to deliver a suspect
	inTurn  bool       // the record that was delivered last has a turn
	unsaved []*stream  // the partitions whose suspects must be committed before the next delivery

	// ambiguous means that several suspects were running at the last crash, although they had turns.
	ambiguous bool
	// mustCommitTurn means that the offsets file can still blame a crash on a record whose turn is over.
	mustCommitTurn bool

	waitEnd time.Time // when to stop waiting for the running records; zero while nothing waits
	overdue int       // the number of running records that are no longer waited for

	step       uint64        // how many offsets a commit of the watch covers
	stepped    time.Time     // when the last such commit began
	commitTime time.Duration // how long it took
	excess     time.Duration // by how much these commits have exceeded their share of the time
}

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
		if c.g.opts.Parallel && !c.ordered.Load() {
			x.first = x.Offset
		}
	}
	return x
}

// active reports whether each delivery must go through [Member.noteDelivery].
func (c *crashSearch) active() bool { return len(c.streams) > 0 || c.inTurn || len(c.unsaved) > 0 }

// nextTurn returns the partition whose suspect is to be delivered next, or nil. held is the member's partitions.
func (c *crashSearch) nextTurn(held *[]*stream) (next *stream) {
	if c.held != held {
		c.held, c.streams = held, slices.Clone(*held)
	}
	resumes := false // next had a turn at the last crash, and has not repeated it
	c.streams = slices.DeleteFunc(c.streams, func(s *stream) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		x := &s.suspects
		c.ambiguous = c.ambiguous || x.Turn == offsets.TurnShared && s.window.next <= x.Offset
		if s.awaitsTurn() && !resumes {
			resumes = x.Turn != "" && s.window.next <= x.Offset
			if next == nil || resumes {
				next = s
			}
		}
		return s.window.next >= x.watchTo && !s.retry.queue.hasUndelayed(x.isolates)
	})
	return next
}

// waitUntil returns the time until which the member must start no record, or zero. It waits for the running records
// before and during a turn. next is the partition whose suspect is to be delivered next, or nil.
func (c *crashSearch) waitUntil(next *stream, now time.Time) time.Time {
	if next == nil && !c.inTurn {
		return time.Time{}
	}
	running := 0
	for _, s := range *c.held {
		s.mu.Lock()
		s.retireCurrent()
		running += s.unacked
		if s == next && c.waitEnd.IsZero() {
			c.waitEnd = now.Add(s.turnLength())
		}
		s.mu.Unlock()
	}
	if running <= c.overdue || !now.Before(c.waitEnd) {
		c.overdue, c.waitEnd = running, time.Time{}
	}
	return c.waitEnd
}

// turnLength returns how long the other records wait for a suspect of the partition.
func (s *stream) turnLength() time.Duration {
	if s.isLastTurn() && s.m.search.ambiguous {
		return longTurn
	}
	return shortTurn
}

// noteDelivery commits what the next holder needs to know if the consumer crashes while it processes msg. msg already counts
// as in flight.
func (m *Member) noteDelivery(msg *Message) error {
	c, s, now := &m.search, msg.stream, time.Now()
	_, redriven := msg.redriven()
	s.mu.Lock()
	x := &s.suspects
	steps := !redriven && msg.Offset >= x.End && msg.Offset < x.watchTo
	isolated := !redriven && x.isolates(msg.Offset)
	announce := isolated && !x.announced
	x.announced = x.announced || isolated
	crashes, turn := x.Crashes+x.Blamed, s.turnLength()
	s.mu.Unlock()

	if announce {
		notice.OrDefault(s.opts.Logger).Warn("delivering the records that were in flight at a crash one at a time, to find out whether one caused it; "+
			"the others wait up to "+turn.String()+" for each", "path", s.claim.path, "group", m.g.name, "offset", msg.Offset, "crashes", crashes)
	}
	if steps {
		c.extendWatch(now, max(m.g.opts.CommitEvery, time.Second), uint64(m.g.opts.MaxInFlight))
	}
	if isolated {
		c.giveTurn(msg, now)
	} else if c.inTurn {
		c.endTurns()
	}
	if len(c.unsaved) == 0 {
		return nil
	}
	// Commit every partition, so that one with nothing in flight is not charged with a crash.
	err := m.commitSuspects()
	c.commitTime = time.Since(now)
	if err != nil && !m.savedSuspects(c.unsaved) {
		return err
	} else if err != nil {
		m.report(err) // it concerns another partition, or the consumer
	}
	c.unsaved = nil
	return nil
}

// commitSuspects commits the suspects of all partitions. It commits their acks too, unless the consumer does that itself,
// as one does that acks records before it has saved their results.
func (m *Member) commitSuspects() error {
	m.journaling.Store(true)
	return m.commitWith(m.committer.Append, *m.search.held, m.g.opts.CommitEvery > 0)
}

// commitTurn commits the outcome of the last turn before the consumer's code sees a record that is not delivered, in
// Options.Where or after a peek. A crash there is then not blamed on the record that had the turn. commitTurn returns no
// message.
func (m *Member) commitTurn() (*Message, error) {
	err := m.commitSuspects()
	m.search.mustCommitTurn = err != nil
	return nil, err
}

// extendWatch lets each partition deliver one more step of records, or ends its watch. interval is the time between two
// regular commits, and most limits the step.
func (c *crashSearch) extendWatch(now time.Time, interval time.Duration, most uint64) {
	took := now.Sub(c.stepped)
	c.stepped = now
	excess := c.commitTime - took/commitShare
	c.excess = max(c.excess+excess, 0)
	if excess > 0 && c.excess > commitAllowance {
		c.step *= 2
	} else if c.excess == 0 {
		c.step /= 2
	}
	c.step = min(max(c.step, 1), most)
	for _, s := range c.streams {
		c.change(s, func(x *suspects) {
			x.End = min(max(x.End, s.window.next+c.step-1), x.watchTo)
			x.watched += min(took, interval) // a single slow record, such as the first, must not end the watch
			if x.watched/watchCommits > interval {
				x.watchTo, x.isolateTo = x.End, min(x.isolateTo, x.End)
			}
		})
	}
}

// giveTurn begins the turn of msg, and ends that of any record that was delivered before.
func (c *crashSearch) giveTurn(msg *Message, now time.Time) {
	running := 0
	for _, s := range *c.held {
		c.change(s, func(x *suspects) {
			s.finishAcked()
			running += s.unacked
			if s != msg.stream && s.window.next > x.Offset {
				x.EndTurn()
			}
		})
	}
	c.mustCommitTurn = true
	turn := offsets.TurnShared
	if running == 1 {
		turn = offsets.TurnAlone
	}
	c.change(msg.stream, func(x *suspects) {
		x.Turn, x.Offset = turn, msg.Offset
		c.inTurn, c.waitEnd, c.overdue = true, now.Add(msg.stream.turnLength()), running-1
	})
}

// endTurns is called before the delivery of a record that is not isolated. A crash is then no evidence against any one
// suspect, with one exception: a single suspect is still running, and is in its last attempt. No other record has been
// running at every earlier crash. Without the exception, a record that crashes its consumer after its turn would do so
// forever.
func (c *crashSearch) endTurns() {
	c.inTurn, c.ambiguous = false, false
	running := 0
	var last *stream // a partition with a suspect that is still running
	var offset uint64
	for _, s := range *c.held {
		c.change(s, func(x *suspects) {
			if s.window.next > x.Offset {
				x.EndTurn()
			}
			if open := s.openSuspects(x.isolateTo); len(open) > 0 {
				running, last, offset = running+len(open), s, open[0]
			}
		})
	}
	if last == nil {
		return
	}
	c.change(last, func(x *suspects) {
		if running > 1 {
			x.Turn, x.Offset = offsets.TurnShared, offset
		} else if last.isLastTurn() && last.window.next >= x.isolateTo {
			x.Turn, x.Offset = offsets.TurnAlone, offset
		}
	})
}

// change calls edit with the suspects of s, under the lock of s. It notes whether they must be committed.
func (c *crashSearch) change(s *stream, edit func(*suspects)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.suspects.Suspects
	edit(&s.suspects)
	if s.suspects.Suspects != before && !slices.Contains(c.unsaved, s) {
		c.unsaved = append(c.unsaved, s)
	}
}

// savedSuspects reports whether the offsets file has the suspects of each partition that the member still holds.
func (m *Member) savedSuspects(streams []*stream) bool {
	m.commitMu.Lock()
	defer m.commitMu.Unlock()
	return !slices.ContainsFunc(streams, func(s *stream) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !s.stopped && s.claim.suspects != s.suspects.Suspects
	})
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
// delivery. It returns the reason to give the record up if the crashes have used up the record's attempts.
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
	case used >= limit && (blamed || limit == 1 && !s.claim.ordered.Load()): // An ordered member must not stop at an innocent record.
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
