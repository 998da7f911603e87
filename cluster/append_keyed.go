package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
)

// guardedAttempts is the number of conflicts after which a batch stops requiring that the log has not grown.
const guardedAttempts = 3

// keyedBatch is an atomic append with an idempotency key. Before it sends the records, it lists itself
// in the key's intent, from which any client can later find out whether it was stored.
type keyedBatch struct {
	batch
	want  batches.Request
	entry keyEntry  // what the key will remember if this write is stored
	key   *keyState // the key's state after the latest attempt
	// announced means that this append may already be in the key's intent, a stored list of appends about to be sent.
	announced bool
	// conflicts counts the attempts that the server rejected because the log was not in the state that they expected.
	conflicts int
	refused   error // the server's refusal, which is returned unless the log shows that records were stored
}

func (l *log) appendKeyed(r batches.Request) (batches.Entry, error) {
	l.protectBucket()
	ctx := context.Background()
	timeout := l.opts.Timeout
	if l.probeFailed.Swap(false) {
		timeout = l.timeout() // MaxAtomic may have waited out this outage already
	}
	free, timeout, err := take(ctx, l.backend, l.appends, timeout)
	if err != nil {
		return batches.Entry{}, err
	}
	defer func() { l.appends <- free }()
	sum := batches.NewSummer()
	for _, record := range r.Records {
		sum.Add(record)
	}
	b := &keyedBatch{
		batch: batch{log: l, lane: free, whole: true, id: rand.Text(), records: r.Records, attempts: map[string]int{}},
		want:  r,
		entry: keyEntry{Input: r.Input, Count: uint32(len(r.Records)), Sum: sum.Sum()},
	}
	switch err := l.retryFor(ctx, timeout, attemptTime(r.Records), b.attempt); {
	case err == nil:
	case err == errSplit || !b.announced:
		return batches.Entry{}, err
	case b.unknown:
		return batches.Entry{}, fmt.Errorf("%w; %w", err, store.ErrUnknown)
	default:
		_ = l.settleKey(ctx, r.Key, b.id) // if this fails, the next client settles the intent, as it does after a crash
		return batches.Entry{}, err
	}
	free = b.lane
	raise(&l.seen, b.last)
	_ = l.conn.Publish(l.subject, nil) // followers also poll

	once, stop := l.within(ctx, firstAttempt)
	defer stop()
	if l.saveKey(once, b.key) != nil {
		_ = l.settleKey(ctx, r.Key, "") // if this fails too, the records still show the outcome, and a trim stores it
	}
	return b.key.last(), nil
}

// attempt looks up which batches are stored under the key. Unless this batch is among them, it then tries
// once to store it.
func (b *keyedBatch) attempt(ctx context.Context) error {
	// The end of the log is read before the key, so that the key's state covers every record before that end.
	info, err := b.identify(ctx)
	if err != nil {
		return err
	}
	if err := b.pinCreation(ctx, info); err != nil {
		return err
	}
	end := info.State.LastSeq
	k, err := b.loadKey(ctx, b.want.Key)
	if err == fs.ErrNotExist {
		if err := b.createStream(ctx, b.keyConfig(info.Config.Replicas)); err != nil {
			return err
		}
		return transient{errNotReady}
	} else if err != nil {
		return err
	}
	if err = b.resolve(ctx, k); err == errKeyUntraceable && !b.unknown && len(k.Intent.Writes) == 1 && k.Intent.Writes[b.id] == b.entry {
		k.Intent = nil // this batch is the intent's only write, and it is known not to be stored
	} else if err != nil {
		return err
	}
	if k.Write != b.id {
		if err := b.recount(ctx, k); err != nil {
			return err
		}
	}
	b.key = k
	switch last := k.last(); {
	case k.Write == b.id && last.Lost:
		return errSplit
	case k.Write == b.id:
		b.last = last.Next()
		return nil
	case !last.Same(b.want.After) || last.Cut != b.want.After.Cut:
		b.unknown = false
		return batches.ErrStale
	case b.want.Expect != nil && *b.want.Expect != end:
		if _, err := b.confirm(ctx, info); err != nil {
			return err
		}
		b.unknown = false
		return store.ErrConflict
	case b.refused != nil:
		return b.refused
	}
	if err := b.checkServer(info); err != nil {
		return err
	}
	if err := b.announce(ctx, end); err != nil {
		return err
	}
	if err := b.checkRoom(ctx, b.records); err != nil {
		return err
	}
	// A trim can empty a lane again, which would let a delayed copy of this batch be stored. A server that
	// restarts can store the rest of a split batch. Requiring an unchanged end of the log guards against
	// both, because the end never moves back.
	b.end = b.want.Expect
	if (b.last == 0 || k.last().Cut > 0) && b.conflicts < guardedAttempts {
		b.end = &end
	}
	err = b.try(ctx)
	switch _, refused := errors.AsType[refusal](err); {
	case err == nil:
		k.complete(b.id, b.last-uint64(len(b.records)), 0)
	case refused: // a stream with one replica may have stored all but the last record
		b.refused = err
		return transient{err}
	case errors.Is(err, store.ErrConflict):
		b.conflicts++
	}
	return err
}

// announce lists this write in the key's intent, and makes b use the intent's lane. If the key has no intent,
// announce creates one whose floor is end, the last sequence number of the log.
func (b *keyedBatch) announce(ctx context.Context, end uint64) error {
	k := b.key
	if k.Intent == nil {
		if b.suffix == "" || b.announced {
			b.suffix = randomLane()
		}
		k.Intent = &intent{Lane: b.suffix, Floor: end}
	}
	m, err := b.get(ctx, b.stream, query{LastOn: b.subject + k.Intent.Lane})
	if err != nil && err != errNoMessage {
		return err
	}
	if m.Sequence > k.Intent.Floor {
		b.suffix = ""
		return transient{store.ErrConflict}
	}
	b.lane, b.announced = lane{suffix: k.Intent.Lane, last: m.Sequence}, true
	if k.Intent.Writes == nil {
		k.Intent.Writes = map[string]keyEntry{}
	}
	k.Intent.Writes[b.id] = b.entry
	return b.saveKey(ctx, k)
}
