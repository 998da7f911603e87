package topic

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// Audience selects the clients from which a partition is hidden.
type Audience int

// Audiences can be combined with |.
const (
	Producers Audience = 1 << iota // Append and AppendBatch
	Consumers                      // consumer groups and reads of the whole topic
)

// AddPartitions adds n empty partitions and returns the new metadata. Most keys
// then map to a different partition. Existing records are not moved. An audit topic
// requires its current key in Options.Partition.SigningKey.
//
// A crash before topic.json is replaced leaves empty partitions, which the next
// call reuses.
func AddPartitions(dir string, n int, opts *Options) (Meta, error) {
	o := opts.withDefaults()
	loc := store.Resolve(o.fs(), dir)
	before := 0
	return change(loc, &o, func(m *Meta) error {
		// A repeated call may see the result of the first.
		if before = cmp.Or(before, m.Partitions); before != m.Partitions {
			return fmt.Errorf("%s: the number of partitions changed from %d to %d during the call; check it before adding more", loc, before, m.Partitions)
		}
		if n < 1 || n > MaxPartitions-m.Partitions {
			return loc.Error("add partitions", fmt.Errorf("cannot add %d to %d partitions; add at least 1, up to a total of %d", n, m.Partitions, MaxPartitions))
		}
		return backendOf(loc, &o).addPartitions(m, n)
	})
}

func (d directory) addPartitions(m *Meta, n int) error {
	if err := checkSigner(d.Path(), m, d.o); err != nil {
		return err
	}
	from := m.Partitions
	m.Partitions, m.Audit = from+n, d.o.Partition.SigningKey != nil
	for i := from; i < m.Partitions; i++ {
		// Files under the name of a new partition may belong to someone else.
		path := PartitionPath(d.Path(), i)
		if ok, err := isBlank(d.FS(), path); err == nil && !ok {
			return &fs.PathError{Op: "add partition", Path: path, Err: ErrNotEmpty}
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return makePartitions(d.o, d.Path(), m, from, 0)
}

// Hide hides a partition from producers, consumers or both, and returns the new
// metadata. Producers then append to the other partitions. Open topics apply the
// change within a second.
func Hide(dir string, partition int, from Audience, opts *Options) (Meta, error) {
	o := opts.withDefaults()
	return setHidden(store.Resolve(o.fs(), dir), partition, from, &o, func(list []int) []int {
		i, found := slices.BinarySearch(list, partition)
		if found {
			return list
		}
		return slices.Insert(list, i, partition)
	})
}

// Unhide is the inverse of [Hide].
func Unhide(dir string, partition int, from Audience, opts *Options) (Meta, error) {
	o := opts.withDefaults()
	return setHidden(store.Resolve(o.fs(), dir), partition, from, &o, func(list []int) []int {
		return slices.DeleteFunc(list, func(n int) bool { return n == partition })
	})
}

func setHidden(dir store.Location, partition int, from Audience, o *Options, set func([]int) []int) (Meta, error) {
	return change(dir, o, func(m *Meta) error {
		if err := needPartition(*m, dir, partition); err != nil {
			return err
		}
		if from&Producers != 0 {
			m.Hidden.Producers = set(m.Hidden.Producers)
		}
		if from&Consumers != 0 {
			m.Hidden.Consumers = set(m.Hidden.Consumers)
		}
		return nil
	})
}

// errUnchanged ends an update that has nothing to write.
var errUnchanged = errors.New("unchanged")

// change applies edit to the topic.json of dir, atomically and durably, and returns the
// result. It calls edit again if the backend detects a concurrent update.
func change(dir store.Location, o *Options, edit func(*Meta) error) (m Meta, err error) {
	if err := dir.Writable("change"); err != nil {
		return Meta{}, err
	}
	locks, err := backendOf(dir, o).lock()
	if err != nil {
		return Meta{}, err
	}
	file := dir.Join(filename.Topic)
	err = file.Update(o.Partition.Mode, func(old []byte) (_ []byte, err error) {
		if old == nil {
			return nil, topicfile.Missing(dir)
		}
		if m, err = topicfile.Decode(file, old); err != nil {
			return nil, err
		}
		edited := cloneMeta(m)
		if err := edit(&edited); err != nil {
			return nil, err
		}
		if reflect.DeepEqual(edited, m) {
			return nil, errUnchanged
		}
		if err := topicfile.Check(&edited); err != nil {
			return nil, file.Error("change", err)
		}
		m = edited
		return topicfile.Encode(m)
	})
	if err == errUnchanged {
		err = nil
	}
	return m, errors.Join(err, locks.Release())
}
