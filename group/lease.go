package group

import (
	"encoding/json"
	"errors"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/remote"
)

// On a cluster, a membership file and the holder file of a claim are leases: each exists for
// as long as its process renews it. That replaces the locks, and the directories that they need.

// leased reports whether the log is on a cluster.
func (s *source) leased() bool { return remote.IsURL(s.path) }

// announceLease is announce for a log on a cluster.
func (g *Group) announceLease(info MemberInfo) (*membership, error) {
	info.ID = newID(info.Since)
	data, err := json.Marshal(info)
	if err != nil {
		return nil, err
	}
	lease, err := remote.Acquire(remote.Join(g.membersDir(), info.ID), data)
	return &membership{info: info, lease: lease}, err
}

// acquireLease is acquire for a log on a cluster.
func (c *claim) acquireLease() (err error) {
	c.lease, err = remote.Acquire(remote.Join(c.g.claimDir(c.number), filename.Holder), []byte(c.member+"\n"))
	if errors.Is(err, fs.ErrExist) {
		return errBusy
	}
	return err
}

// expired reports whether the claim's lease has run out, so that another member may be
// delivering the same records.
func (c *claim) expired() bool { return c.lease != nil && !c.lease.Held() }

// releaseExpired releases the partitions whose lease has run out. Their last commit succeeds
// unless another member has claimed them.
func (m *Member) releaseExpired() {
	for _, s := range *m.list.Load() {
		if !s.claim.expired() {
			continue
		}
		m.g.opts.Logger.Warn("the lease of a partition expired; records since the last commit may be delivered again",
			"path", s.claim.path, "group", m.g.name)
		s.void() // waiting for the messages in flight would only prolong their duplication
		if err := m.giveUp([]int{s.claim.number}); err != nil {
			m.report(err)
		}
	}
}
