package server

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

const (
	maxLease   = 12 * time.Hour
	leaseCheck = 100 * time.Millisecond
	idleAfter  = 10 * time.Second // after this the partitions go to other members
)

// consumers holds the server's memberships. The server joins a group once and leases the
// messages to its clients, so a client needs no session and causes no rebalancing.
type consumers struct {
	mu    sync.Mutex
	byKey map[consumerKey]*consumer
}

// consumerKey identifies one consumer group of one log.
type consumerKey struct {
	path string
	// log tells the log at path from one that later replaces it. They need separate group members, because a member keeps
	// reading the files that it opened. log is nil for a plain file, whose member does move on to a new file.
	log   *openLog
	group string
}

// consumer is the state of one consumer group that the server reads for its HTTP clients.
type consumer struct {
	users int       // the number of active requests for the group; guarded by consumers.mu
	used  time.Time // when the last accepted request for the group ended; guarded by consumers.mu

	mu         sync.RWMutex // guards membership; held for writing to join, leave or seek
	membership *membership  // nil if the server is not a member
}

// membership is the server's member of a consumer group, and the messages that it has leased to HTTP clients.
type membership struct {
	ordered    bool // each partition is leased to only one fetch at a time, which keeps its order
	overrides  bool // a client has passed ordered=false, although the group is ordered
	onMismatch reader.MismatchPolicy
	member     *group.Member
	puller     *group.Puller
	turn       chan struct{}   // a lock on puller: it holds an element while a fetch uses puller
	life       context.Context // ends when the server leaves the group
	end        context.CancelFunc

	mu     sync.Mutex       // guards issued and leases
	prefix string           // the random start of each receipt, so that receipts of other memberships are invalid
	issued uint64           // the number of receipts so far
	leases map[string]lease // the messages that clients hold, by the receipt with which a client acks them
}

// consumer returns the consumer of the request's group, which stays in use until the call returns.
func (c *call) consumer(l *openLog) *consumer {
	s, key := c.server, consumerKey{l.loc.Path(), l, c.req.PathValue("group")}
	if l.kind == inspect.KindFile {
		key.log = nil
	}
	all := &s.consumers
	all.mu.Lock()
	defer all.mu.Unlock()
	con := all.byKey[key]
	if con == nil {
		con = &consumer{}
		all.byKey[key] = con
		l.consumers.Add(1)
		s.background.Go(func() { defer l.consumers.Add(-1); s.watchLeases(key, con) })
	}
	con.users++
	c.onReturn(func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		con.users--
		if !c.turnedAway { // otherwise clients that retry could never change the mode
			con.used = time.Now()
		}
	})
	return con
}

// watchLeases nacks the messages whose lease has ended, and leaves the group when it is
// idle or its log is gone.
func (s *Server) watchLeases(key consumerKey, con *consumer) {
	tick := time.NewTicker(leaseCheck)
	defer tick.Stop()
	for done := false; !done; {
		select {
		case <-s.life.Done():
			return
		case <-tick.C:
		}
		checked := time.Now() // a request that ends after this may have joined
		con.mu.RLock()
		m := con.membership
		leased := m != nil && m.expire()
		con.mu.RUnlock()

		s.consumers.mu.Lock()
		idle := !leased && con.users == 0 && checked.Sub(con.used) > idleAfter
		if done = idle && m == nil; done {
			delete(s.consumers.byKey, key)
		}
		s.consumers.mu.Unlock()
		if m != nil && (idle || key.logIsGone()) {
			s.leaveOrWarn(key, con, m)
		}
	}
}

func (k consumerKey) logIsGone() bool { return k.log != nil && k.log.dropped.Err() != nil }

func (s *Server) leaveOrWarn(key consumerKey, con *consumer, m *membership) {
	if err := con.leaveIf(m); err != nil {
		s.opts.Logger.Warn("cannot leave the group", "log", key.path, "group", key.group, "error", err)
	}
}

// ordering is what a fetch says about the order of its group.
type ordering int

const (
	followGroup ordering = iota // deliver in order if the group is ordered
	keepOrder                   // deliver in order, and make the group ordered
	ignoreOrder                 // deliver in any order, even if the group is ordered
)

// serves reports whether a fetch with the given ordering can use m.
func (m *membership) serves(order ordering) bool {
	if order == followGroup {
		return !m.overrides
	}
	return m.ordered == (order == keepOrder)
}

// mixedModes returns the error for a fetch that cannot join the clients of a group. ordered is their mode.
func mixedModes(name string, ordered bool) error {
	return failure(http.StatusConflict, "group %s is being fetched with ordered=%t; pass the same, use another group, "+
		"or stop the other clients and try again %v after their last lease", name, ordered, idleAfter)
}

// storedOrder reports whether the named group of the log at loc is ordered.
func storedOrder(loc store.Location, name string) (bool, error) {
	paths, err := offsets.Locate(loc)
	if err != nil {
		return false, err
	}
	file, _, err := offsets.Read(paths) // Joining the group reports a fallback.
	return file.IsOrdered(name), err
}

// join returns the membership, and joins the group if there is none. It returns an *apiError if
// this or another server has joined in the other mode, or if clients are using another
// policy for mismatches.
func (con *consumer) join(ctx context.Context, loc store.Location, name string, order ordering, opts *group.Options) (*membership, error) {
	con.mu.RLock()
	m := con.membership
	con.mu.RUnlock()
	if m != nil && m.serves(order) && m.onMismatch == opts.OnMismatch {
		return m, nil
	}
	if m != nil && !m.serves(order) {
		return nil, mixedModes(name, m.ordered)
	}
	con.mu.Lock()
	defer con.mu.Unlock()
	if m := con.membership; m != nil {
		if !m.serves(order) {
			return nil, mixedModes(name, m.ordered)
		}
		if m.onMismatch == opts.OnMismatch {
			return m, nil
		}
		// A member keeps records that it has read under its policy, so another policy needs a new one.
		if len(m.turn) > 0 || m.leased() {
			return nil, failure(http.StatusConflict, "group %s is being fetched with another on_mismatch; "+
				"pass the same, or try again when no client waits for or holds a message", name)
		}
		if err := con.leave(); err != nil {
			return nil, err
		}
	}
	stored, err := storedOrder(loc, name)
	if err != nil {
		return nil, err
	}
	ordered := order == keepOrder || order == followGroup && stored
	overrides := order == ignoreOrder && stored
	opts.Ordered, opts.Member = ordered, inspect.ServerName(ordered)
	if overrides {
		private.Of(opts).Unorder()
	}
	g, err := group.Open(loc.Path(), name, opts)
	if err != nil {
		return nil, err
	}
	members, err := g.Members()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(members, func(i group.MemberInfo) bool { return i.Name == inspect.ServerName(!ordered) }) {
		return nil, mixedModes(name, !ordered)
	}
	member, err := g.Join(ctx)
	if err != nil {
		return nil, err
	}
	m = &membership{
		ordered: ordered, overrides: overrides, onMismatch: opts.OnMismatch, member: member,
		turn: make(chan struct{}, 1), prefix: rand.Text()[:10] + "-", leases: map[string]lease{},
	}
	m.puller, err = member.Puller()
	if err != nil {
		return nil, errors.Join(err, member.Close())
	}
	if ordered {
		private.Of(m.puller).Order()
	}
	m.life, m.end = context.WithCancel(context.Background())
	con.membership = m
	return m, nil
}

// leaveIf leaves the group if m is still its membership.
func (con *consumer) leaveIf(m *membership) error {
	con.mu.Lock()
	defer con.mu.Unlock()
	if con.membership != m {
		return nil
	}
	return con.leave()
}

// leave ends all leases without counting an attempt, and commits. The caller holds con.mu.
func (con *consumer) leave() error {
	m := con.membership
	if m == nil {
		return nil
	}
	con.membership = nil
	m.end()
	m.turn <- struct{}{} // and keeps it, so that no fetch adds a lease
	m.mu.Lock()
	for _, l := range m.leases {
		l.message.Release()
	}
	clear(m.leases)
	m.mu.Unlock()
	m.puller.Close()
	return m.member.Close()
}
