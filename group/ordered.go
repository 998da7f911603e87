package group

import (
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// With Options.Ordered, a partition reads no record while an earlier one is unfinished. This file has what happens if
// that record fails: the partition waits, and after the last attempt the whole member stops. Stopping only the partition
// would leave it claimed, and an operator cannot skip a record of a claimed partition.

// StuckError reports that a member with Options.Ordered has given up on a record. It ends the iteration. The record stays
// unconsumed. The next iteration or member begins its partition with that record, which then has all its attempts again.
//
// A StuckError does not wrap Err, because a handler's error could then pass for the end of a context or for a full disk.
type StuckError struct {
	stuckKey //lint:ignore U1000 private.Of uses it

	Record    string // ID of the record, such as orders-0@42
	Partition int
	Offset    uint64
	Attempts  int
	Err       error // why the last attempt failed; it wraps a [*PanicError] if the handler panicked

	advice string // how to get past the record
}

// Error implements error. The message includes a command that skips the record, if there is one. That command moves the
// group, so it does not help a program that resets its group at each start.
func (e *StuckError) Error() string {
	problem, advice := private.Of(e).Parts()
	return problem + "; " + advice
}

type (
	stuckKey     = private.Key[*privateStuck]
	privateStuck StuckError
)

// Bind implements [private.Of].
func (*privateStuck) Bind(e *StuckError) *privateStuck { return (*privateStuck)(e) }

// Parts returns the two parts of the error's message.
func (e *privateStuck) Parts() (problem, advice string) {
	problem = fmt.Sprintf("stopped at record %s after %s: %s", e.Record, human.Count(e.Attempts, "attempt"), reasonText(e.Err))
	return problem, e.advice
}

// holdsBack reports whether an unfinished record keeps the partition from reading the next one. The caller holds s.mu.
func (s *stream) holdsBack() bool { return s.opts.Ordered && s.window.open > 0 }

// keepsPlace reports whether no later record may pass m. A redriven dead letter has been passed already.
func (m *Message) keepsPlace() bool {
	_, redriven := m.redriven()
	return m.stream.opts.Ordered && !redriven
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
	if !m.keepsPlace() {
		s.writeDead(m, reason)
		return
	}
	if reason == nil {
		reason = errNoReason
	}
	stuck := &StuckError{Record: m.String(), Partition: s.claim.number, Offset: m.Offset, Attempts: m.Attempts, Err: reason, advice: s.skipAdvice(m.Offset)}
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

	// Go back to the record instead of queuing a retry, because the filter and Options.Decode must see it again.
	s.clearCurrent(m)
	s.unacked--
	s.window = newWindow(m.Offset)
	s.cursor.seek(m.Offset)
	s.wakeDrain()
	notify(s.m.wake)
}

// skipAdvice says how to consume only the record at offset, which is the first unconsumed one. The caller does not hold
// s.mu.
func (s *stream) skipAdvice(offset uint64) string {
	const retried = "the next run tries that record again; "
	path, name := human.ShellPath(s.claim.path), s.m.g.name
	if s.opts.NoCommit {
		return "this run commits nothing, so it cannot skip that record"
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
	if !s.opts.Ordered || s.claim.attempts == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retry.crashes == 0
}

// warnOfOvertaken warns an ordered member, once for each partition, if an earlier consumer has finished records after
// the one at which c begins.
func (m *Member) warnOfOvertaken(c *claim) {
	if !m.g.opts.Ordered || len(c.progress.Acked) == 0 {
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
