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

// releaseWait is how long a deletion waits for members and producers to release a hidden
// partition. They reload topic.json every second.
const releaseWait = 3 * time.Second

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
	loc := store.Resolve(o.fs(), dir)
	if err := loc.Need("delete", store.Segments); err != nil {
		return plan, err
	}
	if info, err := o.fs().Lstat(dir); err == nil && !info.Mode.IsDir() && what.Partitions == nil {
		return plan, loc.Error("delete", errors.New("is a symbolic link; specify the directory that it points to"))
	}
	locks, err := directory{loc, &o}.lock()
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, locks.Release()) }()
	d, err := newDeletion(loc, what, &o)
	if err != nil {
		return plan, err
	}
	// The locks of the writers, the claims and the offsets keep the plan valid to the end.
	if err := d.lockUsers(locks); err != nil {
		return plan, err
	}
	if len(d.numbers) > 0 {
		_, release, holdErr := offsets.Holds(d.place, d.numbers[0])
		if holdErr != nil && !unusable(holdErr) { // the plan reports unusable offsets
			return plan, holdErr
		}
		defer func() { err = errors.Join(err, release()) }()
	}
	if plan, err = d.plan(); err != nil {
		return plan, err
	}
	if len(plan.Against()) > 0 && !d.what.Force {
		return plan, &RefusedError{Path: d.dir, Plan: plan}
	}
	m := d.meta.clone()
	for _, i := range d.numbers {
		m.delete(i)
	}
	if !m.equal(&d.meta) {
		if err := writeMeta(d.o.fs(), d.dir, m, d.o.Partition.Mode); err != nil {
			return plan, err
		}
	}
	// The partitions are now deleted, even if their files cannot be removed.
	plan.Done = true
	for _, i := range d.numbers {
		if err := removeTree(o.fs(), PartitionPath(dir, i)); err != nil {
			return plan, err
		}
	}
	if err := o.fs().SyncDir(dir); err != nil || !plan.Whole {
		return plan, err
	}
	return plan, removeTopicFiles(o.fs(), dir) // including what earlier deletions left
}

// delete marks partition i as deleted.
func (m *Meta) delete(i int) {
	drop := func(list []int) []int {
		return slices.DeleteFunc(list, func(n int) bool { return n == i })
	}
	m.Hidden.Producers, m.Hidden.Consumers = drop(m.Hidden.Producers), drop(m.Hidden.Consumers)
	m.Deleted = append(m.Deleted, i)
	slices.Sort(m.Deleted)
}

// lockUsers takes the writer's lock and every group's claim on each partition.
func (d *deletion) lockUsers(locks *segment.Locks) error {
	fsys, end := d.o.fs(), time.Now().Add(releaseWait)
	groups, err := listIfExists(d.place.Groups)
	if err != nil {
		return err
	}
	for _, i := range d.numbers {
		if err := lockIfExists(locks, fsys, PartitionPath(d.dir, i), end); err != nil {
			return fmt.Errorf("partition %d is being written: %w", i, err)
		}
		for _, group := range groups {
			if err := lockIfExists(locks, fsys, d.place.ClaimDir(group, i).Path(), end); err != nil {
				return fmt.Errorf("partition %d is being consumed by group %s: %w", i, group, err)
			}
		}
	}
	return nil
}

func lockIfExists(locks *segment.Locks, fsys vfs.FS, path string, end time.Time) error {
	err := lockBefore(locks, fsys, path, end)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
