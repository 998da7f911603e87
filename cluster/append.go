package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/store"
)

const (
	// writeHeader holds the random ID by which a client recognizes its own write.
	writeHeader = "Jlq-Write"

	// The headers of an atomic batch. The server stores them with each message.
	batchIDHeader       = "Nats-Batch-Id"
	batchSequenceHeader = "Nats-Batch-Sequence"
	batchCommitHeader   = "Nats-Batch-Commit"

	// lanes is the number of subjects that appends are spread over. A subject for each
	// producer would never conflict, but the server keeps every subject in memory.
	lanes = 256

	// maxAppends limits the concurrent appends to one open log. The server accepts 50
	// incomplete batches for a stream.
	maxAppends = 16

	// receiptBytes is the number of bytes after which a batch asks the server for another reply. On a slow link, those
	// replies show that the batch is still arriving.
	receiptBytes = 16 << 10
)

// lane is one of the subjects over which appends to a log are spread. An append succeeds only if the
// lane's last message is still the expected one, so a retry cannot store it twice. Producers in
// different lanes do not invalidate each other's batches.
type lane struct {
	// suffix is the last part of the lane's NATS subject, including the dot before it. It is "" if a lane has yet to be
	// chosen.
	suffix string
	last   uint64    // the expected sequence number of the subject's last message
	stored time.Time // when this writer stored that message; zero if another did
}

func randomLane() string { return "." + strconv.Itoa(mathrand.N(lanes)) }

// batch is the state of one call of Append. Each attempt to store it carries a condition, the expected
// last sequence number, that only one write can satisfy. After a lost reply, the next attempt first
// finds out whether an earlier one was stored.
type batch struct {
	*log
	lane
	// exact means that lane.last is the expected last sequence number of the log's whole NATS stream, not of one subject.
	exact    bool
	whole    bool    // the records must not be divided into parts
	end      *uint64 // if not nil, the stream's last sequence number must also equal this
	id       string  // a random ID by which this call recognizes its own messages
	records  [][]byte
	stored   int            // the number of leading records that are known to be stored; they end at lane.last
	attempts map[string]int // for the NATS batch ID of each attempt, the index of the first record that it sent
	// sent means that records were sent with the currently expected sequence number, and it is not yet known whether they
	// were stored.
	sent    bool
	floor   uint64 // if the records that were sent are stored, their sequence numbers are above this
	unknown bool   // the server may have stored more records, or may still store them
	verbose bool   // ask for a reply to each record, to learn which one the server refuses
}

var errUntraceable = errors.New("the reply was lost, and retention has dropped the records that would show whether the batch was stored")

func (l *log) Append(expect *uint64, records [][]byte) (first uint64, stored int, err error) {
	return l.append(expect, records, false)
}

func (l *log) append(expect *uint64, records [][]byte, whole bool) (first uint64, stored int, err error) {
	l.protectBucket()
	ctx := context.Background()
	free, timeout, err := take(ctx, l.backend, l.appends, l.opts.Timeout)
	if err != nil {
		return 0, 0, err
	}
	b := &batch{log: l, lane: free, whole: whole, id: rand.Text(), records: records, attempts: map[string]int{}}
	defer func() { l.appends <- free }()
	if expect != nil {
		b.lane, b.exact = lane{suffix: ".at", last: *expect}, true
	}
	// The server's limit for a batch may divide the records into parts.
	for ; err == nil && b.stored < len(records); timeout = l.opts.Timeout {
		err = l.retryFor(ctx, timeout, attemptTime(records), b.attempt)
	}

	// After a failure, ask the server which records it has stored, unless that is certain. It is uncertain after an
	// attempt with an unknown outcome. It is also uncertain after an error reply from a stream with one replica, because
	// such a stream can store all but the last record of a batch before it refuses that batch.
	if _, refused := errors.AsType[refusal](err); b.sent && (refused && l.replicas == 1 && len(records) > 1 || err != nil && b.unknown) {
		if failed := l.retry(ctx, b.settle); failed != nil && failed != store.ErrConflict {
			b.unknown = true
		}
	}
	if b.stored < len(records) {
		free = lane{}
		if b.unknown {
			err = fmt.Errorf("%w; %w", err, store.ErrUnknown)
		}
	} else {
		err = nil
		if expect == nil {
			free = b.lane
		}
	}
	if b.stored == 0 {
		return 0, 0, err
	}
	raise(&l.seen, b.last)
	_ = l.conn.Publish(l.subject, nil) // followers also poll
	return b.last - uint64(b.stored), b.stored, err
}

// attemptTime returns the time limit of the first attempt to store records.
func attemptTime(records [][]byte) time.Duration {
	limit := firstAttempt
	for _, record := range records {
		limit += time.Duration(len(record)) * time.Microsecond // allows for disks that write 1 MB/s
	}
	return limit
}

// attempt tries once to store the next part of the batch.
func (b *batch) attempt(ctx context.Context) error {
	if b.sent {
		if err := b.settle(ctx); err != nil || b.stored == len(b.records) {
			return err
		}
	}
	if !b.sent {
		if err := b.prepare(ctx); err != nil {
			return err
		}
	}
	return b.try(ctx)
}

// try sends the next part with the current expected sequence number, and notes what a failure means for the
// next attempt.
func (b *batch) try(ctx context.Context) error {
	b.sent = true
	err := b.send(ctx)
	b.unknown = b.unknown || mayBeStored(err)
	switch {
	case err == store.ErrConflict:
		return transient{err} // the server also counts writes in progress, which may still fail
	case hasCode(err, codeIncompleteBatch):
		b.verbose = true
	case b.lowerMaxBatch(err, len(b.records)-b.stored):
		return transient{errors.Unwrap(err)}
	}
	return err
}

// lowerMaxBatch reports whether err is the server's refusal of a batch as too large. If so, it stores the server's
// limit in s.maxBatch. The refused batch had at most count records.
func (s *backend) lowerMaxBatch(err error, count int) bool {
	e, ok := errors.AsType[*jetstream.APIError](err)
	if !ok || e.ErrorCode != codeBatchTooLarge {
		return false
	}
	// The server states its limit only as the last word of the description.
	limit, _ := strconv.Atoi(e.Description[strings.LastIndexByte(e.Description, ' ')+1:])
	if old := min(int(s.maxBatch.Load()), count); limit < 1 || limit > old {
		limit = max(old/2, 1)
	}
	s.maxBatch.Store(int64(limit))
	return true
}

// prepare chooses a lane and its expected sequence number if b has none, and checks that the stream is still the one
// that was opened. A lane that this writer has just used needs no check, because its expected sequence number would not
// match in a stream that was created again.
func (b *batch) prepare(ctx context.Context) error {
	if b.suffix == "" {
		suffix := randomLane()
		m, err := b.get(ctx, b.stream, query{LastOn: b.subject + suffix})
		if err != nil && err != errNoMessage {
			return err
		}
		b.lane = lane{suffix: suffix, last: m.Sequence}
	}
	if time.Since(b.lane.stored) > time.Second {
		info, err := b.identify(ctx)
		if err != nil {
			return err
		}
		if err := b.checkServer(info); err != nil {
			return err
		}
		if b.exact && info.State.LastSeq > b.last {
			return store.ErrConflict
		}
	}
	b.floor = b.last
	if !b.exact {
		b.floor = max(b.last, b.seen.Load())
	}
	return nil
}

// settle finds out whether the records of the previous attempt were stored. It changes the expected sequence number
// only when those records can no longer satisfy it, since they could otherwise be stored twice. An error reply does not
// prove that, because two servers may be acting as the leader.
func (b *batch) settle(ctx context.Context) error {
	next := query{Sequence: b.last + 1}
	if !b.exact {
		next = query{Sequence: b.floor + 1, NextOn: b.subject + b.suffix}
	}
	m, err := b.get(ctx, b.stream, next)
	if index, ours := b.indexOf(&m); err == nil && ours {
		return b.countStored(ctx, index, m.Sequence)
	} else if err != nil && err != errNoMessage {
		return err
	}
	found := err == nil
	info, err := b.identify(ctx)
	if err == nil && !found && (b.unknown || b.exact && info.State.LastSeq < b.last) {
		_, err = b.confirm(ctx, info) // a leader without a majority may lack both the records and a later trim
	}
	switch {
	case err != nil:
		return err
	case b.unknown && info.State.FirstSeq > b.floor+1:
		return errUntraceable
	case b.exact && (found || info.State.FirstSeq > b.last+1 || info.State.LastSeq < b.last):
		b.unknown = false
		return store.ErrConflict
	case found:
		b.lane, b.sent, b.unknown = lane{}, false, false
	case !b.exact:
		// Retention may have emptied the lane, or another writer may have appended to it at or below b.floor. It is
		// safe to expect that sequence number instead: if the earlier attempt still arrives, it is stored above
		// b.floor, and the new attempt then fails.
		m, err := b.get(ctx, b.stream, query{LastOn: b.subject + b.suffix})
		if err != nil && err != errNoMessage {
			return err
		}
		if m.Sequence <= b.floor {
			b.last = m.Sequence
		}
	}
	return nil
}

// countStored counts the records that the server has stored, given that b.records[index] has the given sequence number.
// It then requires that the remaining records directly follow them.
func (b *batch) countStored(ctx context.Context, index int, sequence uint64) error {
	b.unknown = true // a server that stored only some of them may still store the others
	before := sequence - uint64(index) - 1
	stored, err := b.countBatch(ctx, before, index+1, len(b.records), b.indexOf)
	if err != nil {
		return err
	}
	b.stored, b.last, b.exact = stored, before+uint64(stored), true
	b.floor = b.last
	return nil
}

// indexOf returns the index in b.records of a stored message, if any attempt of b sent it.
func (b *batch) indexOf(m *message) (index int, ours bool) {
	if first, ok := b.attempts[m.header(batchIDHeader)]; ok {
		n, err := strconv.Atoi(m.header(batchSequenceHeader))
		return first + n - 1, err == nil
	}
	// A record that is sent alone has no batch ID.
	index, err := strconv.Atoi(strings.TrimPrefix(m.header(writeHeader), b.id+"."))
	return index, err == nil && strings.HasPrefix(m.header(writeHeader), b.id)
}

// send publishes the next records that are not stored yet as one atomic batch.
func (b *batch) send(ctx context.Context) error {
	condition := jetstream.ExpectedLastSubjSeqHeader
	if b.exact {
		condition = jetstream.ExpectedLastSeqHeader
	}
	part := b.records[b.stored:min(len(b.records), b.stored+int(b.maxBatch.Load()))]
	if b.whole && b.stored+len(part) < len(b.records) {
		return errTooMany(len(part))
	}
	msg := &nats.Msg{Subject: b.inlet + b.suffix, Data: part[0], Header: nats.Header{
		writeHeader: {b.id + "." + strconv.Itoa(b.stored)},
		condition:   {strconv.FormatUint(b.last, 10)},
	}}
	if b.end != nil {
		msg.Header.Set(jetstream.ExpectedLastSeqHeader, strconv.FormatUint(*b.end, 10))
	}
	// Other writes go without this header, because it takes room from a record of the largest size.
	if b.checksWrongSubject() && !b.exact && len(part) > 1 {
		msg.Header.Set(jetstream.ExpectedLastSubjSeqSubjHeader, b.subject+b.suffix)
	}
	var awaited int // the number of requested replies that have not arrived
	publish := func(inbox string) error {
		// The server may still hold part of an earlier attempt under that attempt's ID.
		id, sequence := rand.Text()[:13], []string{""}
		b.attempts[id] = b.stored
		msg.Header.Set(batchIDHeader, id)
		msg.Header[batchSequenceHeader] = sequence
		// The first record also asks for a reply, because a full server refuses it and then steps down.
		unanswered := receiptBytes
		for i, record := range part {
			msg.Data, msg.Reply, sequence[0] = record, "", strconv.Itoa(i+1)
			if i == len(part)-1 {
				msg.Header.Set(batchCommitHeader, "1")
			}
			unanswered += len(record) + headerBytes/2
			if unanswered >= receiptBytes || b.verbose || i == len(part)-1 {
				msg.Reply, unanswered = inbox, 0
				awaited++
			}
			b.link.upload(len(record), b.opts.Timeout)
			if err := b.conn.PublishMsg(msg); err != nil {
				return err
			}
			if i == 0 {
				msg.Header.Del(writeHeader)
				msg.Header.Del(jetstream.ExpectedLastSubjSeqHeader)
				msg.Header.Del(jetstream.ExpectedLastSubjSeqSubjHeader)
				msg.Header.Del(jetstream.ExpectedLastSeqHeader)
			}
		}
		return nil
	}
	var ack jetstream.PubAck
	var err error
	if len(part) == 1 {
		err = b.request(ctx, msg, &ack)
	} else {
		err = b.exchange(ctx, msg.Subject, len(part), publish, func(m *nats.Msg) (done bool, _ error) {
			if len(m.Data) > 0 {
				return true, decode(m.Data, &ack)
			}
			// An empty reply is a receipt, or a notice that no server received a record. When a full server steps down,
			// such notices can arrive before its refusal, so only the last reply ends the wait.
			awaited--
			if awaited == 0 {
				return true, transient{nats.ErrNoResponders}
			}
			return false, nil
		})
	}
	if err != nil {
		return err
	} else if ack.Stream != b.stream || ack.Domain != b.home {
		return transient{errStranger}
	}
	if err := b.checkNoGap(ctx, len(part), ack.Sequence); err != nil {
		return err
	}
	b.stored += len(part)
	b.last, b.lane.stored, b.sent, b.unknown = ack.Sequence, time.Now(), false, false
	b.exact = b.exact || b.stored < len(b.records)
	return nil
}

// mayBeStored reports whether a write that failed with err can have reached its stream.
func mayBeStored(err error) bool {
	_, failed := errors.AsType[transient](err)
	_, refused := errors.AsType[*jetstream.APIError](err)
	return failed && !refused && !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, nats.ErrReconnectBufExceeded)
}
