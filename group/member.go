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
	g    *Group
	info atomic.Pointer[MemberInfo] // nil with Options.NoCommit

	life    context.Context // ends with Close, or with the error that ends the member
	end     context.CancelCauseFunc
	done    chan struct{} // closed when the goroutine has ended
	asked   chan struct{} // a commit is asked for
	vacant  chan struct{} // a plain file was released and should be claimed again
	ranging atomic.Bool   // a loop has the messages
	wake    chan struct{} // streams changed, or there is an error to tell
	closed  sync.Once
	result  error // of Close

	saving  sync.Mutex    // one commit at a time; before mu
	unsaved offsets.Entry // with Options.NoCommit, where to continue in a plain file; guarded by saving

	mu      sync.Mutex
	streams map[int]*stream // what is held, by number
	reports []error         // to be told by Messages
	failed  map[int]failure // partitions that could not be taken

	rotating atomic.Bool // see Rotating

	list atomic.Pointer[[]*stream] // streams, in order, for who delivers

	// These belong to the member's goroutine, before it to Join, behind it to Close.
	presence store.Lock // nil with Options.NoCommit
	roster   *roster
	said     [chores]string // the last error of each chore
	seen     []int          // the partitions that are registered
	full     bool           // that it takes no more was told
	lacks    int            // partitions that it should have and has not
	pause    time.Duration  // before it looks for them again
}

// failure is a partition that could not be taken: why, and when it is tried
// again.
type failure struct {
	text  string
	until time.Time
	streak
}

// errMemberClosed is the cause of what ends because of Close.
var errMemberClosed = fmt.Errorf("group: the member was closed: %w", fs.ErrClosed)

// Join adds a member to the group, and registers the group if it is new. A
// process may have several members. The member claims its share of the free
// partitions immediately. It receives the rest of its share when other members
// release partitions, which takes seconds at most, or when they exit. ctx
// applies only to the Join call.
func (g *Group) Join(ctx context.Context) (*Member, error) {
	m := &Member{
		g: g, done: make(chan struct{}), asked: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		vacant: make(chan struct{}, 1), streams: map[int]*stream{}, failed: map[int]failure{},
	}
	m.life, m.end = context.WithCancelCause(context.Background())
	m.publish()
	join := m.join
	if g.opts.NoCommit {
		join = m.joinNoCommit
	}
	if err := join(ctx); err != nil {
		m.end(err)
		close(m.done)
		return nil, errors.Join(err, m.leave())
	}
	go m.run()
	return m, nil
}

func (m *Member) join(ctx context.Context) error {
	numbers, err := m.g.src.numbers()
	if err != nil {
		return err
	}
	if n, ok := m.g.src.pinned(); ok && len(numbers) == 0 {
		return &PartitionError{Partition: n, Err: ErrHidden}
	}
	if err := m.g.register(ctx, numbers); err != nil {
		return err
	}
	m.seen = numbers
	if err := m.announce(); err != nil {
		return err
	}
	if err := m.refuseWait(numbers); err != nil {
		return err
	}
	return m.balance(ctx)
}

// refuseWait is the answer to Options.NoWait: an error where nothing is left
// for this member.
func (m *Member) refuseWait(numbers []int) error {
	if !m.g.opts.NoWait || len(numbers) == 0 {
		return nil
	}
	members, err := m.roster.live()
	if err != nil {
		return err
	}
	s := shareOf(m.Info().ID, numbers, members)
	if len(s.Own)+s.Any > 0 {
		return nil
	}
	return &HeldError{Group: m.g.name, Partition: numbers[0], Holder: m.g.holder(numbers[0], members)}
}

// leave ends what appear began, and closes what is still claimed.
func (m *Member) leave() error {
	err := m.dropAll()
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
func (m *Member) Commit() { poke(m.asked) }

// CommitSync commits the finished records, including redriven ones, and returns once
// the commit is durable.
func (m *Member) CommitSync() error {
	streams := *m.list.Load()
	err := m.save(streams)
	for i := 0; i < len(streams) && err == nil; i++ {
		err = streams[i].saveRedrive()
	}
	return err
}

// Close stops delivery, waits up to Options.DrainTimeout for messages in flight,
// commits, and releases the partitions. Later calls return the same result.
func (m *Member) Close() error {
	m.closed.Do(func() {
		m.end(errMemberClosed)
		<-m.done
		m.result = errors.Join(m.giveUp(m.Partitions()), m.g.settle(), m.leave())
	})
	return m.result
}

// report has Messages tell of err, which ends nothing.
func (m *Member) report(err error) {
	const most = 1000 // nobody may be reading
	m.mu.Lock()
	if len(m.reports) < most {
		m.reports = append(m.reports, err)
	}
	m.mu.Unlock()
	poke(m.wake)
}

// nextReport is the next error to tell, or nil.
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

// publish shows who delivers the streams of now. m.mu is held, or nobody else
// knows m.
func (m *Member) publish() {
	list := make([]*stream, 0, len(m.streams))
	for _, n := range slices.Sorted(maps.Keys(m.streams)) {
		list = append(list, m.streams[n])
	}
	m.list.Store(&list)
	poke(m.wake)
}

// poke makes a channel of one element ready.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
