package topic

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// giveUpWait is how long a deletion waits for members and producers to give up
// a partition that was hidden from them: they look every second.
const giveUpWait = 3 * time.Second

// Delete deletes partitions or a whole topic. Each partition must be hidden from
// producers and consumers, and fully consumed by every registered group. Otherwise
// Delete changes nothing and returns a [*RefusedError], unless Force is set.
//
// If a writer or group member is using a partition, Delete waits up to three
// seconds and then fails with [partition.ErrLocked], even with Force. Deleting the
// last partition does not delete the topic.
//
// After an error, plan.Done reports whether the deletion took effect. The next
// change to the topic removes any remaining files. A power loss leaves one of
// these states:
//
//	before this step                  state
//	update topic.json                 unchanged
//	remove partition files            deleted; the next change removes the files
//	remove other files (whole topic)  no partitions; call Delete again
//	remove topic.json                 no partitions; call Delete again
//	remove locks and directory        no topic; Create can reuse the directory
func Delete(dir string, what Deletion, opts *Options) (plan DeletePlan, err error) {
	o := opts.withDefaults()
	if info, err := o.fs().Lstat(dir); err == nil && !info.Mode.IsDir() && what.Partitions == nil {
		return plan, &fs.PathError{Op: "delete", Path: dir, Err: errors.New("is a symbolic link; specify the directory that it points to")}
	}
	if _, err := ReadMeta(o.fs(), dir); err != nil {
		return plan, err
	}
	locks, err := lockTopic(o.fs(), dir, o.Partition.Mode)
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, locks.Release()) }()
	d := &deletion{o: &o, dir: dir, what: what}
	if d.meta, err = settle(o.fs(), dir); err != nil {
		return plan, err
	}
	return d.do(locks)
}

// do decides and deletes. What holds the decision up, the writers' locks, the
// claims and the groups' offsets, is taken first and kept to the end.
func (d *deletion) do(locks *segment.Locks) (plan DeletePlan, err error) {
	list, err := d.numbers()
	if err != nil {
		return plan, err
	}
	if d.place, err = offsets.Locate(store.Local(d.o.fs(), d.dir)); err != nil {
		return plan, err
	}
	if err := d.seize(list, locks); err != nil {
		return plan, err
	}
	release, err := d.holdOffsets(list)
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, release()) }()
	if plan, err = d.plan(); err != nil {
		return plan, err
	}
	if len(plan.Against()) > 0 && !d.what.Force {
		return plan, &RefusedError{Path: d.dir, Plan: plan}
	}
	m := d.meta.clone()
	for _, i := range list {
		m.delete(i)
	}
	if !m.equal(&d.meta) {
		if err := writeMeta(d.o.fs(), d.dir, m, d.o.Partition.Mode); err != nil {
			return plan, err
		}
	}
	// From here on the partitions are gone, whatever becomes of their files.
	plan.Done = true
	return plan, d.remove(list)
}

// delete makes partition i one that was.
func (m *Meta) delete(i int) {
	drop := func(list []int) []int {
		return slices.DeleteFunc(list, func(n int) bool { return n == i })
	}
	m.Hidden.Producers, m.Hidden.Consumers = drop(m.Hidden.Producers), drop(m.Hidden.Consumers)
	m.Deleted = append(m.Deleted, i)
	slices.Sort(m.Deleted)
}

// seize takes the locks of all who could have the partitions: their writers,
// and the members of groups that have claimed them.
func (d *deletion) seize(list []int, locks *segment.Locks) error {
	fsys, end := d.o.fs(), time.Now().Add(giveUpWait)
	groups, err := d.list(d.place.Groups.Path())
	if err != nil {
		return err
	}
	for _, i := range list {
		if err := seizeOne(locks, fsys, PartitionPath(d.dir, i), end); err != nil {
			return fmt.Errorf("partition %d is being written: %w", i, err)
		}
		for _, group := range groups {
			if err := seizeOne(locks, fsys, d.place.ClaimDir(group, i).Path(), end); err != nil {
				return fmt.Errorf("partition %d is being consumed by group %s: %w", i, group, err)
			}
		}
	}
	return nil
}

// seizeOne locks a directory, unless there is none.
func seizeOne(locks *segment.Locks, fsys vfs.FS, path string, end time.Time) error {
	err := takeWithin(locks, fsys, path, end)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// holdOffsets keeps groups from changing what they have consumed until release
// is called. Where it is not known what they have, the plan says so.
func (d *deletion) holdOffsets(list []int) (release func() error, err error) {
	if len(list) == 0 {
		return func() error { return nil }, nil
	}
	_, release, err = offsets.Holds(d.place, list[0])
	if errors.Is(err, offsets.ErrDamaged) || errors.Is(err, offsets.ErrNewerFormat) {
		err = nil
	}
	return release, err
}

// remove removes the files.
func (d *deletion) remove(list []int) error {
	for _, i := range list {
		if err := removeTree(d.o.fs(), PartitionPath(d.dir, i)); err != nil {
			return err
		}
	}
	if err := d.o.fs().SyncDir(d.dir); err != nil {
		return err
	}
	if d.what.Partitions != nil {
		return nil
	}
	// What earlier deletions left goes with the topic.
	return removeRest(d.o.fs(), d.dir)
}
