package topic

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

const (
	// releaseWait is how long a deletion waits for members and producers to release a hidden
	// partition. They reload topic.json every second.
	releaseWait = 3 * time.Second

	// deletedName is the name in the topic.json of a log that is being deleted as a whole. A
	// running mirror then stops, instead of marking the partitions of its copy as deleted.
	deletedName = "being-deleted"
)

// Delete deletes partitions, a whole topic or, with [Deletion.Log], any log. Each partition
// must be hidden from producers and consumers, be fully consumed by every registered group, and
// have no pending dead letters. Otherwise Delete changes nothing and returns a [*RefusedError],
// unless Force is set.
//
// If a writer or group member is using a partition, Delete waits up to three
// seconds and then fails with [partition.ErrLocked], even with Force. A cluster has no
// writer's lock, so there Delete watches for appends for a little longer than
// a second. Deleting the last partition does not delete the topic.
//
// After an error, plan.Done reports whether the deletion is known to have taken effect. The
// next change to the topic removes any remaining partitions. A power loss leaves one of
// these states:
//
//	before this step                  state
//	update topic.json                 unchanged
//	remove partition files            deleted; the next change removes the files
//	remove other files (whole topic)  no partitions; call Delete again
//	remove topic.json                 no partitions; call Delete again
//	remove locks and directory        no topic; Create can reuse the directory
//
// A local standalone partition gets a topic.json without partitions in the first step, so that
// nothing reads or extends what remains of it. On a cluster, an interruption leaves:
//
//	before this step                  state
//	update topic.json, if any         unchanged
//	remove the partitions             deleted; the next change removes them
//	close the name (whole log)        no partitions, or an unchanged standalone log
//	remove dead letters and files     no log, and none can be created; call Delete again
//	release the name                  likewise
func Delete(dir string, what Deletion, opts *Options) (plan DeletePlan, err error) {
	o := opts.withDefaults()
	d, err := newDeletion(store.Resolve(o.fs(), dir), what, &o)
	if err != nil {
		return plan, err
	}
	locks, err := d.backend.lock()
	locked := err == nil
	if unlisted(err) { // load decides whether there is something to delete
		locks = &segment.Locks{}
	} else if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, locks.Release()) }()
	if err := d.load(); err != nil {
		return plan, err
	}
	if !locked && d.meta.Name != "" {
		return plan, d.errChanged()
	}
	// The locks of the writers, the claims and the offsets keep a local plan valid to the end.
	release, err := d.backend.lockUsers(d, locks)
	defer func() { err = errors.Join(err, release()) }()
	if err == nil && what.Log {
		err = d.refuseMembers()
	}
	if err != nil {
		return plan, err
	}
	if plan, err = d.plan(); err != nil {
		return plan, err
	}
	if what.Confirm != nil {
		if err := what.Confirm(plan); err != nil {
			return plan, err
		}
	}
	if len(plan.Against()) > 0 && !what.Force {
		return plan, &RefusedError{path: d.dir.Path(), Plan: plan}
	}
	if err := d.refuseAppendOnly(&plan); err != nil {
		return plan, fmt.Errorf("nothing was deleted: %w", err)
	}
	m := cloneMeta(d.meta)
	for _, i := range d.numbers {
		markDeleted(&m, i)
	}
	if plan.Whole {
		m.Name, m.Deleted = deletedName, slices.Sorted(slices.Values(append(m.Deleted, m.All()...)))
	}
	// From here the partitions are deleted, even if they cannot be removed.
	plan.Done, err = d.markDeleted(m)
	if err != nil {
		return plan, err
	}
	err = d.backend.remove(d, &plan)
	plan.Done = plan.Done || err == nil
	return plan, err
}

var errLink = errors.New("is a symbolic link; specify the directory that it points to")

func (d *deletion) errChanged() error {
	return d.dir.Error("delete", fmt.Errorf("%s changed during the deletion; check the topic and try again", filename.Topic))
}

// refuseAppendOnly returns an error if a file that plan removes is append-only. Like removeTree, it follows no link.
func (d *deletion) refuseAppendOnly(plan *DeletePlan) error {
	fsys, paths := d.o.fs(), []string{}
	for _, i := range d.numbers {
		paths = append(paths, d.partition(i).Path())
	}
	if plan.Whole {
		paths = []string{d.dir.Path()}
	}
	for i := 0; i < len(paths) && d.dir.Can(store.Segments); i++ {
		if info, err := fsys.Lstat(paths[i]); err == nil && !info.Mode.IsDir() {
			continue
		}
		names, err := listIfExists(store.Local(fsys, paths[i]))
		if err != nil {
			return err
		}
		for _, name := range names {
			if path := filepath.Join(paths[i], name); !slices.Contains(plan.Kept, path) {
				paths = append(paths, path)
			}
		}
	}
	return vfs.RefuseAppendOnly(fsys, "remove", paths...)
}

// markDeleted marks partition i as deleted.
func markDeleted(m *Meta, i int) {
	drop := func(list []int) []int {
		return slices.DeleteFunc(list, func(n int) bool { return n == i })
	}
	m.Hidden.Producers, m.Hidden.Consumers = drop(m.Hidden.Producers), drop(m.Hidden.Consumers)
	m.Deleted = append(m.Deleted, i)
	slices.Sort(m.Deleted)
}

// markDeleted replaces topic.json by m, unless it has changed since it was loaded. It reports
// false if the deletion goes on without that mark.
func (d *deletion) markDeleted(m Meta) (bool, error) {
	listed := d.meta.Name != ""
	if reflect.DeepEqual(m, d.meta) || !listed && !d.dir.Can(store.Segments) { // store.Logs.Remove closes the name itself
		return listed, nil
	}
	err := d.dir.Join(filename.Topic).Update(d.o.Partition.Mode, func(old []byte) ([]byte, error) {
		now, err := topicfile.Parse(old)
		if listed != (err == nil) || listed && !reflect.DeepEqual(now, d.meta) && !reflect.DeepEqual(now, m) {
			return nil, d.errChanged()
		}
		return topicfile.Encode(m)
	})
	// A deletion is the remedy for full storage. If it is interrupted too, the log is damaged,
	// and repeating it needs Force.
	if d.what.Log && vfs.NoSpace(err) {
		return false, nil
	}
	return err == nil, err
}

// busy returns the error for a partition that is in use. group is "" for a writer.
func (d *deletion) busy(i int, group string, err error) error {
	what := fmt.Sprintf("partition %d", i)
	if d.standalone {
		what = "the log"
	}
	if group == "" {
		return fmt.Errorf("%s is being written: %w", what, err)
	}
	return fmt.Errorf("%s is being consumed by group %s: %w", what, group, err)
}

// inUse is a [partition.ErrLocked] that explains itself.
type inUse string

func (e inUse) Error() string      { return string(e) }
func (inUse) Is(target error) bool { return target == partition.ErrLocked }

// refuseMembers returns an error if a group has a live member, even one without a partition.
func (d *deletion) refuseMembers() error {
	groups, err := listGroups(d.paths.Groups)
	if err != nil {
		return err
	}
	for _, group := range groups {
		members, err := listIfExists(d.paths.MembersDir(group))
		if err != nil {
			return err
		}
		for _, id := range members {
			if held, err := isHeld(d.paths.MembersDir(group).Join(id)); err != nil {
				return err
			} else if held {
				return d.dir.Error("delete", inUse("group "+group+" has a running consumer; stop it first"))
			}
		}
	}
	return nil
}

// isHeld reports whether a membership file or a lease has a holder.
func isHeld(lock store.Location) (bool, error) {
	present, err := lock.Present(false)
	if present { // a backend can list a name whose lease has ended
		_, err = lock.Read(topicfile.MaxBytes)
	}
	return present && err == nil, ifExists(err)
}

// hinted is an error with advice, which the command prints on a line of its own.
type hinted struct {
	error
	hint string
}

func (e hinted) Unwrap() error { return e.error }
func (e hinted) Hint() string  { return e.hint }

// wholeLog returns dir in the form in which it can be removed. It refuses a name that is not
// that of a whole log.
func wholeLog(dir store.Location) (store.Location, error) {
	dir = dir.Join() // a trailing slash would hide a symbolic link
	refuse := func(why, hint string) (store.Location, error) {
		return dir, hinted{dir.Error("delete", errors.New(why)), hint}
	}
	full := dir
	if dir.Can(store.Segments) {
		switch info, err := dir.FS().Lstat(dir.Path()); {
		case err != nil:
			return dir, err
		case info.Mode&fs.ModeSymlink != 0:
			return dir, dir.Error("delete", errLink)
		case !info.Mode.IsDir():
			return refuse("is a plain file, and jlq deletes only partitions and topics",
				"remove it with rm, along with the index and group files whose names start with its name")
		}
		// A relative path may not show which topic it is in.
		if abs, err := filepath.Abs(vfs.Reach(dir.FS(), dir.Path())); err == nil && vfs.IsOS(dir.FS()) {
			full = store.Local(nil, abs)
			if base := filepath.Base(dir.Path()); base == "." || base == ".." {
				dir = full
			}
		}
	}
	number, numbered := offsets.ParsePartition(filepath.Base(full.Name()))
	parent := full.Dir()
	switch {
	case parent.Name() == "", !numbered && dir.Can(store.Segments):
		return dir, nil
	case !numbered:
		return refuse("is not the name of a log", "a name on a cluster has no slash")
	}
	if dead := parent.Dir(); filepath.Base(dead.Name()) == filename.Dead {
		return refuse("holds the dead letters of another log",
			"run 'jlq dead skip' to dismiss them, or 'jlq trim --keep-records 0' to drop them")
	}
	if _, err := topicfile.ReadStored(parent); errors.Is(err, ErrNotTopic) && dir.Can(store.Segments) {
		return dir, nil
	} else if err != nil && !unlisted(err) {
		return dir, err
	}
	path := human.ShellPath(parent.String())
	return refuse("is a partition of a topic",
		fmt.Sprintf("run 'jlq topic delete %s %d' for this partition, or 'jlq delete %s' for the whole topic", path, number, path))
}
