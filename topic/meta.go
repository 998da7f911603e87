package topic

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

const (
	// Format is the version of topic.json that this package writes.
	Format = topicfile.Format

	// MaxPartitions limits the partitions of a topic, including deleted ones.
	MaxPartitions = topicfile.MaxPartitions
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
func (m *Meta) Has(i int) bool { return m.stored().Has(i) }

// All returns the numbers of the existing partitions.
func (m *Meta) All() []int { return m.stored().All() }

// Produced returns the numbers of the partitions visible to producers.
func (m *Meta) Produced() []int { return m.stored().Produced() }

// Consumed returns the numbers of the partitions visible to consumers.
func (m *Meta) Consumed() []int { return m.stored().Consumed() }

// stored converts m to the type that package topicfile reads and writes. The two share their lists.
func (m *Meta) stored() *topicfile.Meta {
	return &topicfile.Meta{Format: m.Format, Name: m.Name, Partitions: m.Partitions, Hidden: topicfile.Hidden(m.Hidden), Deleted: m.Deleted, Audit: m.Audit}
}

// publicMeta converts the results of a function of package topicfile.
func publicMeta(m topicfile.Meta, err error) (Meta, error) {
	return Meta{m.Format, m.Name, m.Partitions, Hidden(m.Hidden), m.Deleted, m.Audit}, err
}

// readMeta is [topicfile.ReadStored] with the public type.
func readMeta(dir store.Location) (Meta, error) { return publicMeta(topicfile.ReadStored(dir)) }

// need returns a [*PartitionError] unless partition i of the topic in dir exists.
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

// writeMeta replaces the topic.json of dir durably. The caller holds the lock.
func writeMeta(fsys vfs.FS, dir string, m Meta, perm fs.FileMode) error {
	data, err := topicfile.Encode(*m.stored())
	if err != nil {
		return err
	}
	path := filepath.Join(dir, filename.Topic)
	return vfs.ReplaceFile(vfs.Like(fsys), path, data, perm)
}
