package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// LocalLog is the path of a local log, and whether that is a plain file or a partition.
type LocalLog struct {
	Path  string // as the caller gave it
	Plain bool   // a plain file, not a partition directory
}

// Place is the form of [LocalLog] in two deprecated functions of package reader. Programs that
// were written against a release can use its field names, so they must not change.
type Place struct {
	Path string
	Bare bool // the log is a plain file
}

// Segments returns the segments of the log at p.
func (p Place) Segments(fsys vfs.FS) Set { return LocalLog{Path: p.Path, Plain: p.Bare}.Segments(fsys) }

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
// topic.json. Such a directory must not be read or written as a partition.
func CheckTopicLost(fsys vfs.FS, path string) error {
	_, err := fsys.Stat(filepath.Join(path, filename.TopicLock))
	if err == nil {
		return &CorruptError{Path: filepath.Join(path, filename.Topic), Offset: UnknownOffset, Err: ErrTopicLost}
	}
	return ignoreMissing(err)
}
