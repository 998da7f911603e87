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

	"example.com/jlq/internal/remote"
)

const (
	// writeHeader holds the random ID by which a client recognizes its own write.
	writeHeader = "Jlq-Write"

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
	exact   bool // lane.last refers to the whole stream
	id      string
	records [][]byte
	unknown bool // an attempt with this condition got no reply
}

func (l *log) Append(expect *uint64, records [][]byte) (first uint64, err error) {
	free, timeout, err := take(context.Background(), l.store, l.appends, l.opts.Timeout)
	if err != nil {
		return 0, err
	}
	b := &batch{log: l, lane: free, id: rand.Text(), records: records}
	defer func() { l.appends <- free }()
	if expect != nil {
		b.lane, b.exact = lane{l.subject + ".at", *expect}, true
	}
	limit := firstAttempt
	for _, record := range records {
		limit += time.Duration(len(record)) * time.Microsecond // allows for 1 MB/s
	}
	if err = l.retryFor(context.Background(), timeout, limit, b.attempt); err != nil {
		if free = (lane{}); b.unknown {
			err = fmt.Errorf("%w; %w", err, remote.ErrUnknown)
		}
		return 0, err
	}
	if !b.exact {
		free = b.lane
	}
	remote.Raise(&l.seen, b.last)
	_ = l.conn.Publish(l.subject, nil) // followers also poll
	return b.last - uint64(len(records)), nil
}

// attempt tries once to store the batch. On success, b.last is the sequence number of its
// last record.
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
	if err != remote.ErrConflict {
		return err
	}
	if b.unknown {
		// Exactly one write satisfied the condition. It is the next message in the lane.
		next := query{Sequence: b.last + 1}
		if !b.exact {
			next.NextOn = b.lane.subject
		}
		m, err := b.get(ctx, b.stream, next)
		switch {
		case err == errNoMessage:
			return transient{err} // it is not committed yet
		case err != nil:
			return err
		case m.header(writeHeader) == b.id:
			b.last = m.Sequence + uint64(len(b.records)) - 1
			return nil
		}
		b.unknown = false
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
		return transient{remote.ErrConflict}
	}
	return remote.ErrConflict
}

// send publishes the records as one atomic batch. Only the last message has a reply.
func (b *batch) send(ctx context.Context) error {
	condition := jetstream.ExpectedLastSubjSeqHeader
	if b.exact {
		condition = jetstream.ExpectedLastSeqHeader
	}
	msg := &nats.Msg{Subject: b.lane.subject, Header: nats.Header{writeHeader: {b.id}, condition: {strconv.FormatUint(b.last, 10)}}}
	last := len(b.records) - 1
	if last > 0 {
		// The server may still hold part of an earlier attempt under that attempt's ID.
		msg.Header.Set("Nats-Batch-Id", rand.Text()[:13])
		sequence := []string{"1"}
		msg.Header["Nats-Batch-Sequence"] = sequence
		for i, record := range b.records[:last] {
			msg.Data = record
			if err := b.conn.PublishMsg(msg); err != nil {
				return b.sendError(msg.Subject, err)
			}
			if sequence[0] = strconv.Itoa(i + 2); i == 0 {
				msg.Header.Del(writeHeader)
				msg.Header.Del(condition)
			}
		}
		msg.Header.Set("Nats-Batch-Commit", "1")
	}
	msg.Data = b.records[last]
	var ack jetstream.PubAck
	err := b.request(ctx, msg, &ack)
	if err == nil {
		b.last = ack.Sequence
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
