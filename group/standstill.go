package group

import (
	"errors"
	"fmt"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
)

// pauseEndsAfter is how long no operation must fail before a pause is over. Every failed operation is repeated sooner.
const pauseEndsAfter = claimBackoff + time.Second

// isShortage reports whether err can pass without an operator, and without harm to the consumer's results.
func isShortage(err error) bool {
	_, crowded := errors.AsType[*CrowdedError](err)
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

// fullState tracks a partition whose next record waits because too many are in flight.
type fullState struct {
	since    time.Time // when the record was first held back; zero if none is
	reported bool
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
	return &PartitionError{Partition: s.claim.number, Err: fmt.Errorf(
		"the limit of records in flight (MaxInFlight or MaxInFlightBytes) is reached: %d are unfinished, of which %d wait for a retry, and the oldest is at offset %d",
		s.window.open, len(s.retry.queue), s.window.frontier())}
}

// reportFull warns once of a partition that has been at its limit of records in flight for the given time.
func (m *Member) reportFull(least time.Duration) {
	for _, s := range *m.list.Load() {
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
	notice.OrDefault(m.g.opts.Logger).Warn("delivery is blocked", "path", m.g.src.paths.Path, "group", m.g.name, "reason", reason)
	return true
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
