package partition

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// Errors to test for with [errors.Is].
var (
	// ErrLocked means that another writer has the log open. The message names its process, if that is known.
	ErrLocked = vfs.ErrLocked
	// ErrPoisoned means that the writer has failed permanently. Close the log and
	// open it again.
	ErrPoisoned = writer.ErrPoisoned
	// ErrReadOnly means that the log was opened with [OpenReader].
	ErrReadOnly = errors.New("opened for reading only")
	// ErrTooLarge means that a record exceeds [Options.MaxRecordBytes].
	ErrTooLarge = jsonl.ErrTooLarge
	// ErrNewline means that a record contains a newline. See [Options.Compact].
	ErrNewline = jsonl.ErrNewline
	// ErrErased means that [Partition.Get] or [reader.Record.Decode] was asked for a record that was erased.
	ErrErased = reader.ErrErased
	// ErrIndexMismatch means that an index does not match its records file.
	ErrIndexMismatch = segment.ErrIndexMismatch

	// ErrChecksum reports records that do not match their checksum. A [*CorruptError] or a
	// [reader.Notice] wraps it and gives their offsets.
	ErrChecksum = segment.ErrChecksum
	// ErrReplaced means that another program replaced a file that is being written.
	ErrReplaced = segment.ErrReplaced
	// ErrForeignWrite means that another program wrote to a file that is being written.
	ErrForeignWrite = segment.ErrForeignWrite
	// ErrNewerFormat means that the files require a later version of jlq.
	ErrNewerFormat = segment.ErrNewerFormat
	// ErrTopic means that the path is a topic. Open it with package topic.
	ErrTopic = segment.ErrTopic
	// ErrNotLog means that the path is not a log and cannot safely become one.
	ErrNotLog = segment.ErrNotLog
	// ErrForeignFormat means that a file is not JSON lines, and was left unchanged. The
	// message names the format, such as gzip, UTF-16 or one JSON array. A file of other
	// text is accepted if it has an index, is named like a log, or is opened with [Frame].
	ErrForeignFormat = foreign.ErrFormat
	// ErrNotAudit means that [Options.SigningKey] was given for an ordinary log.
	ErrNotAudit = merkle.ErrNotAudit
	// ErrNoKey means that an audit log was opened without [Options.SigningKey]. An empty
	// AppendBatch reports it too.
	ErrNoKey = merkle.ErrNoKey
	// ErrWrongKey means that [Options.SigningKey] is not the audit log's current key.
	ErrWrongKey = merkle.ErrWrongKey
	// ErrAuditMismatch means that audit files are missing or damaged, or that the log
	// contradicts its signed checkpoint.
	ErrAuditMismatch = merkle.ErrMismatch
	// ErrNetwork means that the log is on a network file system. See
	// [Options.AllowNetwork].
	ErrNetwork = errors.New("on a network file system, where locks and fsync may be unreliable")
)

// CorruptError reports damage to stored records or to their index. Its fields are:
//
//	Path     string // the damaged file
//	Offset   uint64 // first affected record, or reader.UnknownOffset
//	Records  uint64 // number of affected records; 0 if unknown
//	Position int64  // byte position where the first of them begins
//	End      int64  // byte position where the last of them ends; 0 if unknown
//	Err      error  // the cause, which Unwrap returns
type CorruptError = segment.CorruptError

// RangeError reports an offset outside the log's range [Start, Next). Its fields
// and methods are:
//
//	Offset uint64 // the requested offset
//	Start  uint64 // first retained offset
//	Next   uint64 // offset of the next append
//	Gone() uint64 // records trimmed from Offset on; 0 if Offset is not written yet
type RangeError = segment.RangeError

// SegmentAwayError reports a segment that is missing because it was moved or lost,
// not trimmed. Reads succeed again once its files are restored. Its fields are:
//
//	Path string // the missing records file
//	Base uint64 // first offset of the segment
type SegmentAwayError = segment.SegmentAwayError

// SyntaxError reports where and why a record is invalid. Its fields are:
//
//	Position int    // index of the first invalid byte; the length of an incomplete record
//	Reason   string // one-line description without control characters
//	Err      error  // the kind of error, such as ErrNewline, or nil; Unwrap returns it
type SyntaxError = jsonl.SyntaxError

// BatchError reports how many records a failed append stored. See
// [writer.BatchError] for its fields.
type BatchError = writer.BatchError

// RecordError identifies the rejected record of a batch. See [writer.RecordError]
// for its fields.
type RecordError = writer.RecordError

// LineError identifies the line that [Partition.ReadFrom] rejected. See
// [writer.LineError] for its fields.
type LineError = writer.LineError

// ConflictError reports that [Partition.AppendAt] found a different next offset.
// See [writer.ConflictError] for its fields.
type ConflictError = writer.ConflictError

var errClosed = fmt.Errorf("partition: %w", fs.ErrClosed)
