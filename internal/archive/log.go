package archive

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// log implements [store.Archive].
type log struct {
	*backend
	name   string
	latest atomic.Pointer[head] // the newest catalog seen so far, which covers the records of every State that was returned
}

func (b *backend) newLog(name string, h *head) *log {
	l := &log{backend: b, name: name}
	l.latest.Store(h)
	return l
}

// refresh returns a head that is at most headLife old.
func (l *log) refresh(ctx context.Context) (*stored, error) {
	known := l.latest.Load()
	s, err := l.open(ctx, l.name, l.head)
	if err == nil && s.Next < known.Next {
		s, err = l.currentHead(ctx, l.name) // a slow request may have cached an older one
	}
	switch {
	case err != nil:
		return nil, err
	case s.ID != known.ID:
		return nil, segment.ErrRecreated
	case s.Next < known.Next:
		return nil, l.damage(headKey(l.name), s.Next, known.Next, "the catalog was replaced by an earlier version")
	}
	for s.Next >= known.Next && !l.latest.CompareAndSwap(known, s.head) {
		known = l.latest.Load()
	}
	return s, nil
}

// State can be up to a second old, unless this process wrote the log.
func (l *log) State(ctx context.Context) (store.State, error) {
	s, err := l.refresh(ctx)
	if err != nil {
		return store.State{}, err
	}
	state := store.State{LogID: s.LogID, ID: fmt.Sprintf("%s/%s#%x", l.address, l.name, s.ID), Start: s.Start, Next: s.Next}
	if !state.LogID.Valid() {
		state.LogID = position.ProvisionalID(fmt.Sprint(s.ID)) // without the URL, so that the objects can move
	}
	for _, e := range s.Entries {
		state.Bytes, state.LineBytes, state.Objects = state.Bytes+e.Stored, state.LineBytes+e.Bytes, state.Objects+e.objects()
		state.LastAppend = e.Time
	}
	return state, nil
}

// Read is not supported, because a Cursor replaces it.
func (*log) Read(context.Context, uint64, uint64, int) ([][]byte, error) {
	return nil, errors.ErrUnsupported
}

// Watch does nothing, so followers poll.
func (*log) Watch(func()) (stop func(), err error) { return func() {}, nil }

func (*log) Append(*uint64, [][]byte) (uint64, int, error) { return 0, 0, store.ErrReadOnly }
func (*log) SetID(context.Context, position.ID) error      { return store.ErrReadOnly }
func (*log) Skip(context.Context, uint64, uint64) error    { return store.ErrReadOnly }

// A trim takes the times at which records were stored from Extents.
func (*log) Now(context.Context) (time.Time, error)           { return time.Time{}, errors.ErrUnsupported }
func (*log) Since(context.Context, time.Time) (uint64, error) { return 0, errors.ErrUnsupported }
func (*log) StoredAt(context.Context, uint64) (time.Time, error) {
	return time.Time{}, errors.ErrUnsupported
}

func (*log) MaxAtomic() int                   { return store.MaxBatch }
func (*log) SettleKeys(context.Context) error { return nil }

func (*log) Entries(context.Context, batches.Key) ([]batches.Entry, error) { return nil, nil }

func (*log) AppendAtomic(batches.Request) (batches.Entry, error) {
	return batches.Entry{}, store.ErrReadOnly
}
