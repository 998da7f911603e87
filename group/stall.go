package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// stallAfter is how long a partition must keep failing before its error is considered permanent. The errors caused
// by an editor's save or by a repair usually pass sooner.
const stallAfter = claimBackoff

// streak tracks the consecutive failures of a partition.
type streak struct {
	count   int       // number of consecutive failures
	since   time.Time // when the failures that are not transient began
	last    error     // the last error, until the partition is tried again
	stalled error     // the last error, once it is considered permanent
}

func (k *streak) add(err error) {
	transient := []error{store.ErrUnavailable, os.ErrDeadlineExceeded, context.DeadlineExceeded, vfs.ErrLocked, ErrFenced}
	k.count++
	k.last = err
	switch {
	case vfs.Shortage(err), slices.ContainsFunc(transient, func(kind error) bool { return errors.Is(err, kind) }):
		k.since, k.stalled = time.Time{}, nil
	case k.since.IsZero():
		k.since = time.Now()
	case time.Since(k.since) >= stallAfter:
		k.stalled = err
	}
}

// Stalled returns a [*PartitionError] if a partition has failed for several seconds in a
// way that needs an operator, such as damage, a missing file or [ErrLogTruncated]. It
// returns nil otherwise; a full disk, a lack of descriptors and an unavailable cluster do not count.
//
// [Member.Messages] yields such an error only once, and the member keeps retrying. A
// service can poll Stalled and exit, so that the failure is noticed.
func (m *Member) Stalled() error {
	return m.firstFailure(func(k streak) error { return k.stalled })
}

// Failing is like [Member.Stalled], but returns the last error of any partition that has failed and has not been tried
// again yet, even if that error may be temporary.
func (m *privateMember) Failing() error {
	return (*Member)(m).firstFailure(func(k streak) error { return k.last })
}

// firstFailure applies pick to the consecutive failures of each partition, and returns the first
// error that it picks, as a [*PartitionError].
func (m *Member) firstFailure(pick func(streak) error) error {
	var first error
	note := func(number int, err error) {
		if _, named := errors.AsType[*PartitionError](err); err != nil && !named {
			err = &PartitionError{Partition: number, Err: err}
		}
		first = cmp.Or(first, err)
	}
	m.mu.Lock()
	for _, n := range slices.Sorted(maps.Keys(m.failed)) {
		note(n, pick(m.failed[n].streak))
	}
	m.mu.Unlock()
	for _, s := range *m.list.Load() {
		s.mu.Lock()
		note(s.claim.number, cmp.Or(pick(s.errs.streak), pick(s.errs.deadStreak)))
		s.mu.Unlock()
	}
	return first
}
