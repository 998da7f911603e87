package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	// A server disconnects a client whose pending replies take ten seconds to send, and large replies also delay the
	// renewal of leases. So reads start small, and grow while the link is fast enough.
	firstReadBytes = 64 << 10
	leastReadBytes = 4 << 10

	maxReadRecords = 8192
)

// log implements store.Log on one NATS JetStream stream. The record at offset n is the message with the sequence number
// n+1.
type log struct {
	*backend
	name, stream string
	subject      string // the subject on which readers are told of appends; the records are on subjects one level below it
	home         string // the JetStream domain of the stream
	// inlet is the start of the subjects on which records are published. It equals the field subject, or is a form of it
	// that includes the JetStream domain.
	inlet    string
	created  time.Time // the stream's time of creation, which tells it from a later one with the same name
	replicas int       // the number of replicas when the log was opened
	// appends holds the idle lanes. A lane is a subject on which records are published. Each append takes one, which
	// limits the number of concurrent appends.
	appends chan lane

	serverVersion atomic.Uint64 // the version of the server that last described the stream
	// reported is the stream's time of creation as the server last gave it, in Unix nanoseconds. It can differ from
	// created, because an older server can change it in a restart.
	reported atomic.Int64

	seen atomic.Uint64 // the highest end offset seen so far
	// seenTime is the latest message time seen in this stream, in Unix nanoseconds. A stream that replaces this one has
	// no message older than that.
	seenTime atomic.Uint64
	// settled is a sequence number in the separate stream of idempotency keys. SettleKeys, which finds out whether
	// interrupted appends were stored, has handled the messages up to it.
	settled atomic.Uint64

	probed atomic.Bool // the server has been asked for its limit on atomic batches
	// probeFailed means that the request for the limit on atomic batches failed, perhaps after a full timeout. The next
	// append with an idempotency key then uses a shorter timeout if the server is still unreachable.
	probeFailed atomic.Bool
}

// raise sets v to n if n is greater.
func raise(v *atomic.Uint64, n uint64) {
	for old := v.Load(); old < n && !v.CompareAndSwap(old, n); {
		old = v.Load()
	}
}

// identify returns a description of the stream, which may be some seconds old. It fails if the log has been
// deleted or created again since it was opened. A successful call therefore proves that all earlier reads
// were from the stream that was opened.
func (l *log) identify(ctx context.Context) (*streamInfo, error) {
	info, err := l.describe(ctx, l.stream, "", 0)
	if err != nil {
		return nil, err
	}
	if !info.Created.Equal(l.created) {
		return nil, segment.ErrRecreated
	}
	if l.deleted(info.Config) {
		return nil, errDeleted{}
	}
	l.serverVersion.Store(info.serverVersion())
	l.reported.Store(info.reported.UnixNano())
	raise(&l.seen, info.State.LastSeq)
	if info.State.Msgs > 0 {
		raise(&l.seenTime, uint64(info.State.LastTime.UnixNano()))
	}
	return info, nil
}

var errShorter = errors.New("the stream lacks records that it had; its servers may have lost data")

func (l *log) State(ctx context.Context) (store.State, error) {
	var info *streamInfo
	seen := l.seen.Load()
	err := l.retry(ctx, func(ctx context.Context) (err error) {
		if info, err = l.identify(ctx); err != nil {
			return err
		}
		if _, err = l.confirm(ctx, info); err == nil && info.State.LastSeq < seen {
			return transient{errShorter}
		}
		return err
	})
	if err != nil {
		return store.State{}, err
	}
	s := info.State
	state := store.State{
		LogID: info.logID(), ID: info.id(),
		Start: s.LastSeq, Next: s.LastSeq, Bytes: int64(s.Bytes),
		Stream: l.stream, Replicas: info.Config.Replicas, Current: info.current(),
	}
	if s.Msgs > 0 {
		state.Start, state.LastAppend = s.FirstSeq-1, s.LastTime
	}
	if c := info.Cluster; c != nil && c.Name != "" {
		state.Leader = c.Leader
	}
	return state, nil
}

// Read reads from any replica by direct gets, which need no consumer on the server. A replica holds only committed
// records, but may lack the latest ones, so only the leader decides that a record is missing.
func (l *log) Read(ctx context.Context, from, to uint64, maxBytes int) (records [][]byte, err error) {
	slot, timeout, err := take(ctx, l.backend, l.reads, l.timeout())
	if err != nil {
		return nil, err
	}
	defer func() { l.reads <- slot }()
	count := min(to-from, maxReadRecords)
	err = l.retryFor(ctx, timeout, firstAttempt, func(ctx context.Context) error {
		for ; count > 1; count /= 2 {
			var last uint64
			records, last, err = l.readBatch(ctx, l.stream, from, count, maxBytes)
			// There is a gap if the server passed over deleted messages, or replies were lost.
			if err == nil && len(records) > 0 && last == from+uint64(len(records)) {
				_, err = l.identify(ctx)
				return err
			} else if err == errNoMessage {
				break
			} else if err != nil {
				// The next attempt asks the leader, which also answers if the stream is gone or allows no direct gets.
				count = 1
				return err
			}
		}
		m, err := l.get(ctx, l.stream, query{Sequence: from + 1})
		if err == errNoMessage {
			return l.confirmMissing(ctx, from)
		}
		if records = [][]byte{m.Data}; err == nil && uint64(m.Time.UnixNano()) > l.seenTime.Load() {
			_, err = l.identify(ctx)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return records, nil
}

// confirmMissing is called when a server lacks the record at offset. It returns store.ErrMissing if the record is
// really missing, and a transient error if that server may have been out of date.
func (l *log) confirmMissing(ctx context.Context, offset uint64) error {
	info, err := l.identify(ctx)
	if err != nil {
		return err
	}
	if offset+1 < info.State.FirstSeq {
		return store.ErrMissing
	}
	if _, err := l.confirm(ctx, info); err != nil {
		return err
	}
	if offset < info.State.LastSeq && info.State.NumDeleted == 0 {
		return transient{errShorter} // the record exists, so the server that lacked it was out of date
	}
	return store.ErrMissing
}

var errRepliesLost = errors.New("replies of the server were lost")

// readBatch reads up to count messages after the sequence number from, from any replica. last is the
// sequence number of the last one that the server sent. It returns errNoMessage if there are none.
func (l *log) readBatch(ctx context.Context, stream string, from, count uint64, maxBytes int) (records [][]byte, last uint64, err error) {
	if version := l.serverVersion.Load(); version >= versionAtomicBatches && version < versionBatchReads {
		return l.readSingly(ctx, stream, from, count, maxBytes)
	}
	size := l.readBytes.Load()
	// Records are read without headers, which would double the cost. The final reply then shows whether any was lost. A
	// stream of keys has gaps, so it needs the header in which each reply names the previous one.
	chained := stream != l.stream
	request, err := json.Marshal(query{Sequence: from + 1, Batch: count, MaxBytes: int(min(int64(maxBytes), size)), NoHeaders: !chained})
	if err != nil {
		return nil, 0, err
	}
	subject, begun := l.apiPrefix()+"DIRECT.GET."+stream, time.Now()
	send := func(inbox string) error { return l.conn.PublishRequest(subject, inbox, request) }
	err = l.exchange(ctx, subject, int(count)+1, send, func(m *nats.Msg) (done bool, err error) {
		switch status := m.Header.Get("Status"); {
		case m.Header == nil:
			records = append(records, m.Data)
			return false, nil
		case status != "204" && (status != "" || !chained): // 204 ends a batch
			return true, errNoMessage
		case chained && m.Header.Get(jetstream.LastSequenceHeader) != strconv.FormatUint(last, 10):
			return true, transient{errRepliesLost}
		case status == "":
			records = append(records, m.Data)
			last, err = strconv.ParseUint(m.Header.Get(jetstream.SequenceHeader), 10, 64)
			return false, err
		}
		last, err = strconv.ParseUint(m.Header.Get(jetstream.LastSequenceHeader), 10, 64)
		return true, err
	})
	switch took := time.Since(begun); {
	case took > 2*beat:
		l.readBytes.CompareAndSwap(size, max(size/int64(took/beat), leastReadBytes))
	case err == nil && uint64(len(records)) < count && size < int64(maxBytes) && took < beat:
		growth := min(int64(beat/max(took, 1))+1, 16)
		l.readBytes.CompareAndSwap(size, min(size*growth, int64(maxBytes)))
	}
	return records, last, err
}

func (l *log) Watch(changed func()) (stop func(), err error) {
	sub, err := l.conn.Subscribe(l.subject, func(*nats.Msg) { changed() })
	if err != nil {
		return nil, err
	}
	return func() { unsubscribe(sub) }, nil
}
