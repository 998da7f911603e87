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
func (s *source) readFrames(p []byte, at, start int64) (int, error) {
	if at == start || !s.Frames.StartsFrame(start) {
		return s.readAt(p, at)
	}
	p[0] = '\n'
	n, err := s.readAt(p[1:], start)
	return n + 1, err
}

// readAhead decodes the frames after the block between posts in the background. It starts
// with the second block of a scan, because many reads need only one.
func (r *Reader) readAhead(src *source, posts []int64) {
	n := len(posts) - 1
	if r.scannedTo == posts[0] && posts[0] > 0 {
		// Estimate the end of the range, so that parallel pieces do not overlap much.
		records := min(r.limit-r.next-uint64(n), pieceBytes)
		src.Frames.ReadAhead(posts[n], posts[n]+int64(records)*(posts[n]-posts[0])/int64(n))
	}
	r.scannedTo = posts[n]
}

// firstFrame cuts posts at the end of the frame of the first record.
func (s *source) firstFrame(posts []int64) []int64 {
	if s.Frames != nil {
		if i := slices.IndexFunc(posts[1:], s.Frames.StartsFrame); i >= 0 {
			return posts[:i+2]
		}
	}
	return posts
}

// lastFrame cuts posts at the start of the frame of the last record.
func (s *source) lastFrame(posts []int64) []int64 {
	for i := len(posts) - 2; i > 0 && s.Frames != nil; i-- {
		if s.Frames.StartsFrame(posts[i]) {
			return posts[i:]
		}
	}
	return posts
}

// lostFrame makes the records of a damaged frame skippable, as far as the read covers them.
func (r *Reader) lostFrame(e segment.CorruptError, backward bool) error {
	from, to := r.next, max(r.next+1, min(e.Offset+e.Records, r.limit, r.srcEnd))
	if backward {
		from, to = min(r.next-1, max(e.Offset, r.log.layout.Load().start)), r.next
	}
	e.Offset, e.Records = from, to-from
	r.bad = badRange{set: true, records: e.Records}
	return &e
}

// compressedPiece halves n until that many records from offset from fit in a [Piece]. It
// uses only the index. ok is false if the segment is plain.
func (l *Log) compressedPiece(s *slot, from, n uint64) (records uint64, ok bool) {
	src, err := l.acquire(s)
	if err != nil {
		return n, false
	}
	defer src.release()
	for ; n > 1 && src.IsCompressed && src.Idx != nil; n /= 2 {
		start, err := index.Entry(src.Idx, from-s.Base)
		end, err2 := index.Entry(src.Idx, from-s.Base+n)
		if err != nil || err2 != nil || end-start <= pieceBytes {
			break
		}
	}
	return n, src.IsCompressed
}
