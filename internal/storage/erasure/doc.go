// Package erasure keeps the list of a partition's erased records, and applies it to the segments.
//
// An erased record is a blank line of the same length. In a masked record, some bytes are asterisks.
// The [List] is the only authority on both: readers, saved positions, idempotency keys, verification
// and restores ask it why a record differs from what was appended.
//
// # Crash table
//
// Only sealed segments are changed, so an erasure first rolls the active one. Steps 3 to 7 are
// repeated for each segment:
//
//	a crash before this step        leaves
//	1 roll, sign, check the blocks  the records; maybe a new segment, or a signed erasure that is not used yet
//	2 list the entry as pending     the same
//	3 discard the search index      a pending entry; its records are still readable
//	4 write and sync the checksums  the same, without a search index
//	5 write and sync the records    old or new checksums; readers apply the entry to lines that do not match
//	6 discard the search index      new checksums, and lines that are old, new or a mix; readers do the same
//	7 list the entry as finished    erased records
//
// The checksums are written before the records, and only after the old records have matched the old ones.
// Damage can therefore never get a valid checksum. Step 3 also drops the affected checksums from the evidence of lost records.
//
// The next erasure or repair finishes a pending entry. An erasure does that before it lists another, because the
// checksums of step 4 would match neither the old records nor those with both entries applied.
package erasure
