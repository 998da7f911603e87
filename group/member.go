package group

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// Member is one consumer in a group. Only one goroutine at a time may iterate
// over its messages. All other methods are safe for concurrent use.
//
// A background goroutine rebalances partitions and commits offsets. Call
// [Member.Close] to stop it.
type Member struct {
	memberKey //lint:ignore U1000 private.Of uses it

	g    *Group
	info atomic.Pointer[MemberInfo] // nil with Options.NoCommit

	ctx           context.Context // canceled by Close or by a fatal error
	cancel        context.CancelCauseFunc
	done          chan struct{} // closed when the goroutine has ended
	commitRequest chan struct{} // signaled by Commit
	claimRequest  chan struct{} // a plain file was released and should be claimed again
	iterating     atomic.Bool   // an iteration or Puller is active
	wake          chan struct{} // wakes the delivery loop
	quota         int           // records that the iteration may still deliver from its partition in a row
	closeOnce     sync.Once
	closeErr      error

	roundTurn chan struct{}               // has an element during a round of CommitSync; taken before commitMu
	nextRound atomic.Pointer[commitRound] // the round that has not begun, or nil

	journaling atomic.Bool // commitToJournal was called
	committer  *offsets.Committer
	commitMu   sync.Mutex    // serializes commits; taken before mu
	unsaved    offsets.Entry // with Options.NoCommit, where to continue in a plain file; guarded by commitMu

	mu      sync.Mutex
	streams map[int]*stream // held partitions, by number
	reports []error         // errors for Messages to yield
	failed  map[int]failure // partitions that could not be claimed

	rotating atomic.Bool // see Rotating

	list atomic.Pointer[[]*stream] // sorted snapshot of streams for the delivery loop

	// These belong to Join, then to the member's goroutine, then to Close.
	presence      store.Lock // nil with Options.NoCommit
	roster        *roster
	lastError     [taskCount]string // of each task
	registered    []int             // partitions known to be in the offsets file
	floating      bool              // during Join, the result of Group.floats
	limitReported bool              // a CrowdedError was reported
	missing       int               // partitions of its share that it does not hold
	pollDelay     time.Duration     // before it tries to claim them again
}

// failure records why a partition could not be claimed, and when to retry.
type failure struct {
	text  string
	until time.Time
	streak
}

var errMemberClosed = fmt.Errorf("group: the member was closed: %w", fs.ErrClosed)

// Join adds a member to the group, and registers the group if it is new. A
// process may have several members. The member claims its share of the free
// partitions immediately. It receives the rest of its share when other members
// release partitions, which takes seconds at most, or when they exit. ctx
// applies only to the Join call.
func (g *Group) Join(ctx context.Context) (*Member, error) {
	m := &Member{
		g: g, done: make(chan struct{}), commitRequest: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		claimRequest: make(chan struct{}, 1), streams: map[int]*stream{}, failed: map[int]failure{},
		roundTurn: make(chan struct{}, 1),
		committer: offsets.NewCommitter(g.src.place, g.name, g.opts.Mode, g.opts.Logger, g.confirmEntry),
	}
	m.ctx, m.cancel = context.WithCancelCause(context.Background())
	m.publish()
	join := m.join
	if g.opts.NoCommit {
		join = m.joinNoCommit
	}
	if err := join(ctx); err != nil {
		m.cancel(err)
		close(m.done)
		return nil, errors.Join(err, m.releaseAll())
	}
	go m.run()
	return m, nil
}

func (m *Member) join(ctx context.Context) error {
	numbers, err := m.g.src.partitions()
	if err != nil {
		return err
	}
	if n, ok := m.g.src.pinned(); ok && len(numbers) == 0 {
		return &PartitionError{Partition: n, Err: ErrHidden}
	}
	file, err := m.g.readOffsets()
	if err != nil {
		return err
	}
	m.floating = m.g.floats(file)
	defer func() { m.floating = false }()
	if err := m.g.registerIn(ctx, file, numbers); err != nil {
		return err
	}
	m.registered = numbers
	if err := m.announce(); err != nil {
		return err
	}
	if m.g.opts.NoWait && len(numbers) > 0 {
		members, err := m.roster.live()
		if err != nil {
			return err
		}
		if s := shareOf(m.Info().ID, numbers, members); len(s.Own)+s.Any == 0 {
			return &HeldError{Group: m.g.name, Partition: numbers[0], Holder: m.g.holder(numbers[0], members)}
		}
	}
	return m.balance(ctx)
}

// releaseAll releases the remaining partitions without a commit, and ends the membership.
func (m *Member) releaseAll() (err error) {
	for _, s := range m.remove(m.Partitions()) {
		s.abort()
		err = errors.Join(err, s.release())
	}
	if m.presence != nil {
		err = errors.Join(err, m.presence.Close())
	}
	return err
}

// Info identifies the member. The ID is empty with Options.NoCommit. It changes
// if the member rejoins because the group's lock directory was removed.
func (m *Member) Info() MemberInfo {
	if info := m.info.Load(); info != nil {
		return *info
	}
	return MemberInfo{Name: m.g.opts.Member}
}

// Partitions returns the partitions that the member holds, in ascending order.
func (m *Member) Partitions() []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.streams))
}

// Commit requests a background commit of the finished records. It does not wait.
func (m *Member) Commit() { notify(m.commitRequest) }

// CommitSync commits the finished records, including redriven ones, and returns once
// the commit is durable. Concurrent calls share one commit, and its error.
func (m *Member) CommitSync() error {
	round := &commitRound{done: make(chan struct{}), err: errCommitPanicked}
	for !m.nextRound.CompareAndSwap(nil, round) {
		if other := m.nextRound.Load(); other != nil {
			<-other.done
			return other.err
		}
	}
	defer close(round.done)
	m.roundTurn <- struct{}{}
	defer func() { <-m.roundTurn }()
	m.nextRound.Store(nil) // the acks of a later call may come too late for this commit
	streams := *m.list.Load()
	round.err = m.commitToJournal(streams)
	for i := 0; i < len(streams) && round.err == nil; i++ {
		round.err = streams[i].saveRedrive()
	}
	return round.err
}

// errCommitPanicked is what the other callers of a round get if Options.BeforeCommit panics.
var errCommitPanicked = errors.New("a concurrent commit panicked; nothing was committed")

// commitRound is one commit for all calls of CommitSync that arrive before it begins.
type commitRound struct {
	done chan struct{}
	err  error // valid once done is closed
}

// Close stops delivery, waits up to Options.DrainTimeout for messages in flight,
// commits, and releases the partitions. Later calls return the same result.
func (m *Member) Close() error {
	m.closeOnce.Do(func() {
		m.cancel(errMemberClosed)
		<-m.done
		m.closeErr = errors.Join(m.releasePartitions(m.Partitions()), m.settleOffsets(), m.releaseAll())
	})
	return m.closeErr
}

// report queues a non-fatal error for Messages to yield.
func (m *Member) report(err error) {
	const limit = 1000 // no loop may be active
	m.mu.Lock()
	if len(m.reports) < limit {
		m.reports = append(m.reports, err)
	}
	m.mu.Unlock()
	notify(m.wake)
}

// nextReport removes and returns the oldest queued error, or nil.
func (m *Member) nextReport() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.reports) == 0 {
		return nil
	}
	err := m.reports[0]
	m.reports = m.reports[1:]
	return err
}

// publish updates m.list. The caller holds m.mu, or is the only user of m.
func (m *Member) publish() {
	list := make([]*stream, 0, len(m.streams))
	for _, n := range slices.Sorted(maps.Keys(m.streams)) {
		list = append(list, m.streams[n])
	}
	m.list.Store(&list)
	notify(m.wake)
}

// notify signals a channel of capacity 1 without blocking.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
