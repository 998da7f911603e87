package reader

// Buffered returns the lines in memory, from the record that Next has just returned. Line i is
// at [positions[i], positions[i+1]) in its file. Both slices are valid until the next read.
func (r *privateReader) Buffered() (lines []byte, positions []int64) {
	b := &r.block
	positions = b.positions[r.i-1 : b.n+1]
	return b.buf[positions[0]-b.at:], positions
}
