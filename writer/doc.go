// Package writer validates records, groups them into batches and makes them
// durable. Most programs use it through package partition.
//
// A [Writer] needs a log that is locked and recovered. To create one, open a
// partition:
//
//	p, err := partition.Open("orders", nil)
//	...
//	defer p.Close() // also closes the writer
//	w := p.Writer()
//
// # Write path
//
// Each batch goes through these steps:
//
//	0  validate every record       invalid data never reaches a file
//	1  write once with O_APPEND    a short write is truncated
//	2  fdatasync (SyncAlways)      the batch now survives a power loss
//	3  check name, inode and size  detects a save by another program
//	4  append the index entries    publishes the batch to all processes
//	5  acknowledge
//
// With SyncInterval and SyncOS, step 5 follows step 1, and steps 3 and 4 follow
// within 2 ms. An append in a burst then costs one system call. The first append
// after an idle moment runs steps 3 and 4 before step 5.
//
// The index is derived from the records and is never synced before them. Every 64
// MiB, a background sync makes the records, the index and partition.json durable.
// Appends block once 256 MiB are unsynced, which bounds the data that recovery
// must scan.
//
// # Rolling
//
// The writer starts a new segment when a batch would exceed [Options.SegmentBytes]
// or [Options.SegmentRecords], or when the first record of the segment is older
// than [Options.SegmentAge]. Appends block during a roll. The writer publishes and
// syncs the old segment, mostly in advance. It appends to the new segment only
// after the new files are recorded in partition.json. If the files cannot be
// created, appends continue in the old segment and the roll is retried after one
// second.
//
// # Failures
//
// A failed or short write stores none of its batch. The writer truncates the file
// and remains usable.
//
// A failed fsync is never retried, because the kernel may have discarded the pages
// and marked them clean. It poisons the writer, which then rejects every append.
// So does a failed truncation or an unexpected change to the files. See
// [ErrPoisoned].
//
// # Editors
//
// If an editor saves the records file unchanged, or saves an older version of it,
// the writer restores the missing records and continues. After any other save that
// it detects, the writer copies the original records to <base>.unsaved-<offset>
// and is poisoned. Appends block during this check.
package writer
