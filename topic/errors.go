package topic

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/topicfile"
)

var (
	// ErrNotTopic reports a directory without a topic.json.
	ErrNotTopic = topicfile.ErrNotTopic
	// ErrExists is returned by [Create] if the topic already exists.
	ErrExists = errors.New("topic already exists")
	// ErrName reports an invalid topic name.
	ErrName = offsets.ErrName
	// ErrNoPartition reports that every partition is deleted or hidden from producers.
	ErrNoPartition = errors.New("all partitions are deleted or hidden from producers; unhide or add one")
)

// PartitionError reports a partition that never existed or was deleted.
type PartitionError struct {
	Path      string // topic directory
	Partition int    // the requested partition
	Count     int    // number of partitions ever created
	Deleted   bool   // the partition existed and was deleted
}

// Error implements error.
func (e *PartitionError) Error() string {
	if e.Deleted {
		return fmt.Sprintf("%s: partition %d was deleted", e.Path, e.Partition)
	}
	return fmt.Sprintf("%s: partition %d does not exist; the topic has %s, numbered from 0", e.Path, e.Partition, human.Count(e.Count, "partition"))
}

// Is reports whether target is [fs.ErrNotExist].
func (e *PartitionError) Is(target error) bool { return target == fs.ErrNotExist }

// GoneError reports that an open topic was deleted or moved.
type GoneError struct {
	path string // topic directory
	Err  error  // the error from reading topic.json
}

// Error implements error.
func (e *GoneError) Error() string {
	return fmt.Sprintf("%s: the topic was deleted or moved: %v", e.path, e.Err)
}

// Unwrap returns e.Err.
func (e *GoneError) Unwrap() error { return e.Err }

// crowdedError reports that the open-file limit is too low to open every partition
// for appending.
type crowdedError struct {
	Path       string // topic directory
	Partitions int    // the number of partitions that accept appends
	Opened     int    // partitions opened before the limit was reached
	Files      int    // the open-file limit, or 0 if unknown
	Err        error  // the error from the operating system
}

// Error implements error.
func (e *crowdedError) Error() string {
	return fmt.Sprintf("%s: only %d of %d partitions could be opened for appending: %v; raise the limit of %d open files (ulimit -n), or use shared mode (--shared), which opens partitions on demand",
		e.Path, e.Opened, e.Partitions, e.Err, e.Files)
}

// Unwrap returns Err.
func (e *crowdedError) Unwrap() error { return e.Err }
