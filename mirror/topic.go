package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// copyTopic copies every partition. It starts again whenever topic.json changes.
func (j *job) copyTopic(ctx context.Context) error {
	for {
		m, err := private.Of(&topic.Options{}).ReadMeta(store.Resolve(j.fs, j.from))
		if err != nil {
			return err
		}
		unchanged := func() bool {
			now, err := private.Of(&topic.Options{}).ReadMeta(store.Resolve(j.fs, j.from))
			return err == nil && reflect.DeepEqual(now, m)
		}
		if err = j.prepareTopic(ctx, &m); err == nil {
			pass, cancel := context.WithCancel(ctx)
			var watching sync.WaitGroup
			if j.Follow {
				watching.Go(func() {
					for sleep(pass, poll) && unchanged() {
					}
					cancel()
				})
			}
			err = j.each(pass, &m, m.All(), (*link).run)
			if j.Follow && err == nil { // every partition is deleted
				<-pass.Done()
			}
			cancel()
			watching.Wait()
			if j.Follow && ignore(err, context.Canceled) == nil && ctx.Err() == nil {
				continue
			}
		}
		if err != nil && ctx.Err() != nil || j.Follow && err == nil {
			return context.Cause(ctx)
		}
		// The deletion of a partition causes errors that the next pass does not have.
		if err == nil || unchanged() {
			return err
		}
	}
}

// each calls do for the given partitions concurrently. The first error cancels the others,
// except that a damaged partition does not stop a copy that will end by itself.
func (j *job) each(ctx context.Context, m *topic.Meta, numbers []int, do func(*link, context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	damage := make([]error, len(numbers))
	for k, i := range numbers {
		running.Go(func() {
			if err := do(j.link(m, i), ctx); !j.Follow && isDamage(err) {
				damage[k] = err
			} else if err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return cmp.Or(context.Cause(ctx), cmp.Or(damage...))
}

// link returns the link for partition i of the topic m.
func (j *job) link(m *topic.Meta, i int) *link {
	return &link{job: j, from: topic.PartitionPath(j.from, i), to: topic.PartitionPath(j.to, i), number: i, partitions: m.Partitions}
}

// compareTopics checks that old, the topic.json of the destination, is an earlier state of m.
func (j *job) compareTopics(old, m *topic.Meta) error {
	switch {
	case old.Partitions == 0:
	case old.Name != m.Name:
		return diverged(j.from, j.to, "it is the topic %s, but the source is %s", old.Name, m.Name)
	case old.Partitions > m.Partitions:
		return diverged(j.from, j.to, "it has %d partitions, but the source has only %d", old.Partitions, m.Partitions)
	case old.Audit && !m.Audit:
		return diverged(j.from, j.to, "it is an audit topic, but the source is not")
	}
	if i := slices.IndexFunc(old.Deleted, m.Has); i >= 0 {
		return diverged(j.from, j.to, "its partition %d was deleted", old.Deleted[i])
	}
	return nil
}

// prepareTopic checks the partitions that the destination has, creates the others, and then
// makes its topic.json equal to m.
func (j *job) prepareTopic(ctx context.Context, m *topic.Meta) error {
	old, err := j.destinationTopic()
	if err != nil {
		return err
	}
	if err := j.compareTopics(&old, m); err != nil {
		return err
	}
	local := !remote.IsURL(j.to)
	open := func(l *link, ctx context.Context) error {
		return j.limited(ctx, func() error {
			if local { // package partition creates no directory in an audit topic
				if err := ignore(vfs.Like(j.fs, j.to).Mkdir(l.to, 0), fs.ErrExist); err != nil {
					return err
				}
			}
			return l.close(l.open(ctx))
		})
	}
	all := m.All()
	existing, _ := slices.BinarySearch(all, old.Partitions)
	for _, numbers := range [][]int{all[:existing], all[existing:]} {
		if err := j.each(ctx, m, numbers, open); err != nil {
			return err
		}
	}
	for _, i := range m.Deleted {
		j.forget(i)
	}
	if reflect.DeepEqual(&old, m) {
		if local { // an earlier call may have been killed before these syncs
			return cmp.Or(j.fs.SyncDir(j.to), ignore(vfs.SyncParent(j.fs, j.to), fs.ErrPermission))
		}
		return nil
	}

	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	data = append(data, '\n')
	path := remote.Join(j.to, filename.Topic)
	if !local {
		// A cluster finds a topic by its partition 0, even if that is deleted.
		if _, err := remote.OpenOrCreate(topic.PartitionPath(j.to, 0), 0); err != nil {
			return err
		}
		return remote.Update(path, func([]byte) ([]byte, error) { return data, nil })
	}
	lock := filepath.Join(j.to, filename.TopicLock)
	f, err := vfs.Like(j.fs, path).Open(lock, os.O_RDONLY|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	var locks segment.Locks
	if err = errors.Join(f.Close(), locks.Take(j.fs, lock)); err == nil {
		err = cmp.Or(vfs.ReplaceFile(vfs.Like(j.fs), path, data, 0), vfs.SyncParent(j.fs, j.to))
	}
	return errors.Join(err, locks.Release())
}

// destinationTopic returns the topic.json of the destination. If there is none, it returns
// the zero value, and creates the directory of a local topic.
func (j *job) destinationTopic() (topic.Meta, error) {
	m, err := private.Of(&topic.Options{}).ReadMeta(store.Resolve(j.fs, j.to))
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, topic.ErrNotTopic) && !errors.Is(err, segment.ErrTopicLost) {
		if info, statErr := j.fs.Stat(j.to); err == nil || statErr != nil || info.Mode.IsDir() {
			return m, err
		}
	}
	notTopic := diverged(j.from, j.to, "it exists and is not a topic")
	if remote.IsURL(j.to) {
		if _, err = remote.Open(j.to); err == nil {
			return m, notTopic
		}
		return m, ignore(ignore(err, fs.ErrNotExist), segment.ErrTopic) // an interrupted call leaves partitions
	}
	if err := j.fs.Mkdir(j.to, 0o700); !errors.Is(err, fs.ErrExist) {
		return m, err
	}
	if info, err := j.fs.Stat(j.to); err != nil || !info.Mode.IsDir() {
		return m, cmp.Or(err, notTopic)
	}
	names, err := j.fs.List(j.to)
	for _, name := range names {
		// An interrupted call leaves partitions, the lock file and temporary files.
		if _, numbered := offsets.ParsePartition(name); !numbered && filename.Classify(name).Owner != filename.OfTopic && name != filename.LostAndFound {
			return m, fmt.Errorf("%w (it contains %s)", notTopic, name)
		}
	}
	return m, err
}
