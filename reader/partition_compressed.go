package reader

import "slices"

// The store makes a compressed segment read like a plain one. The code here only avoids
// needless decoding, and confines damage to the records of its frame.

// readFrames is readRecords for a block of a compressed segment. p starts with the byte
// before the block. At the start of a frame that byte is a newline, so the previous
// frame is not decoded for it.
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
		// Estimate where the read ends, so that the pieces of a parallel scan do not overlap much.
		records := min(r.limit-r.next-uint64(n), pieceBytes)
		frames.ReadAhead(positions[n], positions[n]+int64(records)*(positions[n]-positions[0])/int64(n))
	}
	r.scannedTo = positions[n]
}

// firstFrame cuts positions at the end of the frame of the first record.
func (s *openSegment) firstFrame(positions []int64) []int64 {
	if s.Frames != nil {
		if i := slices.IndexFunc(positions[1:], s.Frames.StartsFrame); i >= 0 {
			return positions[:i+2]
		}
	}
	return positions
}

// lastFrame cuts positions at the start of the frame of the last record.
func (s *openSegment) lastFrame(positions []int64) []int64 {
	for i := len(positions) - 2; i > 0 && s.Frames != nil; i-- {
		if s.Frames.StartsFrame(positions[i]) {
			return positions[i:]
		}
	}
	return positions
}
