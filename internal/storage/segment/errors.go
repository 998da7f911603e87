package segment

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
)

var (
	// ErrIndexMismatch: the index does not describe the records file beside
	// it. It is found inside a [*CorruptError] that says where.
	ErrIndexMismatch = errors.New("index does not match the records")

	// ErrNewerFormat: the files were written by a later version of jlq.
	ErrNewerFormat = errors.New("written in a newer format than this version of jlq supports")

	// ErrNotLog: the path is neither a partition directory nor a file that
	// could be read as lines.
	ErrNotLog = errors.New("not a log")

	// ErrTopic: the path is a topic directory where a partition was wanted.
	ErrTopic = errors.New("is a topic, not a partition; specify one of its partition directories")

	// ErrTopicLost: what a topic leaves in its directory is there, but not
	// topic.json, which says what its partitions are.
	ErrTopicLost = errors.New("topic.json is missing; restore it, or create the topic again if its creation was interrupted")

	// ErrReplaced: the name of a file that is being written denotes another
	// file now, because another program replaced, renamed or removed it.
	ErrReplaced = errors.New("file was replaced by another program")

	// ErrForeignWrite: another program changed the size of a file that is
	// being written.
	ErrForeignWrite = errors.New("file was written to by another program")
)

// UnknownOffset stands for the offset of a record where it is not known.
const UnknownOffset = math.MaxUint64

// CorruptError reports damaged data and its location.
type CorruptError struct {
	Path     string // the file
	Offset   uint64 // the first record concerned, or UnknownOffset
	Records  uint64 // how many are concerned; 0 where that is not known
	Position int64  // where in the file the first of them begins
	End      int64  // where the last of them ends; 0 where that is not known
	Err      error  // what is wrong
}

// Error implements error.
func (e *CorruptError) Error() string {
	if filepath.Base(e.Path) == filename.Partition { // it has no records to point to
		return fmt.Sprintf("%s: corrupt: %v", e.Path, e.Err)
	}
	if e.Position < 0 { // a log on a cluster has no positions
		return fmt.Sprintf("%s: corrupt at offset %d: %v", e.Path, e.Offset, e.Err)
	}
	where := fmt.Sprintf("position %d", e.Position)
	if e.End > e.Position {
		where = fmt.Sprintf("bytes %d to %d", e.Position, e.End)
	}
	switch {
	case e.Offset == UnknownOffset:
	case e.Records > 1:
		where = fmt.Sprintf("offsets %d to %d (%d records), %s", e.Offset, e.Offset+e.Records-1, e.Records, where)
	default:
		where = fmt.Sprintf("offset %d, %s", e.Offset, where)
	}
	return fmt.Sprintf("%s: corrupt at %s: %v", e.Path, where, e.Err)
}

// Unwrap returns what is wrong.
func (e *CorruptError) Unwrap() error { return e.Err }

// RangeError reports an offset outside the log.
type RangeError struct {
	Offset uint64 // the one asked for
	Start  uint64 // the first that is kept
	Next   uint64 // the one that the next append gets
}

// Gone returns the number of trimmed records from Offset on, or 0 if Offset is past
// the end.
func (e *RangeError) Gone() uint64 {
	if e.Offset >= e.Start {
		return 0
	}
	return e.Start - e.Offset
}

// Error implements error.
func (e *RangeError) Error() string {
	holds := fmt.Sprintf("the log holds %d to %d", e.Start, e.Next-1)
	if e.Start == e.Next {
		holds = fmt.Sprintf("the log is empty and the next offset is %d", e.Next)
	}
	switch {
	case e.Gone() > 0:
		return fmt.Sprintf("offset %d was trimmed (as were all offsets below %d): %s", e.Offset, e.Start, holds)
	case e.Start == e.Next:
		return fmt.Sprintf("offset %d does not exist: %s", e.Offset, holds)
	}
	return fmt.Sprintf("offset %d does not exist yet: %s", e.Offset, holds)
}

// SegmentAwayError reports a segment that was moved or lost rather than trimmed.
type SegmentAwayError struct {
	Path string // the records file that is missing
	Base uint64 // its first offset
}

// Error implements error.
func (e *SegmentAwayError) Error() string {
	return fmt.Sprintf("%s: segment %d is missing; restore its .jsonl and .index files", e.Path, e.Base)
}
