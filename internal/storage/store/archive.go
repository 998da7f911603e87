package store

import (
	"context"
	"errors"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// Archive is a read-only copy of a log in object storage: the [Log] of a backend with [Archival]. Its Append,
// Skip and SetID fail with [ErrReadOnly]. If an object is missing, short or changed, a read fails with a
// [*Damage]. Its Trim takes an offset at which an [Extent] ends, and deletes no object.
type Archive interface {
	Log
	// Cursor returns a new reader of the archive's records. The caller should close it.
	Cursor() Cursor
	// Hashes fills dst with consecutive hashes from one stored level of an audit log's Merkle tree, starting
	// with hash number index. dst may have any length.
	Hashes(ctx context.Context, level int, index int64, dst []byte) error
	// Verify reads every object whole. It passes the records that can be read to lines, in the
	// order of their offsets, and each finding to report. The lines are valid until that call returns, and
	// an error of the call ends Verify. Verify covers at least the records of any earlier State.
	Verify(ctx context.Context, lines func(first uint64, lines []byte) error, report func(*Damage)) error

	// Extents returns the units in which the log can be trimmed, in order.
	Extents(ctx context.Context) ([]Extent, error)
	// Expired describes the oldest records of the log if the bucket has deleted the current versions of the objects
	// that hold them. Otherwise it returns nil.
	Expired(ctx context.Context) (*Damage, error)
	// Missing describes the loss if no version of an object holds the record at offset, or returns nil. It
	// usually makes one request. An object in an archival storage class is not missing.
	Missing(ctx context.Context, offset uint64) (*Damage, error)
	// Unreadable describes the oldest records, up to the last one whose object has expired or is in an
	// archival storage class. It returns nil if there are none. The later records can still be verified. In
	// the result, Reason counts the records by cause, and Note is set if none is missing. Unreadable makes a
	// request for each object.
	Unreadable(ctx context.Context) (*Damage, error)
}

// Extent is the unit in which an [Archive] is trimmed. It is one object of records, or all the objects that one page of
// the archive's catalog lists, if that page cannot be read.
type Extent struct {
	From, To      uint64
	Bytes, Stored int64     // the sizes of the lines and of the objects
	Time          time.Time // when the last records were copied
}

// ErrCold reports an object that a lifecycle rule has moved to an archival storage class. It is not [Damage].
var ErrCold = errors.New("the object is in an archival storage class")

// OpenArchive is [Location.OpenLog] for a backend with [Archival].
func (l Location) OpenArchive(ctx context.Context) (Archive, error) {
	log, err := l.OpenLog(ctx)
	if err != nil {
		return nil, err
	}
	archive, ok := log.(Archive)
	if !ok {
		return nil, l.Error("open", ErrNeedsFiles)
	}
	return archive, nil
}

// Cursor reads an [Archive] in blocks, which are runs of consecutive records. It belongs to one goroutine.
//
// Its methods return whole lines, which are valid until the next call, and the offset of the first.
// The caller intends to read all of [from, to), so more blocks are fetched in the background.
// If the wanted record is outside the log as of its latest State, the error is [ErrMissing].
type Cursor interface {
	// Forward returns the block that holds the record at from.
	Forward(ctx context.Context, from, to uint64) (first uint64, lines []byte, err error)
	// Backward returns the block that holds the record before to.
	Backward(ctx context.Context, from, to uint64) (first uint64, lines []byte, err error)
	// Close stops the background work. The cursor can be used again.
	Close()
}

// Damage describes an object of an [Archive] that is not as it was stored. A network failure or a denied request is
// never Damage.
type Damage struct {
	Path            string // the URL of the object
	Offset, Records uint64 // the records that it affects, if any
	Fault           string // what is wrong
	Advice          string // what to do about it, or ""
	Missing         bool   // the object has no current version
	Note            bool   // this is information and not a fault, as for an unfinished copy; never set in an error
}

// Reason returns the fault, followed by the advice.
func (d *Damage) Reason() string {
	if d.Advice == "" {
		return d.Fault
	}
	return d.Fault + "; " + d.Advice
}

// Error implements error.
func (d *Damage) Error() string { return d.Path + ": " + d.Reason() }

// Unwrap returns d as a [*segment.CorruptError], by which callers recognize damage.
func (d *Damage) Unwrap() error {
	return &segment.CorruptError{Path: d.Path, Offset: d.Offset, Records: d.Records, Position: -1, Err: errors.New(d.Reason())}
}
