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
// Memory use does not depend on the size of the log. Only Repair writes. It saves damaged bytes in a quarantine
// file before it overwrites or removes them, unless they were erased. It can be run again after a crash at any step.
//
// # Example
//
// The last segment of a log had five records of 8 bytes, so its index is 0, 8, 16, 24, 32, 40. A failing disk has
// zeroed bytes 12 to 19, and the file has lost its last 4 bytes. Below, $ is a newline and ~ is a NUL byte.
//
//	position   0       8       16      24      32      40
//	written    {"n":0}${"n":1}${"n":2}${"n":3}${"n":4}$
//	damaged    {"n":0}${"n"~~~~~~~~:2}${"n":3}${"n"
//	repaired   {"n":0}$       $       ${"n":3}$
//
// The classifier finds three problems:
//
//	nul    8 NUL bytes in records 1 and 2, which now form one line
//	tail   record 4 has no newline
//	meta   the file lacks an indexed record, and ends before its durable watermark
//
// The planner takes the lines in order. The first is a record. The second is invalid, and opens a damaged range at
// position 8. The third is a record again, and closes that range at 24. The index has entries at both ends of the
// range, so it held exactly two records, and the third line keeps offset 3. Without that evidence the offset would be in
// doubt, and the repair would need Renumber. The last line opens a range that no record closes. The plan is:
//
//	fill      replace bytes 8 to 23 by two blank lines, so that later records keep their positions and offsets
//	cut       truncate the file at 32; the next append gets offset 4 again
//	index     rebuild the index as 0, 8, 16, 24, 32
//	promise   lower the durable watermark in partition.json to 32
//
// The two ranges are close together, so one quarantine file, BASE.torn-8, receives bytes 8 to 35. That file also
// tells a later verification that the blank lines are gaps, which a repair has left, and not new damage.
package integrity

import (
	"io/fs"
	"time"

	"example.com/jlq/internal/base/human"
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

	// HalfPair, if not nil, receives the number of each valid line that has half of a surrogate pair, in ascending
	// order. Lines are counted from 1 in each segment.
	HalfPair func(line uint64)

	// Repaired, if not nil, repairs the files that depend on the records, which end before offset
	// next. If applied is false, the repair is a preview and Repaired must change nothing.
	Repaired func(next uint64, applied bool) error

	// Bookmarks, if not nil, returns the saved positions of a partition. Repair calls it once it has the locks.
	Bookmarks func() ([]*Bookmark, error)
	// Placed saves the new positions that Repair has set in those bookmarks. Repair calls it before it changes any
	// record. If apply is false, the repair is a preview and Placed must change nothing.
	Placed func(apply bool) error

	block int64 // the bytes in one task of the parallel scan; 0 selects the default
}

func bytesText(n int64) string { return human.Count(n, "byte") }
