package topic

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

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
// missing files. The paths in keep stay, with the directories that contain them.
func removeTree(fsys vfs.FS, path string, keep ...string) error {
	if slices.Contains(keep, path) {
		return nil
	}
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
			if err := removeTree(fsys, filepath.Join(path, name), keep...); err != nil {
				return err
			}
		}
		if slices.ContainsFunc(keep, func(kept string) bool { return strings.HasPrefix(kept, path+string(filepath.Separator)) }) {
			return fsys.SyncDir(path)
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

// unknownInLog returns the paths at any depth of a log that jlq did not create. The log's own
// partitions have numbers below partitions. jlq creates no symbolic links.
func unknownInLog(fsys vfs.FS, dir string, partitions int) (unknown []string, err error) {
	// scan passes the entries of a directory to own, which reports whether they are jlq's.
	scan := func(dir string, own func(path, name string, isDir bool) bool) bool {
		names, listErr := listIfExists(store.Local(fsys, dir))
		err = cmp.Or(err, listErr)
		for _, name := range names {
			path := filepath.Join(dir, name)
			info, statErr := fsys.Lstat(path)
			if statErr != nil {
				err = cmp.Or(err, ifExists(statErr))
			} else if info.Mode&fs.ModeSymlink != 0 || !own(path, name, info.Mode.IsDir()) {
				unknown = append(unknown, path)
			}
		}
		return true
	}
	var scanLog func(dir string, partitions int) bool
	scanLog = func(dir string, partitions int) bool {
		return scan(dir, func(path, name string, isDir bool) bool {
			if n, ok := offsets.ParsePartition(name); ok {
				return isDir && n < partitions && scanLog(path, 0)
			}
			if name != filename.Dead && name != filename.Groups {
				return !isDir && filename.InLog(name)
			}
			ofGroup := func(path, entry string, isDir bool) bool {
				_, isNumber := offsets.ParsePartition(entry)
				if name == filename.Dead {
					return isDir && isNumber && scanLog(path, 0)
				}
				return isDir && (isNumber || entry == filename.Members) // these hold only locks
			}
			return isDir && scan(path, func(path, group string, isDir bool) bool {
				return isDir && offsets.CheckName(group) == nil && scan(path, ofGroup)
			})
		})
	}
	scanLog(dir, partitions)
	return unknown, err
}

// removeTopicFiles removes a topic whose partitions are already removed. topic.json and then
// the locks go last. Until topic.json is removed, Delete can be repeated. After that, Create
// can reuse what remains. The paths in keep stay, and so does dir if there are any.
func removeTopicFiles(fsys vfs.FS, dir string, keep []string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	late := filename.LastInTopic()
	for _, name := range names {
		if !slices.Contains(late, name) {
			if err := removeTree(fsys, filepath.Join(dir, name), keep...); err != nil {
				return err
			}
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	for _, name := range late {
		if err := removeTree(fsys, filepath.Join(dir, name), keep...); err != nil {
			return err
		}
	}
	if len(keep) > 0 {
		return fsys.SyncDir(dir)
	}
	if err := fsys.Remove(dir); err != nil {
		return err
	}
	return fsys.SyncDir(vfs.Parent(dir))
}
