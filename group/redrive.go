package group

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// redrive is one partition's state for redriving dead letters, which means delivering them again on an operator's
// request. The file redrive.json stores the requests and their outcomes.
type redrive struct {
	wanted   []uint64 // dead letters to deliver, by offset in the dead-letter partition
	inFlight []uint64 // dead letters that are delivered and not finished
	// done holds the redelivered dead letters that are finished, but not yet recorded as such in redrive.json.
	done       []uint64
	nextPoll   time.Time  // when to poll again
	seen       store.Info // version of redrive.json that wanted was read from
	failed     string     // last delivery error reported to the consumer
	pollFailed string     // last polling error reported; only the delivery loop uses it, without the lock

	saving sync.Mutex // held while done is saved; taken before the stream's lock
}

// idle reports whether no dead letter is waiting for delivery.
func (r *redrive) idle() bool { return len(r.wanted) == 0 }

// admitsLetter reports whether another dead letter may be delivered. None starts while another runs, but one that waits
// for its retry does not hold up the next.
func (s *stream) admitsLetter() bool {
	waiting, bytes := 0, int64(0)
	for _, r := range s.retry.queue {
		if _, redriven := r.msg.redriven(); redriven {
			waiting++
			bytes += int64(len(r.msg.Data))
		}
	}
	return waiting == len(s.redrive.inFlight) && waiting < s.opts.MaxInFlight && bytes < s.opts.MaxInFlightBytes
}

// redrivePoll is the interval at which a member looks for requests to deliver dead letters again.
const redrivePoll = time.Second

// pollRedrive updates redrive.json with the dead letters that were redelivered and finished, and loads new
// requests for redelivery from it. It does so at most once in each redrivePoll, and reports a repeated error only
// once.
func (s *stream) pollRedrive(now time.Time) error {
	s.mu.Lock()
	due := !s.opts.NoCommit && !s.stopped && !s.paused && !now.Before(s.redrive.nextPoll)
	if due {
		s.redrive.nextPoll = now.Add(redrivePoll)
	}
	s.mu.Unlock()
	if !due {
		return nil
	}
	err := errors.Join(s.dead.recover(), s.saveRedrive(), s.loadRedrive())
	if err == nil {
		s.redrive.pollFailed = ""
		return nil
	}
	s.m.noteShortage(err)
	if s.redrive.pollFailed == err.Error() {
		return nil
	}
	s.redrive.pollFailed = err.Error()
	return &PartitionError{Partition: s.claim.number, Err: fmt.Errorf("dead letters of group %s: %w", s.m.g.name, err)}
}

// saveRedrive records in redrive.json that the dead letters in s.redrive.done are finished. If the process crashes
// before that, they are delivered again.
func (s *stream) saveRedrive() error {
	s.redrive.saving.Lock()
	defer s.redrive.saving.Unlock()
	s.mu.Lock()
	done := slices.Clone(s.redrive.done)
	s.mu.Unlock()
	if len(done) == 0 {
		return nil
	}
	err := s.dead.updateRedrive(func(m *redriveState) {
		for _, n := range done {
			m.settle(n)
		}
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.redrive.done = s.redrive.done[len(done):]
	s.mu.Unlock()
	return nil
}

// loadRedrive reads the requests to deliver dead letters again from redrive.json, if that file has changed.
func (s *stream) loadRedrive() error {
	info, err := s.dead.redriveFile().Stat()
	if err != nil {
		return ifExists(err)
	}
	s.mu.Lock()
	same := info.Unchanged(s.redrive.seen)
	unsaved := len(s.redrive.done) > 0
	inFlight := slices.Clone(s.redrive.inFlight)
	s.mu.Unlock()
	if same || unsaved {
		return nil
	}
	m, err := s.dead.readRedrive()
	if err != nil {
		return err
	}
	for _, letter := range inFlight {
		m.Wanted.remove(letter)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redrive.wanted, s.redrive.seen = m.Wanted.all(), info
	return nil
}

// redeliver delivers a dead letter. If that fails, the next poll retries it, and
// new records continue meanwhile.
func (s *stream) redeliver(number uint64) (*Message, error) {
	s.mu.Lock()
	now := s.session
	s.mu.Unlock()
	m, err := s.loadLetter(number, now)
	s.mu.Lock()
	if err != nil {
		s.redrive.seen = store.Info{}        // so that the next poll reloads the requests
		if s.redrive.failed != err.Error() { // each distinct error is reported once
			s.redrive.failed = err.Error()
			err = fmt.Errorf("dead letter %d of group %s: %w", number, s.m.g.name, err)
			s.errs.unreported = append(s.errs.unreported, &PartitionError{Partition: s.claim.number, Err: err})
		}
	}
	if m == nil || s.session != now || s.stopped {
		s.mu.Unlock()
		return nil, nil
	}
	s.redrive.failed = ""
	s.unacked++
	s.redrive.inFlight = append(s.redrive.inFlight, number)
	s.mu.Unlock()
	return s.prepare(m, nil)
}

// loadLetter returns the message for a dead letter, or nil if it has no attempts
// left. It saves the attempt first, so that a record that crashes its consumer
// is not retried forever.
func (s *stream) loadLetter(number uint64, now *session) (*Message, error) {
	x := &extra{letter: number + 1}
	view := func(log *reader.Log) *reader.Log {
		return s.m.g.forDelivery(log, func(n *reader.Notice) { x.notice = n })
	}
	letter, err := s.dead.get(number, view)
	if gone, ok := errors.AsType[*partition.RangeError](err); ok && number < gone.Start || errors.Is(err, partition.ErrErased) {
		return nil, s.dead.updateRedrive(func(m *redriveState) { m.settle(number) }) // an operator has trimmed or erased it
	}
	if err != nil {
		return nil, err
	}
	data := letter.Data()
	var unread error
	if letter.Left && letter.Rotation != s.claim.fileState.Rotations {
		unread = errors.New("the record was too large to store, and its file has been rotated")
	} else if letter.Left {
		data, unread = view(s.claim.log).Get(letter.Offset)
		if errors.Is(unread, partition.ErrErased) && position.ID(letter.LogID).MayBe(s.claim.id) {
			return nil, s.dead.updateRedrive(func(m *redriveState) { m.settle(number) })
		}
		var result position.Result
		if unread == nil {
			found := position.State{Log: s.claim.id, Next: letter.Offset + 1, Check: position.Check(data)}
			result, unread = private.Of(s.claim.log).Compare(letter.origin().after, found)
		}
		if result.Diverged() {
			unread = fmt.Errorf("the record was too large to store, and offset %d now holds another one; restore the log, or skip the dead letter", letter.Offset)
		}
	}
	if needsRepair(unread) {
		// The original record is damaged. Return before counting an attempt, so that none is used up until a
		// repair.
		return nil, withRemedy(unread, s.opts.FS, s.claim.path)
	}
	tried, limit := 0, s.opts.MaxAttempts
	err = s.dead.updateRedrive(func(m *redriveState) {
		tried = m.Tried[number] + 1
		if limit > 0 && tried > limit {
			m.unwant(number)
			return
		}
		m.try(number)
	})
	if err != nil || limit > 0 && tried > limit {
		return nil, err
	}
	if unread != nil {
		return nil, unread
	}
	x.rotation, x.logID = letter.Rotation, letter.LogID
	if s.maxAttempts > 0 {
		x.limit = letter.Attempts + s.maxAttempts
	}
	m := &Message{Attempts: letter.Attempts + tried, session: now, extra: x, copied: true}
	m.Offset, m.Data = letter.Offset, data
	return m, nil
}
