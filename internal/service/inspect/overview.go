package inspect

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/remote"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Overview is the size and backlog of a log. Unlike a [Status], it is cheap enough to poll.
type Overview struct {
	Kind       string    `json:"kind"`
	Topic      string    `json:"topic,omitempty"` // the name in record IDs
	Records    uint64    `json:"records"`
	Bytes      int64     `json:"bytes"` // before compression; on a cluster, as in [remote.State]
	LastAppend time.Time `json:"last_append,omitzero"`
	Audit      bool      `json:"audit,omitempty"`
	Cluster    bool      `json:"cluster,omitempty"`
	Partitions []Extent  `json:"partitions"` // including hidden ones
	Groups     []Backlog `json:"groups"`
}

// Extent is the offsets and size of one partition.
type Extent struct {
	Partition int    `json:"partition"`
	Start     uint64 `json:"start"`
	Next      uint64 `json:"next"`
	Bytes     int64  `json:"bytes"`
	Hidden    string `json:"hidden,omitempty"` // as in [Partition]
}

// Backlog is the unfinished work of one group.
type Backlog struct {
	Group       string  `json:"group"`
	Lag         uint64  `json:"lag"`
	AgeSeconds  float64 `json:"age_seconds"` // of the oldest unconsumed record
	DeadLetters uint64  `json:"dead_letters"`
	Active      bool    `json:"active"` // a member holds a partition
}

// Describe returns the overview of the log at path, which s has open. With an error, the
// result covers the partitions and groups that could be read.
func Describe(ctx context.Context, path string, s *query.Source) (o Overview, err error) {
	o = Overview{Kind: KindPartition, Cluster: remote.IsURL(path), Partitions: []Extent{}, Groups: []Backlog{}}
	add := func(log *reader.Log, e Extent) (err error) {
		var appended time.Time
		if stream := private.Of(log).Remote(); stream != nil {
			state, err := stream.State(ctx)
			if err != nil {
				return remote.Error("stat", log.Path(), err)
			}
			e.Start, e.Next, e.Bytes, appended = state.Start, state.Next, state.Bytes, appendTime(state.LastAppend)
		} else if e.Start, e.Next, err = log.Bounds(ctx); err != nil {
			return err
		} else {
			info := log.Info()
			e.Bytes, _, appended = totalOf(info.Segments)
			err = cmp.Or(info.Err, log.CheckEnd())
		}
		if appended.After(o.LastAppend) {
			o.LastAppend = appended
		}
		o.Records, o.Bytes, o.Partitions = o.Records+e.Next-e.Start, o.Bytes+e.Bytes, append(o.Partitions, e)
		return err
	}
	inputs, err := s.Inputs() // also reloads topic.json
	if t := s.Topic(); t != nil {
		meta := t.Meta()
		o.Kind, o.Topic, o.Audit = KindTopic, meta.Name, meta.Audit
		for _, n := range meta.All() {
			if errors.Is(err, remote.ErrUnavailable) {
				break
			}
			p, partitionErr := t.Partition(n)
			if partitionErr == nil {
				partitionErr = add(p.Log(), Extent{Partition: n, Hidden: hiddenFrom(&meta, n)})
			}
			err = cmp.Or(err, partitionErr)
		}
	} else if err == nil {
		in := inputs[0]
		if o.Topic, err = in.ID.Topic, add(in.Log, Extent{Partition: in.ID.Partition}); private.Of(in.Log).Place().Bare {
			o.Kind = KindFile
		} else if !o.Cluster {
			checkpoint, auditErr := readAudit(path)
			o.Audit, err = checkpoint != nil, cmp.Or(err, auditErr)
		}
	}
	if errors.Is(err, remote.ErrUnavailable) { // each further request would wait as long
		return o, err
	}

	rows, lagErr := Lag(ctx, path, nil)
	err = cmp.Or(err, lagErr)
	for _, g := range Summarize(rows) {
		own := rows[:g.Partitions]
		rows = rows[g.Partitions:]
		backlog, deadErr := BacklogOf(ctx, path, g.Group, own)
		if o.Groups, err = append(o.Groups, backlog), cmp.Or(err, deadErr); errors.Is(deadErr, remote.ErrUnavailable) {
			break
		}
		for _, row := range own {
			err = cmp.Or(err, row.Err) // the lag of that partition is unknown
		}
	}
	return o, err
}

// BacklogOf totals the rows that [Lag] returned for one group, and counts its dead letters.
// That reads all of the group's dead letters.
func BacklogOf(ctx context.Context, path, name string, rows []GroupLag) (Backlog, error) {
	b := Backlog{Group: name}
	for _, s := range Summarize(rows) {
		b.Lag, b.AgeSeconds, b.Active = s.Lag, s.Age.Seconds(), s.Members > 0
	}
	g, err := group.Open(path, name, nil)
	if err != nil {
		return b, err
	}
	for _, err := range g.DeadLetters(ctx) {
		if err != nil {
			return b, err
		}
		b.DeadLetters++
	}
	return b, nil
}
