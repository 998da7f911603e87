package writer

import (
	"errors"
	"fmt"
)

// ErrPoisoned is matched by every error from a writer that has stopped
// permanently. A writer stops if an fsync fails, if it cannot truncate a failed
// write, or if another program changes its file. Reopen the log to recover.
var ErrPoisoned = errors.New("writer is poisoned and the log must be reopened")

// PoisonedError holds the failure that stopped a writer. It matches [ErrPoisoned].
type PoisonedError struct {
	Err error // the first failure
}

// Error implements error.
func (e *PoisonedError) Error() string { return fmt.Sprintf("%v: %v", ErrPoisoned, e.Err) }

// Is reports whether target is [ErrPoisoned].
func (e *PoisonedError) Is(target error) bool { return target == ErrPoisoned }

// Unwrap returns e.Err.
func (e *PoisonedError) Unwrap() error { return e.Err }

// BatchError reports how many records a failed append stored.
type BatchError struct {
	First   uint64 // offset of the first record, if Stored > 0
	Stored  int    // number of leading records that were stored
	Unknown bool   // more may have been stored; reopen the log to find out
	Err     error  // the cause
}

// Error implements error.
func (e *BatchError) Error() string {
	switch {
	case e.Unknown:
		return fmt.Sprintf("append: %d records stored; the outcome of the rest is unknown: %v", e.Stored, e.Err)
	case e.Stored == 0:
		return fmt.Sprintf("append: nothing stored: %v", e.Err)
	}
	return fmt.Sprintf("append: %d records stored from offset %d: %v", e.Stored, e.First, e.Err)
}

// Unwrap returns e.Err.
func (e *BatchError) Unwrap() error { return e.Err }

// RecordError identifies an invalid record in a batch.
type RecordError struct {
	Index int   // index in the batch, from 0
	Err   error // why the record is invalid, such as a *partition.SyntaxError
}

// Error implements error.
func (e *RecordError) Error() string {
	return fmt.Sprintf("record %d of the batch: %v", e.Index, e.Err)
}

// Unwrap returns e.Err.
func (e *RecordError) Unwrap() error { return e.Err }

// ConflictError is returned by a conditional append when the next offset is
// not the expected one. Nothing is stored.
type ConflictError struct {
	Expect uint64 // the offset that the caller expected
	Next   uint64 // the actual next offset
}

// Error implements error.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("append: expected next offset %d, but it is %d", e.Expect, e.Next)
}
