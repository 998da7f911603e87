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
// partial update. Meta has these fields and methods:
//
//	Format     int
//	Name       string
//	Partitions int    // the number ever created; it never decreases, so numbers are never reused
//	Hidden     Hidden
//	Deleted    []int  // deleted partitions, in ascending order
//	Audit      bool   // appending and adding partitions require a signing key; see package audit
//
//	Has(i int) bool   // whether partition i exists
//	All() []int       // the numbers of the existing partitions, which count from 0
//	Produced() []int  // those visible to producers
//	Consumed() []int  // those visible to consumers
type Meta = topicfile.Meta

// Hidden lists the partitions hidden from each audience, in ascending order:
//
//	Producers []int
//	Consumers []int
//
//	IsZero() bool // whether nothing is hidden
type Hidden = topicfile.Hidden

// needPartition returns a [*PartitionError] unless partition i of the topic in dir exists.
func needPartition(m Meta, dir store.Location, i int) error {
	if m.Has(i) {
		return nil
	}
	return &PartitionError{Path: dir.String(), Partition: i, Count: m.Partitions, Deleted: i >= 0 && i < m.Partitions}
}

// cloneMeta returns a deep copy.
func cloneMeta(m Meta) Meta {
	c := m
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
	data, err := topicfile.Encode(m)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, filename.Topic)
	return vfs.ReplaceFile(vfs.Like(fsys), path, data, perm)
}
