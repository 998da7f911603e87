package query

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"

	"example.com/jlq/internal/offsets"
	"example.com/jlq/internal/vfs"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Options configures [Open]. Nil is the same as the zero value.
type Options struct {
	// MaxRecordBytes is the size of the largest record to read, as in [reader.Options].
	MaxRecordBytes int

	// Counting reports progress while the lines of an unindexed file are counted, as
	// in [reader.Options].
	Counting func(position, size int64)

	// Logger receives notices, such as that a followed file was replaced. Nil is silent.
	Logger *slog.Logger
}

// Source is a log or topic that can be queried. Any number of queries may run on
// it concurrently.
type Source struct {
	topic *topic.Topic // nil for a single log
	log   Input
	plain bool      // the log is a file, not a partition
	owned io.Closer // nil if the handle is borrowed
}

// Input is one log of a [Source]. It is valid until the source is closed.
type Input struct {
	Log *reader.Log
	ID  topic.ID // the topic and partition; Offset is 0
}

// Open opens a topic, a partition or a plain JSON-lines file for reading. The
// caller must close the source.
func Open(path string, opts *Options) (*Source, error) {
	opts = cmp.Or(opts, &Options{})
	if topic.IsTopic(path, nil) {
		t, err := topic.OpenReader(path, &topic.Options{Partition: partition.Options{MaxRecordBytes: opts.MaxRecordBytes, Skip: searchPastDamage, Logger: opts.Logger}})
		if err != nil {
			return nil, err
		}
		return &Source{topic: t, owned: t}, nil
	}
	log, err := reader.Open(path, &reader.Options{MaxRecordBytes: opts.MaxRecordBytes, Counting: opts.Counting, Logger: opts.Logger, RejectNUL: true})
	if err != nil {
		return nil, err
	}
	s := FromLog(log)
	s.owned = log
	return s, nil
}

// searchPastDamage is a Skip option that skips nothing when reading. Setting it lets a
// search by time pass over damage, so that damage outside the range in one partition
// does not fail a query on the whole topic.
func searchPastDamage(d reader.Damage) error { return d.Err }

// FromLog returns a source that borrows an open log, such as the one returned by
// [partition.Partition.Log]. Query.OnBad overrides the log's Skip option.
func FromLog(log *reader.Log) *Source {
	s := &Source{log: Input{Log: log}, plain: log.Place().Bare}
	// A partition stays readable as a log of its own if its topic.json is damaged.
	if place, err := offsets.Locate(vfs.OS, log.Path()); err == nil {
		s.log.ID = topic.ID{Topic: place.Topic, Partition: max(place.Partition, 0)}
	}
	return s
}

// FromTopic returns a source that borrows an open topic. Query.OnBad overrides the
// topic's Skip option.
func FromTopic(t *topic.Topic) *Source { return &Source{topic: t} }

// Close closes what [Open] opened. It does not close a borrowed log or topic.
func (s *Source) Close() error {
	if s.owned == nil {
		return nil
	}
	return s.owned.Close()
}

// Topic returns the topic that s reads, or nil if s is a single log.
func (s *Source) Topic() *topic.Topic { return s.topic }

// Inputs returns the single log, or the partitions that are currently visible to
// consumers, in ascending order.
func (s *Source) Inputs() ([]Input, error) {
	if s.topic == nil {
		return []Input{s.log}, nil
	}
	if err := s.topic.Refresh(); err != nil {
		return nil, err
	}
	var inputs []Input
	meta := s.topic.Meta()
	for _, i := range meta.Consumed() {
		p, err := s.topic.Partition(i)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, Input{p.Log(), topic.ID{Topic: meta.Name, Partition: i}})
	}
	return inputs, nil
}

// narrow returns the source that a range refers to: s or one of its partitions.
func (s *Source) narrow(r Range) (*Source, error) {
	id := r.Partition
	switch {
	case id == nil && s.topic != nil && r.HasOffset():
		return nil, fmt.Errorf("%s: %w", s.topic.Path(), ErrNoPartition)
	case id == nil:
		return s, nil
	case s.topic == nil && id.Topic == s.log.ID.Topic && id.Partition == s.log.ID.Partition:
		return s, nil
	case s.topic == nil || id.Topic != s.topic.Meta().Name:
		return nil, fmt.Errorf("%s: the range refers to another log: partition %d of topic %q", s.pathOf(*id), id.Partition, id.Topic)
	}
	p, err := s.topic.Partition(id.Partition)
	if err != nil {
		return nil, err
	}
	return &Source{log: Input{p.Log(), *id}}, nil
}

func (s *Source) pathOf(id topic.ID) string {
	if s.topic == nil {
		return s.log.Log.Path()
	}
	return topic.PartitionPath(s.topic.Path(), id.Partition)
}
