package inspect

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// DirKind returns KindTopic or KindPartition, or "" if dir is another directory or the root of
// a cluster.
func DirKind(dir store.Location) (string, error) { return gaugeFor(dir).kind(dir) }

// isTopic ignores errors, because opening the path as a log reports them.
func (fileGauge) isTopic(loc store.Location) (bool, error) {
	_, err := loc.Join(filename.Topic).Stat()
	return err == nil, nil
}

func (g fileGauge) kind(loc store.Location) (string, error) {
	if ok, err := g.isTopic(loc); ok {
		return KindTopic, err
	}
	dir := loc.Path()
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

// FindSymlink returns the path of a symbolic link among the files of the local log at loc,
// including those of its groups, or "" if there is none. The log need not exist.
func FindSymlink(loc store.Location) (link string, err error) {
	path := loc.Path()
	roots := []string{path}
	if info, err := os.Lstat(path); err != nil || !info.IsDir() {
		roots = append(roots, segment.BarePair(path).Index)
		if p, err := offsets.Locate(loc); err == nil { // otherwise the groups cannot be opened either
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
