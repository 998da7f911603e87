package segment

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
)

var (
	// ErrIndexMismatch reports an index that does not describe its records file. A
	// [*CorruptError] wraps it and gives the location.
	ErrIndexMismatch = errors.New("index does not match the records")

	// ErrStaleIndex reports that a plain file was edited after it was indexed, which is not damage. It matches
	// [ErrIndexMismatch].
	ErrStaleIndex = fmt.Errorf("%w: it is stale, because the number of lines has changed", ErrIndexMismatch)

	// ErrNoIndex reports a missing index file, which loses no record. It matches [ErrIndexMismatch].
	ErrNoIndex error = noIndex{}

	// ErrChecksum reports records that do not match their checksum.
	ErrChecksum = errors.New("checksum mismatch: this range was changed after it was written")

	// ErrNewerFormat reports files that a later version of jlq wrote.
	ErrNewerFormat = errors.New("written in a newer format than this version of jlq supports")

	// ErrNotLog reports a path that is neither a partition nor a file of lines.
	ErrNotLog = errors.New("not a log")

	// ErrDownload reports a directory of objects from a bucket. It does not match [ErrNotLog], which
	// some callers take for a log without records.
	ErrDownload = errors.New("not a log, but objects that were downloaded from a bucket; " +
		"restore the log from its s3:// URL with mirror, or read the .jsonl.zst files with zstdcat")

	// ErrTopic reports a topic where a partition is required.
	ErrTopic = errors.New("is a topic, not a partition; specify one of its partition directories")

	// ErrTopicLost reports a directory that has a topic's files, but not topic.json.
	ErrTopicLost = errors.New("topic.json is missing; restore it, or create the topic again if its creation was interrupted")

	// ErrReplaced reports that another program replaced, renamed or removed a file that is
	// being written.
	ErrReplaced = errors.New("file was replaced by another program")

	// ErrForeignWrite reports that another program changed the size of a file that is being
	// written.
	ErrForeignWrite = errors.New("file was written to by another program")
)

// UnknownOffset is the value of [CorruptError.Offset] if the affected record is not known.
const UnknownOffset = math.MaxUint64

// CorruptError reports damaged data and its location.
type CorruptError struct {
	Path     string // the file
	Offset   uint64 // the first affected record, or UnknownOffset
	Records  uint64 // number of affected records; 0 if unknown
	Position int64  // the byte position of the first affected record; negative if the log is not local
	End      int64  // the byte position after the last affected record; 0 if unknown
	Err      error  // the cause
}

// Error implements error.
func (e *CorruptError) Error() string {
	if errors.Is(e.Err, ErrStaleIndex) {
		return fmt.Sprintf("%s: offset %d: %v", e.Path, e.Offset, e.Err)
	}
	if errors.Is(e.Err, ErrNoIndex) {
		return fmt.Sprintf("%s: %v; run 'jlq repair --execute %s' to rebuild it", e.Path, ErrNoIndex, human.ShellPath(filepath.Dir(e.Path)))
	}
	// These are metadata files, so the error has no offset.
	if name := filepath.Base(e.Path); name == filename.Partition || name == filename.Catalog || name == filename.Erasures {
		return fmt.Sprintf("%s: corrupt: %v", e.Path, e.Err)
	}
	if e.Position < 0 && e.Records > 1 { // Only local files have positions.
		return fmt.Sprintf("%s: corrupt at offsets %d to %d (%d records): %v", e.Path, e.Offset, e.Offset+e.Records-1, e.Records, e.Err)
	} else if e.Position < 0 {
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

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

// Earliest is the start offset that stands for the first retained record of a log.
const Earliest uint64 = 3 << 62 // far from any valid offset, even after an underflow

// RangeError reports an offset outside the log.
type RangeError struct {
	Offset uint64 // the requested offset
	Start  uint64 // the first retained offset
	Next   uint64 // the offset of the next append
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
	case e.Offset == Earliest:
		return "Earliest can only start an iteration, so pass an offset: " + holds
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
	return fmt.Sprintf("%s: segment %d is missing; %s", e.Path, e.Base, RestoreAdvice(filepath.Dir(e.Path)))
}

// ErrRecreated reports a log or topic that is not the one that was opened. It matches [ErrReplaced].
var ErrRecreated error = recreated{}

type recreated struct{}

func (recreated) Error() string        { return "it was deleted and created again" }
func (recreated) Is(target error) bool { return target == ErrReplaced }

type noIndex struct{}

func (noIndex) Error() string        { return "the index is missing" }
func (noIndex) Is(target error) bool { return target == ErrIndexMismatch }
