package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// target is an open log or topic.
type target interface {
	// route returns the target that receives the records with the routing r.
	route(r Routing) (target, error)
	// append sets b.IDs, which must be empty, and adds to all counts of total except Stored.
	append(ctx context.Context, b *Batch, total *Result) (stored int, err error)
	// partitions returns the partitions that can be opened, and the first error among the others. hidden includes
	// those that are hidden from producers.
	partitions(hidden bool) ([]*partition.Partition, error)
	// numbers returns the numbers of the partitions that exist, and the count of all partitions,
	// including deleted ones. A single log is partition 0 of 1.
	numbers() (existing []int, count int)
	// with calls f with a partition that is open for appending. hidden permits one that is hidden from producers.
	with(number int, hidden bool, f func(*partition.Partition) error) error
	Close() error
}

// logTarget appends to one open partition or plain file.
type logTarget struct {
	*partition.Partition
	id topic.ID // the fields that the IDs of all its records share
}

func (l *logTarget) route(Routing) (target, error) { return l, nil }

func (l *logTarget) partitions(bool) ([]*partition.Partition, error) {
	return []*partition.Partition{l.Partition}, nil
}

func (l *logTarget) numbers() ([]int, int) { return []int{0}, 1 }

func (l *logTarget) with(_ int, _ bool, f func(*partition.Partition) error) error {
	return f(l.Partition)
}

func (l *logTarget) append(ctx context.Context, b *Batch, total *Result) (stored int, err error) {
	count := func(first uint64, n int) {
		if stored == 0 && total.Stored == 0 {
			total.First = first
		}
		stored, total.Next = stored+n, first+uint64(n)
		id := l.id
		for id.Offset = first; !b.NoIDs && id.Offset < total.Next; id.Offset++ {
			b.IDs = append(b.IDs, id)
		}
	}
	if p := private.Of(l.Partition); b.valid && b.Expect == nil {
		err = p.AppendValid(ctx, b.Records, count)
	} else {
		err = p.AppendRuns(ctx, b.Expect, b.Records, count)
	}
	if batch, ok := errors.AsType[*partition.BatchError](err); ok {
		total.Unknown, err = total.Unknown || batch.Unknown, batch.Err
	}
	return stored, err
}

// topicTarget appends to an open topic.
type topicTarget struct {
	*topic.Topic
	// refresh makes each append reload the topic's list of partitions first. Without it, a change to that list may go
	// unnoticed for a second.
	refresh bool
}

func (t *topicTarget) route(r Routing) (target, error) {
	if t.refresh {
		if err := t.Refresh(); err != nil {
			return nil, err
		}
	}
	if r.Partition == nil {
		return t, nil
	}
	p, err := t.Partition(*r.Partition)
	meta := t.Meta()
	if err == nil && slices.Contains(meta.Hidden.Producers, *r.Partition) {
		err = fmt.Errorf("partition %d is %w", *r.Partition, ErrHidden)
	}
	return &logTarget{p, topic.ID{Topic: meta.Name, Partition: *r.Partition}}, err
}

func (t *topicTarget) numbers() ([]int, int) {
	meta := t.Meta()
	return meta.All(), meta.Partitions
}

func (t *topicTarget) with(number int, hidden bool, f func(*partition.Partition) error) error {
	if !hidden && private.Of(t.Topic).Hidden(number) {
		return fmt.Errorf("partition %d is %w", number, ErrHidden)
	}
	return private.Of(t.Topic).WithWriter(number, f)
}

// append distributes b over the partitions. After an error, the stored records need not be a prefix of b.
func (t *topicTarget) append(_ context.Context, b *Batch, total *Result) (stored int, err error) {
	b.keyed = slices.Grow(b.keyed[:0], len(b.Records))
	for i, data := range b.Records {
		b.keyed = append(b.keyed, topic.Keyed{Key: b.partitionKey(i, data), Data: data})
	}
	ids, err := t.AppendBatch(b.keyed)
	if batch, ok := errors.AsType[*topic.BatchError](err); ok {
		ids, err = batch.IDs, batch.Err
		total.Unknown = total.Unknown || batch.Unknown
	}
	if total.PerPartition == nil {
		total.PerPartition = map[int]uint64{}
	}
	b.IDs = ids
	for i, id := range ids {
		if id == (topic.ID{}) {
			ids[i] = NotStored
			continue
		}
		stored++
		total.PerPartition[id.Partition]++
		if b.Key != "" && b.keyed[i].Key == nil {
			total.Keyless++
		}
	}
	return stored, err
}

func (t *topicTarget) partitions(hidden bool) (open []*partition.Partition, first error) {
	meta := t.Meta()
	numbers := meta.Produced()
	if hidden {
		numbers = meta.All()
	}
	for _, n := range numbers {
		p, err := t.Partition(n)
		first = cmp.Or(first, err)
		if err == nil {
			open = append(open, p)
		}
	}
	return open, first
}

// CheckOutside returns an error if f, opened as name, is a file of one of logs.
// Appending a log to itself would never end, and other output would corrupt it.
func CheckOutside(logs []*partition.Partition, name string, f *os.File) error {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	is := func(path string) bool {
		other, err := os.Stat(path)
		return err == nil && os.SameFile(other, info)
	}
	// A file with one link is in only one directory, home. Logs in other directories are then skipped, which saves a
	// stat of every segment.
	var home os.FileInfo
	if links, err := vfs.OS.Stat(name); err == nil && links.Links == 1 && is(name) {
		if path, err := filepath.EvalSymlinks(name); err == nil {
			home, _ = os.Stat(filepath.Dir(path)) // nil selects the full comparison
		}
	}
	for _, p := range logs {
		if dir, err := os.Stat(p.Path()); err == nil && dir.IsDir() && home != nil && !os.SameFile(dir, home) {
			continue
		}
		inside := is(filepath.Join(p.Path(), filename.Partition))
		for _, pair := range private.Of(p.Log()).Files() {
			inside = inside || is(pair.Records) || is(pair.Index) || is(pair.Compressed())
		}
		// Other files of the log, such as those of an audit log, are recognized by their reserved names.
		inside = inside || filename.Classify(info.Name()).Reserved() && is(filepath.Join(p.Path(), info.Name()))
		if inside {
			return fmt.Errorf("%s: the file is part of the destination log; use a file outside it", name)
		}
	}
	return nil
}
