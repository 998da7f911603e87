package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
)

// LocalLog is the path of a local log, and whether that is a plain file or a partition.
type LocalLog struct {
	Path  string // as the caller gave it
	Plain bool   // a plain file, not a partition directory
}

// Locate identifies the log at path. It rejects a topic with [ErrTopic]. If path does not
// exist, the error matches [fs.ErrNotExist].
func Locate(fsys vfs.FS, path string) (LocalLog, error) {
	info, err := fsys.Stat(path)
	if err != nil {
		return LocalLog{}, err
	}
	switch {
	case info.Mode.IsDir():
		switch _, err = fsys.Stat(filepath.Join(path, filename.Topic)); {
		case err == nil:
			err = ErrTopic
		case errors.Is(err, fs.ErrPermission):
			err = fs.ErrPermission // Drop topic.json from the error, because it is the directory that denies access.
		default:
			return LocalLog{Path: path}, ignoreMissing(err)
		}
	case !info.Mode.IsRegular():
		return LocalLog{}, &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	case filepath.Ext(path) == filename.IndexExt:
		err = fmt.Errorf("%w: it is an index; specify its records file instead", ErrNotLog)
	default:
		return LocalLog{Path: path, Plain: true}, nil
	}
	return LocalLog{Path: path, Plain: !info.Mode.IsDir()}, &fs.PathError{Op: "open", Path: path, Err: err}
}

// CheckTopicLost returns an error that wraps [ErrTopicLost] if path is a topic without its
// topic.json, or [ErrNotLog] if it is a copy of a topic's records. Such a directory must not be read or written as a partition.
func CheckTopicLost(fsys vfs.FS, path string) error {
	_, err := fsys.Stat(filepath.Join(path, filename.TopicLock))
	if err == nil {
		return &CorruptError{Path: filepath.Join(path, filename.Topic), Offset: UnknownOffset, Err: ErrTopicLost}
	}
	if err := ignoreMissing(err); err != nil {
		return err
	}
	n, err := CopiedPartitions(fsys, path)
	if n > 0 {
		return TopicCopyError(path, ErrNotLog)
	}
	return err
}

// TopicCopyError returns the error for using the copy of a topic at path in a way that needs its topic.json. It wraps cause.
func TopicCopyError(path string, cause error) error {
	return &fs.PathError{Op: "open", Path: path,
		Err: fmt.Errorf("%w; it holds only the records of a topic; run 'jlq mirror %s NEW' to make a topic of them", cause, human.ShellPath(path))}
}

// CopiedPartitions returns the number of partitions in dir if that is a copy of a topic's records files, and otherwise 0.
// Such a copy has the directories 0, 1 and so on, and beside them at most the files of groups. Each has segments, but no ID,
// which sets it apart from separate logs that are named by numbers.
func CopiedPartitions(fsys vfs.FS, dir string) (n int, err error) {
	// Nearly every caller has an ordinary log, whose listing may be long.
	if info, err := fsys.Lstat(filepath.Join(dir, "0")); errors.Is(err, syscall.ENOTDIR) {
		return 0, nil
	} else if err != nil || !info.Mode.IsDir() {
		return 0, ignoreMissing(err)
	}
	names, err := fsys.List(dir)
	if err != nil {
		return 0, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == filename.LostAndFound || filename.Classify(name).Owner == filename.OfGroups
	})
	isRecords := func(name string) bool { return filename.Classify(name).Kind == filename.Records }
	for i := range names {
		part := filepath.Join(dir, strconv.Itoa(i))
		if info, err := fsys.Lstat(part); err != nil || !info.Mode.IsDir() {
			return 0, ignoreMissing(err)
		}
		files, err := fsys.List(part)
		if err != nil || slices.Contains(files, filename.ID) || !slices.ContainsFunc(files, isRecords) {
			return 0, err
		}
	}
	return len(names), nil
}
