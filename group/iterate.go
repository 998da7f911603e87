package group

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader"
)

var errIterating = errors.New("group: another loop or Puller is already reading this member's messages")

// Messages yields the records of the member's partitions, and retries of nacked
// records. The first attempts of each partition are in offset order, but later records pass
// one that waits for a retry, unless the group is ordered. Partitions are
// served round-robin. It blocks while no record is available or
// Options.MaxInFlight is reached. The blank lines of a plain file are passed over.
//
// Every message must be acked, nacked or dead-lettered. Otherwise it is
// delivered again to the next holder of the partition.
//
// A [*PartitionError] affects one partition: the loop may continue, and the
// partition resumes when it can. Any other error ends the iteration. That error
// is the cause of ctx if ctx is done, and matches [io/fs.ErrClosed] after Close.
// A full disk or a lack of descriptors is no error: the member warns and retries.
// Nor is the outage of a cluster, unless its Options.Timeout is set.
//
// Breaking out of the loop loses no records, and the iterator can be reused. A
// member allows one iteration at a time.
func (m *Member) Messages(ctx context.Context) iter.Seq2[*Message, error] {
	return m.messages(ctx, loop{})
}

// MessagesToEnd is like [Member.Messages], but stops at the end offset that each
// partition had when the iteration first read it. It ends without an error once no retries are pending. If other
// members hold all partitions, it waits until it gets a partition. If another program has rotated a plain file, it also
// reads the newer files, each once all messages of the previous file are finished. A full disk, a lack of descriptors
// or an outage is an error here.
//
// On a cluster, the iteration also waits while a member that may be dead has a partition with unconsumed records. It takes
// the partition over when the lease ends, and leaves it to a member that renews its lease.
//
// If a dead letter cannot be written, the iteration yields a [*PartitionError], and ends once it has delivered the other
// records that Options.MaxInFlight admits. The record of that dead letter stays unconsumed.
func (m *Member) MessagesToEnd(ctx context.Context) iter.Seq2[*Message, error] {
	return m.MessagesTo(ctx, ToEnd())
}

// MessagesTo is like [Member.MessagesToEnd], but stops before the offset that end selects in each partition. Later records
// stay unconsumed. An offset beyond the log stands for the end of the log, so the iteration never waits for new records.
//
// A time selects the first unconsumed record that is not earlier. If a partition has no timestamps, it fails with a
// [*PartitionError] that matches [reader.ErrNoTime]. [ToBy] counts from the first unfinished record. In a rotated plain
// file, [ToOffset] and [ToLast] refer to the newest file.
//
// The end does not apply to redriven dead letters, or to the retries of records that an earlier iteration has delivered.
func (m *Member) MessagesTo(ctx context.Context, end To) iter.Seq2[*Message, error] {
	return m.messages(ctx, loop{toEnd: true, end: end})
}

func (m *Member) messages(ctx context.Context, how loop) iter.Seq2[*Message, error] {
	return func(yield func(*Message, error) bool) {
		if !m.iterating.CompareAndSwap(false, true) {
			yield(nil, errIterating)
			return
		}
		defer m.iterating.Store(false)
		m.stopping.Store(false)
		p := how // each iteration has its own state
		p.m, p.ctx, p.seen = m, ctx, map[*stream]bool{}
		p.timed = !p.toEnd && m.jobLoops.Load() > 0
		defer p.close()
		defer context.AfterFunc(m.ctx, func() { notify(m.wake) })()
		for {
			msg, err := p.next()
			if err == errEnd || !yield(msg, err) {
				return
			}
			if err == nil {
				continue
			}
			if _, one := errors.AsType[*PartitionError](err); !one {
				return
			}
		}
	}
}

// roundRobinBatch is the most messages that one partition delivers in a row.
const roundRobinBatch = 256

// A loop that runs jobs also moves to the next partition after minBatchTime, because a batch of slow jobs would starve the
// others. Asking idle partitions for records takes time too, so a batch may last searchShare times as long as that took.
const (
	minBatchTime = 10 * time.Millisecond
	searchShare  = 20
)

// maxSleep limits how long a loop waits without a wakeup.
const maxSleep = time.Second

// loop is one iteration over a member's messages. It belongs to one goroutine.
type loop struct {
	m         *Member
	ctx       context.Context
	toEnd     bool // stop at the end that each partition had when it was first read
	end       To   // with toEnd, stop here if that comes first
	awaitAcks bool // with toEnd, also wait for messages in flight, which may be nacked
	serial    bool // deliver one message of a partition at a time
	timed     bool // limit the time of a batch from one partition
	noWait    bool // return ErrNone instead of waiting
	handles   bool // serve Handle or HandleToEnd, which do not return the error of a partition

	// retryBlocks is set by Puller.Order: an ordered partition delivers a batch of records at a time, and a record that
	// waits for its retry blocks the next batch.
	retryBlocks bool

	s        *stream          // the partition that is being served
	batchEnd time.Time        // when to move on from it, if timed is set
	i        int              // the index of s in Member.list, modulo the length
	seen     map[*stream]bool // the partitions that have been given this loop's settings
	tails    []reader.Place   // the next offset of each log that has no more records, to wait on
	due      time.Time        // when to wake up at the latest
	waiter   reader.Waiter
	takeover takeover
}

// next waits for the next message.
func (p *loop) next() (*Message, error) {
	for {
		if p.ctx.Err() != nil {
			return nil, context.Cause(p.ctx)
		}
		if p.timed {
			// The clock is read only after 1, 2, 4 and so on messages of a batch, because it costs about as much as a delivery.
			if n := roundRobinBatch - p.m.quota; n&(n-1) == 0 && time.Until(p.batchEnd) <= 0 {
				p.m.quota = 0
			}
		}
		if p.s != nil && p.m.quota > 0 && !p.retryBlocks {
			// Stay with the current partition for up to roundRobinBatch messages. After Puller.Order, the loop instead
			// moves to the next partition on every call, because the caller builds its batches with TryMore.
			p.m.quota--
			if msg := p.s.burst.next(); msg != nil {
				return msg, nil
			}
			msg, err := p.s.pull()
			if msg != nil {
				return msg, nil
			}
			p.m.quota = 0
			if isConsumerError(err) && !p.pausesAt(err) {
				p.noteReturned(err)
				return nil, err
			}
		}
		if msg, err := p.round(); msg != nil || err != errRetryLater && !p.pausesAt(err) {
			p.noteReturned(err)
			return msg, err
		}
	}
}

// pausesAt reports whether the loop waits for err to pass, instead of returning it.
func (p *loop) pausesAt(err error) bool { return !p.toEnd && !p.noWait && p.m.pausesAt(err) }

// isConsumerError reports whether err is a real error for the consumer, and not one of the values
// with which stream.pull says that its partition has no message now.
func isConsumerError(err error) bool {
	switch err {
	case nil, errEnd, errBlocked, errRetryLater, errYield:
		return false
	}
	return true
}

// round pulls from each partition once, and waits if none has a message. errRetryLater means that the caller must call
// round again.
func (p *loop) round() (*Message, error) {
	if p.m.ctx.Err() != nil {
		return nil, context.Cause(p.m.ctx)
	}
	if err := p.m.nextReport(); err != nil {
		return nil, err
	}
	held := p.m.list.Load()
	list := *held
	now := time.Now()
	p.tails, p.due = p.tails[:0], now.Add(maxSleep)
	search := &p.m.search
	suspect := search.nextTurn(held)
	if suspect != nil {
		p.i = slices.Index(list, suspect) + len(list) - 1
	}
	turnEnd := search.waitUntil(suspect, now)
	busy, pending := false, 0
	var searched time.Duration // the time spent on partitions that had no message
	for range list {
		p.i++
		s := list[p.i%len(list)]
		if err := s.pollRedrive(now); err != nil {
			return nil, err
		}
		var msg *Message
		err := p.attach(s)
		if err == nil && turnEnd.IsZero() {
			msg, err = s.pull()
		}
		switch {
		case msg != nil:
			p.s, p.m.quota = s, roundRobinBatch-1
			p.batchEnd = now.Add(max(minBatchTime, searchShare*searched))
			if search.active() {
				p.m.quota = 0 // the next record may have to wait for a turn
			}
			return msg, nil
		case isConsumerError(err):
			return nil, err
		case err == errYield && s == suspect:
			return nil, errRetryLater // no other partition may start a record before the suspect's turn
		case err == errYield:
			busy = true
		case err == errEnd:
			p.tails = append(p.tails, reader.Place{Log: s.claim.log, Next: s.position()})
		}
		p.due = s.due(p.due)
		if !s.caughtUp(p.awaitAcks) {
			pending++
		}
		searched = time.Since(now)
	}
	if busy || held != p.m.list.Load() || p.m.stuckError.Load() != nil {
		return nil, errRetryLater
	}
	if len(list) == 0 {
		if stuck := p.m.stuckClaim(); stuck != nil {
			return nil, stuck
		}
	}
	maps.DeleteFunc(p.seen, func(s *stream, _ bool) bool { return len(p.seen) > len(list) && !slices.Contains(list, s) })
	if len(list) > 0 && (pending == 0 && p.toEnd || len(p.tails) == len(list) && !p.m.Rotating()) {
		p.m.doubts.caughtUp()
	}
	if p.toEnd && pending == 0 && (len(list) > 0 || p.m.noneExpected()) {
		switch waits, err := p.takeover.awaits(p.ctx, p.m, list); {
		case err != nil:
			return nil, err
		case waits:
			p.tails, p.due = nil, time.Now().Add(takeoverPoll) // Records after the end must not wake the loop.
		case held != p.m.list.Load():
			return nil, errRetryLater
		default:
			return nil, cmp.Or(p.m.nextReport(), errEnd)
		}
	} else if err := p.takeover.watch(p.ctx, p.m, list, now); err != nil {
		return nil, err
	}
	if p.noWait {
		return nil, ErrNone
	}
	p.m.reportFull(blockedAfter)
	if !turnEnd.IsZero() {
		p.due = turnEnd // a retry that is due has to wait too
	}
	return nil, cmp.Or(p.waiter.Wait(p.ctx, p.m.wake, time.Until(p.due), p.tails...), errRetryLater)
}

// noneExpected reports whether it is useless for a member without partitions to wait for one. That is so if the
// log offers no partition to consumers, or if the member has failed to claim one.
func (m *Member) noneExpected() bool {
	m.mu.Lock()
	failed := len(m.failed)
	m.mu.Unlock()
	numbers, err := m.g.src.partitions()
	return failed > 0 || err == nil && len(numbers) == 0
}

// attach gives s, which delivers one partition, the loop's settings and the offset at which to stop, unless it has them
// already. It returns errBlocked if the partition was just released.
func (p *loop) attach(s *stream) error {
	if p.seen[s] {
		return nil
	}
	if p.toEnd {
		if p.end.kind == toTime && s.backsOff() {
			return errRetryLater // A search by time takes too long to repeat it in every round.
		}
		if err := s.setEnd(p.ctx, p.end); err == errBlocked {
			return err
		} else if err != nil {
			return s.lockAndFail(err)
		}
	}
	s.mu.Lock()
	s.serial, s.retryBlocks, s.loopEnded = p.serial || s.claim.ordered.Load(), p.retryBlocks, false
	if p.toEnd {
		s.errs.deadStreak.last = nil // The dead letters that an earlier iteration gave up must be tried again.
	}
	s.mu.Unlock()
	p.seen[s] = true
	return nil
}

func (p *loop) close() {
	p.m.awaitsTakeover.Store(false)
	for s := range p.seen {
		s.mu.Lock()
		s.until, s.final, s.serial, s.retryBlocks, s.loopEnded = noEnd, false, false, false, true
		s.mu.Unlock()
	}
	if err := p.waiter.Close(); err != nil {
		p.m.g.opts.Logger.Debug("cannot close the file watcher", "error", err)
	}
}

// noEnd is the end offset of an iteration that follows the log.
const noEnd = math.MaxUint64

// due returns the earlier of two times: its argument, and the partition's next retry. If the partition cannot deliver
// now, it returns the argument, because an overdue retry would make the delivery loop spin.
func (s *stream) due(before time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.errs.resume
	switch {
	case s.blocked():
		return before // an ack or a nack wakes the loop
	case at.IsZero():
		at = s.retry.queue.due()
	}
	if soon := time.Now().Add(fastPoll); s.tail.rotating && (at.IsZero() || soon.Before(at)) && s.errs.resume.IsZero() {
		at = soon
	}
	if !at.IsZero() && at.Before(before) {
		return at
	}
	return before
}

// caughtUp reports whether the partition has delivered all records of the iteration, and no retry or redelivery of a
// dead letter is pending. If finish is set, the records must also be acked or nacked. A stopped or failing
// partition counts as caught up. So does one that can go no further because its dead letters cannot be written.
func (s *stream) caughtUp(finish bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	if s.stopped || !s.errs.resume.IsZero() {
		return true
	}
	delivered := s.window.next >= s.until && s.redrive.idle() && (!finish || s.unacked == 0)
	if s.onlyFailingLettersWait() {
		return delivered || s.unacked == 0 && s.atLimit()
	}
	return delivered && !s.tail.rotating && len(s.retry.queue) == 0 && !s.mayGoOnInNewerFile()
}

// mayGoOnInNewerFile reports whether the iteration must look for the next file of a rotated set before it ends. Serial
// delivery does not look while the last message of a file is in flight. The caller holds s.mu.
func (s *stream) mayGoOnInNewerFile() bool {
	if !s.serial || s.final || s.claim.file == nil {
		return false
	}
	next, err := s.claim.walker.Peek()
	return next != nil || err != nil // The next pull reports the error.
}

// letterTries is how many writes of dead letters must fail in a row before an iteration to the end gives them up.
const letterTries = 3

// onlyFailingLettersWait reports whether all pending retries are dead letters, whose writes keep failing with an error that
// will not pass soon and that the consumer has received. The caller holds s.mu.
func (s *stream) onlyFailingLettersWait() bool {
	k := s.errs.deadStreak
	lasting := k.count >= letterTries && k.last != nil && (vfs.Shortage(k.last) || k.stalled != nil)
	return lasting && len(s.errs.unreported) == 0 && len(s.retry.queue) > 0 &&
		!slices.ContainsFunc(s.retry.queue, func(r retry) bool { return !r.msg.awaitsLetter() })
}

// atLimit reports whether the limits on the records in flight hold back the next record, or the next dead letter that is
// to be delivered again. The caller holds s.mu.
func (s *stream) atLimit() bool {
	if !s.redrive.idle() {
		return !s.admitsLetter()
	}
	return s.holdsBack() || s.cursor.buffered && !s.window.admits(int64(len(s.cursor.record.Data)), s.opts.MaxInFlight, s.opts.MaxInFlightBytes)
}
