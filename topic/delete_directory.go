package topic

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func (d directory) survey(unlisted error) (found remains, _ error) {
	names, err := d.List()
	if err != nil {
		return found, err
	}
	hasMeta := slices.Contains(names, filename.Topic)
	if slices.Contains(names, filename.TopicLock) {
		found.partitions = partitionNumbers(names)
		if hasMeta || len(found.partitions) > 0 {
			found.objection = onlyCopy(len(found.partitions))
		}
		return found, nil
	}
	if hasMeta {
		return found, unlisted // it may be another program's file
	}
	found.standalone = slices.ContainsFunc(names, func(name string) bool {
		n := filename.Classify(name)
		return n.IsSegment() || n.Kind == filename.PartitionMeta
	})
	if found.standalone && slices.Contains(names, "0") {
		// After an interruption, it would pass for the deleted partition of a topic.
		return found, d.Error("delete", fmt.Errorf("%s was not created by jlq; move it away first", d.Join("0")))
	}
	// Without records, a directory is a log only if all of it is jlq's.
	unknown, err := unknownInLog(d.FS(), d.Path(), 0)
	if err == nil && !found.standalone && len(unknown) > 0 {
		err = d.Error("delete", fmt.Errorf("%w: it has no segments and no %s", partition.ErrNotLog, filename.Topic))
	}
	return found, err
}

func (d directory) size(part store.Location) (bytes int64, _ error) {
	names, err := part.List()
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		info, err := d.FS().Lstat(part.Join(name).Path())
		if ifExists(err) != nil {
			return 0, err
		}
		// Beside a standalone partition's own files are those of its groups, and any that stay.
		if err == nil && (part.Path() != d.Path() || filename.Classify(name).InPartition()) {
			bytes += info.Size
		}
	}
	return bytes, nil
}

func (directory) findUnknown(d *deletion, plan *DeletePlan) (err error) {
	fsys, dir := d.o.fs(), d.dir.Path()
	switch {
	case d.what.Log:
		plan.Kept, err = unknownInLog(fsys, dir, d.meta.Partitions)
	case plan.Whole:
		plan.Unknown, err = unknownInTopic(fsys, dir, &d.meta)
	default:
		for _, i := range d.numbers {
			unknown, err := unknownInPartition(fsys, PartitionPath(dir, i))
			if err != nil {
				return err
			}
			plan.Unknown = append(plan.Unknown, unknown...)
		}
	}
	return err
}

// lockUsers takes the writer's lock and every group's claim on each partition, and then the
// lock of the offsets.
func (directory) lockUsers(d *deletion, locks *segment.Locks) (release func() error, err error) {
	release = func() error { return nil }
	fsys, end := d.o.fs(), time.Now().Add(releaseWait)
	if d.meta.Name == "" { // the topic may still be being created
		if err := lockIfExists(locks, fsys, d.dir.Join(filename.TopicLock).Path(), end); err != nil {
			return release, err
		}
	}
	groups, err := listGroups(d.paths.Groups)
	if err != nil {
		return release, err
	}
	for _, i := range d.numbers {
		if err := lockIfExists(locks, fsys, d.partition(i).Path(), end); err != nil {
			return release, d.busy(i, "", err)
		}
		for _, group := range groups {
			if err := lockIfExists(locks, fsys, d.paths.ClaimDir(group, i).Path(), end); err != nil {
				return release, d.busy(i, group, err)
			}
		}
	}
	if len(d.numbers) == 0 {
		return release, nil
	}
	if _, release, err = offsets.Holds(d.paths, d.numbers[0]); unusable(err) {
		err = nil // the plan reports unusable offsets
	}
	return release, err
}

func lockIfExists(locks *segment.Locks, fsys vfs.FS, path string, end time.Time) error {
	err := lockBefore(locks, fsys, path, end)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	return err
}

func (directory) remove(d *deletion, plan *DeletePlan) error {
	fsys, dir := d.o.fs(), d.dir.Path()
	if !d.standalone {
		for _, i := range d.numbers {
			if err := removeTree(fsys, PartitionPath(dir, i), plan.Kept...); err != nil {
				return err
			}
		}
	}
	if err := fsys.SyncDir(dir); err != nil || !plan.Whole {
		return err
	}
	return removeTopicFiles(fsys, dir, plan.Kept) // including what earlier deletions left
}
