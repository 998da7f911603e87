package query

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// Options configures [Open]. Nil is the same as the zero value.
type Options struct {
	optionsKey //lint:ignore U1000 private.Of uses it

	// MaxRecordBytes is the size of the largest record to read, as in [reader.Options].
	MaxRecordBytes int

	// Counting reports progress while the lines of an unindexed file are counted, as
	// in [reader.Options].
	Counting func(position, size int64)

	// Logger receives events such as that a followed file was replaced, and the reader's notices
	// that no Query.Notify takes. Nil discards them, except that a warning of damaged or wrong
	// records, and the pauses of a follower, go to [slog.Default].
	Logger *slog.Logger

	// OnMismatch is the policy for records that do not match their checksum, in queries whose
	// OnBad is [Report]. By default, a query fails before it returns them.
	OnMismatch reader.MismatchPolicy

	// Framing overrides detection for a file or stream. Partitions and topics ignore it.
	Framing Framing

	// KeepPrefixes reads input that is detected as [Prefixed] or [CRI] as [Lines], so
	// that a text search also covers the prefixes.
	KeepPrefixes bool

	// Zone is the zone of a time without one in a line's prefix. Nil means [time.Local].
	Zone *time.Location
}

// Source is a log, topic, stream or [Union] that can be queried. Any number of queries
// may run on it concurrently, but a FIFO or an io.Reader supports only one in total.
type Source struct {
	sourceKey //lint:ignore U1000 private.Of uses it

	path  string
	fs    vfs.FS    // the file system in which path is found; nil means the operating system's
	opts  *Options  // the options given to Open or FromReader; nil if the log or topic is borrowed
	owned io.Closer // what Close closes; nil if everything is borrowed

	// A source reads a topic if topic is set, a union if members is set, and otherwise log.
	topic   *topic.Topic
	members []*Source // the members of a union; not nil even if it has none
	log     Input
	plain   bool         // the log, or any member, is a plain file or a stream
	format  frame.Format // the compression and framing of a regular file

	listed bool // the log was found in a tree or by a wildcard, so its records are named by its path

	small *smallFile // if not nil, the source is that file, and log has no Log

	// set is not nil if the source is logs that come and go. It is then a union, to which its one query adds members.
	set selection
	// unopened is set if the source is only the path of a plain file, which need not exist. Only a cursor can read such a
	// source, so it counts as a stream.
	unopened bool

	origins  *originFile // each record's Origin, in a temporary copy of a stream; nil for any other source
	searched bool        // a query made this temporary copy, and has looked for the matches that the conversion of lines hides

	streamed bool         // the source, or any member, can only be read from its start
	file     vfs.File     // the file of a stream, if it is a regular file
	reader   io.Reader    // the reader that FromReader received; nil for a FIFO, which the query opens
	consumed *atomic.Bool // a query has started to read the pipe
	null     bool         // the source is the null device, which is read as an empty pipe
}

// Input is one log of a [Source]. It is valid until the source is closed.
type Input struct {
	// Log reads the stored lines, without decoding them. It is nil for a FIFO or an
	// io.Reader. Use [Source.Spool] to get a Log with the records of a stream.
	Log    *reader.Log
	ID     topic.ID // the topic and partition; Offset is 0
	Path   string   // the partition or file, or the name of an io.Reader
	Source int      // the index of the member of a Union that holds the log, or else 0
}

// Open opens a topic, a partition, a file or a FIFO for reading. It detects the format
// of a file from its content; see [Framing]. [os.DevNull] is an empty stream. The caller must close the source.
func Open(path string, opts *Options) (*Source, error) {
	opts = cmp.Or(opts, &Options{})
	if err := opts.Framing.validate(); err != nil {
		return nil, err
	}
	loc := store.Resolve(nil, path)
	if info, err := vfs.OS.Stat(path); err == nil && info.Mode.IsRegular() {
		return openLog(path, opts)
	}
	if isTopic, err := topicfile.Exists(loc); err != nil {
		return nil, err
	} else if isTopic {
		t, err := topic.OpenReader(path, &topic.Options{Partition: partition.Options{MaxRecordBytes: opts.MaxRecordBytes, Logger: opts.Logger, OnMismatch: opts.OnMismatch}})
		if err != nil {
			return nil, err
		}
		s := fromTopic(t)
		s.opts, s.owned = new(*opts), t
		return s, nil
	}
	if loc.Can(store.Segments) {
		switch info, err := os.Stat(path); {
		case err != nil: // reader.Open reports it.
		case info.Mode()&fs.ModeNamedPipe != 0:
			s, err := FromReader(path, nil, opts) // Opening a FIFO blocks, so that is left to the query.
			if err == nil {
				s.fs = vfs.Anchor(nil, path)
			}
			return s, err
		case isNullDevice(info):
			s, err := FromReader(path, strings.NewReader(""), opts)
			if err == nil {
				s.null = true
			}
			return s, err
		}
	}
	return openLog(path, opts)
}

// openLog is [Open] for a partition or a regular file.
func openLog(path string, opts *Options) (*Source, error) {
	log, err := opts.openReader(nil, path)
	if err != nil {
		return nil, err
	}
	s := FromLog(log)
	s.opts, s.owned = new(*opts), log
	if s.plain {
		if err := s.detectFormat(); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// openReader opens a partition or a regular file in fsys, which may be nil.
func (o *Options) openReader(fsys vfs.FS, path string) (*reader.Log, error) {
	return reader.Open(path, &reader.Options{FS: fsys, MaxRecordBytes: o.MaxRecordBytes, Counting: o.Counting, Logger: o.Logger, OnMismatch: o.OnMismatch, RejectNUL: true})
}

// isNullDevice reports whether info describes [os.DevNull].
func isNullDevice(info fs.FileInfo) bool {
	if info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err == nil && os.SameFile(info, null)
}

// FromLog returns a source that borrows an open log, such as the one returned by
// [partition.Partition.Log]. Query.OnBad overrides the log's Skip option.
func FromLog(log *reader.Log) *Source {
	s := &Source{path: log.Path(), fs: private.Of(log).OS(), log: Input{Log: log}, plain: private.Of(log).Local().Plain}
	// Find the topic and partition for record IDs. An error is ignored, so that a partition stays readable even if its
	// topic.json is damaged.
	if !s.plain {
		if place, err := offsets.Locate(private.Of(log).Location()); err == nil {
			s.log.ID = topic.ID{Topic: place.Topic, Partition: max(place.Partition, 0)}
		}
	}
	if n, ok := offsets.ParsePartition(filepath.Base(s.path)); ok && s.log.ID.Topic == "" {
		// The log may be part of a copy of a topic's records files, which has no topic.json.
		if m, err := topicfile.Read(private.Of(log).Location().Join().Dir()); err == nil && topicfile.Guessed(&m) {
			s.log.ID = topic.ID{Topic: m.Name, Partition: n}
		}
	}
	return s
}

// fromTopic returns a source that borrows an open topic. Query.OnBad overrides the
// Skip option of its partitions.
func fromTopic(t *topic.Topic) *Source { return &Source{path: t.Path(), topic: t} }

// files returns the operating system's file system, in which a relative s.path keeps the meaning that it had when s was
// opened.
func (s *Source) files() vfs.FS { return vfs.Base(s.fs) }

// Close closes what [Open] or [Source.Spool] opened. It does not close anything borrowed.
func (s *Source) Close() error {
	if s.owned == nil {
		return nil
	}
	return s.owned.Close()
}

// Topic returns the topic that s reads, or nil if s is anything else.
func (s *Source) Topic() *topic.Topic { return s.topic }

// Inputs returns the logs of s. For a topic, these are its partitions in ascending order, except those that
// [topic.Hide] has hidden from consumers.
func (s *Source) Inputs() (inputs []Input, err error) {
	inputs, err = s.inputs()
	for i, in := range inputs {
		if member := s.sources()[in.Source]; member.small != nil {
			inputs[i].Log, err = member.logOf()
		}
		if err != nil {
			return nil, err
		}
	}
	return inputs, err
}

// inputs is like [Source.Inputs], but leaves the Log of a small file nil.
func (s *Source) inputs() (inputs []Input, err error) {
	inputs = slices.Grow(inputs, len(s.sources()))
	for n, s := range s.sources() {
		if s.topic == nil {
			inputs = append(inputs, Input{s.log.Log, s.log.ID, s.path, n})
			continue
		}
		if err := s.topic.Refresh(); err != nil {
			return nil, err
		}
		meta := s.topic.Meta()
		for _, i := range meta.Consumed() {
			p, err := s.topic.Partition(i)
			if err != nil {
				return nil, err
			}
			inputs = append(inputs, Input{p.Log(), topic.ID{Topic: meta.Name, Partition: i}, topic.PartitionPath(s.path, i), n})
		}
	}
	return inputs, nil
}

// single reports whether s is one log or stream.
func (s *Source) single() bool { return s.topic == nil && s.members == nil }

var errSeveralLogs = errors.New("an offset is ambiguous in several logs; name one log, or select records by time")

// narrow returns the partition of s that r names, or else s itself. It fails if r names another log, or has an offset
// that could refer to several logs.
func (s *Source) narrow(r Range) (*Source, error) {
	id := r.Partition
	switch {
	case s.set != nil && id == nil: // The start of a query shows whether the set has several logs.
		return s, nil
	case s.members != nil && (id != nil || r.HasOffset()):
		return nil, errSeveralLogs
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
	return &Source{path: p.Log().Path(), opts: s.opts, listed: s.listed, log: Input{Log: p.Log(), ID: *id}}, nil
}

// pathOf returns the path of the log that holds the record id. s must not be a union.
func (s *Source) pathOf(id topic.ID) string {
	if s.topic == nil {
		return s.path
	}
	return topic.PartitionPath(s.topic.Path(), id.Partition)
}

// pathOfRecord returns the path of the partition or file that holds a result of a query on s.
func (s *Source) pathOfRecord(rec *Record) string { return s.sources()[rec.Source].pathOf(rec.ID) }

// Union returns a source that borrows several sources and reads them as one log, in the
// order that Query.Order selects. A source that is itself a union contributes its
// members. Each log keeps its own offsets, so a Range on several logs can only use times.
//
// The limit on open files does not limit the number of sources, except with Query.Follow. Once half of that limit
// is in use, further files are closed and reopened on demand. A query then fails if such a file was removed or
// rewritten.
func Union(sources ...*Source) *Source {
	u := &Source{members: make([]*Source, 0, len(sources))}
	for _, s := range sources {
		u.members = append(u.members, s.sources()...)
		u.plain, u.streamed = u.plain || s.plain, u.streamed || s.streamed
	}
	u.path = fmt.Sprintf("%d logs", len(u.members))
	if len(u.members) == 1 {
		*u = *u.members[0]
		u.owned = nil
	}
	return u
}

// sources returns the members of a union, or else s itself.
func (s *Source) sources() []*Source {
	if s.members != nil {
		return s.members
	}
	return []*Source{s}
}
