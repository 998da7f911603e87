package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// Message is a record delivered to a member. Call one of Ack, Nack, Dead or
// Release, from any goroutine. Further calls are ignored. A call is also ignored
// after the member has lost the partition; the record is then delivered again.
//
// A message and its Data are valid until one of these methods has been called
// and the next message is requested. The memory is then reused. In builds with
// the race detector, acking such a stale message panics.
//
// A message that is still unacknowledged when the next one is requested stays in
// flight, and its Data is copied. A loop can therefore collect messages and ack
// them later. Call [Message.Keep] before passing a message to another goroutine.
//
// A retry is a new Message with a higher Attempts.
type Message struct {
	messageKey //lint:ignore U1000 private.Of uses it

	reader.Record

	// Value is the result of Options.Decode.
	Value any

	// Attempts is the number of deliveries of the record, including this one and any
	// that ended in a consumer crash.
	Attempts int

	*session
	extra  *extra // usually nil, which keeps messages small
	state  atomic.Uint32
	copied bool // Data is a private copy; guarded by session.stream.mu
	job    bool // Handle has passed the message to its function
}

// These are the states of a Message. Each message belongs to a [stream], which delivers one partition. Ack changes the
// state from current to acked without the stream's lock, which makes it cheap. The stream notices that at the next
// fetch or commit. Delivery may also change acked back to current without the lock, to reuse the message for the next
// record. All other changes hold the lock.
const (
	current  = iota // the most recently delivered message
	kept            // still in flight, but an ack or nack must notify the stream
	acked           // acked, but not yet noticed by the stream
	resolved        // the stream has processed or ignored the outcome
)

// Ack marks the record as processed. In a call of [Member.Handle] that [Member.Close] has canceled, Ack acts as
// [Message.Release].
func (m *Message) Ack() {
	// Many handlers return nil or run a deferred Ack when their context is done, and an ack would then lose the job.
	if m.job && m.stream.m.jobs.Err() != nil {
		m.Release()
		return
	}
	state := m.state.Load()
	if state&stateMask != current || !m.state.CompareAndSwap(state, state|acked) {
		m.stream.ack(m)
	}
}

// Nack reports that processing failed with err. The record is delivered again
// after the retry delay, while later records continue. After Options.MaxAttempts
// or Options.RetryFor it becomes a dead letter, which is durable when Nack returns.
// Options.Logger receives err.
//
// With Options.Ordered, the later records of the partition wait for the retries. After the last attempt,
// the iteration ends with a [*StuckError], and there is no dead letter.
//
// Nack acts as [Message.Release] if a shutdown may have caused the failure. That applies to any
// error once [Member.Close] has canceled the running jobs. It applies to a context's error as
// soon as Close is called, or the context of [Member.Handle] is done.
func (m *Message) Nack(err error) {
	if m.releaseIfCanceled(err) {
		return
	}
	s := m.stream
	debugs := notice.OrDefault(s.opts.Logger).Enabled(context.Background(), slog.LevelDebug)
	s.mu.Lock()
	if !m.resolve() || m.session != s.session {
		s.mu.Unlock()
		return
	}
	logged := debugs && !reportsFailure(m.Data)
	if m.Last() {
		s.mu.Unlock()
		s.giveUp(m, err)
		return
	}
	offset, attempts := m.Offset, m.Attempts
	due := time.Now().Add(s.backoff.delay(m.recentAttempts()))
	s.nack(m, due)
	var longWait error
	if m.keepsPlace() {
		longWait = s.noteWait(err, due)
	}
	s.mu.Unlock()
	if longWait != nil {
		s.m.logBlocked(longWait)
	}
	if logged {
		s.logRetry(offset, attempts, err)
	}
}

// Last reports whether this is the last attempt: a Nack makes the record a
// dead letter, or stops a member with Options.Ordered.
func (m *Message) Last() bool { return m.limit() > 0 && m.Attempts >= m.limit() }

// Dead dead-letters the record without further attempts. The dead letter is
// durable when Dead returns. If the write fails, [Member.Messages] yields the
// error and the write is retried. In a shutdown, Dead acts as [Message.Release]
// whenever [Message.Nack] does. A member with Options.Ordered goes on after Dead.
func (m *Message) Dead(reason error) { m.abandon(reason, m.stream.writeDead) }

// abandon resolves m and passes it to dispose, unless m was answered before or a shutdown may have caused the failure.
func (m *Message) abandon(reason error, dispose func(*Message, error)) {
	if m.releaseIfCanceled(reason) {
		return
	}
	s := m.stream
	s.mu.Lock()
	ok := m.resolve() && m.session == s.session
	s.mu.Unlock()
	if ok {
		dispose(m, reason)
	}
}

// Release returns the record unprocessed, for example during shutdown. Unlike Nack,
// it counts no attempt and makes the record available again immediately.
// [Member.Close] does not wait for a released message.
func (m *Message) Release() {
	s := m.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.resolve() && m.session == s.session {
		s.scheduleRetry(m, noDelay(), m.Attempts)
		notify(s.m.wake)
	}
}

// releaseIfCanceled releases m if a shutdown may have made its job fail with err, and reports whether it has.
func (m *Message) releaseIfCanceled(err error) bool {
	if !m.stream.m.mayHaveCanceled(err) {
		return false
	}
	m.Release()
	return true
}

// mayHaveCanceled reports whether a shutdown of m may have made a job fail with err.
func (m *Member) mayHaveCanceled(err error) bool {
	if m.jobs.Err() != nil {
		return true // The error of a killed command, for example, does not match context.Canceled.
	}
	// The job's own context is still alive, but the job may use that of its service. The cause of that context is not
	// compared: a handler can cancel it with the error of a bad record, which would then never become a dead letter.
	stopping := m.ctx.Err()
	if ctx := m.handleCtx.Load(); ctx != nil && (*ctx).Err() != nil {
		stopping = (*ctx).Err()
	}
	return stopping != nil && (errors.Is(err, stopping) || errors.Is(err, context.Canceled))
}

// Keep copies Data and makes the message valid indefinitely, so that another
// goroutine can use it. It must be called by the goroutine that received the
// message.
func (m *Message) Keep() {
	s := m.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	m.detach()
	if m.state.CompareAndSwap(current, kept) || m.state.Load() == kept { // a handover also sets that state
		s.clearCurrent(m)
	}
}

// Partition returns the number of the record's partition.
func (m *Message) Partition() int { return m.stream.claim.number }

// Context returns a context that is canceled when the member loses or
// releases the partition. After that, Ack, Nack and Dead have no effect.
func (m *Message) Context() context.Context { return m.ctx }

// String returns the record's ID, such as orders-0@42.
func (m *Message) String() string { return m.stream.recordID(m.Offset) }

func (s *stream) recordID(offset uint64) string {
	return s.claim.key + "@" + strconv.FormatUint(offset, 10)
}

// resolve marks m as finished with by the consumer. It returns false if m had already been acked, nacked, dead-lettered
// or released. The caller holds m.stream.mu.
func (m *Message) resolve() bool {
	return m.state.CompareAndSwap(current, resolved) || m.state.CompareAndSwap(kept, resolved)
}

// ack locks s.mu and marks m as done, unless m was already acked or nacked. It is the slow path of Message.Ack, whose
// lock-free path serves only the most recently delivered message.
func (s *stream) ack(m *Message) {
	s.mu.Lock()
	ok := m.resolve()
	if ok {
		s.clearCurrent(m)
		s.finish(m)
	}
	s.mu.Unlock()
	if ok {
		notify(s.m.wake)
	}
}

// clearCurrent forgets m if it is the most recently delivered message. The next read would otherwise process the ack of m,
// or copy its data, a second time. The caller holds s.mu.
func (s *stream) clearCurrent(m *Message) {
	if s.cur == m {
		s.cur = nil
	}
}

// nack counts a failed attempt of m, which the caller has resolved, and schedules the next one. The caller holds s.mu.
func (s *stream) nack(m *Message, due time.Time) {
	if letter, redriven := m.redriven(); redriven {
		s.redrive.inFlight[letter] = redelivery{offset: m.Offset, nacked: true}
	} else {
		s.retry.nacks[m.Offset]++
		if m.Offset < s.suspects.watchTo {
			s.suspects.nacked.add(m.Offset)
		}
	}
	notify(s.m.wake)
	s.scheduleRetry(m, due, m.Attempts+1)
}

// scheduleRetry schedules the record of m for redelivery as a new message. The record
// stays in flight, so the committed offset cannot pass it.
func (s *stream) scheduleRetry(m *Message, due time.Time, attempts int) *Message {
	m.detach()
	s.clearCurrent(m)
	retry := &Message{
		Record: m.Record, Attempts: attempts, Value: m.Value, copied: true,
		session: m.session, extra: m.extra,
	}
	if s.retryBlocks {
		// Delay the whole partition instead of this record, so that no later record overtakes it.
		if due.After(s.errs.resume) {
			s.errs.resume = due
		}
		due = noDelay()
	}
	s.unacked--
	s.retry.queue.add(due, retry)
	s.wakeDrain()
	return retry
}

// writeDead writes the dead letter of m, and finishes m once the dead letter is
// durable. After a crash between the write and the next commit, the record is
// delivered again and may produce a second dead letter.
func (s *stream) writeDead(m *Message, reason error) {
	letter, err := s.storeLetter(m, reason)
	if letter != nil && !reportsFailure(m.Data) {
		s.logDead(letter, reason) // Once m is finished, Close can return and the program can exit.
	}
	s.mu.Lock()
	if m.session == s.session {
		if err == nil {
			s.errs.deadStreak, s.errs.deadResume = streak{}, time.Time{}
			if letter != nil {
				s.m.deadLettered.Add(1)
			}
			s.clearCurrent(m)
			s.finish(m)
		} else {
			// The record stays in flight. With deadReason set, its retry repeats the write of the dead letter
			// instead of delivering the record to the consumer.
			s.errs.unreported = append(s.errs.unreported, &PartitionError{Partition: s.claim.number, Err: fmt.Errorf("cannot write the dead letter for record %s: %w", m, err)})
			s.errs.deadStreak.add(err)
			s.m.noteShortage(err)
			s.errs.deadResume = time.Now().Add(s.failureDelay(s.errs.deadStreak))
			retry := s.scheduleRetry(m, s.errs.deadResume, m.Attempts)
			retry.extra = m.extraWith(func(x *extra) { x.deadReason, x.deadError = cmp.Or(reason, errNoReason), err })
		}
	}
	s.mu.Unlock()
	notify(s.m.wake)
}

// These texts begin the messages about a failed record.
const (
	deadText    = "dead-lettered a record"
	skippedText = "skipped a record that could not be processed"
	retryText   = "a record failed and will be retried"
)

// reportsFailure reports whether a record holds one of those messages. Its own failure is not logged, because a service
// that consumes its own log would otherwise get a new record for each one that fails.
func reportsFailure(record []byte) bool {
	return bytes.Contains(record, []byte(deadText)) || bytes.Contains(record, []byte(skippedText)) || bytes.Contains(record, []byte(retryText))
}

// logDead warns of a dead letter. It logs the stored error in place of reason, which may be very long or quote erased text.
func (s *stream) logDead(l *Letter, reason error) {
	text := deadText
	switch _, crashed := errors.AsType[crashCountError](reason); {
	case crashed:
		text = deadText + " that repeatedly crashed its consumer"
	case s.opts.countsDead:
		return
	case s.opts.NoCommit:
		text = skippedText
	}
	notice.OrDefault(s.opts.Logger).Warn(text, "path", s.claim.path, "group", l.Group, "offset", l.Offset, "attempts", l.Attempts, "error", l.Error)
}

// logRetry logs a failed attempt that was not the last. The level is low, because an outage fails every record in flight
// again and again.
func (s *stream) logRetry(offset uint64, attempts int, reason error) {
	notice.OrDefault(s.opts.Logger).Debug(retryText, "path", s.claim.path, "group", s.m.g.name, "offset", offset,
		"attempts", attempts, "error", reasonText(reason))
}

// detach copies Data, which the next read would overwrite. The caller holds m.stream.mu and is the only user of Data.
func (m *Message) detach() {
	if !m.copied {
		m.Data = bytes.Clone(m.Data)
		m.copied = true
	}
}

// extra holds the fields that few messages need. A redriven message is a dead letter that is delivered again.
type extra struct {
	letter     uint64 // offset in the dead-letter partition plus 1; 0 unless redriven
	rotation   uint64 // Letter.Rotation of a redriven message
	logID      string // Letter.LogID of a redriven message
	limit      int    // attempt limit of a redriven message
	lost       uint64 // number of unreadable records that the message represents
	deadReason error  // if set, dead-letter the message instead of delivering it
	deadError  error  // why the last write of that dead letter failed
	unprepared bool   // the delivery was postponed, so the consumer never got the message
	unjudged   bool   // the filter failed on the record, and must select it before it is delivered
	// rejected is used only if unprepared is set. If it is not nil, the message is given up with this reason
	// once the offsets file has been written.
	rejected error

	notice *reader.Notice // why the record of a redriven message may be wrong, or nil
}

// extraWith returns a modified copy of m.extra, for the message that replaces m.
func (m *Message) extraWith(change func(*extra)) *extra {
	var x extra
	if m.extra != nil {
		x = *m.extra
	}
	change(&x)
	return &x
}

// redriven reports whether m is a dead letter that is being delivered again, and returns its offset in the
// dead-letter partition.
func (m *Message) redriven() (number uint64, ok bool) {
	if m.extra == nil || m.extra.letter == 0 {
		return 0, false
	}
	return m.extra.letter - 1, true
}

// unjudged reports whether the filter has failed on the record of m, and has not selected it since.
func (m *Message) unjudged() bool { return m.extra != nil && m.extra.unjudged }

// awaitsLetter reports whether m stands for a dead letter that could not be written.
func (m *Message) awaitsLetter() bool { return m.extra != nil && m.extra.deadReason != nil }

// limit returns the maximum number of attempts. Zero or less means no limit.
func (m *Message) limit() int {
	if m.extra != nil && m.extra.limit > 0 {
		return m.extra.limit
	}
	return m.stream.maxAttempts
}

// recentAttempts is m.Attempts without those that came before a dead letter was redriven. Its limit is raised by that many.
func (m *Message) recentAttempts() int { return m.Attempts - max(0, m.limit()-m.stream.maxAttempts) }

// session is the state that the messages of one partition share until the member gives that partition up.
type session struct {
	stream *stream
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func newSession(s *stream) *session {
	x := &session{stream: s}
	x.ctx, x.cancel = context.WithCancelCause(context.Background())
	return x
}

type (
	messageKey     = private.Key[*privateMessage]
	privateMessage Message
)

// Bind implements [private.Of].
func (*privateMessage) Bind(m *Message) *privateMessage { return (*privateMessage)(m) }

// Committed reports whether the ack or nack of m is known to be durable. Call it after a later [Member.CommitSync] has
// succeeded. That commit omits a partition that the member has begun to release. Any goroutine may call Committed.
func (m *privateMessage) Committed() bool { return m.ctx.Err() == nil && !m.stream.removed.Load() }

// Held reports whether the member still has the partition of m, so that no other member can have received the record.
// The context of m alone does not show that, because the partition's lease can expire first while a cluster is
// unreachable. Any goroutine may call Held.
func (m *privateMessage) Held() bool { return m.ctx.Err() == nil && !m.stream.claim.expired() }
