package erasure

import (
	"bytes"
	"io"
	"slices"
	"sort"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

// ApplyTo overwrites the listed bytes in a locked segment, and renews its checksums. It reads and writes only the
// checksum blocks of the listed records, unless the segment is compressed. It may be repeated after any failure.
// If one of those blocks is damaged, it changes nothing and returns a [*segment.CorruptError].
// It also drops the checksums that a repair has kept of those blocks.
func (l *List) ApplyTo(r *segment.Rewrite) error {
	c, err := l.plan(r)
	if err != nil {
		return err
	}
	if err := lost.DropChecksums(r.FS, r.Segment.Pair, l.Changes); err != nil {
		return err
	}
	return r.Apply(c.splices, c.renewed)
}

// Try returns the damage that would make [List.ApplyTo] fail, and otherwise reports whether that would change any
// byte of the records. It changes nothing.
func (l *List) Try(r *segment.Rewrite) (changes bool, err error) {
	c, err := l.plan(r)
	if h := r.Segment; err == nil && h.IsCompressed && c.differs {
		_, err = io.Copy(io.Discard, io.NewSectionReader(segment.Stepped(h.Rec, r.Step), 0, h.RecInfo.Size))
	}
	return c.differs, err
}

// change describes how one segment must be rewritten to apply a list of erasures.
type change struct {
	splices []segment.Splice // each replaces a run of lines by a copy in which the listed bytes are overwritten
	renewed checksum.Blocks  // the new checksums of those runs, where the segment has checksums
	differs bool             // some listed bytes are not overwritten yet
}

// plan checks each affected run of lines, and computes its new checksum.
func (l *List) plan(r *segment.Rewrite) (c change, err error) {
	h := r.Segment
	sums, err := checksum.ReadAll(r.FS, h.Checksums())
	if err != nil {
		return c, err
	}
	if h.Idx == nil {
		return c, &segment.CorruptError{Path: h.Index, Offset: h.Base, Err: segment.ErrNoIndex}
	}
	// After a line was inserted or deleted among lines of equal length, only the size shows that the index is wrong.
	count := index.Count(h.IdxInfo.Size)
	if end, err := index.Entry(h.Idx, count); err != nil && count > 0 {
		return c, err
	} else if end != h.RecInfo.Size {
		if _, err := h.Rec.ReadAt(make([]byte, 1), 0); err != nil && err != io.EOF {
			return c, err // a damaged seek table explains the size
		}
		return c, &segment.CorruptError{Path: h.Path(), Offset: h.Base, Records: count, End: h.RecInfo.Size, Err: segment.ErrIndexMismatch}
	}
	listed := l.Within(h.Base, h.Base+count)
	next := uint64(0) // the first record of the segment that is in no splice yet
	for _, changed := range listed.Changed() {
		for next = max(next, changed.From-h.Base); next < changed.To-h.Base; {
			b, summed, err := blockAt(h, sums, next, changed.To-h.Base)
			if err == nil {
				err = r.Step(0)
			}
			if err != nil {
				return c, err
			}
			_, after, differs, err := l.erasedLines(h, b, summed)
			if err != nil {
				return c, err
			}
			c.differs = c.differs || differs
			if summed {
				c.renewed = append(c.renewed, after)
			}
			c.splices = append(c.splices, segment.Splice{Start: b.Start, End: b.End, Size: b.Len(), Bytes: func() ([]byte, error) {
				lines, _, _, err := l.erasedLines(h, b, summed)
				return lines, err
			}})
			next = b.Next
		}
	}
	return c, nil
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

// erasedLines returns the lines of b with the list applied, their checksum, and whether the file differs from them.
// If summed is set, b's checksum must match the lines before or after that, because an interrupted erasure may have
// renewed it already.
func (l *List) erasedLines(h *segment.Handle, b checksum.Block, summed bool) (lines []byte, after checksum.Block, differs bool, err error) {
	first, records := h.Base+b.First, b.Next-b.First
	damage := &segment.CorruptError{Path: h.Path(), Offset: first, Records: records, Position: b.Start, End: b.End, Err: segment.ErrIndexMismatch}
	if b.Len() <= 0 || b.End > h.RecInfo.Size {
		return nil, b, false, damage
	}
	// Read the byte before the lines too, to check that they start a line.
	lead := min(b.Start, 1)
	buf := make([]byte, lead+b.Len())
	if _, err := io.ReadFull(io.NewSectionReader(h.Rec, b.Start-lead, int64(len(buf))), buf); err != nil {
		return nil, b, false, err
	}
	lines = buf[lead:]
	if !slices.Contains(buf[:lead], '\n') && lead > 0 || !bytes.HasSuffix(lines, []byte("\n")) || uint64(bytes.Count(lines, []byte("\n"))) != records {
		return nil, b, false, damage
	}
	before := bytes.Clone(lines)
	l.Apply(first, lines)
	if summed && !b.Matches(before) && !b.Matches(lines) {
		damage.Err = segment.ErrChecksum
		return nil, b, false, damage
	}
	b.CRC = checksum.Update(0, lines)
	b.JSON = b.JSON && len(rangesWithin(l.all.Records, first, first+records)) == 0 // a blank line is not JSON
	return lines, b, !bytes.Equal(before, lines), nil
}
