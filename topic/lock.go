package topic

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/topicfile"
)

const (
	// lockWait is how long a change waits for another one, which is normally brief.
	lockWait = 10 * time.Second
	lockPoll = 5 * time.Millisecond
)

// lockTopic takes the lock that guards topic.json, and creates its file if necessary. Only
// the deletion of the topic removes that file, so all processes lock the same one. The
// locks are never nil.
func lockTopic(fsys vfs.FS, dir string, perm fs.FileMode) (*segment.Locks, error) {
	locks := &segment.Locks{}
	path := filepath.Join(dir, filename.TopicLock)
	f, err := vfs.Like(fsys, filepath.Join(dir, filename.Topic)).Open(path, os.O_RDONLY|os.O_CREATE, perm)
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return locks, err
	}
	return locks, lockBefore(locks, fsys, path, time.Now().Add(lockWait))
}

// lockBefore adds the lock of path to locks, and waits for it until end.
func lockBefore(locks *segment.Locks, fsys vfs.FS, path string, end time.Time) error {
	for {
		err := locks.Take(fsys, path)
		if !errors.Is(err, vfs.ErrLocked) || !time.Now().Before(end) {
			return err
		}
		time.Sleep(lockPoll)
	}
}

// lock locks topic.json and completes an interrupted change. It syncs the directory,
// because the previous holder may have been killed before its change was durable, and the
// caller relies on that change. Then it removes the files that a deletion left.
func (d directory) lock() (*segment.Locks, error) {
	if _, err := topicfile.ReadStored(d.Location); err != nil {
		return nil, err // only a topic gets a lock file
	}
	fsys, dir := d.FS(), d.Path()
	locks, err := lockTopic(fsys, dir, d.o.Partition.Mode)
	if err != nil {
		return nil, err
	}
	m, err := topicfile.ReadStored(d.Location)
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err == nil {
		err = removeDeleted(fsys, dir, &m)
	}
	if err != nil {
		return nil, errors.Join(err, locks.Release())
	}
	return locks, nil
}
