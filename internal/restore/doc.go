// Package restore replaces the damaged and missing records of a partition with those of a copy.
//
// A copy is trusted only as far as the log's own evidence goes. It is read by offset, because its files have other
// boundaries, and only where the log is or was damaged. Each segment is restored on its own, in three steps:
//
//	measure   work out how many records the segment must have (survey.go, measure.go)
//	plan      go through them once, and keep, replace or leave each (plan.go, blocks.go, rebuild.go, lines.go)
//	apply     save the old bytes in quarantine files, and write the new ones (apply.go)
//
// The plan divides the records into spans. A span is a checksum block, or a run of records that have no checksum.
// The new bytes wait in a temporary file, so memory does not grow with the damage.
//
// # Example
//
// This segment had eight records of 8 bytes each. An edit has damaged records 3 and 6, and the copy was made before
// record 7 was appended. The blocks A, B and C are much smaller than real ones.
//
//	record  block  position  file      copy      plan              result
//	0       A       0        {"n":0}   {"n":0}   keep              {"n":0}
//	1       A       8        {"n":1}   {"n":1}   keep              {"n":1}
//	2       B      16        {"n":2}   {"n":2}   keep              {"n":2}
//	3       B      24        oops      {"n":3}   replace [24, 29)  {"n":3}
//	4       C      29        {"n":4}   {"n":4}   keep              {"n":4}
//	5       C      37        {"n":5}   {"n":5}   keep              {"n":5}
//	6       none   45        {"n":6    {"n":6}   replace [45, 52)  {"n":6}
//	7       none   52        {"n":7}             keep              {"n":7}
//
// The index shows that there must be eight records. Block A is intact, and so is C, although it has moved from position
// 32 to 29. The bytes between them must therefore be what is left of B. The copy's records 2 and 3 match the checksum
// of B, so they take the place of those bytes. Only the line that differs is replaced.
//
// Records 6 and 7 are compared line by line. Record 6 is not valid JSON, whereas the copy's version has the length that
// the index gives, and follows the same record 5. It is restored, and reported as unconfirmed. If the copy lacked it,
// it would be left as it is, and reported in [Result.Left].
//
// # Gaps
//
// A repair that accepts a loss leaves blank lines, and gives them a new index and new checksums. It keeps the old lengths
// and checksums as evidence; see package lost. A copy that contradicts that evidence has diverged, and supplies only
// records that a checksum or signature confirms (evidence.go). If the copy matches an old checksum and the log's other
// records do not, those were changed, and are restored too (changed.go).
//
// # Crash table
//
//	a crash before this step             leaves
//	1 save the replaced bytes            the damage; the next restore reuses a complete quarantine file
//	  mark the gaps that will move       the same; a mark affects only blank lines
//	2 drop the overruled checksums       the same
//	3 write and sync the records         the same; some records may have no checksum, and are compared by line
//	  (within that step)                 the old file, or in place a mix of old and new bytes of the damaged lines
//	4 replace the index, if it is wrong  the records, which the next restore finds intact and indexes
//	5 replace the checksums              records without a checksum, or blocks that the next restore finds moved
//
// A checksum is overruled if its block matches it but is restored anyway, because an earlier repair computed it over
// the damage. A file is overwritten in place only if no record of which the log has the only copy moves, and no gap is
// filled. A mix of a record and a blank line could be valid JSON, so the next restore would keep it.
package restore
