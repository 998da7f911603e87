package restore

// cursor is a place between two records of a segment, both in the damaged file and in the restored one. Only its own
// methods change its fields. A function that looks ahead takes a cursor by value, and moves that copy.
type cursor struct {
	record   uint64 // the number of the next record, counted within the segment
	position int64  // where that record begins in the damaged file
	restored int64  // where it will begin in the restored file
}

// pass moves past records that take up size bytes in both files.
func (c *cursor) pass(records uint64, size int64) {
	c.record += records
	c.position += size
	c.restored += size
}

// insert moves past one record of size bytes that only the restored file has.
func (c *cursor) insert(size int64) {
	c.record++
	c.restored += size
}

// skipTo moves to a record at a position of the damaged file, and counts none of the skipped bytes as restored.
func (c *cursor) skipTo(record uint64, position int64) {
	c.record = record
	c.position = position
}

// realign sets the position in the restored file. It is needed after skipping records whose true size is unknown.
func (c *cursor) realign(restored int64) { c.restored = restored }
