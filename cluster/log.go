package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// log implements store.Log on one stream. The record at offset n has the sequence number n+1.
type log struct {
	*backend
	name, stream string
	subject      string    // announces appends; the records are on subjects one level below it
	created      time.Time // identifies the stream
	appends      chan lane // the lanes that no append is using

	seen atomic.Uint64 // the end of the log is at least this
}

// saw notes that the end of the log is at least next.
func (l *log) saw(next uint64) {
	for old := l.seen.Load(); old < next && !l.seen.CompareAndSwap(old, next); {
		old = l.seen.Load()
	}
}

var errShorter = errors.New("the stream lacks records that it had; its servers may have lost data")

func (l *log) State(ctx context.Context) (store.State, error) {
	var info *jetstream.StreamInfo
	seen := l.seen.Load()
	err := l.retry(ctx, func(ctx context.Context) (err error) {
		switch info, err = l.info(ctx, l.stream, ""); {
		case err != nil:
			return err
		case !info.Created.Equal(l.created):
			return fmt.Errorf("%w: stream %s was deleted and created again", partition.ErrReplaced, l.stream)
		case info.State.LastSeq < seen:
			// A leader that resumes after a suspension replies until it learns of its successor.
			return transient{errShorter}
		}
		return nil
	})
	if err != nil {
		return store.State{}, err
	}
	s := info.State
	l.saw(s.LastSeq)
	state := store.State{ID: l.stream + "@" + l.created.Format(time.RFC3339Nano), Start: s.LastSeq, Next: s.LastSeq, Bytes: int64(s.Bytes), Stream: l.stream, Replicas: info.Config.Replicas, Current: 1}
	if s.Msgs > 0 {
		state.Start, state.LastAppend = s.FirstSeq-1, s.LastTime
	}
	if c := info.Cluster; c != nil && c.Name != "" {
		state.Leader = c.Leader
		for _, peer := range c.Replicas {
			if peer.Current && !peer.Offline {
				state.Current++
			}
		}
	}
	return state, nil
}

// Read asks the nearest replica, which needs no consumer on the server. A replica holds only
// committed records, but may lack the latest ones. The leader decides whether one is missing.
func (l *log) Read(ctx context.Context, from, to uint64, maxBytes int) (records [][]byte, err error) {
	slot, timeout, err := take(ctx, l.backend, l.reads, l.timeout())
	if err != nil {
		return nil, err
	}
	defer func() { l.reads <- slot }()
	const maxRecords = 8192
	count := min(to-from, maxRecords)
	err = l.retryFor(ctx, timeout, firstAttempt, func(ctx context.Context) error {
		for ; count > 1; count /= 2 {
			if records, err = l.readBatch(ctx, from, count, maxBytes); err != errGap {
				break
			}
		}
		if count > 1 && err != errNoMessage {
			return err
		}
		m, err := l.get(ctx, l.stream, query{Sequence: from + 1})
		records = [][]byte{m.Data}
		return err
	})
	if err == errNoMessage {
		return nil, store.ErrMissing
	}
	return records, err
}

// errGap reports that the server passed over deleted messages, or that replies were lost.
var errGap = errors.New("the messages are not consecutive")

// readBatch reads up to count records from any replica. It returns errNoMessage if there are none.
func (l *log) readBatch(ctx context.Context, from, count uint64, maxBytes int) (records [][]byte, err error) {
	// Headers would double the cost. The final message shows whether any record is missing.
	request, err := json.Marshal(query{Sequence: from + 1, Batch: count, MaxBytes: maxBytes, NoHeaders: true})
	if err != nil {
		return nil, err
	}
	subject := jetstream.DefaultAPIPrefix + "DIRECT.GET." + l.stream
	replies := make(chan *nats.Msg, count+1)
	sub, err := l.conn.ChanSubscribe(l.conn.NewInbox(), replies)
	if err != nil {
		return nil, l.sendError(subject, err)
	}
	defer unsubscribe(sub)
	if err := l.conn.PublishRequest(subject, sub.Subject, request); err != nil {
		return nil, l.sendError(subject, err)
	}
	for {
		select {
		case <-ctx.Done():
			return nil, l.sendError(subject, ctx.Err())
		case m := <-replies:
			switch {
			case m.Header == nil:
				records = append(records, m.Data)
			case m.Header.Get("Status") != "204": // 204 ends a batch
				return nil, errNoMessage
			case len(records) == 0 || m.Header.Get(jetstream.LastSequenceHeader) != strconv.FormatUint(from+uint64(len(records)), 10):
				return nil, errGap
			default:
				return records, nil
			}
		}
	}
}

func (l *log) Watch(changed func()) (stop func(), err error) {
	sub, err := l.conn.Subscribe(l.subject, func(*nats.Msg) { changed() })
	if err != nil {
		return nil, err
	}
	return func() { unsubscribe(sub) }, nil
}

// unsubscribe ends a subscription. That fails only if it has ended with its connection.
func unsubscribe(sub *nats.Subscription) { _ = sub.Unsubscribe() }
