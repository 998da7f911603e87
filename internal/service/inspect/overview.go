package inspect

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// Overview is the size and backlog of a log. Unlike a [Status], it is cheap enough to poll.
type Overview struct {
	Kind       string    `json:"kind"`
	Topic      string    `json:"topic,omitempty"` // the topic's name, as in record IDs; "" outside a topic
	Records    uint64    `json:"records"`
	Bytes      int64     `json:"bytes"` // the size before compression; on a cluster, what one replica stores
	LastAppend time.Time `json:"last_append,omitzero"`
	Audit      bool      `json:"audit,omitempty"`
	Cluster    bool      `json:"cluster,omitempty"`
	Archive    bool      `json:"archive,omitempty"` // the log is in object storage
	Partitions []Extent  `json:"partitions"`        // all partitions, even those that producers or consumers must not use
	Groups     []Backlog `json:"groups"`
	Waits      Waits     `json:"-"` // when the unconsumed records were first seen; pass it to the next call of Describe
}

// Extent is the offsets and size of one partition.
type Extent struct {
	Partition int    `json:"partition"`
	Start     uint64 `json:"start"`
	Next      uint64 `json:"next"`
	Bytes     int64  `json:"bytes"`
	// Hidden says which of the topic's clients do not use the partition: "from producers", "from consumers", "from all" or
	// "".
	Hidden string `json:"hidden,omitempty"`

	Log position.ID `json:"-"` // the partition's random ID; set only for a local partition
}

// Backlog is the unfinished work of one group.
type Backlog struct {
	Group       string  `json:"group"`
	Lag         uint64  `json:"lag"`
	AgeSeconds  float64 `json:"age_seconds"` // the age of the oldest unconsumed record
	DeadLetters uint64  `json:"dead_letters"`
	Active      bool    `json:"active"` // some member of the group holds a partition
	Ordered     bool    `json:"ordered,omitempty"`
}

// EmptyOverview returns the overview of a log without partitions in the backend of loc.
func EmptyOverview(kind string, loc store.Location) Overview {
	return Overview{Kind: kind, Cluster: loc.Can(store.Replication), Archive: loc.Can(store.Archival), Partitions: []Extent{}, Groups: []Backlog{}}
}

// Describe returns the overview of the log at loc, which s has open. With an error, the
// result covers the partitions and groups that could be read. waits corrects the ages.
func Describe(ctx context.Context, loc store.Location, s *query.Source, waits Waits) (o Overview, err error) {
	o = EmptyOverview(KindPartition, loc)
	g := gaugeFor(loc)
	add := func(log *reader.Log, number int, hidden string) error {
		e, appended, err := g.extent(ctx, log)
		if e == nil {
			return err
		}
		e.Partition, e.Hidden = number, hidden
		if appended.After(o.LastAppend) {
			o.LastAppend = appended
		}
		o.Records, o.Bytes, o.Partitions = o.Records+e.Next-e.Start, o.Bytes+e.Bytes, append(o.Partitions, *e)
		return err
	}
	inputs, err := s.Inputs() // also reloads topic.json
	if t := s.Topic(); t != nil {
		meta := t.Meta()
		o.Kind, o.Topic, o.Audit = KindTopic, meta.Name, meta.Audit
		for _, n := range meta.All() {
			if errors.Is(err, store.ErrUnavailable) {
				break
			}
			p, partitionErr := t.Partition(n)
			if partitionErr == nil {
				partitionErr = add(p.Log(), n, hiddenFrom(topicfile.Hidden(meta.Hidden), n))
			}
			err = cmp.Or(err, partitionErr)
		}
	} else if err == nil {
		in := inputs[0]
		o.Topic = in.ID.Topic
		err = add(in.Log, in.ID.Partition, "")
		if private.Of(in.Log).Local().Plain {
			o.Kind = KindFile
		} else if loc.Can(store.Verification) {
			checkpoint, auditErr := readAudit(loc)
			o.Audit = checkpoint != nil || errors.Is(merkle.AsMismatch(auditErr), merkle.ErrMismatch) // it may be missing or damaged
			err = cmp.Or(err, auditErr)
		}
	}
	if errors.Is(err, store.ErrUnavailable) { // each further request would wait as long
		return o, err
	}

	rows, lagErr := Lag(ctx, loc, nil)
	err = cmp.Or(err, lagErr)
	if err != nil || o.Kind == KindFile { // a group's offsets may refer to a rotated file
		o.Waits = waits.Observe(time.Now(), rows)
	} else {
		o.Waits, err = waits.observeIn(ctx, s, time.Now(), rows)
	}
	for _, g := range Summarize(rows) {
		own := rows[:g.Partitions]
		rows = rows[g.Partitions:]
		backlog, deadErr := BacklogOf(ctx, loc, g.Group, own)
		o.Groups = append(o.Groups, backlog)
		err = cmp.Or(err, deadErr)
		if errors.Is(deadErr, store.ErrUnavailable) {
			break
		}
		for _, row := range own {
			err = cmp.Or(err, row.Err) // the lag of that partition is unknown
		}
	}
	return o, err
}

func (fileGauge) extent(ctx context.Context, log *reader.Log) (*Extent, time.Time, error) {
	start, next, err := log.Bounds(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	info := log.Info()
	bytes, _, appended := totalOf(info.Segments)
	id, err := private.Of(log).ID(ctx)
	return &Extent{Start: start, Next: next, Bytes: bytes, Log: id}, appended, cmp.Or(err, info.Err, log.CheckEnd())
}

// BacklogOf totals the rows that [Lag] returned for one group, and counts its dead letters.
// That reads all of the group's dead letters.
func BacklogOf(ctx context.Context, loc store.Location, name string, rows []GroupLag) (Backlog, error) {
	b := Backlog{Group: name}
	for _, s := range Summarize(rows) {
		b.Lag, b.AgeSeconds, b.Active = s.Lag, s.Age.Seconds(), s.Members > 0
		b.Ordered = s.Ordered
	}
	g, err := group.Open(loc.Path(), name, &group.Options{OnMismatch: reader.MismatchIgnore}) // it only counts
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
