package group

import (
	"fmt"
	"time"
)

// Pause stops delivery from the given partitions until [Member.Resume] is
// called. With no arguments it pauses all partitions that the member holds now.
// Messages in flight and partitions assigned later are not affected.
func (m *Member) Pause(partitions ...int) { m.each(partitions, func(s *stream) { s.pause(true) }) }

// Resume restarts delivery from the given partitions, or from all partitions if
// none is given.
func (m *Member) Resume(partitions ...int) { m.each(partitions, func(s *stream) { s.pause(false) }) }

// Seek continues delivery at offset in a partition that the member holds. It
// invalidates the messages in flight: acks and nacks for them are ignored. It
// also discards the acks and nack counts above the committed offset.
//
// Seeking before the committed offset redelivers records but does not lower that
// offset; use [Group.Reset] to lower it. An offset past the end of the log fails
// with a [*RangeError] and changes nothing.
func (m *Member) Seek(partition int, offset uint64) error {
	var found *stream
	m.each([]int{partition}, func(s *stream) { found = s })
	if found == nil {
		return fmt.Errorf("group %s: seek: this member does not hold partition %d", m.g.name, partition)
	}
	start, next, err := found.claim.log.Bounds(m.ctx)
	if err == nil && offset > next {
		// A commit past the end would later be mistaken for a truncated log.
		err = &RangeError{Offset: offset, Start: start, Next: next}
	}
	if err != nil {
		return &PartitionError{Partition: partition, Err: err}
	}
	found.seek(offset)
	return nil
}

// each calls do with the stream of each given partition that the member holds, or of all its
// partitions if none is given.
func (m *Member) each(partitions []int, do func(*stream)) {
	if len(partitions) == 0 {
		partitions = m.Partitions()
	}
	m.mu.Lock()
	var found []*stream
	for _, n := range partitions {
		if s := m.streams[n]; s != nil {
			found = append(found, s)
		}
	}
	m.mu.Unlock()
	for _, s := range found {
		do(s)
	}
}

// InFlight describes the delivered but unfinished records of one partition.
type InFlight struct {
	Partition int       `json:"partition"`
	Next      uint64    `json:"next"`           // all records below this offset were delivered
	Done      uint64    `json:"done"`           // all records below this offset are finished
	Records   int       `json:"records"`        // unfinished records, including Waiting
	Bytes     int64     `json:"bytes"`          // total size of the unfinished records
	Waiting   int       `json:"waiting"`        // records waiting for a retry
	Since     time.Time `json:"since,omitzero"` // when Done was first seen at this value; zero if Records is 0
}

// InFlight returns the state of each partition that the member holds. If a
// handler is stuck, Done is the offset of its record.
func (m *Member) InFlight() []InFlight {
	var out []InFlight
	m.each(nil, func(s *stream) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.finishAcked()
		f := InFlight{
			Partition: s.claim.number, Next: s.window.next, Done: s.window.frontier(),
			Records: s.window.open, Bytes: s.window.bytes, Waiting: len(s.retry.queue),
		}
		if s.window.open > 0 {
			f.Since = s.stuckSince(f.Done, time.Now())
		}
		out = append(out, f)
	})
	return out
}

// stuckSince returns when done, the offset of the first unfinished record, was first seen to have
// this value. It only samples the time, because reading the clock for each record would cost more
// than delivering it.
func (s *stream) stuckSince(done uint64, now time.Time) time.Time {
	if s.stuckAt != done || s.stuckSeen.IsZero() {
		s.stuckAt, s.stuckSeen = done, now
	}
	return s.stuckSeen
}
