package topic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// backend has the administrative steps that depend on how a topic is stored.
type backend interface {
	// create creates the partitions of m, and then topic.json. It can be repeated after an
	// interruption.
	create(m Meta) error
	// addPartitions creates n more partitions and adds them to m. It reuses the empty ones
	// that an interrupted call left.
	addPartitions(m *Meta, n int) error
	// lock prepares an update of topic.json. The caller releases the locks, unless it fails.
	lock() (*segment.Locks, error)

	// survey finds out what there is to delete without a usable topic.json. unlisted is the
	// error from reading that file. It is returned if the location does not hold a log.
	survey(unlisted error) (remains, error)
	// size returns the bytes that a partition occupies.
	size(part store.Location) (int64, error)
	// findUnknown adds to plan what the deletion meets besides the partitions and their groups.
	findUnknown(d *deletion, plan *DeletePlan) error
	// lockUsers waits until no writer or group member uses the partitions of d. If the backend
	// can, it keeps them out until locks are released and release, which is never nil, is called.
	lockUsers(d *deletion, locks *segment.Locks) (release func() error, err error)
	// remove removes the partitions of d, and all else if the plan is whole.
	remove(d *deletion, plan *DeletePlan) error
}

func backendOf(dir store.Location, o *Options) backend {
	if dir.Can(store.Segments) {
		return directory{dir, o}
	}
	return streams{dir}
}

// directory is a topic whose partitions are directories of segments.
type directory struct {
	store.Location
	o *Options
}

// streams is a topic whose partitions are [store.Log] values.
type streams struct{ store.Location }

// lock takes no lock, because the backend detects concurrent updates. It removes the
// partitions that an interrupted deletion left.
func (s streams) lock() (*segment.Locks, error) {
	m, err := topicfile.ReadStored(s.Location)
	if err != nil {
		return nil, err
	}
	if len(m.Deleted) == 0 {
		return &segment.Locks{}, nil
	}
	numbers, err := s.numbers()
	if err != nil {
		return nil, err
	}
	for _, i := range numbers {
		if slices.Contains(m.Deleted, i) {
			if err := s.Join(strconv.Itoa(i)).Remove(); err != nil {
				return nil, err
			}
		}
	}
	return &segment.Locks{}, nil
}

// numbers returns the partitions that the backend lists, in ascending order.
func (s streams) numbers() ([]int, error) {
	names, err := s.ListLogs()
	return partitionNumbers(names), err
}

func (s streams) create(m Meta) error {
	_, err := s.OpenLog(context.Background())
	switch {
	case err == nil:
		return s.Error("create", errors.New("a log with this name exists"))
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, segment.ErrTopic):
		return err
	}
	return s.Join(filename.Topic).Update(0, func(old []byte) ([]byte, error) {
		if old != nil {
			return nil, s.Error("create", ErrExists)
		}
		created := Meta{Name: m.Name, Audit: m.Audit}
		if err := s.addPartitions(&created, m.Partitions); err != nil {
			return nil, err
		}
		return topicfile.Encode(created)
	})
}

func (s streams) addPartitions(m *Meta, n int) error {
	if err := s.Need("sign", store.Signing); m.Audit && err != nil {
		return err
	}
	for end := m.Partitions + n; m.Partitions < end; m.Partitions++ {
		part := s.Join(strconv.Itoa(m.Partitions))
		log, err := part.OpenOrCreateLog(context.Background(), 0)
		if err != nil {
			return err
		}
		state, err := log.State(context.Background())
		if err == nil && state.Next > 0 {
			err = fmt.Errorf("%w: stream %s has records, and may be their only copy; 'jlq delete %s' shows what remains of the topic", ErrNotEmpty, state.Stream, s)
		}
		if err != nil {
			return part.Error("create", err)
		}
	}
	return nil
}
