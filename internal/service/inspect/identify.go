package inspect

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// DirKind returns KindTopic or KindPartition, or "" if dir is another directory or the root of
// a cluster.
func DirKind(loc store.Location) (string, error) {
	dir := loc.Path()
	if remote.IsURL(dir) {
		return kindOfURL(dir)
	}
	if topic.IsTopic(dir, nil) {
		return KindTopic, nil
	}
	if _, err := os.Lstat(filepath.Join(dir, filename.Partition)); err == nil {
		return KindPartition, nil
	}
	// A partition is readable without partition.json.
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if filename.Classify(entry.Name()).IsSegment() {
			return KindPartition, nil
		}
	}
	return "", err
}

// FindSymlink returns the path of a symbolic link among the files of the log at loc,
// including those of its groups, or "" if there is none. The log need not exist.
func FindSymlink(loc store.Location) (link string, err error) {
	path := loc.Path()
	roots := []string{path}
	if info, err := os.Lstat(path); err != nil || !info.IsDir() {
		roots = append(roots, segment.BarePair(path).Index)
		if p, err := offsets.Locate(store.Resolve(nil, path)); err == nil { // otherwise the groups cannot be opened either
			roots = append(roots, p.File, p.Prev(), p.Lock, p.Groups.Path(), p.Dead.Path())
		}
	}
	for i := 0; i < len(roots) && link == "" && err == nil; i++ {
		err = filepath.WalkDir(roots[i], func(path string, entry fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				return nil // a reader may lack access to the files of groups
			}
			if err == nil && entry.Type()&fs.ModeSymlink != 0 {
				link, err = path, fs.SkipAll
			}
			return err
		})
	}
	return link, err
}
