package inspect

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Stream describes how a cluster stores one partition.
type Stream struct {
	Name       string    `json:"name"`
	Leader     string    `json:"leader,omitempty"` // the server that accepts appends; "" on a single server
	Replicas   int       `json:"replicas"`         // the configured number of copies
	Current    int       `json:"current_replicas"` // the number of copies that are online and up to date
	LastAppend time.Time `json:"last_append,omitzero"`
}

// Bucket describes how a cluster stores the topics, groups and settings of all its logs.
type Bucket struct {
	Replicas int `json:"replicas"`         // the configured number of copies
	Current  int `json:"current_replicas"` // the number of copies that are online and up to date
}

// stat omits Sizes, because only a scan could measure the records.
func (streamGauge) stat(ctx context.Context, loc store.Location, log *reader.Log) (*Log, error) {
	s, err := private.Of(log).Remote().State(ctx)
	if err != nil {
		return nil, loc.Error("stat", err)
	}
	appended := appendTime(s.LastAppend)
	return &Log{
		Path: loc.String(), Kind: KindPartition, Start: s.Start, Next: s.Next, Records: s.Next - s.Start, Bytes: s.Bytes,
		Index: "none", Segments: []Segment{}, LastAppend: appended,
		Stream: &Stream{Name: s.Stream, Leader: s.Leader, Replicas: s.Replicas, Current: s.Current, LastAppend: appended},
	}, nil
}

func (g streamGauge) extent(ctx context.Context, log *reader.Log) (*Extent, time.Time, error) {
	return extentOf(g.stat(ctx, private.Of(log).Location(), log))
}

// extentOf converts the results of [gauge.stat] to those of [gauge.extent].
func extentOf(l *Log, err error) (*Extent, time.Time, error) {
	if err != nil {
		return nil, time.Time{}, err
	}
	return &Extent{Start: l.Start, Next: l.Next, Bytes: l.Bytes}, l.LastAppend, nil
}

func (streamGauge) kind(loc store.Location) (string, error) {
	if loc.Name() == "" {
		return "", loc.Connected()
	}
	kind := KindTopic
	_, err := loc.Join(filename.Topic).Stat()
	if errors.Is(err, fs.ErrNotExist) {
		kind = KindPartition
		_, err = loc.Stat()
	}
	if err != nil {
		return "", err
	}
	return kind, nil
}

func (streamGauge) sampler(loc store.Location) sampler { return &streamSampler{loc: loc} }

// streamSampler measures the growth of a log without local files, by comparing its state with that at the
// previous sample.
type streamSampler struct {
	loc   store.Location
	log   store.Log   // nil if there is no previous sample to compare with
	state store.State // the state of log at the previous sample
}

func (s *streamSampler) sample(now time.Time) (rows []Growth, replaced bool, err error) {
	ctx := context.Background()
	before, compare := s.state, s.log != nil
	if !compare {
		s.log, err = s.loc.OpenLog(ctx)
		if err != nil {
			return nil, false, err
		}
	}
	s.state, err = s.log.State(ctx)
	if errors.Is(err, partition.ErrReplaced) && compare {
		s.log = nil
		_, _, err = s.sample(now)
		return nil, true, err
	} else if err != nil {
		s.log = nil
		return nil, false, s.loc.Error("stat", err)
	}
	if !compare || s.state.Next < before.Next {
		return nil, compare, nil
	}
	size := func(s store.State) int64 { return cmp.Or(s.LineBytes, s.Bytes) } // as in Log.Bytes
	return []Growth{{
		Records: new(s.state.Next - before.Next), Next: new(s.state.Next),
		Bytes: max(0, size(s.state)-size(before)), Size: size(s.state), appended: s.state.LastAppend,
	}}, false, nil
}
