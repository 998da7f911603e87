package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrNoRecord reports an attempt to redrive a dead letter that stands for
// unreadable records. Repair the log, then read those records by offset.
var ErrNoRecord = errors.New("the dead letter has no record because the log was damaged")

// Redrive requests redelivery of the dead letters for which choose returns true,
// or of all if choose is nil. It returns their number.
//
// The current or next holder of each partition delivers them within about two
// seconds. Each message has its original offset and gets Options.MaxAttempts
// more attempts. If those fail, it is dead-lettered again. Nothing is appended
// to the consumed log. The member's filters apply only if [Letter.Unjudged] is
// set, because they have already selected the other records.
//
// The dead letters of a hidden partition wait until it is visible again. Those of a deleted
// partition are refused with a [*topic.PartitionError], and the others are still redriven.
func (g *Group) Redrive(ctx context.Context, choose func(DeadLetter) bool) (int, error) {
	existing, _, err := g.src.allPartitions()
	if err != nil {
		return 0, err
	}
	want := func(m *redriveState, l letterRef) { m.want(l.number) }
	return g.updateLetters(ctx, choose, want, func(l DeadLetter) error {
		if l.Lost > 0 {
			return fmt.Errorf("%s: %w", l.Name, ErrNoRecord)
		}
		if !slices.Contains(existing, l.From) {
			deleted := &topic.PartitionError{Path: g.src.paths.Dir.String(), Partition: l.From, Deleted: true}
			return fmt.Errorf("%w, so dead letter %s can only be skipped", deleted, l.Name)
		}
		return nil
	})
}

// DropDead marks dead letters as dealt with, so that they are no longer listed or
// redriven. It selects and counts them like [Group.Redrive]. They remain in the
// dead-letter partition until that is trimmed.
//
// DropDead also cancels a redrive: once it returns, no member begins a delivery or a retry of these
// dead letters. A delivery that has begun continues, but leaves no new dead letter if it fails.
func (g *Group) DropDead(ctx context.Context, choose func(DeadLetter) bool) (int, error) {
	drop := func(m *redriveState, l letterRef) {
		m.settle(l.number)
		for _, n := range l.replaces {
			m.settle(n)
		}
	}
	return g.updateLetters(ctx, choose, drop, func(DeadLetter) error { return nil })
}

// letterRef is what a change of redrive.json needs to know of a [DeadLetter].
type letterRef struct {
	number   uint64
	replaces []uint64
}

// updateLetters applies the function do to each dead letter that choose selects, to change its state in redrive.json,
// and returns their number. It skips those for which refuse returns an error, and joins these errors. It updates one
// partition at a time.
func (g *Group) updateLetters(ctx context.Context, choose func(DeadLetter) bool, do func(*redriveState, letterRef), refuse func(DeadLetter) error) (n int, err error) {
	chosen := map[int][]letterRef{}
	var refused error
	for l, err := range g.DeadLetters(ctx) {
		if err != nil {
			return 0, err
		}
		if choose != nil && !choose(l) {
			continue
		}
		if no := refuse(l); no != nil {
			refused = errors.Join(refused, no)
			continue
		}
		chosen[l.From] = append(chosen[l.From], letterRef{l.Number, l.replaces})
	}
	for number, letters := range chosen {
		err := g.deadLetters(number).updateRedrive(func(m *redriveState) {
			for _, l := range letters {
				do(m, l)
			}
		})
		if err != nil {
			return n, errors.Join(err, refused)
		}
		n += len(letters)
	}
	return n, refused
}

// redrive is one partition's state for redriving dead letters, which means delivering them again on an operator's
// request. The file redrive.json stores the requests and their outcomes.
type redrive struct {
	wanted   []uint64              // dead letters to deliver, by offset in the dead-letter partition
	inFlight map[uint64]redelivery // dead letters that are delivered and not finished
	// done holds the redelivered dead letters that are finished, but not yet recorded as such in redrive.json.
	done       []uint64
	nextPoll   time.Time  // when to poll again
	seen       store.Info // version of redrive.json that wanted was read from
	failed     string     // last delivery error reported to the consumer
	pollFailed string     // last polling error reported; only the delivery loop uses it, without the lock

	saving sync.Mutex // held while done is saved; taken before the stream's lock
}

// redelivery describes a dead letter in flight.
type redelivery struct {
	offset uint64 // the offset of its record
	nacked bool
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
	due := !s.opts.NoCommit && !s.stopped && !now.Before(s.redrive.nextPoll)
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

// redrivePending reports whether a dead letter has been requested for redelivery, and is not finished. It reads
// redrive.json, because a request can be newer than the last poll.
func (s *stream) redrivePending() (bool, error) {
	s.mu.Lock()
	s.finishAcked()
	done := slices.Clone(s.redrive.done)
	s.mu.Unlock()
	state, err := s.dead.readRedrive()
	for _, letter := range done {
		state.Wanted.remove(letter)
	}
	return len(state.Wanted) > 0, err
}

// unfailedLetters returns the dead letters in flight that have not been nacked since they were loaded.
func (s *stream) unfailedLetters() (letters []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishAcked()
	for letter, r := range s.redrive.inFlight {
		if !r.nacked {
			letters = append(letters, letter)
		}
	}
	return letters
}

// refundAttempts takes back the attempt that was saved for each of the dead letters before its delivery, in case of a crash.
func (s *stream) refundAttempts(letters []uint64) error {
	if len(letters) == 0 {
		return nil
	}
	return s.dead.updateRedrive(func(m *redriveState) {
		for _, n := range letters {
			if m.Tried[n] > 1 {
				m.Tried[n]--
			} else {
				delete(m.Tried, n)
			}
		}
	})
}

// loadRedrive reads the requests to deliver dead letters again from redrive.json, if that file has changed.
func (s *stream) loadRedrive() error {
	info, err := s.dead.redriveFile().Stat()
	if err != nil {
		return ifExists(err)
	}
	s.mu.Lock()
	same := info.Unchanged(s.redrive.seen)
	delivered := slices.AppendSeq(slices.Clone(s.redrive.done), maps.Keys(s.redrive.inFlight))
	s.mu.Unlock()
	if same {
		return nil
	}
	m, err := s.dead.readRedrive()
	if err != nil {
		return err
	}
	for _, letter := range delivered {
		m.Wanted.remove(letter)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.redrive.wanted, s.redrive.seen = m.Wanted.all(), info
	// The retry of a skipped dead letter is dropped when it is due. Until then it would keep an iteration from ending.
	s.retry.queue.hasten(func(msg *Message) bool {
		letter, redriven := msg.redriven()
		return redriven && m.Settled.has(letter)
	})
	return nil
}

// skipped reports whether m is a redriven dead letter that an operator has skipped since it was loaded. It reads
// redrive.json, because a busy member can deliver many messages between two polls. The caller does not hold s.mu.
func (s *stream) skipped(m *Message) (bool, error) {
	letter, redriven := m.redriven()
	if !redriven {
		return false, nil
	}
	state, err := s.dead.readRedrive()
	return state.Settled.has(letter), err
}

// errUnwanted reports that the request to deliver a dead letter again was withdrawn after the member had loaded it.
var errUnwanted = errors.New("the dead letter is no longer wanted")

// redeliver delivers a dead letter. If that fails, the next poll retries it, and
// new records continue meanwhile.
func (s *stream) redeliver(number uint64) (*Message, error) {
	s.mu.Lock()
	now := s.session
	s.mu.Unlock()
	m, err := s.loadLetter(number, now)
	if errors.Is(err, errUnwanted) {
		err = s.loadRedrive() // Thousands of others may have been skipped with it.
	}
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
	s.redrive.inFlight[number] = redelivery{offset: m.Offset}
	s.retry.panics[m.Offset] = panicCount{earlier: m.recentAttempts() - 1}
	s.mu.Unlock()
	return s.prepare(m, nil)
}

// loadLetter returns the message for a dead letter, or nil if it has no attempts
// left. It saves the attempt first, so that a record that crashes its consumer
// is not retried forever. It returns errUnwanted if the dead letter was skipped.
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
	wanted, tried, limit := false, 0, s.opts.MaxAttempts
	err = s.dead.updateRedrive(func(m *redriveState) {
		wanted = m.Wanted.has(number)
		if !wanted {
			return
		}
		tried = m.Tried[number] + 1
		if limit > 0 && tried > limit {
			m.unwant(number)
			return
		}
		m.try(number)
	})
	if err == nil && !wanted {
		return nil, errUnwanted
	}
	if err != nil || limit > 0 && tried > limit {
		return nil, err
	}
	if unread != nil {
		return nil, unread
	}
	x.rotation, x.logID, x.unjudged = letter.Rotation, letter.LogID, letter.Unjudged
	if s.maxAttempts > 0 {
		x.limit = letter.Attempts + s.maxAttempts
	}
	m := &Message{Attempts: letter.Attempts + tried, session: now, extra: x, copied: true}
	m.Offset, m.Data = letter.Offset, data
	return m, nil
}

// redriveState is the content of redrive.json. It identifies dead letters by their
// offsets in the dead-letter partition. An unlisted dead letter is pending.
type redriveState struct {
	Format  int            `json:"format"`
	Wanted  ranges         `json:"wanted,omitempty"`  // redrive requested
	Settled ranges         `json:"settled,omitempty"` // redriven or dropped
	Tried   map[uint64]int `json:"tried,omitempty"`   // deliveries of each wanted dead letter
}

const (
	redriveFormat   = 1
	maxRedriveBytes = 256 << 20
)

func (m *redriveState) want(n uint64) {
	if !m.Settled.has(n) {
		m.Wanted.add(n)
	}
}

func (m *redriveState) settle(n uint64) {
	m.unwant(n)
	m.Settled.add(n)
}

func (m *redriveState) unwant(n uint64) {
	m.Wanted.remove(n)
	delete(m.Tried, n)
}

func (m *redriveState) try(n uint64) {
	if m.Tried == nil {
		m.Tried = map[uint64]int{}
	}
	m.Tried[n]++
}

func (d *deadLetters) redriveFile() store.Location { return d.dir.Join(filename.Redrive) }

// readRedrive reads redrive.json.
func (d *deadLetters) readRedrive() (redriveState, error) {
	data, err := d.redriveFile().Read(maxRedriveBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return d.parseRedrive(nil)
	}
	if err != nil {
		return redriveState{}, err
	}
	return d.parseRedrive(data)
}

// parseRedrive decodes redrive.json. data is nil if the file does not exist.
func (d *deadLetters) parseRedrive(data []byte) (redriveState, error) {
	if data == nil {
		return redriveState{Format: redriveFormat}, nil
	}
	var m redriveState
	if err := json.Unmarshal(data, &m); err != nil || m.Format < 1 {
		return m, &partition.CorruptError{Path: d.redriveFile().String(), End: int64(len(data)),
			Err: errors.Join(errors.New("invalid redrive state; restore the file, or remove it to make all dead letters pending again"), err)}
	}
	if m.Format > redriveFormat {
		return m, fmt.Errorf("%s: %w", d.redriveFile(), partition.ErrNewerFormat)
	}
	return m, nil
}

// updateRedrive updates redrive.json durably. Members and Redrive calls may do so concurrently.
func (d *deadLetters) updateRedrive(do func(*redriveState)) error {
	return d.redriveFile().Like(d.paths.Model()).UpdateShared(d.opts.Mode, func(old []byte) ([]byte, error) {
		m, err := d.parseRedrive(old)
		if err != nil {
			return nil, err
		}
		do(&m)
		data, err := json.Marshal(&m)
		return append(data, '\n'), err
	})
}
