package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
)

// Place is where a log lies.
type Place struct {
	Path string // as it was named
	Bare bool   // a bare file; else a partition directory
}

// Locate finds out what path denotes. A path that does not exist gives an
// error that matches [fs.ErrNotExist].
func Locate(fsys vfs.FS, path string) (Place, error) {
	if remote.IsURL(path) {
		return Place{}, remote.Error("open", path, remote.ErrNeedsFiles)
	}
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
			err = fs.ErrPermission // report the directory, which cannot be searched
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

// CheckTopicLost keeps a topic that lost its topic.json from becoming a partition,
// and tells who reads it what it is.
func CheckTopicLost(fsys vfs.FS, path string) error {
	_, err := fsys.Stat(filepath.Join(path, filename.TopicLock))
	if err == nil {
		return &CorruptError{Path: filepath.Join(path, filename.Topic), Offset: UnknownOffset, Err: ErrTopicLost}
	}
	return ignoreMissing(err)
}
