package topic

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

const (
	// Format is the version of topic.json that this package writes.
	Format = 1

	// MaxPartitions limits the partitions of a topic, including deleted ones.
	MaxPartitions = 10_000

	maxMetaBytes = 1 << 20
)

// Meta is the content of topic.json, which is one line of JSON:
//
//	{"format":1,"name":"orders","partitions":4}
//
// Hidden and deleted partitions add these keys:
//
//	{…,"hidden":{"producers":[2],"consumers":[2]},"deleted":[0]}
//
// The file is replaced atomically under topic.json.lock, so readers never see a
// partial update.
type Meta struct {
	Format int    `json:"format"`
	Name   string `json:"name"`

	// Partitions is the number of partitions ever created, numbered from 0. It never
	// decreases, so partition numbers are never reused.
	Partitions int `json:"partitions"`

	Hidden  Hidden `json:"hidden,omitzero"`
	Deleted []int  `json:"deleted,omitempty"` // deleted partitions, in ascending order

	// Audit means that appending and adding partitions require a signing key. See
	// package audit.
	Audit bool `json:"audit,omitempty"`
}

// Hidden lists the partitions hidden from each audience, in ascending order.
type Hidden struct {
	Producers []int `json:"producers,omitempty"`
	Consumers []int `json:"consumers,omitempty"`
}

// IsZero reports whether nothing is hidden.
func (h Hidden) IsZero() bool { return len(h.Producers)+len(h.Consumers) == 0 }

// Has reports whether partition i exists.
func (m *Meta) Has(i int) bool {
	return i >= 0 && i < m.Partitions && !slices.Contains(m.Deleted, i)
}

// All returns the numbers of the existing partitions.
func (m *Meta) All() []int { return m.without(nil) }

// Produced returns the numbers of the partitions visible to producers.
func (m *Meta) Produced() []int { return m.without(m.Hidden.Producers) }

// Consumed returns the numbers of the partitions visible to consumers.
func (m *Meta) Consumed() []int { return m.without(m.Hidden.Consumers) }

func (m *Meta) without(hidden []int) []int {
	out := make([]int, 0, m.Partitions)
	for i := range m.Partitions {
		if m.Has(i) && !slices.Contains(hidden, i) {
			out = append(out, i)
		}
	}
	return out
}

// need returns a [*PartitionError] unless partition i exists.
func (m *Meta) need(dir store.Location, i int) error {
	if m.Has(i) {
		return nil
	}
	return &PartitionError{Path: dir.String(), Partition: i, Count: m.Partitions, Deleted: i >= 0 && i < m.Partitions}
}

// clone returns a deep copy.
func (m *Meta) clone() Meta {
	c := *m
	c.Hidden.Producers = slices.Clone(m.Hidden.Producers)
	c.Hidden.Consumers = slices.Clone(m.Hidden.Consumers)
	c.Deleted = slices.Clone(m.Deleted)
	return c
}

// PartitionPath returns the directory of partition i of the topic in dir.
func PartitionPath(dir string, i int) string {
	return store.Resolve(nil, dir).Join(strconv.Itoa(i)).Path()
}

// ReadMeta reads the topic.json in dir, where a nil fsys means the operating system.
//
// Deprecated: It exists for jlq's own packages, which no longer use it. Call [OpenReader]
// and [Topic.Meta], which read the same file and return the same errors.
func ReadMeta(fsys vfs.FS, dir string) (Meta, error) {
	return private.Of(&Options{}).ReadMeta(store.Resolve(fsys, dir))
}

// ReadMeta is readMeta. It uses none of the options.
func (*privateOptions) ReadMeta(dir store.Location) (Meta, error) { return readMeta(dir) }

// readMeta reads the topic.json in dir. The error matches [ErrNotTopic] if dir is
// not a topic, and [ErrNewerFormat] if the format is too new. A damaged or lost
// file is reported as a [*partition.CorruptError].
func readMeta(dir store.Location) (Meta, error) {
	file := dir.Join(filename.Topic)
	data, err := file.Read(maxMetaBytes)
	switch {
	case errors.Is(err, vfs.ErrTooLarge):
		return Meta{}, corrupt(file.String(), err)
	case errors.Is(err, fs.ErrNotExist):
		return Meta{}, missingMeta(dir)
	case err != nil:
		return Meta{}, err
	}
	return decodeMeta(file, data)
}

// missingMeta returns the error for a missing topic.json. It distinguishes a missing
// directory, a topic that lost the file, and a directory that never was a topic.
func missingMeta(dir store.Location) error {
	if _, err := dir.Stat(); err != nil {
		return err
	}
	if _, err := dir.Join(filename.TopicLock).Stat(); err == nil {
		return corrupt(dir.Join(filename.Topic).String(), segment.ErrTopicLost)
	}
	return dir.Error("open", ErrNotTopic)
}

// decodeMeta is parseMeta with errors that name the file.
func decodeMeta(file store.Location, data []byte) (Meta, error) {
	m, err := parseMeta(data)
	switch {
	case errors.Is(err, ErrNewerFormat):
		return Meta{}, file.Error("open", err)
	case err != nil:
		return Meta{}, corrupt(file.String(), err)
	}
	return m, nil
}

func parseMeta(data []byte) (Meta, error) {
	var m Meta
	if err := segment.CheckFormat(data, Format); err != nil {
		return m, err
	}
	if err := json.Unmarshal(data, &m); err != nil {
		return m, err
	}
	return m, m.check()
}

// check validates m. An invalid name or partition number would become part of a path.
func (m *Meta) check() error {
	if err := CheckName(m.Name); err != nil {
		return err
	}
	if m.Partitions < 1 || m.Partitions > MaxPartitions {
		return fmt.Errorf("invalid partition count %d; must be 1 to %d", m.Partitions, MaxPartitions)
	}
	for _, list := range [][]int{m.Hidden.Producers, m.Hidden.Consumers, m.Deleted} {
		for i, n := range list {
			if n < 0 || n >= m.Partitions || i > 0 && n <= list[i-1] {
				return fmt.Errorf("invalid list of hidden or deleted partitions %v; must be ascending partition numbers below %d", list, m.Partitions)
			}
		}
	}
	return nil
}

// writeMeta replaces the topic.json of dir durably. The caller holds the lock.
func writeMeta(fsys vfs.FS, dir string, m Meta, perm fs.FileMode) error {
	data, err := m.encode()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, filename.Topic)
	return vfs.ReplaceFile(vfs.Like(fsys), path, data, perm)
}

func (m Meta) encode() ([]byte, error) {
	m.Format = Format
	data, err := json.Marshal(m)
	return append(data, '\n'), err
}
