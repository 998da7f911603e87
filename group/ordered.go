package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/reader"
)

// In an ordered group, a partition reads no record while an earlier one is unfinished. This file has what happens if
// that record fails: the partition waits, and after the last attempt the whole member stops. Stopping only the partition
// would leave it claimed, and an operator cannot skip a record of a claimed partition.

// StuckError reports that an ordered member has given up on a record. It ends the iteration. The record stays
// unconsumed. The next iteration or member begins its partition with that record, which then has all its attempts again.
//
// If Attempts is 0, the member has stopped before a gap: the records from Offset on were trimmed, or their rotated file is
// gone. Every later iteration stops there too, until the group is reset.
//
// A StuckError wraps only the [*LostError] of a trim. It does not wrap another Err, because
// a handler's error could then pass for the end of a context or for a full disk.
type StuckError struct {
	stuckKey //lint:ignore U1000 private.Of uses it

	Record    string // ID of the record, such as orders-0@42
	Partition int
	Offset    uint64
	Attempts  int
	Err       error // why the last attempt failed; it wraps a [*PanicError] if the handler panicked

	advice  string     // how to get past the record
	trimmed *LostError // the gap, if a trim has caused it
}

// Error implements error. The message includes a command that skips the record, if there is one.
func (e *StuckError) Error() string {
	problem, advice := private.Of(e).Parts()
	return problem + "; " + advice
}

// Unwrap returns the [*LostError] if the member has stopped before trimmed records, and otherwise nil.
func (e *StuckError) Unwrap() error {
	if e.trimmed == nil {
		return nil
	}
	return e.trimmed
}

type (
	stuckKey     = private.Key[*privateStuck]
	privateStuck StuckError
)

// Bind implements [private.Of].
func (*privateStuck) Bind(e *StuckError) *privateStuck { return (*privateStuck)(e) }

// Parts returns the two parts of the error's message.
func (e *privateStuck) Parts() (problem, advice string) {
	switch lost := e.trimmed; {
	case lost != nil:
		problem = fmt.Sprintf("stopped at a gap: lost %s starting at %s: trimmed before the ordered group %s consumed them",
			human.Count(lost.To-lost.From, "record"), e.Record, lost.group)
	case e.Attempts == 0:
		problem = "stopped at a gap, because the group is ordered: " + reasonText(e.Err)
	default:
		problem = fmt.Sprintf("stopped at record %s after %s: %s", e.Record, human.Count(e.Attempts, "attempt"), reasonText(e.Err))
	}
	return problem, e.advice
}

// deliversInOrder reports whether the members of g keep the order. file is the content of the offsets file.
func (g *Group) deliversInOrder(file offsets.Entries) bool {
	return g.opts.Ordered || file.IsOrdered(g.name) && !g.opts.unordered
}

// adoptOrder makes the partitions ordered that m has held since before the group became so. Each then reads no further
// record until those in flight are finished.
func (m *Member) adoptOrder() {
	for _, s := range *m.list.Load() {
		if s.claim.ordered.Load() {
			continue
		}
		s.mu.Lock()
		s.claim.ordered.Store(true)
		s.serial, s.orderedFrom = true, s.window.next
		s.mu.Unlock()
	}
}

// hasOvertaken reports whether m was read before the group became ordered, and an earlier record is still unfinished.
// The member cannot stop at such a record, because the command that skips it would skip the earlier one too.
func (s *stream) hasOvertaken(m *Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	return s.window.frontier() < m.Offset && m.Offset < s.orderedFrom
}

// begin opens the log to which e, an entry of the offsets file, refers, and sets where delivery begins. It returns a
// LostError if that is after trimmed records. An ordered claim stays before any gap, so that its offset does too.
func (c *claim) begin(ctx context.Context, e offsets.Entry, ordered bool) (*LostError, error) {
	c.ordered.Store(ordered)
	lost, err := c.resume(ctx, e)
	switch {
	case err != nil || !ordered:
		return lost, err
	case c.skippedFile:
		return nil, c.stuckBeforeMissed(e.Next, c.missed)
	case lost != nil:
		c.next = lost.From // The first read finds the gap again, and stops the member.
	}
	return nil, nil
}

// stuckBeforeTrim returns the error with which an ordered member stops before trimmed records.
func (s *stream) stuckBeforeTrim(lost *LostError) *StuckError {
	advice := fmt.Sprintf("to go on without them, run 'jlq group reset %s %s %d'", human.ShellPath(lost.path), lost.group, lost.To)
	if s.opts.leases {
		advice = "to go on without them, reset the group with seek?to=" + s.recordID(lost.To)
	}
	return &StuckError{Record: s.recordID(lost.From), Partition: lost.Partition, Offset: lost.From, Err: lost, advice: advice, trimmed: lost}
}

// stuckBeforeMissed returns the error with which an ordered member stops at offset, because a rotation has removed the
// records that follow.
func (c *claim) stuckBeforeMissed(offset uint64, cause error) *StuckError {
	unordered, reset := "run consume once with --ordered=false", fmt.Sprintf("run 'jlq group reset %s %s start'", human.ShellPath(c.path), c.g.name)
	if c.g.opts.leases {
		unordered, reset = "fetch with ordered=false", "reset the group with seek?to=start"
	}
	advice := fmt.Sprintf("restore the file, or %s to go on in the next one; to skip all rotated files instead, %s", unordered, reset)
	return &StuckError{Record: fmt.Sprintf("%s@%d", c.key, offset), Partition: c.number, Offset: offset, Err: cause, advice: advice}
}

// stuckClaim returns the [*StuckError] with which the member has failed to claim a partition, or nil.
func (m *Member) stuckClaim() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.failed {
		if stuck, ok := errors.AsType[*StuckError](f.last); ok {
			return stuck
		}
	}
	return nil
}

// holdsBack reports whether an unfinished record keeps the partition from reading the next one. The caller holds s.mu.
func (s *stream) holdsBack() bool {
	return s.claim.ordered.Load() && !s.retryBlocks && s.window.open > 0
}

// awaitsBatch reports whether an ordered partition has unfinished records. Their batch must be finished before the
// member stops at a later record. The caller holds s.mu.
func (s *stream) awaitsBatch() bool { return s.claim.ordered.Load() && s.window.open > 0 }

// keepsPlace reports whether no later record may pass m. A redriven dead letter has been passed already.
func (m *Message) keepsPlace() bool {
	_, redriven := m.redriven()
	return m.stream.claim.ordered.Load() && !redriven
}

// noteWait notes that the record that holds back the partition has failed, and is retried at the time due. Once the wait
// is going to be long, it returns the reason for a warning, one time for each record. The caller holds s.mu.
func (s *stream) noteWait(failure error, due time.Time) (warning error) {
	s.full.begin()
	s.full.failure = reasonText(failure)
	if s.full.reported || due.Sub(s.full.since) < blockedAfter {
		return nil
	}
	s.full.reported = true
	return s.fullError()
}

// waitError describes the unfinished record that holds back the partition. The caller holds s.mu.
func (s *stream) waitError() error {
	offset := s.window.frontier()
	if len(s.retry.queue) == 0 || s.full.failure == "" {
		return fmt.Errorf("any later records wait until %s is finished, because delivery is ordered", s.recordID(offset))
	}
	return fmt.Errorf("any later records wait for %s, which has failed %s: %s", s.recordID(offset), human.Count(s.retry.nacks[offset], "time"), s.full.failure)
}

// giveUp ends the attempts of m, which the caller has resolved. It writes a dead letter, or stops an ordered member.
func (s *stream) giveUp(m *Message, reason error) {
	if !m.keepsPlace() || s.hasOvertaken(m) || reason == errGivenUp && s.opts.SkipDamage {
		s.writeDead(m, reason)
		return
	}
	if reason == nil {
		reason = errNoReason
	}
	stuck := &StuckError{Record: m.String(), Partition: s.claim.number, Offset: m.Offset, Attempts: m.Attempts, Err: reason, advice: s.skipAdvice(m.Offset, reason == errGivenUp)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.session != s.session {
		return
	}
	// No partition delivers until the consumer has this error. If another record is stuck already, a later run finds this one.
	s.m.stuckError.CompareAndSwap(nil, stuck)

	// Forget the failures, so that the next run has all its attempts.
	delete(s.retry.nacks, m.Offset)
	delete(s.retry.panics, m.Offset)
	s.retry.crashes, s.suspects, s.full = 0, suspects{}, fullState{}

	if s.window.open > 1 || s.window.next > m.Offset+1 {
		// The record is part of a batch, whose other records must keep their state.
		s.scheduleRetry(m, noDelay(), 1)
		notify(s.m.wake)
		return
	}
	// Go back to the record instead of queuing a retry, because the filter and Options.Decode must see it again.
	s.clearCurrent(m)
	s.unacked--
	s.window = newWindow(m.Offset)
	s.cursor.seek(m.Offset)
	s.wakeDrain()
	notify(s.m.wake)
}

// skipAdvice says how to consume only the record at offset, which is the first unconsumed one. lost says that a repair
// has given it up, so that it cannot be delivered. The caller does not hold s.mu.
func (s *stream) skipAdvice(offset uint64, lost bool) string {
	const retried = "the next run tries that record again; "
	path, name := human.ShellPath(s.claim.path), s.m.g.name
	if s.opts.NoCommit {
		return "this run commits nothing, so it cannot skip that record"
	}
	if s.opts.leases && lost {
		return "restore the record with 'jlq repair --from', or skip it with seek?to=" + s.recordID(offset+1)
	}
	if s.opts.leases {
		return `the next fetch delivers that record again; to skip it, nack it with "dead":true`
	}
	if !s.plain {
		return retried + fmt.Sprintf("to skip it, run 'jlq group commit %s %s %d'", path, name, offset+1)
	}
	// A commit would refer to the newest file, and the record's file can be rotated before the command runs. The command
	// therefore consumes the group's next record, which would be a redriven dead letter if one is waiting.
	if pending, err := s.redrivePending(); err != nil {
		return retried + "it cannot be skipped while the state of the dead letters is unknown: " + err.Error()
	} else if pending {
		return retried + "it cannot be skipped until a run has finished the redriven dead letters, which come first"
	}
	// Until the file is rotated, the end offset makes the command safe to repeat.
	flags := ""
	if !s.claim.rotated {
		flags += fmt.Sprintf(" -o :%d", offset+1)
	}
	if lost {
		flags += " --ordered=false"
	}
	if s.opts.MaxRecordBytes > jsonl.DefaultMaxBytes {
		flags += fmt.Sprintf(" --max-record %d", s.opts.MaxRecordBytes)
	}
	if s.opts.OnMismatch != reader.MismatchFail {
		flags += " --on-mismatch warn"
	}
	return retried + fmt.Sprintf("to print and skip it instead, run this only once, before the consumer runs again and before any redrive: "+
		"'jlq consume -g %s -n 1%s %s'", name, flags, path)
}

// forgotCrashes reports whether the offsets file counts crashes against a record that has since been given all its
// attempts again. The caller holds Member.commitMu.
func (s *stream) forgotCrashes() bool {
	if !s.claim.ordered.Load() || s.claim.attempts == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retry.crashes == 0
}

// warnOfOvertaken warns an ordered member, once for each partition, if an earlier consumer has finished records after
// the one at which c begins.
func (m *Member) warnOfOvertaken(c *claim) {
	if !c.ordered.Load() || len(c.progress.Acked) == 0 {
		return
	}
	if _, warned := m.overtaken.LoadOrStore(c.number, true); warned {
		return
	}
	// The offset is absolute, because the group may have moved on when the command runs.
	advice := fmt.Sprintf("to repeat them in order, stop the group's consumers and run 'jlq group reset %s %s %d'", human.ShellPath(c.path), m.g.name, c.next)
	if c.rotated {
		advice = fmt.Sprintf("a reset cannot reach a rotated file, so read them with 'jlq cat -o %d:%d %s'",
			c.next, c.progress.Acked[len(c.progress.Acked)-1][1], human.ShellPath(c.file.State().Name))
	}
	notice.OrDefault(m.g.opts.Logger).Warn(fmt.Sprintf("an unordered consumer has finished records after %s@%d, and they are not delivered again; %s", c.key, c.next, advice),
		"path", c.path)
}

// TakeStuck returns the [*StuckError] that the consumer has yet to receive, or nil. Delivery can then continue.
func (m *privateMember) TakeStuck() error {
	if stuck := m.stuckError.Swap(nil); stuck != nil {
		return stuck
	}
	return nil
}

// WaitsInOrder reports whether an unfinished record holds back one of the member's partitions.
func (m *privateMember) WaitsInOrder() bool {
	for _, s := range *m.list.Load() {
		s.mu.Lock()
		s.finishAcked()
		waits := s.holdsBack()
		s.mu.Unlock()
		if waits {
			return true
		}
	}
	return false
}

// KeepsPlace reports whether a failure in the last attempt stops the member, instead of making m a dead letter.
func (m *privateMessage) KeepsPlace() bool { return (*Message)(m).keepsPlace() }

// Reject acts as [Message.Nack] does in the last attempt. It is for a failure that a retry would only repeat.
func (m *privateMessage) Reject(reason error) { (*Message)(m).abandon(reason, m.stream.giveUp) }
