package partition

import (
	"context"
	"errors"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
)

var _ atomicLog = (*storeAppender)(nil)

func (a *storeAppender) Prepare(data [][]byte) ([][]byte, error) {
	return private.Of(&a.opts).Prepare(data)
}

func (a *storeAppender) Fit(data [][]byte) int { return min(len(data), a.log.MaxAtomic()) }

func (a *storeAppender) AppendAtomic(r batches.Request) (batches.Entry, error) {
	if err := a.checkWritable(); err != nil {
		return batches.Entry{}, err
	}
	stored, err := a.log.AppendAtomic(r)
	switch unknown := errors.Is(err, store.ErrUnknown); {
	case err == nil:
		a.count(stored.First, r.Records)
		return stored, nil
	case errors.Is(err, batches.ErrStale):
		return batches.Entry{}, err
	case unknown || r.Expect == nil || !errors.Is(err, store.ErrConflict):
		return batches.Entry{}, &BatchError{Unknown: unknown, Err: a.loc.Error("append", err)}
	}
	_, next, err := a.reader.Bounds(context.Background())
	if err != nil {
		return batches.Entry{}, &BatchError{Err: err}
	}
	return batches.Entry{}, &ConflictError{Expect: *r.Expect, Next: next}
}

func (a *storeAppender) Entries(key batches.Key) ([]batches.Entry, error) {
	if err := a.checkWritable(); err != nil {
		return nil, err
	}
	entries, err := a.log.Entries(context.Background(), key)
	if err != nil {
		return nil, &BatchError{Err: a.loc.Error("append", err)}
	}
	return entries, nil
}
