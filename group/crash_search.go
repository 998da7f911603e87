package group

import (
	"slices"
	"time"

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
