// Package restore replaces the damaged and missing records of a partition with those of a copy.
//
// A copy is trusted only as far as the log's own evidence goes. It is read by offset, because its files have other
// boundaries, and only where the log is damaged. Each segment is planned and rewritten on its own:
//
//	source.go   reads the copy, and applies the log's erasures to it
//	locate.go   finds the checksum blocks that are intact, even if an edit has moved them
//	blocks.go   rebuilds the other blocks, and accepts one only if its checksum matches
//	lines.go    compares the records that have no checksum, or a wrong one, line by line
//	signed.go   supplies the signed hashes of an audit log, which overrule a checksum
//	erased.go   keeps erased records out of the quarantine files
//	apply.go    rewrites the segment
//
// The new bytes of one segment wait in a temporary file, so memory does not grow with the damage.
//
// # Crash table
//
//	a crash before this step             leaves
//	1 save the replaced bytes            the damage; the next restore reuses a complete quarantine file
//	2 drop the overruled checksums       the same
//	3 write and sync the records         the same; some records may have no checksum, and are compared by line
//	  (within that step)                 the old file, or in place a mix of old and new bytes of the damaged lines
//	4 replace the index, if it is wrong  the records, which the next restore finds intact and indexes
//	5 replace the checksums              records without a checksum, or blocks that the next restore finds moved
//
// A file is overwritten in place only if no record of which the log has the only copy moves.
package restore
