package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A leader that has lost contact with the other replicas goes on answering for up to 20 seconds, although they elect a
// successor. The limits below follow from the constants in raft.go of nats-server: a leader sends a heartbeat every one
// or two seconds, and a replica that hears none starts an election after four to nine seconds.
const (
	// loyal is how long after its last reply a replica has certainly not started an election.
	loyal = 3 * time.Second
	// gone is the silence after which a replica would have deposed the leader, if it could
	// reach another one.
	gone = 12 * time.Second
)

var (
	errNoLeader = errors.New("the stream has no leader")
	errCutOff   = errors.New("the leader of the stream has lost contact with its replicas")
	errUnsure   = errors.New("the replicas of the stream may be electing another leader")
)

// streamInfo is the server's description of a NATS stream.
type streamInfo struct {
	jetstream.StreamInfo
	Total int // the number of subjects that match the request's filter; State.Subjects has one page of them

	asked time.Time // when the request was sent
	// reported is the time of creation that the server gave. Created differs from it if the metadata holds another one.
	reported time.Time
}

// describe returns a description of a stream that may be out of date. If filter is not empty,
// it lists the subjects that match, after the first skip of them.
func (s *backend) describe(ctx context.Context, stream, filter string, skip int) (*streamInfo, error) {
	info := &streamInfo{asked: time.Now()}
	err := s.api(ctx, "STREAM.INFO."+stream, map[string]any{"subjects_filter": filter, "offset": skip}, info)
	info.reported = info.Created
	if created, ok := info.pinnedCreation(); ok {
		info.Created = created
	}
	return info, err
}

// info is like describe, but includes every write that was acknowledged before the operation began.
func (s *backend) info(ctx context.Context, stream, filter string) (*streamInfo, error) {
	info, err := s.describe(ctx, stream, filter, 0)
	if err == nil {
		_, err = s.confirm(ctx, info)
	}
	return info, err
}

// leadership identifies one server as the leader of one stream.
type leadership struct{ stream, server string }

// confirm returns a transient error unless info is from a server that was the only leader at some time after the
// operation began. No other leader can be elected before the time until.
//
// JetStream has no linearizable read. A leader's reply counts only if a majority has answered that
// leader in the last three seconds, because an election needs four seconds of silence. A read can
// still be stale in these cases, each of which needs a network partition:
//
//   - A replica that was silent for over 12 seconds wins an election without reaching the old
//     leader. The old leader then answers for up to three more seconds.
//   - The network heals, and a deposed leader hears from a replica before it learns of its successor.
//     It answers until it steps down, which takes seconds only on a very slow route.
//   - For two seconds after the network heals, both leaders answer for the key-value bucket. A small
//     file is then read twice, with a check of the leader in between. The result is stale only if the
//     old leader wins both reads and loses the check.
//   - The account has no topics, groups or settings. A server that is cut off can then report for
//     20 seconds that a new log does not exist.
//
// For ten seconds after a server fails, each read of an idle log can wait two seconds for a confirmation.
func (s *backend) confirm(ctx context.Context, info *streamInfo) (until time.Time, err error) {
	if until, err = info.confirm(began(ctx)); info.Cluster == nil {
		return until, err
	}
	// When a network partition heals, a deposed leader receives delayed replies from its replicas before it learns of
	// its successor. All waiting operations would accept its answer at that moment, so a leader that has just lacked a
	// majority is not trusted yet.
	lead := leadership{info.Config.Name, info.Cluster.Leader}
	if errors.Is(err, errCutOff) {
		s.cutOff.Store(lead, time.Now())
	} else if at, ok := s.cutOff.Load(lead); ok && err == nil && info.asked.Sub(at.(time.Time)) < loyal {
		err = transient{errUnsure}
	}
	return until, err
}

// confirm checks the leader for an operation that began at since, using only this description. A majority must have
// answered the leader recently. No other leader can be elected before the time until.
func (info *streamInfo) confirm(since time.Time) (until time.Time, err error) {
	if info.Cluster == nil {
		return info.asked.Add(loyal), nil
	}
	leader, peers := info.Cluster.Leader, info.Cluster.Replicas
	if leader == "" || slices.ContainsFunc(peers, func(p *jetstream.PeerInfo) bool { return p.Name == leader }) {
		return until, transient{errNoLeader} // during an election, any replica replies
	}
	var recent, fresh int
	var oldest time.Duration
	for _, peer := range peers {
		if peer.Active == 0 || peer.Active >= gone { // 0 means never
			continue
		}
		if oldest = max(oldest, peer.Active); peer.Active < loyal {
			recent++
		}
		if peer.Active < info.asked.Sub(since) {
			fresh++
		}
	}
	switch majority := (len(peers) + 1) / 2; { // the number of peers that form a majority together with the leader
	case recent < majority:
		return until, transient{errCutOff}
	case oldest >= loyal && fresh < majority:
		// A peer has been silent for long enough to start an election. The others would vote even while they hear their
		// leader, so only replies from after the start of the operation prove anything.
		return until, transient{errUnsure}
	}
	return info.asked.Add(loyal - oldest), nil
}

// contested reports whether a deposed leader may still answer requests. That is possible if a replica is silent, or if
// the current leader was elected recently.
func (info *streamInfo) contested() bool {
	return info.Cluster != nil && slices.ContainsFunc(info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool {
		since := info.Cluster.LeaderSince
		return p.Active == 0 || p.Active >= loyal || since != nil && info.TimeStamp.Sub(*since) < 2*gone
	})
}

// id returns a name that distinguishes the stream from an earlier or later one of the same name.
func (info *streamInfo) id() string {
	return info.Config.Name + "@" + info.Created.Format(time.RFC3339Nano)
}

// current returns the number of replicas that are online and up to date.
func (info *streamInfo) current() int {
	n := 1
	if info.Cluster != nil {
		for _, peer := range info.Cluster.Replicas {
			if peer.Current && !peer.Offline {
				n++
			}
		}
	}
	return n
}
