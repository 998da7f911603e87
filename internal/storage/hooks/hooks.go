// Package hooks defines how a writer calls the partition that owns its directory and locks.
package hooks

import (
	"time"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// Owner holds the callbacks through which a writer changes the directory and locks
// of its log. The writer calls one at a time.
type Owner struct {
	// Save durably records that the active segment is synced up to the byte position. It also records created,
	// the time of the segment's first append, unless that is zero. Save is nil if the log has no
	// partition.json.
	Save func(position int64, created time.Time) error

	// Next durably creates the segment that starts at offset next. It then closes old, whose records must all be synced
	// and indexed. After a failure old is unchanged, unless the error matches [segment.ErrUncertain]. Next is nil if
	// the log cannot be rolled.
	Next func(old *segment.Active, next uint64) (*segment.Active, error)

	// PutOff is called with the cause when a roll fails and the writer continues in the old segment.
	PutOff func(err error)

	// Rolled is called after a successful roll. It must not block.
	Rolled func()

	// Admit is called before each batch of a SyncAlways writer, and for an empty append.
	// Its error fails the append. It may be nil, and it may be called concurrently with
	// the other functions.
	Admit func() error

	// Storing is called after Admit, just before a batch that has records is written. If several writers share the log,
	// this one holds the locks during the call. Its error fails the append. It may be nil.
	Storing func() error

	// Stored receives the lines that a SyncAlways writer has added to the segment at
	// base. They are durable, and valid only during the call. It may be nil, and it may
	// be called concurrently with Save.
	Stored func(base uint64, lines []byte)

	// Journal opens the batch journal of a log that ends at offset next. The writer closes it before
	// it gives up exclusive access. Journal is nil for a plain file, and may be called concurrently with Save.
	Journal func(next uint64) (*batches.Journal, error)

	// Relock moves the lock of the records file to the file that has replaced it.
	// It may be nil.
	Relock func(records string) error

	// Warn receives events that fail no append. It may be nil, and it may be called
	// concurrently with the other functions.
	Warn func(message string)

	// Created is the time of the first append to the active segment, or zero if
	// unknown.
	Created time.Time

	// Enter waits for the locks of a log that several writers share, and returns the log's current state. It is called
	// before every write. A failed Enter changes nothing and may be retried. Enter is nil if the log is not shared.
	Enter func(active *segment.Active) (Taken, error)
	// Leave releases the locks taken by Enter.
	Leave func()

	// Retire closes a segment that Enter has replaced.
	Retire func(old *segment.Active)
}

// Taken is the state of a log that several writers share, as one of them finds it after acquiring the locks.
type Taken struct {
	// Active is the active segment: the one that was passed to Owner.Enter, or its replacement if that is out of date.
	Active    *segment.Active
	Next      uint64    // offset of the next record
	Position  int64     // synced byte position, according to partition.json
	Created   time.Time // the time of the first append to Active, or zero if unknown
	Recovered bool      // recovery ran, so all records are durable
}
