package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// findOrCreate sets t.local, and rejects a log that must not be written with t.opts.
// If nothing exists at the path, it creates an empty log and reports that.
func (t *target) findOrCreate() (created bool, err error) {
	found, err := segment.Locate(t.opts.FS, t.loc.Path())
	if errors.Is(err, fs.ErrNotExist) && !t.opts.NoCreate {
		return true, t.create(t.loc.Path())
	}
	if err != nil {
		return false, err
	}
	t.local = found
	if err := t.checkOptions(); err != nil {
		return false, err
	}
	if err := t.refuseNetwork(); err != nil {
		return false, err
	}
	return false, t.refuseSegment()
}

// create durably creates an empty plain file, or creates the directory of a partition.
func (t *target) create(path string) error {
	if filepath.Ext(path) == filename.IndexExt {
		return &fs.PathError{Op: "append", Path: path, Err: fmt.Errorf("%w: the .index extension is reserved for index files", ErrNotLog)}
	}
	t.local = segment.LocalLog{Path: path, Plain: foreign.LinesName(path)}
	if err := t.checkOptions(); err != nil {
		return err
	}
	if err := t.refuseNetworkDir(vfs.Parent(path)); err != nil {
		return err
	}
	if !t.local.Plain {
		if err := t.refuseNewMember(); err != nil {
			return err
		}
		// A mirror, which copies another log, may recreate a partition that lost its files. Recovery warns of that.
		if !t.opts.mirror.on {
			if err := t.refuseLost(true); err != nil {
				return err
			}
		}
		if err := t.opts.FS.Mkdir(path, vfs.DirPerm(t.opts.filePerm())); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil // recovery, which runs next, makes the new directory durable
	}
	if err := t.refuseSegment(); err != nil {
		return err
	}
	f, err := t.opts.FS.Open(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, t.opts.filePerm())
	switch {
	case err == nil:
		err = f.Close()
	case errors.Is(err, fs.ErrExist):
		err = nil // another process created it first; the lock decides which one writes
	default:
		return err
	}
	return errors.Join(err, t.opts.FS.SyncDir(filepath.Dir(path)))
}

// checkOptions rejects options that conflict with the kind of the log or with each other.
func (t *target) checkOptions() error {
	o := &t.opts
	if t.local.Plain && (o.hasSegmentLimit() || o.Retention.any() || o.Compress) {
		return &fs.PathError{Op: "open", Path: t.local.Path, Err: ErrNoSegments}
	}
	if o.SigningKey != nil {
		return t.checkAuditOptions()
	}
	return nil
}

// checkAuditOptions rejects options that an audit log cannot have.
func (t *target) checkAuditOptions() error {
	if t.local.Plain {
		return fmt.Errorf("%s: %w: a plain file cannot be signed; import it into a partition directory", t.local.Path, ErrNotAudit)
	}
	if t.opts.Sync != SyncAlways {
		return fmt.Errorf("%s: %w: an audit log needs the sync mode always, not %s", t.local.Path, fs.ErrInvalid, t.opts.Sync)
	}
	return nil
}

// refuseSegment returns an error if the log is a plain file that is really a segment of a
// partition. Writing to it would bypass the partition's lock and durable watermark.
func (t *target) refuseSegment() error {
	if !t.local.Plain || !segment.OwnedByPartition(t.opts.FS, t.local.Path) {
		return nil
	}
	return &fs.PathError{Op: "open", Path: t.local.Path,
		Err: errors.New("is a file of a partition; use the partition directory instead")}
}

// refuseNetwork returns an error if the log is on a network file system, unless the options allow
// that.
func (t *target) refuseNetwork() error {
	if t.local.Plain {
		return t.refuseNetworkDir(filepath.Dir(t.local.Path))
	}
	return t.refuseNetworkDir(t.local.Path)
}

// refuseNetworkDir returns an error if dir is on a network file system, unless the options allow
// that. Call it before creating files there.
func (t *target) refuseNetworkDir(dir string) error {
	n, ok := t.opts.FS.(vfs.Networker)
	if !ok || t.opts.AllowNetwork {
		return nil
	}
	kind, err := n.Network(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // creating the log gives a clearer error
	}
	if err == nil && kind != "" {
		err = &fs.PathError{Op: "append", Path: t.local.Path, Err: fmt.Errorf("%w (%s)", ErrNetwork, kind)}
	}
	return err
}

// refuseNewMember returns an error if a new numbered directory would lie in a topic that cannot accept it: the topic
// has deleted that partition, or the topic or the new partition is signed, and the topic could not verify that
// partition. Package topic creates the directories of its own partitions, so this does not affect them.
func (t *target) refuseNewMember() error {
	number, numbered := offsets.ParsePartition(filepath.Base(t.local.Path))
	if !numbered {
		return nil
	}
	parent, err := offsets.Locate(store.Local(t.opts.FS, vfs.Parent(t.local.Path)))
	if err != nil || parent.Partition >= 0 {
		return nil // the parent is not a topic, or its topic.json is damaged, which does not block a partition
	}
	if parent.Audit || t.opts.SigningKey != nil {
		return fmt.Errorf("%s: topic %s has no such partition; add one with 'jlq topic add-partition', or restore a lost one from a copy", t.local.Path, parent.Topic)
	}
	if slices.Contains(parent.Deleted, number) { // the topic's next change would delete the directory again
		return fmt.Errorf("%s: partition %d of topic %s was deleted; add another with 'jlq topic add-partition'", t.local.Path, number, parent.Topic)
	}
	return nil
}

// refuseLost returns an error if the log, which has no files, is a partition that its topic lists.
// A topic lists a partition only after creating its files, so they were lost, and starting again
// would reuse record IDs. created reports that the directory was missing too.
func (t *target) refuseLost(created bool) error {
	topic, err := offsets.Locate(t.loc)
	if number, numbered := offsets.ParsePartition(filepath.Base(t.local.Path)); numbered && errors.Is(err, fs.ErrNotExist) {
		// The partition's directory does not exist, so look for the topic in its parent.
		topic, err = offsets.Locate(t.loc.Join().Dir())
		if topic.Partition >= 0 {
			return nil // the parent is not a topic
		}
		topic.Partition = number
	}
	if errors.Is(err, syscall.EIO) {
		return err
	}
	// A damaged topic.json does not block a partition.
	if err != nil || topic.Partition >= topic.Partitions || slices.Contains(topic.Deleted, topic.Partition) {
		return nil
	}
	// A topic.json that was written by hand has no lock file beside it, and may list partitions
	// whose directories never existed.
	if _, err := t.opts.FS.Lstat(filepath.Join(topic.Path, filename.TopicLock)); created && err != nil {
		return ignoreMissing(err)
	}
	if t.opts.mirror.on { // a mirror can restore the records from the log that it copies
		t.warn(fmt.Sprintf("partition %d of topic %s has lost its files, and is copied again; check that its disk is mounted", topic.Partition, topic.Topic))
		return nil
	}
	return &fs.PathError{Op: "append", Path: t.local.Path, Err: fmt.Errorf(
		"%w: partition %d of topic %s has lost its files; mount its disk, or restore it from a copy; if the records are gone for good, see 'jlq help topic'",
		ErrNotLog, topic.Partition, topic.Topic)}
}
