package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"syscall"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
)

func errTooMany(limit int) error {
	return fmt.Errorf("%w: they exceed the limit of %d records for a batch on this cluster", batches.ErrNotAtomic, limit)
}

func (l *log) AppendAtomic(r batches.Request) (batches.Entry, error) {
	if len(r.Records) > int(l.maxBatch.Load()) {
		return batches.Entry{}, errTooMany(l.MaxAtomic()) // the server's limit may be lower than the known one
	}
	if r.Key != (batches.Key{}) {
		return l.appendKeyed(r)
	}
	if err := l.retry(context.Background(), func(ctx context.Context) error { return l.checkRoom(ctx, r.Records) }); err != nil {
		return batches.Entry{}, err
	}
	first, stored, err := l.append(r.Expect, r.Records, true)
	if err != nil && stored > 0 {
		if errors.Is(err, store.ErrConflict) { // callers would take ErrConflict to mean that nothing was stored
			err = errors.New("another writer appended after them")
		}
		if !errors.Is(err, store.ErrUnknown) {
			err = fmt.Errorf("%w; %w", err, store.ErrUnknown)
		}
		err = fmt.Errorf("the server keeps the first %d of the batch's %d records: %w", stored, len(r.Records), err)
	}
	return batches.Entry{First: first, Count: uint32(stored)}, err
}

// MaxAtomic returns the most records that the server accepts in an atomic batch. To learn that limit,
// it sends a message that claims a high position in a batch that was never begun. The server refuses
// the message, and states its limit if the position exceeds it.
func (l *log) MaxAtomic() int {
	if !l.probed.Load() {
		probe := &nats.Msg{Subject: l.inlet + ".at", Header: nats.Header{
			batchIDHeader:                  {rand.Text()},
			batchSequenceHeader:            {strconv.Itoa(store.MaxBatch)},
			jetstream.ExpectedStreamHeader: {"none"}, // a server without batches must refuse it too
		}}
		err := l.retry(context.Background(), func(ctx context.Context) error {
			if _, err := l.identify(ctx); err != nil {
				return err
			}
			err := l.request(ctx, probe, &struct{}{})
			if l.lowerMaxBatch(err, store.MaxBatch) || hasCode(err, codeIncompleteBatch) {
				return nil
			}
			return err
		})
		l.probed.Store(err == nil)
		l.probeFailed.Store(err != nil) // if the failure lasts, the next append reports it
	}
	return int(l.maxBatch.Load())
}

// checkRoom refuses a batch that would exceed the account's storage limit. With one replica, the
// server tests that limit for each record, and would store only the start of the batch.
func (l *log) checkRoom(ctx context.Context, records [][]byte) error {
	if l.replicas > 1 || len(records) == 1 {
		return nil
	}
	var account jetstream.AccountInfo
	if err := l.api(ctx, "INFO", struct{}{}, &account); err != nil {
		return err
	}
	tier, ok := account.Tiers["R1"]
	if !ok {
		tier = account.Tier
	}
	size := int64(tier.Store) + headerBytes
	for _, record := range records {
		size += int64(len(record) + len(l.inlet) + headerBytes/2)
	}
	if limit := tier.Limits.MaxStore; limit > 0 && size > limit {
		return fmt.Errorf("the records would exceed the account's storage limit of %s (%w); raise it, or free space with 'jlq trim'", human.Size(limit), syscall.ENOSPC)
	}
	return nil
}
