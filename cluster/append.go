package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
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
)

// lane is the condition of an append: the last message on a subject has a sequence number.
// Producers in different lanes do not invalidate each other's batches.
type lane struct {
	subject string // "" if a lane must be chosen
	last    uint64
}

// batch is one call of Append. The package comment describes the protocol.
type batch struct {
	*log
	lane
	exact    bool // lane.last refers to the whole stream
	id       string
	records  [][]byte
	stored   int            // the leading records that are known to be stored; they end at lane.last
	attempts map[string]int // the index of the first record that was sent under each batch ID
	unknown  bool           // the server may have stored more records, or may still store them
}

func (l *log) Append(expect *uint64, records [][]byte) (first uint64, stored int, err error) {
	ctx := context.Background()
	free, timeout, err := take(ctx, l.backend, l.appends, l.opts.Timeout)
	if err != nil {
		return 0, 0, err
	}
	b := &batch{log: l, lane: free, id: rand.Text(), records: records, attempts: map[string]int{}}
	defer func() { l.appends <- free }()
	if expect != nil {
		b.lane, b.exact = lane{l.subject + ".at", *expect}, true
	}
	limit := firstAttempt
	for _, record := range records {
		limit += time.Duration(len(record)) * time.Microsecond // allows for 1 MB/s
	}
	err = l.retryFor(ctx, timeout, limit, b.attempt)

	// The server also refuses a batch after it has stored all but the last record.
	if _, refused := errors.AsType[refusal](err); refused && len(records) > 1 && b.lane.subject != "" || err != nil && b.unknown {
		if failed := l.retry(ctx, b.findStored); failed != nil && failed != errNoMessage {
			b.unknown = true
		}
	}
	if b.stored < len(records) {
		if free = (lane{}); b.unknown {
			err = fmt.Errorf("%w; %w", err, store.ErrUnknown)
		}
	} else if err = nil; expect == nil {
		free = b.lane
	}
	if b.stored == 0 {
		return 0, 0, err
	}
	l.saw(b.last)
	_ = l.conn.Publish(l.subject, nil) // followers also poll
	return b.last - uint64(b.stored), b.stored, err
}

// attempt tries once to store the rest of the batch.
func (b *batch) attempt(ctx context.Context) error {
	if b.lane.subject == "" {
		subject := b.log.subject + "." + strconv.Itoa(mathrand.N(lanes))
		m, err := b.get(ctx, b.stream, query{LastOn: subject})
		if err != nil && err != errNoMessage {
			return err
		}
		b.lane = lane{subject, m.Sequence}
	}
	err := b.send(ctx)
	if errors.Is(err, nats.ErrNoResponders) {
		if _, err := b.info(ctx, b.stream, ""); err != nil {
			return err // the stream may have been deleted
		}
	}
	if err != store.ErrConflict {
		return err
	}
	if b.unknown {
		switch err := b.findStored(ctx); {
		case err == errNoMessage:
			return transient{err} // it is not committed yet
		case err != nil:
			return err
		case b.stored == len(b.records):
			return nil
		case b.unknown:
			return transient{errors.New("the server stored only part of a batch, as it does at a storage limit")}
		}
	}
	if !b.exact {
		b.lane = lane{}
		return transient{err}
	}
	// The server also counts writes in progress, which may still fail.
	info, err := b.info(ctx, b.stream, "")
	if err != nil {
		return err
	}
	if info.State.LastSeq == b.last {
		return transient{store.ErrConflict}
	}
	return store.ErrConflict
}

// findStored reads the write that satisfied the condition, or returns errNoMessage if there is
// none. If it is another writer's, b.unknown becomes false. Otherwise findStored counts its
// records, and the condition for the rest becomes that they directly follow those.
func (b *batch) findStored(ctx context.Context) error {
	next := query{Sequence: b.last + 1}
	if !b.exact {
		next.NextOn = b.lane.subject
	}
	m, err := b.get(ctx, b.stream, next)
	if err != nil {
		return err
	}
	index, ours := b.indexOf(&m)
	if b.unknown = ours; !ours {
		return nil
	}
	// Search for the number of stored records in [low, high]. Usually all are stored.
	before := m.Sequence - uint64(index) - 1
	low, high := index+1, len(b.records)
	for n := high; low < high; n = (low + high + 1) / 2 {
		m, err := b.get(ctx, b.stream, query{Sequence: before + uint64(n)})
		if err != nil && err != errNoMessage {
			return err
		}
		if _, ours := b.indexOf(&m); ours {
			low = n
		} else {
			high = n - 1
		}
	}
	b.stored, b.last, b.exact = low, before+uint64(low), true
	return nil
}

// indexOf returns the index in b.records of a stored message, if any attempt of b sent it.
func (b *batch) indexOf(m *message) (index int, ours bool) {
	if first, ok := b.attempts[m.header(batchIDHeader)]; ok {
		n, err := strconv.Atoi(m.header(batchSequenceHeader))
		return first + n - 1, err == nil
	}
	// Only the last record is ever sent without a batch ID.
	return len(b.records) - 1, m.header(writeHeader) == b.id
}

// send publishes the records that are not stored yet as one atomic batch. Only the last
// message has a reply.
func (b *batch) send(ctx context.Context) error {
	condition := jetstream.ExpectedLastSubjSeqHeader
	if b.exact {
		condition = jetstream.ExpectedLastSeqHeader
	}
	msg := &nats.Msg{Subject: b.lane.subject, Header: nats.Header{writeHeader: {b.id}, condition: {strconv.FormatUint(b.last, 10)}}}
	last := len(b.records) - 1
	if last > b.stored {
		// The server may still hold part of an earlier attempt under that attempt's ID.
		id := rand.Text()[:13]
		b.attempts[id] = b.stored
		msg.Header.Set(batchIDHeader, id)
		sequence := []string{"1"}
		msg.Header[batchSequenceHeader] = sequence
		for i, record := range b.records[b.stored:last] {
			msg.Data = record
			if err := b.conn.PublishMsg(msg); err != nil {
				return b.sendError(msg.Subject, err)
			}
			if sequence[0] = strconv.Itoa(i + 2); i == 0 {
				msg.Header.Del(writeHeader)
				msg.Header.Del(condition)
			}
		}
		msg.Header.Set(batchCommitHeader, "1")
	}
	msg.Data = b.records[last]
	var ack jetstream.PubAck
	err := b.request(ctx, msg, &ack)
	if err == nil {
		b.stored, b.last = len(b.records), ack.Sequence
	}
	b.unknown = b.unknown || mayBeStored(err)
	return err
}

// mayBeStored reports whether a write that failed with err can have reached its stream.
func mayBeStored(err error) bool {
	_, failed := errors.AsType[transient](err)
	_, refused := errors.AsType[*jetstream.APIError](err)
	return failed && !refused && !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, nats.ErrReconnectBufExceeded)
}
