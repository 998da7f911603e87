package reader

import (
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// The store makes a compressed segment read like a plain one. The code here only avoids
// needless decoding, and confines damage to the records of its frame.

// readFrames is readRecords for a block of a compressed segment. p starts with the byte
// before the block. At the start of a frame that byte is a newline, so the previous
// frame is not decoded for it.
func (s *openSegment) readFrames(p []byte, at, start int64) (int, error) {
	if at == start || !s.Frames.StartsFrame(start) {
		return s.readAt(p, at)
	}
	p[0] = '\n'
	n, err := s.readAt(p[1:], start)
	return n + 1, err
}

// readAhead decodes the frames after the block between positions in the background. It starts
// with the second block of a scan, because many reads need only one.
func (r *fileCursor) readAhead(seg *openSegment, positions []int64) {
	n := len(positions) - 1
	if r.scannedTo == positions[0] && positions[0] > 0 {
		// Estimate the end of the range, so that parallel pieces do not overlap much.
		records := min(r.limit-r.next-uint64(n), pieceBytes)
		seg.Frames.ReadAhead(positions[n], positions[n]+int64(records)*(positions[n]-positions[0])/int64(n))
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

// lostFrame makes the records of a damaged frame skippable, as far as the read covers them.
func (r *fileCursor) lostFrame(e segment.CorruptError, backward bool) error {
	from, to := r.next, max(r.next+1, min(e.Offset+e.Records, r.limit, r.segEnd))
	if backward {
		from, to = min(r.next-1, max(e.Offset, r.files.layout.Load().start)), r.next
	}
	e.Offset, e.Records = from, to-from
	r.bad = badRange{set: true, records: e.Records}
	return &e
}

// compressedPiece halves n until that many records from offset from fit in a [Piece]. It
// uses only the index. ok is false if the segment is plain.
func (l *segmentSource) compressedPiece(s *slot, from, n uint64) (records uint64, ok bool) {
	seg, err := l.acquire(s)
	if err != nil {
		return n, false
	}
	defer seg.release()
	for ; n > 1 && seg.IsCompressed && seg.Idx != nil; n /= 2 {
		start, err := index.Entry(seg.Idx, from-s.Base)
		end, err2 := index.Entry(seg.Idx, from-s.Base+n)
		if err != nil || err2 != nil || end-start <= pieceBytes {
			break
		}
	}
	return n, seg.IsCompressed
}
