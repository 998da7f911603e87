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
//
// Its fields are:
//
//	Format int
//	Name string
//	Partitions int // the number of partitions ever created; it never decreases, so numbers are never reused
//	Hidden Hidden
//	Deleted []int // the deleted partitions, in ascending order
//	Audit bool // appending and adding partitions require a signing key; see package audit
//
// The methods of *Meta are:
//
//	Has(i int) bool // whether partition i exists
//	All() []int // the existing partitions
//	Produced() []int // the partitions that are visible to producers
//	Consumed() []int // the partitions that are visible to consumers
type Meta = topicfile.Meta

// Hidden lists the partitions hidden from each audience, in ascending order. It has these fields and one method:
//
//	Producers []int
//	Consumers []int
//	IsZero() bool // whether nothing is hidden
type Hidden = topicfile.Hidden

// needPartition returns a [*PartitionError] unless partition i of the topic in dir exists.
func needPartition(m *Meta, dir store.Location, i int) error {
	if m.Has(i) {
		return nil
	}
	return &PartitionError{Path: dir.String(), Partition: i, Count: m.Partitions, Deleted: i >= 0 && i < m.Partitions}
}

// cloneMeta returns a deep copy of m.
func cloneMeta(m *Meta) Meta {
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
	return topicfile.Read(store.Resolve(fsys, dir))
}

// writeMeta replaces the topic.json of dir durably. The caller holds the lock.
func writeMeta(fsys vfs.FS, dir string, m Meta, perm fs.FileMode) error {
	data, err := topicfile.Encode(m)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, filename.Topic)
	return vfs.ReplaceFile(vfs.Like(fsys), path, data, perm)
}
