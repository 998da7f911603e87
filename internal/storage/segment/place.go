package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// Place is the path of a local log, and whether that is a plain file or a partition.
type Place struct {
	Path string // as the caller gave it
	Bare bool   // a plain file, not a partition directory
}

// Locate identifies the log at path. It rejects a topic with [ErrTopic]. If path does not
// exist, the error matches [fs.ErrNotExist].
func Locate(fsys vfs.FS, path string) (Place, error) {
	info, err := fsys.Stat(path)
	if err != nil {
		return Place{}, err
	}
	switch {
	case info.Mode.IsDir():
		switch _, err = fsys.Stat(filepath.Join(path, filename.Topic)); {
		case err == nil:
			err = ErrTopic
		case errors.Is(err, fs.ErrPermission):
			err = fs.ErrPermission // Name the directory in the error, because it is what cannot be searched.
		default:
			return Place{Path: path}, ignoreMissing(err)
		}
	case !info.Mode.IsRegular():
		return Place{}, &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	case filepath.Ext(path) == filename.IndexExt:
		err = fmt.Errorf("%w: it is an index; specify its records file instead", ErrNotLog)
	default:
		return Place{Path: path, Bare: true}, nil
	}
	return Place{Path: path, Bare: !info.Mode.IsDir()}, &fs.PathError{Op: "open", Path: path, Err: err}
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
