package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// createRemote is create for a URL. As with files, topic.json is written last, and an
// interrupted call can be repeated.
func createRemote(url string, m Meta) error {
	_, err := remote.Open(url)
	switch {
	case err == nil:
		return remote.Error("create", url, errors.New("a log with this name exists"))
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, segment.ErrTopic):
		return err
	}
	return remote.Update(remote.Join(url, filename.Topic), func(old []byte) ([]byte, error) {
		if old != nil {
			return nil, remote.Error("create", url, ErrExists)
		}
		if err := makeRemotePartitions(url, &m, 0); err != nil {
			return nil, err
		}
		return m.encode()
	})
}

// makeRemotePartitions creates the partitions of m from number from on. It reuses the
// empty ones that an interrupted call has left.
func makeRemotePartitions(url string, m *Meta, from int) error {
	if m.Audit {
		return remote.Error("sign", url, remote.ErrNeedsFiles)
	}
	for i := from; i < m.Partitions; i++ {
		path := PartitionPath(url, i)
		log, err := remote.OpenOrCreate(path, 0)
		if err != nil {
			return err
		}
		state, err := log.State(context.Background())
		if err == nil && state.Next > 0 {
			err = fmt.Errorf("%w: stream %s has records; remove it with 'nats stream rm'", ErrNotEmpty, state.Stream)
		}
		if err != nil {
			return remote.Error("create", path, err)
		}
	}
	return nil
}

// changeRemote is change for a URL. It may call do more than once.
func changeRemote(url string, do func(*Meta) error) (m Meta, err error) {
	path := remote.Join(url, filename.Topic)
	err = remote.Update(path, func(old []byte) ([]byte, error) {
		if old == nil {
			return nil, missingMeta(store.Resolve(nil, url))
		}
		if m, err = parseMeta(old); err != nil {
			return nil, corrupt(path, err)
		}
		if err := do(&m); err != nil {
			return nil, err
		}
		return m.encode()
	})
	return m, err
}
