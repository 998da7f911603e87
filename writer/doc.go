// Package writer validates records, groups them into batches and makes them
// durable. It is the write side of package partition, and cannot be used without
// it: a [Writer] needs a log that is locked and recovered, and only
// [example.com/jlq/partition.Open] provides that.
//
// A partition has the same append methods, so most programs never import this
// package. Code that should only append can take the Writer of a local partition:
//
//	p, err := partition.Open("orders", nil)
//	...
//	defer p.Close() // also closes the writer
//	w := p.Writer()
//
// Start with [Writer.Append] for one record, [Writer.AppendBatch] for several, and
// [Writer.ReadFrom] for a stream of lines.
//
// # Write path
//
// Each batch goes through these steps:
//
//	0  validate every record       invalid data never reaches a file
//	1  write with O_APPEND         a short write is truncated
//	2  fdatasync (SyncAlways)      the batch now survives a power loss
//	3  check name, inode and size  detects a save by another program
//	4  append the index entries    publishes the batch to all processes
//	5  acknowledge
//
// Callers run step 0 in parallel. Under SyncAlways, the appends that arrive during
// steps 1 to 4 form the next batch and share its fdatasync, and the records file is
// also checked before step 2. After a crash before step 4, recovery finds the lines
// by scanning. If step 4 fails partway, the records that have entries stay, and the
// rest are truncated and reported as not stored.
//
// SyncInterval and SyncOS skip step 2. Step 5 follows step 1, and steps 3 and 4
// follow within 2 ms, so an append in a burst costs one system call. A failed step 4
// is retried. The first append after an idle moment runs steps 3 and 4 before step 5.
// SyncBuffered also defers step 1. The writer of a shared log defers no step, because
// it gives up the lock after each batch, and so it cannot use SyncBuffered.
//
// An atomic append runs all steps in every mode. Before step 1 it syncs its intent to the batch
// journal, from which recovery knows to drop an incomplete write.
//
// The index is derived from the records and is never synced before them. Every 64
// MiB, a background sync makes the records, the index and partition.json durable.
// Appends block once 256 MiB are unsynced, which bounds the data that recovery
// must scan. They also block when SyncInterval falls two intervals behind.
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
