package reader

import "slices"

// A compressed segment is a series of frames, which segment.Set presents as the original bytes. This file
// only avoids needless decoding, and confines damage to the records of its frame.

// readFrames fills p from position at of a compressed segment. start is the position at which a block of lines begins, and
// at is either start or start-1. Compressed frames hold whole lines, so the byte before a frame is a newline. If a frame
// begins at start, readFrames supplies that newline without decoding the previous frame.
func (s *openSegment) readFrames(p []byte, at, start int64) (int, error) {
	if at == start || !s.Frames.StartsFrame(start) {
		return s.ReadUpTo(p, at)
	}
	p[0] = '\n'
	n, err := s.ReadUpTo(p[1:], start)
	return n + 1, err
}

// decodeAhead starts to decompress, in the background, the data after the block that is about to be read. positions
// holds the boundaries of that block's records. It does nothing for an uncompressed segment, or for the first block of
// a scan, because many reads need only one.
func (r *fileCursor) decodeAhead(positions []int64) {
	frames, n := r.lease.seg.Frames, len(positions)-1
	if frames == nil {
		return
	}
	if r.scannedTo == positions[0] && positions[0] > 0 {
		// Decode only up to the estimated end of this read, because in a parallel scan another goroutine reads what follows.
		records := min(r.limit-r.next-uint64(n), pieceBytes)
		frames.ReadAhead(positions[n], positions[n]+int64(records)*(positions[n]-positions[0])/int64(n))
	}
	r.scannedTo = positions[n]
}

// firstFrame takes the boundaries of consecutive records, and returns those of the records in the first compressed
// frame. It returns all of them if the segment is not compressed.
func (s *openSegment) firstFrame(positions []int64) []int64 {
	if s.Frames != nil {
		if i := slices.IndexFunc(positions[1:], s.Frames.StartsFrame); i >= 0 {
			return positions[:i+2]
		}
	}
	return positions
}

// lastFrame takes the boundaries of consecutive records, and returns those of the records in the last compressed frame.
// It returns all of them if the segment is not compressed.
func (s *openSegment) lastFrame(positions []int64) []int64 {
	for i := len(positions) - 2; i > 0 && s.Frames != nil; i-- {
		if s.Frames.StartsFrame(positions[i]) {
			return positions[i:]
		}
	}
	return positions
}
