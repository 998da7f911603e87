// Package integrity finds, classifies and repairs damage in a log.
//
// One classifier reads a segment. It validates the lines in parallel, aligns their
// ends with the index entries, and compares the checksums. It reports one finding
// for each cause, however many records that cause affects. It has three callers,
// which therefore give the same diagnosis:
//
//	Log.Verify   reports every finding, with advice
//	Log.Repair   turns the findings into a plan, and applies it
//	Summarize    compares file sizes, and classifies only a segment where they disagree
//
// Memory use does not depend on the size of the log. Only Repair writes; see
// repairer.apply for its behaviour in a crash.
package integrity

import (
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// Log is a log to check, and the settings for checking it.
type Log struct {
	segment.Set

	MaxLine  int                     // the longest line to validate, in bytes, unless partition.json allows more
	Strict   bool                    // whether Verify requires JSON if there is no partition.json
	Perm     fs.FileMode             // mode of new files; 0 copies the mode of the records
	Progress func(done, total int64) // receives the bytes done so far and their total; may be nil
	Warn     func(message string)    // receives messages other than problems and actions

	// Grace is how long Verify waits for a running writer to finish an append
	// before it reports the incomplete append as damage.
	Grace time.Duration

	// Locked is set if the caller of Repair holds the lock of the log's directory.
	Locked bool

	Observer *Observer // receives the hashes of the lines that Verify reads; may be nil

	// Repaired, if not nil, repairs the files that depend on the records, which end before offset
	// next. If applied is false, the repair is a preview and Repaired must change nothing.
	Repaired func(next uint64, applied bool) error

	// Bookmarks, if not nil, returns the saved positions of a partition, once Repair has the locks. Placed is called
	// when the plan has set their results, before any record changes. If apply is false, it must change nothing.
	Bookmarks func() ([]*Bookmark, error)
	Placed    func(apply bool) error

	block int64 // the bytes in one task of the parallel scan; 0 selects the default
}

// RecordRange formats n > 0 records that start at offset: "records 3 to 5".
func RecordRange(offset, n uint64) string {
	if n == 1 {
		return fmt.Sprintf("record %d", offset)
	}
	return fmt.Sprintf("records %d to %d", offset, offset+n-1)
}

func bytesText(n int64) string { return segment.Plural(uint64(n), "byte") }
