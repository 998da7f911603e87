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

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/record/grep"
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

	g      *Group
	doubts *doubts

	leftOutLetter atomic.Bool // the filters have left out a redriven dead letter since that was last asked

	filters    bool                            // Options.Where, Options.Tags or a filter expression selects the records
	mayHaveTag *grep.Matcher                   // finds the lines that may have one of Options.Tags; nil if any line may
	envelopes  *envelopes                      // finds the records that a wrapper hides from a filter expression; nil without one
	searched   func(bytes int, rejected error) // is told the progress of a filter expression; may be nil
	info       atomic.Pointer[MemberInfo]      // nil with Options.NoCommit

	ctx          context.Context // canceled by Close or by a fatal error
	cancel       context.CancelCauseFunc
	done         chan struct{} // closed when the background goroutine has ended
	claimRequest chan struct{} // signaled when a rotated or edited plain file must be claimed again
	handoverDue  chan struct{} // signaled when a handover may be able to begin or end
	iterating    atomic.Bool   // an iteration or Puller is active
	wake         chan struct{} // wakes the delivery loop
	// quota is how many more records the current partition may deliver before delivery moves to another partition.
	quota    int
	search   crashSearch
	peeking  bool      // the message that is being fetched is released at once; only the fetching goroutine uses this
	closeMu  chanMutex // held during Close; guards the next two fields
	closed   bool
	closeErr error

	jobLoops atomic.Int32 // the number of running loops that answer every message, such as Handle
	stopping atomic.Bool  // such a loop has stopped starting jobs, and no iteration has begun since

	jobs       context.Context // canceled when Close asks the running calls of Handle to stop
	cancelJobs context.CancelFunc
	leavesJobs atomic.Bool // Close waits no longer for those calls

	handleCtx atomic.Pointer[context.Context] // the context that the running Handle was called with, or nil

	roundTurn chan struct{}               // held during each commit of CommitSync; taken before commitMu
	nextRound atomic.Pointer[commitRound] // the commit that new calls of CommitSync share, or nil

	// journaling is set once the member has committed by appending to the journal of the offsets file, instead of
	// replacing that file.
	journaling atomic.Bool
	committer  *offsets.Committer
	commitMu   chanMutex // serializes commits; taken before mu
	// unsaved is where to continue in a plain file after reopening it, if Options.NoCommit keeps that from being stored on
	// disk. commitMu guards it.
	unsaved offsets.Entry
	// unsavedOrder is whether the group was ordered when a member with Options.NoCommit joined. It does not change.
	unsavedOrder bool

	mu      sync.Mutex
	streams map[int]*stream // the delivery state of each partition that the member holds, by number
	reports []error         // errors for Messages to yield
	failed  map[int]failure // partitions that could not be claimed

	pause        *shortage.Status
	lastShortage atomic.Pointer[time.Time] // when an operation last failed because of a shortage; set before a pause begins
	blockedAt    time.Time                 // when the member last warned that delivery is blocked; only the fetching goroutine uses this
	deadLettered atomic.Uint64             // the number of records that the member has given up

	// These fields serve ordered delivery.
	stuckError atomic.Pointer[StuckError] // stops all delivery until the consumer has received it
	overtaken  sync.Map                   // has the numbers of the partitions whose out-of-order acks were reported

	// unstarted is set if the member has created the group, until it first stores a delivery or a commit, or claims a
	// partition that has nothing to deliver.
	unstarted atomic.Bool
	// returnedShortage is set once a fetch of such a member has failed for lack of disk space or descriptors.
	returnedShortage atomic.Bool

	watchesTakeover bool        // every iteration keeps awaitsTakeover up to date
	awaitsTakeover  atomic.Bool // the lease of a member that may be dead stands before unconsumed records
	rotating        atomic.Bool // the member is waiting to move on from a rotated file

	list atomic.Pointer[[]*stream] // sorted snapshot of streams for the delivery loop

	// These fields need no lock. Join uses them, then the background goroutine, and then Close.
	presence    store.Lock // the lock that shows that the member is alive; nil with Options.NoCommit, or until a full disk has space
	leavingMark store.Lock // the lock that shows that the member is leaving, or nil
	roster      *roster
	lastError   [taskCount]string // text of the last error of each periodic task
	registered  []int             // partitions known to be in the offsets file
	lastGen     map[int]uint64    // the generation of the member's latest claim of each partition
	// floating is set only during Join, if the group is new and starts at the oldest record of a log on a cluster. Records
	// that are trimmed before the first read are then not reported as lost.
	floating      bool
	limitReported bool          // the member has reported that the open-file limit keeps it from claiming more
	missing       int           // number of partitions that are assigned to the member but not held by it
	pollDelay     time.Duration // the wait before the next attempt to claim the missing partitions
}

// failure records why a partition could not be claimed, and when to retry.
type failure struct {
	text  string    // the last error, so that a repeat is not reported
	until time.Time // no attempt is made before this time
	streak
}

var errMemberClosed = fmt.Errorf("group: the member was closed: %w", fs.ErrClosed)

// Join adds a member to the group, and registers the group if it is new. A
// process may have several members. The member claims its share of the free
// partitions immediately. It receives the rest of its share when other members
// release partitions, which takes about a second plus the time of their running
// jobs, or when they exit. ctx applies only to the Join call.
//
// A new group is removed again if Join fails. Close also removes it if an iteration or a [Puller] has returned an error
// for lack of disk space or descriptors, and the member still cannot begin. It stays if another member has joined.
//
// Offsets belong to the target of a symbolic link. Join refuses to register a group in a new target while the group has
// unread records in an earlier one, which it recognizes by a path that differs only in its numbers.
func (g *Group) Join(ctx context.Context) (*Member, error) {
	if err := g.checkEarlierTargets(ctx); err != nil {
		return nil, err
	}
	doubts, err := newDoubts(g)
	if err != nil {
		return nil, err
	}
	m := &Member{
		filters: g.opts.Where != nil || len(g.opts.Tags) > 0, mayHaveTag: tagMatcher(g.opts.Tags),
		g: g, doubts: doubts, done: make(chan struct{}), wake: make(chan struct{}, 1),
		claimRequest: make(chan struct{}, 1), streams: map[int]*stream{}, failed: map[int]failure{},
		roundTurn: make(chan struct{}, 1), handoverDue: make(chan struct{}, 1), lastGen: map[int]uint64{},
		commitMu: make(chanMutex, 1), closeMu: make(chanMutex, 1),
		pause:     shortage.NewStatus(g.opts.Logger, "path", g.src.paths.Path, "group", g.name),
		committer: offsets.NewCommitter(g.src.paths, g.name, g.opts.Mode, g.opts.Logger, g.confirmEntry),
	}
	m.ctx, m.cancel = context.WithCancelCause(context.Background())
	m.jobs, m.cancelJobs = context.WithCancel(context.Background())
	m.publish()
	join := m.join
	if g.opts.NoCommit {
		join = m.joinNoCommit
	}
	if err := join(ctx); err != nil {
		m.cancel(err)
		close(m.done)
		err = errors.Join(err, m.releaseAll())
		if m.unstarted.Load() {
			err = g.withdrawAfter(ctx, err, m.lastGen)
		}
		return nil, err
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
	created, err := m.g.registerIn(ctx, file, numbers)
	m.unstarted.Store(created)
	if err != nil {
		return err
	}
	m.registered = numbers
	if err := m.announce(); err != nil {
		return err
	}
	if m.g.opts.NoWait && len(numbers) > 0 {
		members, err := m.liveMembers()
		if err != nil {
			return err
		}
		if s := shareOf(m.identity().ID, numbers, members); len(s.Own)+s.Any == 0 {
			return &HeldError{Group: m.g.name, Partition: numbers[0], Holder: m.g.holder(numbers[0], members)}
		}
	}
	return m.balance(ctx)
}

// identity describes the member. The ID is empty with Options.NoCommit. It changes
// if the member rejoins because the group's lock directory was removed.
func (m *Member) identity() MemberInfo {
	if info := m.info.Load(); info != nil {
		return *info
	}
	return MemberInfo{Name: m.g.opts.Member}
}

// Partitions returns the partitions that the member holds, in ascending order.
// They include those that wait for running jobs before they are handed over.
func (m *Member) Partitions() []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.streams))
}

// Close stops delivery. It commits and releases each partition as soon as its
// messages in flight are acked or nacked. A later call waits for the first, and
// returns the same result.
//
// By default, Close waits seven seconds for the messages of the running calls of [Member.Handle].
// It then warns of each call, cancels its context, and waits for one more second. The
// next holder gets those records again whatever the calls return, and no attempt
// is counted. For other messages in flight, Close waits for one second.
// Options.DrainTimeout replaces all these times.
//
// A call that has already acked, nacked, dead-lettered or released its message counts
// as finished. Close does not wait for it, and cancels its context without a warning
// as soon as the partition has no other message in flight.
//
// A handler may call Close. Unless that call counts as finished, Close then waits
// for it too, until its time is up.
func (m *Member) Close() error {
	m.closeMu.Lock()
	defer m.closeMu.Unlock()
	if m.closed {
		return m.closeErr
	}
	m.closed = true
	m.cancel(errMemberClosed)
	if m.g.opts.DrainTimeout == 0 {
		canceler := time.AfterFunc(cancelJobsAfter, m.cancelRunningJobs)
		defer func() {
			if !canceler.Stop() {
				<-m.jobs.Done() // The timer's goroutine must not use the logger after Close has returned.
			}
		}()
		defer time.AfterFunc(leaveJobsAfter, func() {
			m.leavesJobs.Store(true)
			notify(m.handoverDue)
		}).Stop()
	}
	<-m.done
	failedToStart := m.failedToStart()
	m.closeErr = errors.Join(m.handOverAll(), m.settleOffsets(), m.releaseAll())
	if failedToStart {
		m.closeErr = errors.Join(m.closeErr, m.g.withdraw(context.Background(), m.lastGen))
	}
	m.doubts.close()
	return m.closeErr
}

// awaitClose waits for the end of a call of Close, if one is running.
func (m *Member) awaitClose() {
	m.closeMu.Lock()
	defer m.closeMu.Unlock()
}

// releaseAll releases the remaining partitions without a commit, and ends the membership.
func (m *Member) releaseAll() (err error) {
	for _, s := range m.remove(m.Partitions()) {
		s.abort()
		err = errors.Join(err, s.release())
	}
	if m.presence != nil {
		err = errors.Join(err, m.presence.Close(), m.announceLeaving(false))
	}
	return err
}

// report queues a non-fatal error for Messages to yield.
func (m *Member) report(err error) {
	const limit = 1000 // bounds the queue while nothing iterates over the messages
	m.mu.Lock()
	if len(m.reports) < limit {
		m.reports = append(m.reports, err)
	}
	m.mu.Unlock()
	notify(m.wake)
}

// nextReport removes and returns the oldest queued error, or nil. A [*StuckError] comes last, because it ends the iteration.
func (m *Member) nextReport() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.reports) == 0 {
		return private.Of(m).TakeStuck()
	}
	err := m.reports[0]
	m.reports = m.reports[1:]
	return err
}

// publish gives the delivery loop a new snapshot of the held partitions, and wakes it. The caller
// holds m.mu, or is the only user of m.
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

// chanMutex is a lock whose holder may wait for a timer. The clock of testing/synctest stands still while a goroutine
// waits for a [sync.Mutex]. The channel must have capacity 1.
type chanMutex chan struct{}

// Lock waits until the lock is free, and takes it.
func (c chanMutex) Lock() { c <- struct{}{} }

// Unlock frees the lock.
func (c chanMutex) Unlock() { <-c }

type memberKey = private.Key[*privateMember]

// privateMember has the methods that only the consume command and the server need.
type privateMember Member

// Bind implements [private.Of].
func (*privateMember) Bind(m *Member) *privateMember { return (*privateMember)(m) }

// ID lets tests recognize the member in a [MemberInfo].
func (m *privateMember) ID() string { return (*Member)(m).identity().ID }
