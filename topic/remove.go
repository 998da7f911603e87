package topic

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// removeDeleted removes the files that an interrupted deletion left. It skips a partition
// that is locked or has unknown files; the next change tries again.
func removeDeleted(fsys vfs.FS, dir string, m *Meta) error {
	for _, i := range m.Deleted {
		path := PartitionPath(dir, i)
		_, err := fsys.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := removeIfUnused(fsys, path); err != nil && !errors.Is(err, vfs.ErrLocked) {
			return err
		}
	}
	return nil
}

func removeIfUnused(fsys vfs.FS, path string) error {
	var locks segment.Locks
	err := locks.Take(fsys, path)
	if err != nil {
		return err
	}
	unknown, err := unknownInPartition(fsys, path)
	if err == nil && len(unknown) == 0 {
		err = removeTree(fsys, path)
	}
	return errors.Join(err, locks.Release())
}

// removeTree removes path recursively, without following symbolic links. It ignores
// missing files.
func removeTree(fsys vfs.FS, path string) error {
	info, err := fsys.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode.IsDir() {
		names, err := fsys.List(path)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := removeTree(fsys, filepath.Join(path, name)); err != nil {
				return err
			}
		}
	}
	if err := fsys.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// unknownInPartition returns the files in a partition's directory that jlq did not create.
func unknownInPartition(fsys vfs.FS, path string) (unknown []string, err error) {
	names, err := listIfExists(store.Local(fsys, path))
	for _, name := range names {
		if !filename.Classify(name).InPartition() {
			unknown = append(unknown, filepath.Join(path, name))
		}
	}
	return unknown, err
}

// unknownInTopic is like unknownInPartition, for a topic and all its partitions.
func unknownInTopic(fsys vfs.FS, dir string, m *Meta) (unknown []string, err error) {
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if n, ok := offsets.ParsePartition(name); ok && n < m.Partitions {
			more, err := unknownInPartition(fsys, filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			unknown = append(unknown, more...)
		} else if !filename.Classify(name).InTopic() {
			unknown = append(unknown, filepath.Join(dir, name))
		}
	}
	return unknown, nil
}

// removeTopicFiles removes a topic whose partitions are already removed. topic.json and then
// the locks go last. Until topic.json is removed, Delete can be repeated. After that, Create
// can reuse what remains.
func removeTopicFiles(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	late := filename.LastInTopic()
	for _, name := range names {
		if !slices.Contains(late, name) {
			if err := removeTree(fsys, filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	for _, name := range late {
		if err := removeTree(fsys, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if err := fsys.Remove(dir); err != nil {
		return err
	}
	return fsys.SyncDir(vfs.Parent(dir))
}
