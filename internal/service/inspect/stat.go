package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/reader"
)

// The values of Status.Kind and Log.Kind.
const (
	KindTopic     = "topic"
	KindPartition = "partition"
	KindFile      = "file"
)

// Status describes a topic, or a partition or plain file as a list of one partition.
type Status struct {
	Path       string      `json:"log"`
	Kind       string      `json:"kind"`
	Name       string      `json:"name"` // the topic's name; "" for other kinds of log
	Records    uint64      `json:"records"`
	Bytes      int64       `json:"bytes"`
	IndexBytes int64       `json:"index_bytes"`
	Deleted    []int       `json:"deleted,omitempty"`
	Partitions []Partition `json:"partitions"`
	Groups     []GroupLag  `json:"groups,omitempty"`
	Bucket     *Bucket     `json:"bucket,omitempty"`  // where a cluster stores topics, groups and settings; nil if there is no such store
	Archive    *Archive    `json:"archive,omitempty"` // the total of the partitions; nil unless they are in object storage
	Errors     []error     `json:"-"`                 // why partitions or groups of a topic are omitted
	// Streams means that the log is on a cluster. Each partition then describes its NATS stream in Log.Stream, and has
	// no segments.
	Streams bool `json:"-"`

	SearchBytes int64 `json:"search_bytes,omitempty"` // size of the search index
	Compression
}

// Compression summarizes compressed segments. It is zero if there are none.
type Compression struct {
	CompressedSegments int   `json:"compressed_segments,omitempty"`
	StoredBytes        int64 `json:"stored_bytes,omitempty"` // size of all records files on disk
}

func compressionOf(partitions ...Partition) (c Compression) {
	for _, p := range partitions {
		for _, s := range p.Segments {
			c.StoredBytes += cmp.Or(s.StoredBytes, s.Bytes)
			if s.Compressed {
				c.CompressedSegments++
			}
		}
	}
	if c.CompressedSegments == 0 {
		return Compression{}
	}
	return c
}

// MarshalJSON encodes a topic as its Status, and anything else as its only Log.
func (s *Status) MarshalJSON() ([]byte, error) {
	if s.Kind != KindTopic {
		return json.Marshal(s.Partitions[0].Log)
	}
	type fields Status
	return json.Marshal((*fields)(s))
}

// Partition is one partition of a Status.
type Partition struct {
	Number int `json:"partition"`
	// Hidden says which of the topic's clients do not use the partition: "from producers", "from consumers", "from all" or
	// "".
	Hidden string `json:"hidden,omitempty"`
	*Log
}

// Log describes one partition or plain file.
type Log struct {
	Path       string        `json:"log"`
	Kind       string        `json:"kind"`
	ID         position.ID   `json:"id,omitempty"`
	Start      uint64        `json:"start"`
	Next       uint64        `json:"next"`
	Records    uint64        `json:"records"`
	Bytes      int64         `json:"bytes"`
	IndexBytes int64         `json:"index_bytes"`
	BOM        bool          `json:"bom,omitempty"`
	Sizes      *Sizes        `json:"sizes,omitempty"`   // nil if no record was measured
	Index      string        `json:"index"`             // the index's state, such as complete, behind, damaged or none
	Behind     uint64        `json:"behind,omitempty"`  // complete lines without an index entry
	Ahead      uint64        `json:"ahead,omitempty"`   // trailing index entries without a line
	Meta       *segment.Meta `json:"promise,omitempty"` // the content of partition.json, or nil
	Segments   []Segment     `json:"segments"`
	Groups     []GroupLag    `json:"groups,omitempty"` // nil in a partition of a topic, whose Status lists the groups
	Problems   []Problem     `json:"problems,omitempty"`
	Erased     uint64        `json:"erased,omitempty"`  // records that are blank lines after an erasure; Records includes them
	Masked     uint64        `json:"masked,omitempty"`  // other records in which text was erased
	Erasing    bool          `json:"erasing,omitempty"` // an erasure is running or was interrupted
	Audit      *Audit        `json:"audit,omitempty"`   // nil unless this is an audit log
	Stream     *Stream       `json:"stream,omitempty"`  // nil unless the log is on a cluster
	Archive    *Archive      `json:"archive,omitempty"` // nil unless the log is in object storage
	Bucket     *Bucket       `json:"bucket,omitempty"`  // where a cluster stores groups and settings; nil in a partition of a topic

	SearchBytes int64 `json:"search_bytes,omitempty"` // size of the search index
	Compression

	LastAppend time.Time `json:"-"` // zero if the log is empty
	// Unfinished counts bytes that an interrupted atomic append left at the end; Behind does not count their lines.
	Unfinished int64           `json:"-"`
	Diagnosis  string          `json:"-"` // why the index of the last segment does not match its records, if that is known
	MetaErr    error           `json:"-"` // why partition.json is unusable
	Outside    segment.Outside `json:"-"` // trimmed segments below Start that are in the directory again, as after a restore
}

// Audit is what the checkpoint of an audit log states. Its signature is not checked.
type Audit struct {
	Origin string    `json:"origin"`
	First  uint64    `json:"first"` // first signed offset, which may be trimmed
	Next   uint64    `json:"next"`  // first unsigned offset
	Time   time.Time `json:"time"`
}

// readAudit returns nil for an ordinary partition.
func readAudit(dir store.Location) (*Audit, error) {
	switch c, err := merkle.CheckpointAt(dir); {
	case err == nil:
		return &Audit{c.Origin, c.First, c.Next(), c.Time}, nil
	case errors.Is(err, merkle.ErrNotAudit):
		return nil, nil
	default:
		return nil, err
	}
}

// Segment describes one segment.
type Segment struct {
	Base       uint64    `json:"base"`
	Records    uint64    `json:"records"`
	Bytes      int64     `json:"bytes"`
	IndexBytes int64     `json:"index_bytes"`
	LastAppend time.Time `json:"last_append,omitzero"` // modification time of File, in UTC
	State      string    `json:"state"`                // "sealed", "active", or "away" if the records file is missing
	Index      string    `json:"index"`                // the index's state: ok, missing, behind, damaged or unknown
	File       string    `json:"file"`                 // the records file

	Compressed  bool  `json:"compressed,omitempty"`
	StoredBytes int64 `json:"stored_bytes,omitempty"` // size of File if it is compressed
}

// Missing reports whether the segment's records file does not exist.
func (s Segment) Missing() bool { return s.State == "away" }

// Problem is damage, a missing segment or an I/O error.
type Problem struct{ Err error }

// MarshalText returns the error message.
func (p Problem) MarshalText() ([]byte, error) { return []byte(p.Err.Error()), nil }

// addProblems records the errors that are not nil, without duplicates.
func (l *Log) addProblems(errs ...error) {
	seen := map[string]bool{}
	for _, err := range errs {
		if err != nil && !seen[err.Error()] {
			seen[err.Error()] = true
			l.Problems = append(l.Problems, Problem{err})
		}
	}
}

// Stat returns the status of the topic, partition or plain file at loc. It fails
// only if that cannot be opened, its backend is unavailable or ctx is done. Other errors
// are part of the result, in Log.Problems and Status.Errors.
func Stat(ctx context.Context, loc store.Location, opts *Options) (*Status, error) {
	o, g := cmp.Or(opts, &Options{}), gaugeFor(loc)
	statLog := func(loc store.Location) (*Log, error) {
		log, err := o.open(loc)
		if err != nil {
			return nil, err
		}
		defer log.Close() // read-only
		l, err := g.stat(ctx, loc, log)
		if err == nil {
			l.ID, err = private.Of(log).ID(ctx)
		}
		return l, err
	}
	meta, err := topicAt(loc)
	if err != nil {
		return nil, err
	}
	s := &Status{Path: loc.String(), Streams: g == streamGauge{}, Partitions: []Partition{}}
	var groupErr error
	s.Groups, groupErr = Lag(ctx, loc, o.Logger)
	if errors.Is(groupErr, store.ErrUnavailable) {
		return nil, groupErr
	}
	if replicas, current, err := loc.MetaReplicas(ctx); err != nil {
		return nil, err
	} else if replicas > 0 {
		s.Bucket = &Bucket{replicas, current}
	}
	if meta == nil {
		l, err := statLog(loc)
		if err != nil {
			return nil, err
		}
		l.addProblems(groupErr)
		s.Kind, s.Partitions, l.Groups, l.Bucket = l.Kind, []Partition{{Log: l}}, s.Groups, s.Bucket
	} else {
		s.Kind, s.Name, s.Deleted = KindTopic, meta.Name, meta.Deleted
		for _, n := range meta.All() {
			l, err := statLog(loc.Join(strconv.Itoa(n)))
			switch {
			case ctx.Err() != nil:
				return nil, context.Cause(ctx)
			case errors.Is(err, store.ErrUnavailable): // each further partition would wait as long
				return nil, err
			case err != nil:
				s.Errors = append(s.Errors, fmt.Errorf("partition %d: %w", n, err))
			default:
				s.Partitions = append(s.Partitions, Partition{n, hiddenFrom(meta.Hidden, n), l})
			}
		}
		if groupErr != nil {
			s.Errors = append(s.Errors, groupErr)
		}
	}
	for _, p := range s.Partitions {
		s.Records += p.Records
		s.Bytes += p.Bytes
		s.IndexBytes += p.IndexBytes
		s.SearchBytes += p.SearchBytes
	}
	s.Compression = compressionOf(s.Partitions...)
	if loc.Can(store.Archival) {
		s.Archive = archiveOf(s.Partitions)
	}
	return s, nil
}

// hiddenFrom returns the value of Partition.Hidden for partition n of a topic.
func hiddenFrom(h topicfile.Hidden, n int) string {
	switch producers, consumers := slices.Contains(h.Producers, n), slices.Contains(h.Consumers, n); {
	case producers && consumers:
		return "from all"
	case producers:
		return "from producers"
	case consumers:
		return "from consumers"
	}
	return ""
}

// retryFor limits the retries on a log that keeps changing. It is a duration rather
// than a count because, on a busy machine, many passes can each overlap a roll.
const retryFor = 10 * time.Second

// stat retries if it finds problems and the list of segments has changed, because a
// concurrent roll or trim can look like damage.
func (fileGauge) stat(ctx context.Context, loc store.Location, log *reader.Log) (*Log, error) {
	info := log.Info()
	for deadline := time.Now().Add(retryFor); ; {
		l := describe(ctx, loc, log, info)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if len(l.Problems) == 0 || time.Now().After(deadline) {
			return l, nil
		}
		before := info
		if info = log.Info(); info.Start == before.Start && slices.Equal(info.Paths, before.Paths) {
			return l, nil
		}
	}
}

// describe makes one pass over the segments in info.
func describe(ctx context.Context, loc store.Location, log *reader.Log, info reader.Info) *Log {
	start, next, boundsErr := log.Bounds(ctx)
	if n := len(info.Segments); n > 0 && !info.Plain {
		// Take the offsets from the same snapshot as the segments.
		last := info.Segments[n-1]
		start, next = info.Start, max(info.Start, last.Base+last.Count)
	}
	sizes := newMeasurer(ctx, private.Of(log).Local().Segments(loc.FS()), next-start)
	sum := integrity.Summarize(ctx, log, info, next, sizes.addIndex)
	l := &Log{
		Path: loc.String(), Kind: KindPartition, Start: start, Next: next, Records: next - start, BOM: info.BOM, Segments: []Segment{},
		Index: sum.Index, Behind: sum.Behind, Ahead: sum.Ahead, Meta: sum.Meta, MetaErr: sum.MetaErr, Outside: sum.Outside,
		Diagnosis: sum.Diagnosis, Unfinished: sum.Unfinished, Erased: sum.Erased, Masked: sum.Masked, Erasing: sum.Erasing,
	}
	problems := append([]error{info.Err, boundsErr}, sum.Problems...)
	if info.Plain {
		l.Kind = KindFile
		if len(sum.Problems) == 0 && len(info.Segments) > 0 {
			problems = append(problems, sizes.addUnindexed(info.Segments[0]))
		}
	} else if sum.Meta == nil || sum.Meta.Audit {
		var err error
		l.Audit, err = readAudit(loc)
		problems = append(problems, err)
	}
	l.addProblems(problems...)
	l.Sizes = sizes.result()
	for _, s := range sum.Segments {
		l.Segments = append(l.Segments, Segment{
			Base: s.Base, Records: s.Offsets, Bytes: s.Bytes, IndexBytes: s.IndexBytes,
			LastAppend: appendTime(s.LastAppend), State: s.State, Index: s.IndexState, File: s.Records,
			Compressed: s.Compressed, StoredBytes: s.StoredBytes,
		})
	}
	l.SearchBytes = skipindex.RequestedBytes(loc.FS(), log)
	l.Bytes, l.IndexBytes, l.LastAppend = totalOf(info.Segments)
	l.Compression = compressionOf(Partition{Log: l})
	return l
}

// totalOf adds up the sizes of segments. lastAppend is zero if all are empty.
func totalOf(segments []reader.SegmentInfo) (bytes, indexBytes int64, lastAppend time.Time) {
	for _, s := range segments {
		bytes, indexBytes = bytes+s.Bytes, indexBytes+s.IndexBytes
		if s.Bytes > 0 && s.LastAppend.After(lastAppend) {
			lastAppend = s.LastAppend
		}
	}
	return bytes, indexBytes, appendTime(lastAppend)
}

// appendTime returns t as the results show it.
func appendTime(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }
