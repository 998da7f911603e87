package skipindex

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// lock waits for the lock of the open sidecar and describes the file. It returns errSidecarRemoved
// if the previous holder removed the file.
func (r *recordsFile) lock(ctx context.Context, file vfs.File) (vfs.Lock, vfs.Info, error) {
	lock, err := r.store.FS.Lock(r.Search())
	for ; errors.Is(err, vfs.ErrLocked); lock, err = r.store.FS.Lock(r.Search()) {
		select {
		case <-ctx.Done():
			return nil, vfs.Info{}, context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, vfs.Info{}, errSidecarRemoved
	} else if err != nil {
		return nil, vfs.Info{}, err
	}
	info, err := file.Stat()
	named, namedErr := r.store.FS.Stat(r.Search())
	if err == nil && namedErr == nil && info.Same(named) && info.Same(lock.Info()) {
		return lock, info, nil
	}
	if err = errors.Join(err, lock.Close()); err == nil {
		err = errSidecarRemoved
	}
	return nil, vfs.Info{}, err
}

// removeSidecar removes the sidecar of r, if it has one. Beside a plain file, the name
// may belong to a file of the user, which must not be lost.
func (r *recordsFile) removeSidecar() error {
	if r.store.Place.Bare {
		if ours, err := segment.IsSearchFile(r.store.FS, r.Search()); err != nil {
			return unlessMissing(err)
		} else if !ours {
			return fmt.Errorf("%s: the file is not a search index; move or remove it", r.Search())
		}
	}
	return unlessMissing(r.store.FS.Remove(r.Search()))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Remove removes the search index of a log. A log without one is not an error.
func Remove(log *reader.Log) error {
	files, err := filesOf(vfs.OS, log)
	if err == nil && private.Of(log).Place().Bare && len(files) > 0 {
		return files[0].removeSidecar()
	} else if err != nil {
		return err
	}
	return removeSegments(vfs.OS, log, false)
}

// removeSegments removes the sidecars in a partition: all, or only those without records.
func removeSegments(fsys vfs.FS, log *reader.Log, onlyOrphans bool) error {
	if private.Of(log).Place().Bare {
		return nil
	}
	store := private.Of(log).Place().Segments(fsys)
	names, err := fsys.List(log.Path())
	for _, name := range names {
		file := filename.Classify(name)
		if file.Kind != filename.Search {
			continue
		}
		r := recordsFile{Pair: store.Pair(file.Base), store: store}
		if _, statErr := store.Lstat(r.Pair); !onlyOrphans || errors.Is(statErr, fs.ErrNotExist) {
			err = errors.Join(err, r.removeSidecar())
		}
	}
	return err
}
