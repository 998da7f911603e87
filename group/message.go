package group

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"

	"example.com/jlq/reader"
)

// Message is a record delivered to a member. Call one of Ack, Nack, Dead or
// Release, from any goroutine. Further calls are ignored. A call is also ignored
// after the member has lost the partition or called Seek on it; the record is
// then delivered again.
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
	reader.Record

	// Value is the result of Options.Decode.
	Value any

	// Attempts is the number of deliveries of the record, including this one and any
	// that ended in a consumer crash.
	Attempts int

	*session
	more  *more // nil as a rule: a message is small, because there are many
	state atomic.Uint32
	own   bool // Data is in memory of its own; guarded by the stream
}

// States of a Message. Only the first one changes without the stream's lock,
// to acked, which makes an Ack cheap: the stream looks at it when the next
// message is asked for, or at a commit.
const (
	current  = iota // it is the one that the loop is at
	kept            // its answer is reported to the stream
	acked           // answered, and the stream has still to look
	answered        // the stream knows, or does not care
)

// Ack marks the record as processed.
func (m *Message) Ack() {
	if !m.state.CompareAndSwap(current, acked) {
		m.stream.ack(m)
	}
}

// Nack reports that processing failed with err. The record is delivered again
// after the retry delay, while later records continue. After Options.MaxAttempts
// it becomes a dead letter, which is durable when Nack returns.
func (m *Message) Nack(err error) { m.stream.nack(m, err) }

// Last reports whether this is the last attempt: a Nack makes the record a
// dead letter.
func (m *Message) Last() bool { return m.limit() > 0 && m.Attempts >= m.limit() }

// Dead dead-letters the record without further attempts. The dead letter is
// durable when Dead returns. If the write fails, [Member.Messages] yields the
// error and the write is retried.
func (m *Message) Dead(reason error) { m.stream.deadLetter(m, reason) }

// Release returns the record unprocessed, for example during shutdown. Unlike Nack,
// it counts no attempt and makes the record available again immediately.
// [Member.Close] does not wait for a released message.
func (m *Message) Release() { m.stream.requeue(m) }

// Keep copies Data and makes the message valid indefinitely, so that another
// goroutine can use it. It must be called by the goroutine that received the
// message.
func (m *Message) Keep() { m.stream.keep(m) }

// Partition returns the number of the record's partition.
func (m *Message) Partition() int { return m.stream.claim.number }

// Context returns a context that is canceled when the member loses the
// partition, seeks in it or is closed. After that, Ack, Nack and Dead have no
// effect.
func (m *Message) Context() context.Context { return m.ctx }

// String returns the record's ID, such as orders-0@42.
func (m *Message) String() string { return fmt.Sprintf("%s@%d", m.stream.claim.key, m.Offset) }

// more is what only few messages need.
type more struct {
	letter     uint64 // its offset in the dead-letter partition, and one; 0: it is not one
	limit      int    // attempts before it is a dead letter, of one that is delivered again
	lost       uint64 // it stands for so many records that cannot be read
	deadReason error  // it is to be a dead letter, and not to be given out
	raw        bool   // it was never given out: what comes before that is still to be done
	bad        error  // of a raw one, why it is to be a dead letter, if so
}

// moreWith is a copy of more that is changed: for the message that comes in the
// place of this one.
func (m *Message) moreWith(change func(*more)) *more {
	var x more
	if m.more != nil {
		x = *m.more
	}
	change(&x)
	return &x
}

// letter is its offset in the partition of dead letters, where it is one.
func (m *Message) letter() (number uint64, ok bool) {
	if m.more == nil || m.more.letter == 0 {
		return 0, false
	}
	return m.more.letter - 1, true
}

// limit is how often it is delivered before it is a dead letter; not positive:
// without end.
func (m *Message) limit() int {
	if m.more != nil && m.more.limit > 0 {
		return m.more.limit
	}
	return m.stream.opts.MaxAttempts
}

// session is what messages of one stream share until the stream moves or ends.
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

// answer takes the right to answer, once. The stream's lock is held.
func (m *Message) answer() bool {
	return m.state.CompareAndSwap(current, answered) || m.state.CompareAndSwap(kept, answered)
}

// detach copies what the next read would overwrite. The stream's lock is held,
// and nobody but the caller uses Data.
func (m *Message) detach() {
	if !m.own {
		m.own, m.Data = true, bytes.Clone(m.Data)
	}
}
