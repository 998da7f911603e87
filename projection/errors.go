package projection

import (
	"fmt"
	"io/fs"
)

var errClosed = fmt.Errorf("projection: %w", fs.ErrClosed)

// RecordError reports a record that does not decode, or for which apply has returned an error or panicked.
type RecordError struct {
	Log    string // the path or URL of the partition
	Offset uint64
	Err    error // the cause; for a panic, its text includes the stack trace
}

// Error implements error.
func (e *RecordError) Error() string {
	return fmt.Sprintf("%s: cannot apply the record at offset %d; correct the program, or list that offset in Options.Skip: %v", e.Log, e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *RecordError) Unwrap() error { return e.Err }

// TrimmedError reports that a state cannot be computed, because the log no longer has the records [From, Start).
type TrimmedError struct {
	Log   string // the path or URL of the partition
	From  uint64 // the first offset that is needed
	Start uint64 // the first offset that the log holds

	reason string // why the records from offset From on are needed
}

// Error implements error.
func (e *TrimmedError) Error() string {
	return fmt.Sprintf("%s: the state needs the records from offset %d on, because %s, but those below %d were trimmed; restore them, or a snapshot that includes them, from a backup",
		e.Log, e.From, e.reason, e.Start)
}
