package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// maxCreating is the number of partitions that are created at once.
const maxCreating = 16

// ErrNotEmpty reports unrelated files in the directory of a new topic or
// partition.
var ErrNotEmpty = errors.New("directory contains unrelated files")

// Create creates a topic with the given number of partitions. dir must be empty or
// not exist. If it is already a topic, the error matches [ErrExists]. With
// Options.Partition.SigningKey, every partition is an audit log; see package audit.
//
// An interrupted Create can be repeated. A power loss leaves one of these states:
//
//	before this step          state
//	create dir and lock file  nothing, or an empty directory
//	create the partitions     no topic; Open fails
//	sync dir                  no topic; any of the partitions may be missing
//	write topic.json          no topic; Open fails
//	sync the parent of dir    a complete topic, or nothing
func Create(dir string, partitions int, opts *Options) error {
	o := opts.withDefaults()
	m := Meta{Name: o.Name, Partitions: partitions, Audit: o.Partition.SigningKey != nil}
	if m.Name == "" {
		abs, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		m.Name = filepath.Base(abs)
	}
	loc := store.Resolve(o.fs(), dir)
	if err := loc.Writable("create"); err != nil {
		return err
	}
	if err := topicfile.Check(&m); err != nil {
		return loc.Error("create", err)
	}
	return backendOf(loc, &o).create(m)
}

func (d directory) create(m Meta) (err error) {
	fsys, dir, o := d.FS(), d.Path(), d.o
	if err := refuseNetwork(dir, o); err != nil {
		return err
	}
	err = fsys.Mkdir(dir, vfs.DirPerm(o.filePerm()))
	created := err == nil
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	locks := &segment.Locks{}
	defer func() {
		if err != nil && created {
			err = errors.Join(err, removeUnfinished(fsys, dir))
		}
		err = errors.Join(err, locks.Release())
	}()
	// No lock file is put among unrelated files.
	if err := d.refuseUsed(); err != nil {
		return err
	}
	if locks, err = lockTopic(fsys, dir, o.filePerm()); err != nil {
		return err
	}
	if err := d.refuseUsed(); err != nil {
		return err // another process created the topic first
	}
	if err := makePartitions(o, dir, &m, 0, vfs.DirPerm(o.filePerm())); err != nil {
		return err
	}
	if err := writeMeta(fsys, dir, m, o.filePerm()); err != nil {
		return err
	}
	return vfs.SyncParent(fsys, dir)
}

// makePartitions creates the partitions of m from number from on. They are durable,
// readable and, in an audit topic, signed before topic.json lists them. The caller
// has checked that any existing directories are blank. They inherit a signed policy.
func makePartitions(o *Options, dir string, m *Meta, from int, perm fs.FileMode) error {
	mode, err := vfs.PermLike(o.fs(), filepath.Join(dir, filename.Topic), o.Partition.Mode)
	if err != nil {
		return err
	}
	var policy *merkle.Policy
	if all := m.All(); m.Audit && all[0] < from {
		if policy, err = merkle.SignedPolicy(o.fs(), PartitionPath(dir, all[0]), o.Partition.SigningKey); err != nil {
			return err
		}
	}
	create := func(i int) error {
		path := PartitionPath(dir, i)
		// An interrupted attempt may have signed another name or count, or used another key.
		if audited(o.fs(), path) {
			if err := removeTree(o.fs(), path); err != nil {
				return err
			}
		}
		if err := vfs.Like(o.fs(), dir).Mkdir(path, perm); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		opts := partition.Options{Override: partition.AllSettings, Mode: mode, FS: o.fs(), AllowNetwork: o.Partition.AllowNetwork, SigningKey: o.Partition.SigningKey}
		private.Of(&opts).SetParentSynced()
		if m.Audit {
			member := merkle.Member{Topic: m.Name, Partition: i, Partitions: m.Partitions}
			private.Of(&opts).SetPolicy(policy)
			return private.Of(&opts).InitAudit(context.Background(), path, member)
		}
		p, err := partition.Open(path, &opts)
		if err != nil {
			return err
		}
		return p.Close()
	}
	// The file system can serve concurrent syncs with one flush of the drive.
	workers := maxCreating
	if files := vfs.OpenLimit(); files > 0 {
		workers = min(workers, max(files/filesPerWriter, 1))
	}
	work := func(_ context.Context, k int, err *error) { *err = create(from + k) }
	for err := range inorder.EachN(context.Background(), workers, inorder.Starts(m.Partitions-from, 1), work) {
		if *err != nil {
			return *err
		}
	}
	// Otherwise a power loss could keep the next topic.json, but lose a partition that it lists.
	return o.fs().SyncDir(dir)
}

// refuseUsed returns an error unless d holds only what an interrupted Create leaves, or a new file system has.
func (d directory) refuseUsed() error {
	_, err := topicfile.ReadStored(d.Location)
	switch {
	case err == nil:
		return d.Error("create", ErrExists)
	case !errors.Is(err, ErrNotTopic) && !errors.Is(err, segment.ErrTopicLost):
		return err
	}
	names, err := d.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		ok, err := isLeftover(d.FS(), d.Path(), name)
		if err != nil {
			return err
		}
		if !ok && name != filename.LostAndFound {
			return d.Error("create", fmt.Errorf("%w: %s", ErrNotEmpty, name))
		}
	}
	return nil
}

// isLeftover reports whether Create or AddPartitions creates name before topic.json, or
// Delete removes it afterwards.
func isLeftover(fsys vfs.FS, dir, name string) (bool, error) {
	if filename.Classify(name).BeforeTopic() {
		return true, nil
	}
	if _, ok := offsets.ParsePartition(name); !ok {
		return false, nil
	}
	return isBlank(fsys, filepath.Join(dir, name))
}

// isBlank reports whether path is a partition directory, possibly incomplete, that never
// held a record.
func isBlank(fsys vfs.FS, path string) (bool, error) {
	info, err := fsys.Lstat(path)
	if err != nil || !info.Mode.IsDir() {
		return false, err
	}
	names, err := fsys.List(path)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		info, err := fsys.Lstat(filepath.Join(path, name))
		if err != nil {
			return false, err
		}
		if !filename.Classify(name).Blank(info.Size) {
			return false, nil
		}
	}
	return true, nil
}

// removeUnfinished removes the directory of a failed Create, unless it has a topic.json.
func removeUnfinished(fsys vfs.FS, dir string) error {
	if _, err := fsys.Lstat(filepath.Join(dir, filename.Topic)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if ok, err := isLeftover(fsys, dir, name); err != nil || !ok {
			return err
		}
		if err := removeTree(fsys, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return fsys.Remove(dir)
}

func refuseNetwork(dir string, o *Options) error {
	n, ok := o.fs().(vfs.Networker)
	if !ok || o.Partition.AllowNetwork {
		return nil
	}
	kind, err := n.Network(vfs.Parent(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // Mkdir reports this more clearly
	}
	if err == nil && kind != "" {
		err = &fs.PathError{Op: "create", Path: dir, Err: fmt.Errorf("%w (%s)", partition.ErrNetwork, kind)}
	}
	return err
}
