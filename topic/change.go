package topic

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"

	"example.com/jlq/internal/remote"
)

// Audience selects the clients from which a partition is hidden.
type Audience int

// Audiences can be combined with |.
const (
	Producers Audience = 1 << iota // Append and AppendBatch
	Consumers                      // consumer groups and reads of the whole topic
)

func (m *Meta) equal(o *Meta) bool { return reflect.DeepEqual(m.clone(), o.clone()) }

// AddPartitions adds n empty partitions and returns the new metadata. Most keys
// then map to a different partition. Existing records are not moved. An audit topic
// requires its current key in Options.Partition.SigningKey.
//
// A crash before topic.json is replaced leaves empty partitions, which the next
// call reuses.
func AddPartitions(dir string, n int, opts *Options) (Meta, error) {
	o := opts.withDefaults()
	before := 0
	return change(dir, &o, func(m *Meta) error {
		// On a cluster, a repeated call may see the result of the first.
		if before = cmp.Or(before, m.Partitions); before != m.Partitions {
			return fmt.Errorf("%s: the number of partitions changed from %d to %d during the call; check it before adding more", dir, before, m.Partitions)
		}
		if n < 1 || n > MaxPartitions-m.Partitions {
			return &fs.PathError{Op: "add partitions", Path: dir, Err: fmt.Errorf("cannot add %d to %d partitions; add at least 1, up to a total of %d", n, m.Partitions, MaxPartitions)}
		}
		if from := m.Partitions; remote.IsURL(dir) {
			m.Partitions += n
			return makeRemotePartitions(dir, m, from)
		}
		if err := checkSigner(dir, m, &o); err != nil {
			return err
		}
		m.Audit = o.Partition.SigningKey != nil
		from := m.Partitions
		m.Partitions += n
		for i := from; i < m.Partitions; i++ {
			if err := refuseStranger(&o, dir, i); err != nil {
				return err
			}
		}
		return makePartitions(&o, dir, m, from, 0)
	})
}

// refuseStranger refuses a directory with files that has the name of a new
// partition: nobody knows whose they are.
func refuseStranger(o *Options, dir string, i int) error {
	path := PartitionPath(dir, i)
	ok, err := blank(o.fs(), path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !ok {
		err = &fs.PathError{Op: "add partition", Path: path, Err: ErrNotEmpty}
	}
	return err
}

// Hide hides a partition from producers, consumers or both, and returns the new
// metadata. Producers then append to the other partitions. Open topics apply the
// change within [Options.Reload].
func Hide(dir string, partition int, from Audience, opts *Options) (Meta, error) {
	return setHidden(dir, partition, from, opts, func(list []int) []int {
		i, found := slices.BinarySearch(list, partition)
		if found {
			return list
		}
		return slices.Insert(list, i, partition)
	})
}

// Unhide is the inverse of [Hide].
func Unhide(dir string, partition int, from Audience, opts *Options) (Meta, error) {
	return setHidden(dir, partition, from, opts, func(list []int) []int {
		return slices.DeleteFunc(list, func(n int) bool { return n == partition })
	})
}

func setHidden(dir string, partition int, from Audience, opts *Options, set func([]int) []int) (Meta, error) {
	o := opts.withDefaults()
	return change(dir, &o, func(m *Meta) error {
		if err := m.need(dir, partition); err != nil {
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
