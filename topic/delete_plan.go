package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// Deletion selects what [Delete] deletes.
type Deletion struct {
	// Partitions lists the partitions to delete. nil deletes the whole topic,
	// including its consumer groups and dead letters.
	Partitions []int
	// Force overrides the objections listed by [DeletePlan.Against].
	Force bool
}

// DeletePlan describes the data that a deletion removes and any reasons to refuse
// it. Its JSON keys are stable.
type DeletePlan struct {
	Done       bool          `json:"done"`  // the deletion took effect
	Topic      string        `json:"topic"` // topic name
	Whole      bool          `json:"whole"` // the whole topic is deleted
	Partitions []DeletedPart `json:"partitions"`
	Dead       []DeletedDead `json:"dead,omitempty"`    // dead letters deleted with the topic
	Unknown    []string      `json:"unknown,omitempty"` // paths of files that jlq did not create
}

// DeletedPart is one partition in a [DeletePlan].
type DeletedPart struct {
	Partition int      `json:"partition"`
	Start     uint64   `json:"start"` // first retained offset
	Next      uint64   `json:"next"`  // offset after the last record
	Records   uint64   `json:"records"`
	Bytes     int64    `json:"bytes"`             // total size of the partition's files
	Against   []string `json:"against,omitempty"` // reasons to refuse the deletion
}

// DeletedDead counts the dead letters of one group for one partition.
type DeletedDead struct {
	Group     string `json:"group"`
	Partition int    `json:"partition"`
	Records   uint64 `json:"records"`
}

// Against returns the reasons why [Delete] refuses this deletion without Force.
func (p *DeletePlan) Against() (reasons []string) {
	for i := range p.Partitions {
		for _, why := range p.Partitions[i].Against {
			reasons = append(reasons, fmt.Sprintf("partition %d %s", p.Partitions[i].Partition, why))
		}
	}
	for _, d := range p.Dead {
		reasons = append(reasons, fmt.Sprintf("group %s has %s from partition %d", d.Group, segment.Plural(d.Records, "dead letter"), d.Partition))
	}
	for _, path := range p.Unknown {
		reasons = append(reasons, path+" was not created by jlq")
	}
	return reasons
}

// Lost returns the total records and bytes in the partitions to be deleted.
func (p *DeletePlan) Lost() (records uint64, bytes int64) {
	for i := range p.Partitions {
		records += p.Partitions[i].Records
		bytes += p.Partitions[i].Bytes
	}
	return records, bytes
}

// RefusedError reports a deletion that requires Force.
type RefusedError struct {
	Path string     // topic directory
	Plan DeletePlan // Plan.Against lists the reasons
}

// Error implements error.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s: not deleted: %s", e.Path, strings.Join(e.Plan.Against(), "; "))
}

// PlanDelete is a dry run of [Delete]. It takes no lock and changes nothing.
func PlanDelete(dir string, what Deletion, opts *Options) (DeletePlan, error) {
	o := opts.withDefaults()
	loc := store.Resolve(o.fs(), dir)
	if err := loc.Need("delete", store.Segments); err != nil {
		return DeletePlan{}, err
	}
	d, err := newDeletion(loc, what, &o)
	if err != nil {
		return DeletePlan{}, err
	}
	return d.plan()
}

// deletion is one call of Delete or PlanDelete.
type deletion struct {
	o       *Options
	dir     string
	what    Deletion
	meta    Meta
	numbers []int // the partitions to delete, in ascending order
	place   offsets.Place
}

func newDeletion(dir store.Location, what Deletion, o *Options) (_ *deletion, err error) {
	d := &deletion{o: o, dir: dir.Path(), what: what, numbers: slices.Compact(slices.Sorted(slices.Values(what.Partitions)))}
	if d.meta, err = readMeta(dir); err != nil {
		return nil, err
	}
	if what.Partitions == nil {
		d.numbers = d.meta.All()
	}
	for _, i := range d.numbers {
		if err := d.meta.need(dir, i); err != nil {
			return nil, err
		}
	}
	d.place, err = offsets.Locate(dir)
	return d, err
}

func (d *deletion) plan() (plan DeletePlan, err error) {
	plan = DeletePlan{Topic: d.meta.Name, Whole: d.what.Partitions == nil, Partitions: []DeletedPart{}}
	groups, _, unreadable := offsets.Read(d.place)
	if unreadable != nil && !unusable(unreadable) {
		return plan, unreadable
	}
	for _, i := range d.numbers {
		part, err := d.part(i, &groups, unreadable)
		if err != nil {
			return plan, err
		}
		plan.Partitions = append(plan.Partitions, part)
		if plan.Whole {
			continue // unknownInTopic covers the partitions
		}
		unknown, err := unknownInPartition(d.o.fs(), PartitionPath(d.dir, i))
		if err != nil {
			return plan, err
		}
		plan.Unknown = append(plan.Unknown, unknown...)
	}
	if !plan.Whole {
		return plan, nil
	}
	if plan.Unknown, err = unknownInTopic(d.o.fs(), d.dir, &d.meta); err != nil {
		return plan, err
	}
	plan.Dead, err = d.dead()
	return plan, err
}

// part plans the deletion of partition i. Damaged or missing files are objections, and
// other failures are errors. unreadable is the error from reading groups.
func (d *deletion) part(i int, groups *offsets.File, unreadable error) (DeletedPart, error) {
	part := DeletedPart{Partition: i}
	against := func(format string, args ...any) { part.Against = append(part.Against, fmt.Sprintf(format, args...)) }
	if !slices.Contains(d.meta.Hidden.Producers, i) {
		against("is not hidden from producers")
	}
	if !slices.Contains(d.meta.Hidden.Consumers, i) {
		against("is not hidden from consumers")
	}
	lines, err := d.measure(&part)
	if errors.As(err, new(*partition.CorruptError)) || errors.As(err, new(*partition.SegmentAwayError)) ||
		errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNewerFormat) {
		against("cannot be read: %v", err)
	} else if err != nil {
		return part, err
	}
	if lines > 0 {
		against("has %s after the end of its index that no consumer has read", segment.Plural(lines, "line"))
	}
	if unreadable != nil {
		against("may not have been consumed: %v", unreadable)
	}
	for _, h := range groups.Holds(d.place.Key(i)) {
		if h.Next < part.Next {
			against("was not consumed by group %s, which is at offset %d of %d", h.Group, h.Next, part.Next)
		}
	}
	return part, nil
}

// unusable reports whether err is about the content of the offsets file.
func unusable(err error) bool {
	return errors.Is(err, offsets.ErrDamaged) || errors.Is(err, offsets.ErrNewerFormat)
}

// measure sets the bounds and size of part. It returns the number of complete lines after
// the end of the index.
func (d *deletion) measure(part *DeletedPart) (lines uint64, err error) {
	path := PartitionPath(d.dir, part.Partition)
	names, err := d.o.fs().List(path)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		info, err := d.o.fs().Lstat(filepath.Join(path, name))
		if err == nil {
			part.Bytes += info.Size
		} else if !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
	}
	p, err := partition.OpenReader(path, &d.o.Partition)
	if err != nil {
		return 0, err
	}
	defer p.Close() // it was only read
	if part.Start, part.Next, err = p.Log().Bounds(context.Background()); err != nil {
		return 0, err
	}
	part.Records = part.Next - part.Start
	lines, _, err = p.Log().Behind()
	return lines, err
}

// dead counts the dead letters of the topic.
func (d *deletion) dead() (found []DeletedDead, err error) {
	groups, err := listIfExists(d.place.Dead)
	for _, group := range groups {
		var numbers []string
		if numbers, err = listIfExists(d.place.Dead.Join(group)); err != nil {
			return nil, err
		}
		for _, name := range numbers {
			n, ok := offsets.ParsePartition(name)
			if !ok {
				continue
			}
			records, err := d.count(d.place.DeadDir(group, n).Path())
			if err != nil {
				return nil, err
			}
			if records > 0 {
				found = append(found, DeletedDead{group, n, records})
			}
		}
	}
	return found, err
}

func listIfExists(dir store.Location) ([]string, error) {
	names, err := dir.List()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// count returns the number of records in a partition.
func (d *deletion) count(path string) (uint64, error) {
	p, err := partition.OpenReader(path, &d.o.Partition)
	if err != nil {
		return 0, err
	}
	defer p.Close() // it was only read
	start, next, err := p.Log().Bounds(context.Background())
	return next - start, err
}
