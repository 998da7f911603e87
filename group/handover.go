package group

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
)

const (
	// shortDrain is how long a handover waits by default for messages that the consumer may never answer, such as an
	// incomplete batch. A handover that waits longer is reported.
	shortDrain = time.Second
	// leaveAfter is how long a stop must take before the member gives up its share. A consumer that stops more quickly
	// is either about to close the member, or about to continue.
	leaveAfter = 250 * time.Millisecond

	// By default, Close cancels the running jobs after cancelJobsAfter, and stops waiting for them after leaveJobsAfter.
	// That leaves time to commit before Docker, for example, kills the process ten seconds after it asked it to stop.
	cancelJobsAfter = 7 * time.Second
	leaveJobsAfter  = 8 * time.Second
)

// drainState is the state of a partition that is being handed over. Such a partition delivers nothing more. The member
// keeps it locked, and commits it, until its messages in flight are acked or nacked. The zero value means that the
// partition stays.
type drainState struct {
	since    time.Time // when the handover began
	reported bool      // the wait was logged
}

func (d *drainState) active() bool { return !d.since.IsZero() }

// RunJobs tells the member that the caller runs a job for each message, and acks, nacks or releases the message when
// that job ends. A rebalance then waits for the jobs without a time limit, unless Options.DrainTimeout is set.
//
// The caller cancels ctx when it stops starting jobs, and calls done when the last job has ended. If more than leaveAfter
// passes between the two, the member announces that it is leaving, so that other members take over its idle partitions.
// It withdraws that announcement when it fetches messages again.
func (m *privateMember) RunJobs(ctx context.Context) (done func()) {
	m.jobLoops.Add(1)
	ended := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-ended:
			return
		case <-ctx.Done():
		}
		select {
		case <-ended:
		case <-time.After(leaveAfter):
			m.stopping.Store(true)
			notify(m.handoverDue)
		}
	})
	return func() {
		close(ended)
		watcher.Wait()
		m.jobLoops.Add(-1)
	}
}

// drainLimit returns how long a handover waits for messages in flight. limited is false if it waits for all of them.
func (m *Member) drainLimit() (limit time.Duration, limited bool) {
	if limit := m.g.opts.DrainTimeout; limit != 0 {
		return limit, true
	}
	return shortDrain, m.jobLoops.Load() == 0
}

// handOver stops delivery from the given partitions, and releases those that have nothing to wait for. For the
// others, the caller repeats it periodically, and when m.handoverDue is signaled.
func (m *Member) handOver(numbers []int) error {
	var drained []int
	for _, s := range *m.list.Load() {
		if slices.Contains(numbers, s.claim.number) && s.drain() {
			drained = append(drained, s.claim.number)
		}
	}
	return m.releasePartitions(drained)
}

// handOverAll releases each partition of a closed member as soon as it is drained, and commits the others meanwhile.
func (m *Member) handOverAll() error {
	began, poll, commits := time.Now(), time.Tick(leaveAfter), m.commitTicks()
	var releaseErr, commitErr, markErr error
	for {
		releaseErr = errors.Join(releaseErr, m.handOver(m.Partitions()))
		if len(m.Partitions()) == 0 {
			return errors.Join(releaseErr, commitErr)
		}
		if time.Since(began) >= leaveAfter && markErr == nil {
			markErr = m.announceLeaving(true)
			if markErr != nil {
				m.g.opts.Logger.Warn("cannot tell the other members that this one is leaving", "group", m.g.name, "error", markErr)
			}
		}
		select {
		case <-m.handoverDue:
		case <-poll:
		case <-commits:
			// The final commit makes up for one that a shortage has prevented.
			if err := m.commit(*m.list.Load()); commitErr == nil && !isShortage(err) {
				commitErr = err
			}
		}
	}
}

// drain begins or continues the handover of the partition, and reports whether it can be released. Delivery has then
// stopped for good.
func (s *stream) drain() bool {
	m, d := s.m, &s.draining
	limit, limited := m.drainLimit()
	s.mu.Lock()
	if s.cur != nil {
		s.cur.state.CompareAndSwap(current, kept) // only the ack of a kept message signals m.handoverDue
	}
	awaited := s.awaitedAcks()
	if !d.active() {
		d.since = time.Now()
		if awaited > 0 && limited {
			time.AfterFunc(limit, func() { notify(m.handoverDue) })
		}
	}
	var warning string
	switch waited := time.Since(d.since); {
	case awaited == 0 || s.claim.expired() || m.leavesJobs.Load():
		s.stopped = true
	case limited && waited >= limit:
		s.stopped = true
		warning = "the drain timeout has expired; the next consumer of the partition gets its records in flight again"
	case waited >= shortDrain && !d.reported:
		d.reported = true
		warning = "a partition waits for its running jobs before it is handed over"
	}
	stopped := s.stopped
	s.mu.Unlock()
	if warning != "" {
		notice.OrDefault(s.opts.Logger).Warn(warning, "path", s.claim.path, "group", m.g.name, "records", awaited)
	}
	return stopped
}

// cancelRunningJobs warns of each running job, and cancels them all. The warnings come first, because the program can
// exit as soon as the jobs have returned.
func (m *Member) cancelRunningJobs() {
	for _, s := range *m.list.Load() {
		for _, offset := range s.runningOffsets() {
			notice.OrDefault(s.opts.Logger).Warn("Close cancels a job after "+cancelJobsAfter.String()+", so its record will be delivered again; "+
				"set DrainTimeout to wait longer", "path", s.claim.path, "group", m.g.name, "record", s.recordID(offset))
		}
	}
	m.cancelJobs()
}

// runningOffsets returns the sorted offsets of the delivered records that await an ack or nack.
func (s *stream) runningOffsets() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	var running []uint64
	for _, r := range s.redrive.inFlight {
		running = append(running, r.offset)
	}
	for _, x := range s.window.slots[s.window.head:] {
		if !x.done {
			running = append(running, x.offset)
		}
	}
	slices.Sort(running)
	for _, r := range s.retry.queue {
		if i, found := slices.BinarySearch(running, r.msg.Offset); found {
			running = slices.Delete(running, i, i+1)
		}
	}
	return running
}

// cancelDrain resumes delivery from a partition that was being handed over.
func (s *stream) cancelDrain() {
	s.mu.Lock()
	s.draining = drainState{}
	s.mu.Unlock()
	notify(s.m.wake)
}

// awaitedAcks returns how many delivered messages still await an ack or nack. If the consumer has left its loop over the
// messages, the last message that it received does not count. The caller holds s.mu.
func (s *stream) awaitedAcks() int {
	s.finishAcked()
	if s.cur != nil && s.cur.session == s.session && s.loopEnded {
		return max(s.unacked-1, 0)
	}
	return s.unacked
}

// wakeDrain is called, with s.mu held, after the number of unacknowledged messages has dropped.
func (s *stream) wakeDrain() {
	if s.unacked <= 1 && s.draining.active() && !s.stopped { // the last message need not be awaited
		notify(s.m.handoverDue)
	}
}

// inKeepingOrder returns the member's partitions, beginning with those that it should give up last. Those have the oldest
// running jobs, which a handover would have to wait for.
func (m *Member) inKeepingOrder() (numbers []int) {
	ages := map[int]int{}
	for _, s := range *m.list.Load() {
		n := s.claim.number
		numbers, ages[n] = append(numbers, n), s.sampleOldestJob()
		if s.draining.active() {
			ages[n] = -1 // the choice must not change during the wait
		}
	}
	slices.SortStableFunc(numbers, func(a, b int) int { return ages[b] - ages[a] })
	return numbers
}

// jobSample describes the running record with the lowest offset in a partition.
type jobSample struct {
	offset uint64
	age    int // how many rebalances in a row have found it running; 0 if no record runs
}

// sampleOldestJob updates s.oldestJob, and returns its age.
func (s *stream) sampleOldestJob() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	waiting := map[uint64]bool{}
	for _, r := range s.retry.queue {
		waiting[r.msg.Offset] = true
	}
	switch i := slices.IndexFunc(s.window.slots, func(x slot) bool { return !x.done && !waiting[x.offset] }); {
	case i < 0:
		s.oldestJob = jobSample{}
	case s.window.slots[i].offset == s.oldestJob.offset:
		s.oldestJob.age++
	default:
		s.oldestJob = jobSample{offset: s.window.slots[i].offset, age: 1}
	}
	return s.oldestJob.age
}

// releasePartitions ends delivery, commits, and only then unlocks the partitions. It does not wait for messages in flight.
func (m *Member) releasePartitions(numbers []int) error {
	if len(numbers) == 0 {
		return nil
	}
	streams := m.remove(numbers)
	unfailed := make([][]uint64, len(streams))
	for i, s := range streams {
		unfailed[i] = s.unfailedLetters()
		s.abort() // the next holder gets the unfinished records, without counting a crash
	}
	// If the member was waiting to move from a rotated plain file to the next file, the next holder does that instead.
	m.rotating.Store(false)
	err := m.commit(streams)
	for i, s := range streams {
		m.g.opts.Logger.Info("released a partition", "group", m.g.name, "partition", s.claim.number, "committed", s.claim.committed)
		err = errors.Join(err, s.refundAttempts(unfailed[i]), s.release())
	}
	return err
}

// remove takes partitions out of the delivery loop, and returns the [stream] that was delivering each.
func (m *Member) remove(numbers []int) (out []*stream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range numbers {
		if s := m.streams[n]; s != nil {
			s.removed.Store(true)
			out = append(out, s)
			delete(m.streams, n)
		}
	}
	m.publish()
	return out
}
