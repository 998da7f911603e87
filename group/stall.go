package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// stallAfter is how long a partition must keep failing before its error is considered permanent. The errors caused
// by an editor's save or by a repair usually pass sooner.
const stallAfter = claimBackoff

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

// pauseEndsAfter is how long no operation must fail before a pause is over. Every failed operation is repeated sooner.
const pauseEndsAfter = claimBackoff + time.Second

// isShortage reports whether err can pass without an operator, and without harm to the consumer's results.
func isShortage(err error) bool {
	_, crowded := errors.AsType[*crowdedError](err)
	_, unflushed := errors.AsType[flushError](err)
	return shortage.Is(err) && !crowded && !unflushed
}

// noteShortage makes a pause last if err is a shortage. It is for errors that are not reported, because they repeat.
func (m *Member) noteShortage(err error) {
	if isShortage(err) {
		m.lastShortage.Store(new(time.Now()))
	}
}

// pausesAt reports whether err is a shortage that the member waits out. It warns at the first such error of a pause.
func (m *Member) pausesAt(err error) bool {
	if !isShortage(err) || m.ctx.Err() != nil {
		return false
	}
	if m.g.opts.leases && errors.Is(err, shortage.ErrOutage) {
		return false // the HTTP client must get a status that shows the outage
	}
	m.noteShortage(err)
	m.pause.Begin(err, "since", time.Now().Format(time.RFC3339))
	return true
}

// PausesAt lets a shortage in the consumer's own work join the member's pause. It reports whether err is one.
func (m *privateMember) PausesAt(err error) bool { return (*Member)(m).pausesAt(err) }

// Paused reports whether the member is waiting for a shortage to pass.
func (m *privateMember) Paused() bool { return m.pause.Paused() }

// endPause says that the member has resumed, once its operations no longer fail. Commits, claims and reads each retry by
// themselves, so no single success shows that.
func (m *Member) endPause() {
	// A read from a cluster takes its whole timeout to fail. Failing waits for a read that is in progress.
	if !m.pause.Paused() || errors.Is(private.Of(m).Failing(), shortage.ErrOutage) {
		return
	}
	if failed := *m.lastShortage.Load(); time.Since(failed) >= max(pauseEndsAfter, 2*m.g.opts.CommitEvery) {
		m.pause.End("since", failed.Format(time.RFC3339))
	}
}

// fullState tracks a partition whose next record waits because too many are in flight. With Options.Ordered, one is too many.
type fullState struct {
	since    time.Time // when the record was first held back; zero if none is
	reported bool
	failure  string // with Options.Ordered, why the last attempt of the unfinished record failed
}

// begin notes that the next record is held back, unless it is already.
func (f *fullState) begin() {
	if f.since.IsZero() {
		f.since = time.Now()
	}
}

const (
	// blockedAfter is how long a consumer waits at the limit of records in flight before the member warns. A shorter wait
	// is ordinary back pressure.
	blockedAfter = 5 * time.Second
	// blockedEvery is the least time between two warnings that delivery is blocked.
	blockedEvery = time.Minute
)

// fullError describes a partition whose next record waits because too many are in flight. The caller holds s.mu.
func (s *stream) fullError() error {
	if s.claim.ordered.Load() {
		return &PartitionError{Partition: s.claim.number, Err: s.waitError()}
	}
	return &PartitionError{Partition: s.claim.number, Err: fmt.Errorf(
		"the limit of records in flight (MaxInFlight or MaxInFlightBytes) is reached: %d are unfinished, of which %d wait for a retry, and the oldest is at offset %d",
		s.window.open, len(s.retry.queue), s.window.frontier())}
}

// reportFull warns once of a partition that has been at its limit of records in flight for the given time.
func (m *Member) reportFull(least time.Duration) {
	for _, s := range *m.list.Load() {
		if s.claim.ordered.Load() && m.jobLoops.Load() > 0 {
			continue // Waiting for a slow job is no fault, and Nack warns of a failing one.
		}
		var err error
		s.mu.Lock()
		if full := s.full; !full.since.IsZero() && !full.reported && time.Since(full.since) >= least {
			err = s.fullError()
		}
		s.mu.Unlock()
		if err != nil && m.warnBlocked(err) {
			s.mu.Lock()
			s.full.reported = true
			s.mu.Unlock()
		}
	}
}

// warnBlocked logs why records are not delivered, and reports whether the warning was due. Only the goroutine that takes
// the member's messages may call it.
func (m *Member) warnBlocked(reason error) bool {
	if time.Since(m.blockedAt) < blockedEvery {
		return false
	}
	m.blockedAt = time.Now()
	m.logBlocked(reason)
	return true
}

func (m *Member) logBlocked(reason error) {
	notice.OrDefault(m.g.opts.Logger).Warn("delivery is blocked", "path", m.g.src.paths.Path, "group", m.g.name, "reason", reason)
}

// ReportBlocked is for a caller that got [ErrNone], and is about to say that the log is empty or, if waits is set, to wait.
// It warns if a partition has failed, because that error is returned only once, or if records are held back.
func (p *privatePuller) ReportBlocked(waits bool) {
	m := p.p.m
	if err := private.Of(m).Failing(); err != nil && !isShortage(err) {
		m.warnBlocked(err)
	} else if !waits && !m.search.waitEnd.IsZero() {
		m.warnBlocked(errors.New("a record that was in flight at a crash is running alone"))
	} else if !waits {
		m.reportFull(0)
	}
}

// Full returns a [*PartitionError] if a partition's next record waits because too many are in flight, and otherwise nil.
func (m *privateMember) Full() (err error) {
	for _, s := range *m.list.Load() {
		s.mu.Lock()
		if err == nil && !s.full.since.IsZero() {
			err = s.fullError()
		}
		s.mu.Unlock()
	}
	return err
}

// DeadLettered returns the number of records that the member has made dead letters.
func (m *privateMember) DeadLettered() uint64 { return m.deadLettered.Load() }

// AwaitsRetry reports whether the record at an offset of a partition waits to be delivered again.
func (m *privateMember) AwaitsRetry(partition int, offset uint64) bool {
	for _, s := range *m.list.Load() {
		if s.claim.number == partition {
			s.mu.Lock()
			defer s.mu.Unlock()
			return slices.ContainsFunc(s.retry.queue, func(r retry) bool { return r.msg.Offset == offset })
		}
	}
	return false
}

// UnwrittenLetters returns an error if any dead letters wait because their write has failed, and otherwise nil.
func (m *privateMember) UnwrittenLetters() error {
	var count int
	var cause error
	for _, s := range *m.list.Load() {
		s.mu.Lock()
		for _, r := range s.retry.queue {
			if r.msg.awaitsLetter() {
				count++
				cause = cmp.Or(cause, r.msg.extra.deadError)
			}
		}
		s.mu.Unlock()
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("group %s has not finished, because %s could not be written: %w", m.g.name, human.Count(count, "dead letter"), cause)
}
