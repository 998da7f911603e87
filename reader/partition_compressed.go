package reader

import "slices"

// A compressed segment is a series of frames, which segment.Set presents as the original bytes. This file
// only avoids needless decoding, and confines damage to the records of its frame.

// readFrames fills p from position at of a compressed segment, for a block that starts at position start.
// Frames hold whole lines. If the block starts one, readFrames therefore supplies the newline before it without
// decoding the previous frame.
func (s *openSegment) readFrames(p []byte, at, start int64) (int, error) {
	if at == start || !s.Frames.StartsFrame(start) {
		return s.ReadUpTo(p, at)
	}
	p[0] = '\n'
	n, err := s.ReadUpTo(p[1:], start)
	return n + 1, err
}

// decodeAhead starts to decode the frames after the block between positions in the background, if the
// segment is compressed. It waits for the second block of a scan, because many reads need only one.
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

// firstFrame returns the leading positions that lie in one compressed frame, or all if the segment is not compressed.
func (s *openSegment) firstFrame(positions []int64) []int64 {
	if s.Frames != nil {
		if i := slices.IndexFunc(positions[1:], s.Frames.StartsFrame); i >= 0 {
			return positions[:i+2]
		}
	}
	return positions
}

// lastFrame returns the trailing positions that lie in one compressed frame, or all if the segment is not compressed.
func (s *openSegment) lastFrame(positions []int64) []int64 {
	for i := len(positions) - 2; i > 0 && s.Frames != nil; i-- {
		if s.Frames.StartsFrame(positions[i]) {
			return positions[i:]
		}
	}
	return positions
}
