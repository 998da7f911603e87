package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// Deletion selects what [Delete] deletes.
type Deletion struct {
	// Partitions lists the partitions to delete. nil deletes the whole topic,
	// including its consumer groups and dead letters.
	Partitions []int
	// Force overrides the objections listed by [DeletePlan.Against].
	Force bool
	// Log deletes the whole log at the path, so Partitions must be nil. Besides a topic, that can be a standalone
	// partition, a topic without a usable topic.json, or what remains of a log on a cluster. Partitions need not first
	// be hidden from producers and consumers. Files that jlq did not create are kept, even with Force. A plain file and
	// a single partition of a topic are refused.
	Log bool
	// Confirm, if not nil, receives the final plan while [Delete] holds its locks. If it returns an error, Delete
	// changes nothing and returns that error, even with Force. Use it to check that a preview still holds.
	Confirm func(DeletePlan) error
}

// DeletePlan describes the data that a deletion removes and any reasons to refuse
// it. Its JSON keys are stable.
type DeletePlan struct {
	Done       bool          `json:"done"`  // the deletion took effect
	Topic      string        `json:"topic"` // topic name; "" if there is no usable topic.json
	Whole      bool          `json:"whole"` // the whole topic is deleted
	Partitions []DeletedPart `json:"partitions"`
	Dead       []DeletedDead `json:"dead,omitempty"`    // pending dead letters of these partitions, or of the whole topic
	Unknown    []string      `json:"unknown,omitempty"` // paths of files that jlq did not create

	Objections []string `json:"against,omitempty"` // reasons to refuse that concern no single partition

	// These are set only with [Deletion.Log].
	Groups []string `json:"groups,omitempty"` // the registered groups, including those of mirrors
	Kept   []string `json:"kept,omitempty"`   // paths that jlq did not create, and does not remove
}

// DeletedPart is one partition in a [DeletePlan].
type DeletedPart struct {
	Partition int      `json:"partition"`
	Start     uint64   `json:"start"` // first retained offset
	Next      uint64   `json:"next"`  // offset after the last record
	Records   uint64   `json:"records"`
	Bytes     int64    `json:"bytes"`             // total size of the partition's files, or of one replica
	Against   []string `json:"against,omitempty"` // reasons to refuse the deletion
}

// DeletedDead counts the pending dead letters of one group for one partition: those that
// were neither redriven successfully nor dropped.
type DeletedDead struct {
	Group     string `json:"group"`
	Partition int    `json:"partition"`
	Records   uint64 `json:"records"`
}

// Against returns the reasons why [Delete] refuses this deletion without Force.
func (p *DeletePlan) Against() (reasons []string) {
	reasons = slices.Clone(p.Objections)
	for i := range p.Partitions {
		for _, why := range p.Partitions[i].Against {
			reasons = append(reasons, fmt.Sprintf("partition %d %s", p.Partitions[i].Partition, why))
		}
	}
	for _, d := range p.Dead {
		reasons = append(reasons, fmt.Sprintf("group %s has %s from partition %d", d.Group, human.Count(d.Records, "dead letter"), d.Partition))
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
	path string     // topic directory
	Plan DeletePlan // Plan.Against lists the reasons
}

// Error implements error.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s: not deleted: %s", e.path, strings.Join(e.Plan.Against(), "; "))
}

// PlanDelete is a dry run of [Delete]. It takes no lock and changes nothing.
func PlanDelete(dir string, what Deletion, opts *Options) (DeletePlan, error) {
	o := opts.withDefaults()
	d, err := newDeletion(store.Resolve(o.fs(), dir), what, &o)
	if err == nil {
		err = d.load()
	}
	if err != nil {
		return DeletePlan{}, err
	}
	return d.plan()
}

// deletion is one call of Delete or PlanDelete.
type deletion struct {
	o       *Options
	dir     store.Location
	backend backend
	what    Deletion

	// The fields below describe the log as it was found.
	meta    Meta          // topic.json; if that is missing or damaged, only Partitions is set
	numbers []int         // the partitions to delete, in ascending order
	paths   offsets.Paths // where the offsets of the log's consumer groups are stored
	remains
}

// remains describes what exists of a log that has no usable topic.json.
type remains struct {
	standalone  bool   // the log is a partition outside a topic, which counts as partition 0
	partitions  []int  // unless standalone is set, the partitions that exist, in ascending order
	objection   string // why the deletion needs Force, or ""
	interrupted bool   // an interrupted deletion on a cluster left only the NATS stream by which the topic is found
}

// onlyCopy returns the objection to deleting the partitions of a topic without topic.json.
func onlyCopy(partitions int) string {
	return fmt.Sprintf("%s is missing or damaged, so it is unknown whether the records of its %s are still needed; they may be the only copy",
		filename.Topic, human.Count(partitions, "partition"))
}

func newDeletion(dir store.Location, what Deletion, o *Options) (_ *deletion, err error) {
	if err := dir.Writable("delete"); err != nil {
		return nil, err
	}
	// Join removes a trailing slash, which would hide a symbolic link.
	if info, err := o.fs().Lstat(dir.Join().Path()); err == nil && !info.Mode.IsDir() && !info.Mode.IsRegular() && what.Partitions == nil && !what.Log {
		return nil, dir.Error("delete", errLink)
	}
	if what.Log {
		if what.Partitions != nil {
			return nil, dir.Error("delete", errors.New("Deletion.Log deletes a whole log, so Partitions must be nil"))
		}
		if dir, err = wholeLog(dir); err != nil {
			return nil, err
		}
	}
	return &deletion{o: o, dir: dir, backend: backendOf(dir, o), what: what}, nil
}

// unlisted reports whether err means that topic.json is missing or damaged.
func unlisted(err error) bool {
	return errors.Is(err, ErrNotTopic) || errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*partition.CorruptError))
}

// load finds the partitions to delete.
func (d *deletion) load() (err error) {
	d.meta, err = topicfile.ReadStored(d.dir)
	d.paths = offsets.In(d.dir, d.meta.Name)
	if unlisted(err) && d.what.Partitions == nil {
		found, surveyErr := d.backend.survey(err)
		if !d.what.Log && !found.interrupted {
			return err
		}
		d.remains, d.numbers = found, found.partitions
		if d.standalone {
			d.numbers = []int{0}
		}
		d.meta.Partitions = slices.Max(append([]int{0}, d.numbers...)) + 1
		return surveyErr
	} else if err != nil {
		return err
	}
	if d.what.Partitions == nil {
		d.numbers = d.meta.All()
	} else {
		d.numbers = slices.Compact(slices.Sorted(slices.Values(d.what.Partitions)))
	}
	for _, i := range d.numbers {
		if err := needPartition(d.meta, d.dir, i); err != nil {
			return err
		}
	}
	return nil
}

// partition returns the location of partition i.
func (d *deletion) partition(i int) store.Location {
	if d.standalone {
		return d.dir
	}
	return d.dir.Join(strconv.Itoa(i))
}

func (d *deletion) plan() (plan DeletePlan, err error) {
	plan = DeletePlan{Topic: d.meta.Name, Whole: d.what.Partitions == nil, Partitions: []DeletedPart{}}
	groups, _, unreadable := offsets.Read(d.paths)
	if unreadable != nil && !unusable(unreadable) {
		return plan, unreadable
	}
	if d.what.Log {
		plan.Groups = slices.Sorted(maps.Keys(groups.Groups))
	}
	if d.objection != "" {
		plan.Objections = []string{d.objection}
		groups = offsets.File{} // its keys depend on the name in topic.json
	}
	for _, i := range d.numbers {
		part, err := d.part(i, &groups, unreadable)
		if err != nil {
			return plan, err
		}
		plan.Partitions = append(plan.Partitions, part)
	}
	if err := d.backend.findUnknown(d, &plan); err != nil {
		return plan, err
	}
	// An interrupted deletion may have removed the record of which dead letters are settled.
	if d.meta.Name != deletedName || len(d.numbers) > 0 {
		err = d.findDead(&plan)
	}
	return plan, err
}

// part plans the deletion of partition i. Damaged or missing files are objections, and
// other failures are errors. unreadable is the error from reading groups.
func (d *deletion) part(i int, groups *offsets.File, unreadable error) (DeletedPart, error) {
	part := DeletedPart{Partition: i}
	against := func(format string, args ...any) { part.Against = append(part.Against, fmt.Sprintf(format, args...)) }
	if !d.what.Log && !slices.Contains(d.meta.Hidden.Producers, i) {
		against("is not hidden from producers")
	}
	if !d.what.Log && !slices.Contains(d.meta.Hidden.Consumers, i) {
		against("is not hidden from consumers")
	}
	holds := groups.Holds(d.paths.Key(i))
	lines, err := d.measure(&part, holds)
	if damaged(err) {
		against("cannot be read: %v", err)
	} else if err != nil {
		return part, err
	}
	if lines > 0 {
		against("has %s after the end of its index", human.Count(lines, "line"))
	}
	if unreadable != nil {
		against("may not have been consumed: %v", unreadable)
	}
	for _, h := range holds {
		if h.Next < part.Next-lines { // The lines after the index have their own objection.
			against("was not consumed by group %s, which is at offset %d of %d", h.Group, h.Next, part.Next)
		}
	}
	return part, nil
}

// damaged reports whether err is about the state of a partition, and not about the access to it.
func damaged(err error) bool {
	return errors.As(err, new(*partition.CorruptError)) || errors.As(err, new(*partition.SegmentAwayError)) ||
		errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNewerFormat) ||
		errors.Is(err, partition.ErrNotLog) || errors.Is(err, partition.ErrIndexMismatch)
}

// unusable reports whether err is about the content of the offsets file.
func unusable(err error) bool {
	return errors.Is(err, offsets.ErrDamaged) || errors.Is(err, offsets.ErrNewerFormat)
}

// measure sets the bounds and size of part. They include the complete lines after
// the end of the index, whose number it returns. It moves each hold that belongs to another history to the start of the log.
func (d *deletion) measure(part *DeletedPart, holds []offsets.Hold) (lines uint64, err error) {
	at := d.partition(part.Partition)
	part.Bytes, err = d.backend.size(at)
	if err != nil {
		return 0, err
	}
	opts := d.o.Partition
	private.Of(&opts).AsStored() // A preview must see what the deletion sees under its locks.
	p, err := partition.OpenReader(at.Path(), &opts)
	if err != nil {
		return 0, err
	}
	defer p.Close() // it was only read
	part.Start, part.Next, err = p.Log().Bounds(context.Background())
	if err != nil {
		return 0, err
	}
	lines, _, err = p.Log().Behind()
	part.Next += lines // They may be acknowledged records.
	part.Records = part.Next - part.Start
	if err != nil {
		return 0, err
	}
	for i, h := range holds {
		holds[i].Next, err = h.From(private.Of(p.Log()).Resume)
		if err != nil {
			return 0, err
		}
	}
	return lines, nil
}

// partitionNumbers returns the names that are partition numbers, in ascending order.
func partitionNumbers(names []string) (numbers []int) {
	for _, name := range names {
		if n, ok := offsets.ParsePartition(name); ok && n < MaxPartitions {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// listGroups returns the groups that have a directory in dir.
func listGroups(dir store.Location) (groups []string, _ error) {
	names, err := listIfExists(dir)
	return slices.DeleteFunc(names, func(name string) bool { return offsets.CheckName(name) != nil }), err
}

// listIfExists lists a directory. It returns no names if dir is missing or is a file.
func listIfExists(dir store.Location) ([]string, error) {
	names, err := dir.List()
	if err != nil && dir.Can(store.Segments) {
		if info, statErr := dir.Stat(); statErr == nil && !info.Dir || errors.Is(statErr, syscall.ENOTDIR) {
			return nil, nil
		}
	}
	return names, ifExists(err)
}

// ifExists returns err, or nil if err matches fs.ErrNotExist.
func ifExists(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
