package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
)

func TestConfirmLeader(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for name, c := range map[string]struct {
		leader string
		silent []time.Duration // of each other replica
		waited time.Duration   // since the read began
		err    error
		lease  time.Duration
	}{
		"one replica":                 {leader: "n", lease: loyal},
		"healthy":                     {leader: "n", silent: []time.Duration{ms, s}, lease: loyal - s},
		"election":                    {silent: []time.Duration{ms, ms}, err: errNoLeader},
		"reply of a follower":         {leader: "peer0", silent: []time.Duration{ms, ms}, err: errNoLeader},
		"cut off":                     {leader: "n", silent: []time.Duration{4 * s, 4 * s}, waited: 9 * s, err: errCutOff},
		"never heard":                 {leader: "n", silent: []time.Duration{0, 0}, waited: s, err: errCutOff},
		"one may be a candidate":      {leader: "n", silent: []time.Duration{s, 5 * s}, err: errUnsure},
		"the other replied meanwhile": {leader: "n", silent: []time.Duration{s, 5 * s}, waited: 2 * s, lease: loyal - 5*s},
		"one is long gone":            {leader: "n", silent: []time.Duration{s, time.Hour}, lease: loyal - s},
		"two of five":                 {leader: "n", silent: []time.Duration{ms, time.Hour, time.Hour, time.Hour}, err: errCutOff},
		"three of five":               {leader: "n", silent: []time.Duration{ms, ms, time.Hour, 0}, lease: loyal - ms},
		"one of two":                  {leader: "n", silent: []time.Duration{time.Hour}, err: errCutOff},
	} {
		t.Run(name, func(t *testing.T) {
			info := &streamInfo{asked: time.Now()}
			info.Cluster = &jetstream.ClusterInfo{Leader: c.leader}
			for i, silent := range c.silent {
				info.Cluster.Replicas = append(info.Cluster.Replicas, &jetstream.PeerInfo{Name: fmt.Sprint("peer", i), Active: silent})
			}
			until, err := info.confirm(info.asked.Add(-c.waited))
			require.ErrorIs(t, err, c.err)
			if err == nil {
				require.Equal(t, c.lease, until.Sub(info.asked))
			}
		})
	}
}
