package cluster

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"example.com/jlq/internal/storage/store"
)

var (
	// errSplit reports the one failure of an atomic append that a client can neither foresee nor undo.
	errSplit = fmt.Errorf("the server reached a storage limit within the batch, and keeps its first records; free space, and set the account's limit below max_file_store (%w); %w", syscall.ENOSPC, store.ErrUnknown)

	errSplitTrimmed = errors.New("a storage limit split a batch with this idempotency key, and a trim has dropped its first records; check what the consumers received, and use a new key for what is missing")
)

// countBatch returns how many records of a batch are stored after the sequence number before. That
// is at least low and at most high. It is usually high, so the search begins there.
func (l *log) countBatch(ctx context.Context, before uint64, low, high int, ours func(*message) bool) (int, error) {
	for n := high; low < high; n = (low + high + 1) / 2 {
		m, err := l.get(ctx, l.stream, query{Sequence: before + uint64(n)})
		if err != nil && err != errNoMessage {
			return 0, err
		}
		if ours(&m) {
			low = n
		} else {
			high = n - 1
		}
	}
	return low, nil
}

// countCut returns how many of count records are missing from the batch that begins with first.
func (l *log) countCut(ctx context.Context, first *message, count uint32) (uint32, error) {
	id := first.header(batchIDHeader)
	stored, err := l.countBatch(ctx, first.Sequence-1, 1, int(count), func(m *message) bool { return m.header(batchIDHeader) == id })
	return count - uint32(stored), err
}

// recount updates the last entry of k, in memory, if its batch was split. A server that restarts
// completes such a batch if nothing has followed it, so earlier entries cannot change.
func (l *log) recount(ctx context.Context, k *keyState) error {
	if k.last().Cut == 0 {
		return nil
	}
	e := &k.Entries[len(k.Entries)-1]
	first, err := l.get(ctx, l.stream, query{Sequence: e.First + 1})
	if err != nil && err != errNoMessage {
		return err
	}
	if first.header(writeHeader) != k.Write+".0" {
		e.Cut = e.Count
	} else {
		e.Cut, err = l.countCut(ctx, &first, e.Count)
		if err != nil {
			return err
		}
	}
	e.Lost = e.Cut > 0
	info, err := l.identify(ctx)
	if err == nil && e.Lost && info.State.FirstSeq > e.First+1 {
		return errSplitTrimmed
	}
	return err
}
