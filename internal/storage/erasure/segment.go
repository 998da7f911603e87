package erasure

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sort"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// ApplyTo overwrites the listed bytes in a locked segment, and renews its checksums. It reads and writes only the
// checksum blocks of the listed records, unless the segment is compressed. It may be repeated after any failure.
// If one of those blocks is damaged, it changes nothing and returns a [*segment.CorruptError].
func (l *List) ApplyTo(r *segment.Rewrite) error {
	h := r.Segment
	sums, err := checksum.ReadAll(r.FS, h.Checksums())
	if err != nil {
		return err
	}
	if h.Idx == nil {
		return &segment.CorruptError{Path: h.Index, Offset: h.Base, Err: errors.New("the index is missing")}
	}
	listed := l.Within(h.Base, h.Base+index.Count(h.IdxInfo.Size))

	// Check each affected run of lines, and compute its new checksum.
	var splices []segment.Splice
	var renewed checksum.Blocks
	next := uint64(0) // the first record of the segment that is in no splice yet
	for _, changed := range listed.Changed() {
		for next = max(next, changed.From-h.Base); next < changed.To-h.Base; {
			b, summed, err := blockAt(h, sums, next, changed.To-h.Base)
			if err != nil {
				return err
			}
			var after checksum.Block
			erased := func() (lines []byte, err error) {
				lines, after, err = l.erasedLines(h, b, summed)
				return lines, err
			}
			if _, err := erased(); err != nil {
				return err
			}
			if summed {
				renewed = append(renewed, after)
			}
			splices = append(splices, segment.Splice{Start: b.Start, End: b.End, Size: b.Len(), Bytes: erased})
			next = b.Next
		}
	}
	return r.Apply(splices, renewed)
}

// blockAt returns the checksum block that holds record k of the segment, and reports whether there is one. Otherwise
// the result has no checksum, and holds about as many bytes of the records from k on, up to record end at most.
func blockAt(h *segment.Handle, sums checksum.Blocks, k, end uint64) (b checksum.Block, summed bool, err error) {
	i := sort.Search(len(sums), func(i int) bool { return sums[i].Next > k })
	if i < len(sums) && sums[i].First <= k {
		return sums[i], true, nil
	} else if i < len(sums) {
		end = min(end, sums[i].First)
	}
	b.First, b.Next = k, k
	for b.Next < end && b.Len() < checksum.BlockBytes {
		start, stop, err := index.Span(h.Idx, b.Next)
		if err != nil {
			return b, false, err
		}
		if b.Next == k {
			b.Start = start
		}
		b.Next, b.End = b.Next+1, stop
	}
	return b, false, nil
}

// erasedLines returns the lines of b with the list applied, and their checksum. If summed is set, b's checksum must
// match the lines before or after that, because an interrupted erasure may have renewed it already.
func (l *List) erasedLines(h *segment.Handle, b checksum.Block, summed bool) ([]byte, checksum.Block, error) {
	first, records := h.Base+b.First, b.Next-b.First
	damage := &segment.CorruptError{Path: h.Path(), Offset: first, Records: records, Position: b.Start, End: b.End, Err: segment.ErrIndexMismatch}
	if b.Len() <= 0 || b.End > h.RecInfo.Size {
		return nil, b, damage
	}
	// Read the byte before the lines too, to check that they start a line.
	lead := min(b.Start, 1)
	buf := make([]byte, lead+b.Len())
	if _, err := io.ReadFull(io.NewSectionReader(h.Rec, b.Start-lead, int64(len(buf))), buf); err != nil {
		return nil, b, err
	}
	lines := buf[lead:]
	if !slices.Contains(buf[:lead], '\n') && lead > 0 || !bytes.HasSuffix(lines, []byte("\n")) || uint64(bytes.Count(lines, []byte("\n"))) != records {
		return nil, b, damage
	}
	matched := b.Matches(lines)
	l.Apply(first, lines)
	if summed && !matched && !b.Matches(lines) {
		damage.Err = segment.ErrChecksum
		return nil, b, damage
	}
	b.CRC = checksum.Update(0, lines)
	b.JSON = b.JSON && len(rangesWithin(l.all.Records, first, first+records)) == 0 // a blank line is not JSON
	return lines, b, nil
}
