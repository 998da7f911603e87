package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"

	"example.com/jlq/internal/storage/store"
)

var (
	// errSplit reports an atomic batch of which the server stored only the start, because its storage was full. A
	// client can neither foresee nor undo that.
	errSplit = fmt.Errorf("the server reached a storage limit within the batch, and keeps its first records; free space, and set the account's limit below max_file_store (%w); %w", syscall.ENOSPC, store.ErrUnknown)

	// errGap reports a batch that an older server has stored without some records in its middle.
	errGap = fmt.Errorf("the server reached a storage limit, and left out some records of the batch but stored later ones (%w); check which are missing, free space, and upgrade nats-server to 2.15.3 or later", syscall.ENOSPC)

	errSplitTrimmed = errors.New("a storage limit split a batch with this idempotency key, and a trim has dropped its first records; check what the consumers received, and use a new key for what is missing")
)

// countBatch returns how many records of a batch are stored after the sequence number before. It makes a binary search
// between the counts low and high, and tries high first because that is the usual result. indexOf returns the index of
// a message in the batch, if it is part of it.
func (l *log) countBatch(ctx context.Context, before uint64, low, high int, indexOf func(*message) (int, bool)) (int, error) {
	for n := high; low < high; n = (low + high + 1) / 2 {
		m, err := l.get(ctx, l.stream, query{Sequence: before + uint64(n)})
		if err != nil && err != errNoMessage {
			return 0, err
		}
		switch index, ours := indexOf(&m); {
		case !ours:
			high = n - 1
		case index != n-1:
			return 0, errGap
		default:
			low = n
		}
	}
	return low, nil
}

// countCut returns how many of count records are missing from the batch that begins with first.
func (l *log) countCut(ctx context.Context, first *message, count uint32) (uint32, error) {
	id := first.header(batchIDHeader)
	stored, err := l.countBatch(ctx, first.Sequence-1, 1, int(count), func(m *message) (int, bool) {
		n, err := strconv.Atoi(m.header(batchSequenceHeader))
		return n - 1, err == nil && m.header(batchIDHeader) == id
	})
	return count - uint32(stored), err
}

// checkNoGap returns errGap if the server has left out some of the count records that it has just acknowledged, as an
// older server does at a storage limit. last is the acknowledged sequence number.
func (b *batch) checkNoGap(ctx context.Context, count int, last uint64) error {
	if count == 1 || b.replicas > 1 || b.serverVersion.Load() >= versionGaplessBatches {
		return nil
	}
	b.unknown = true // the records are stored, even if this check fails
	if last >= uint64(count) {
		first := last - uint64(count) + 1
		m, err := b.get(ctx, b.stream, query{Sequence: first, NextOn: b.subject + b.suffix})
		switch index, ours := b.indexOf(&m); {
		case err == errNoMessage || m.Sequence > last: // a trim has dropped the batch
			return nil
		case err != nil:
			return err
		case ours && index == b.stored+int(m.Sequence-first):
			return nil
		}
	}
	b.sent = false // there is nothing to settle, because the stored records are not a prefix of the batch
	return errGap
}

// recount counts the missing records of k's last entry again if a storage limit split its batch, because a server that
// restarts may store the rest. That happens only if no message has followed the batch, so earlier entries cannot
// change. It does not save k.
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
