package restore

import (
	"bytes"
	"errors"
	"slices"

	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

// comparison is the result of comparing the copy with the evidence that earlier repairs have kept of lost records.
type comparison struct {
	hasEvidence bool
	confirmed   []lost.Block // the blocks whose checksums the copy's records match, ordered by First
}

// confirms reports whether the checksums confirm all of the copy's records [first, next).
func (c *comparison) confirms(first, next uint64) bool {
	for _, b := range c.confirmed {
		if b.First <= first {
			first = max(first, b.Next)
		}
	}
	return first >= next
}

// compareEvidence compares the copy with all evidence of the segment, and sets s.source.diverged if they disagree. A copy
// that has diverged can still have records of the right lengths, so one disagreement discredits all that no checksum
// confirms. Only the first call reads the copy.
func (s *survey) compareEvidence() *comparison {
	if s.compared != nil {
		return s.compared
	}
	known, _, err := lost.Load(s.FS, s.pair)
	if errors.As(err, new(*segment.CorruptError)) {
		s.Warn(err.Error() + "; it cannot confirm the records whose loss an earlier repair has accepted")
	} else {
		s.fail(err)
	}
	c := &comparison{hasEvidence: len(known.Runs)+len(known.Blocks) > 0}
	s.compared = c

	for _, b := range known.Blocks {
		if !s.isCurrent(b) {
			continue
		}
		// The repair may have accepted an edit of the other records, so either log can have them as they were summed.
		fromCopy, fromLog, mixed, ok := s.assemble(&known, b)
		switch {
		case !ok:
		case b.Matches(fromCopy) || b.Matches(fromLog):
			c.confirmed = append(c.confirmed, b)
		case !mixed || int64(len(fromCopy)) == b.Bytes: // Another size may be due to an edit of the log's own lines.
			s.source.diverged = true
		}
	}
	for _, run := range known.Runs {
		for k := run.First; k < run.Next() && s.err == nil && !s.source.diverged; k++ {
			line := s.checkedCopy(k, run.Next())
			if !isBlank(line) && len(line) != known.Length(k) && !c.confirms(k, k+1) && !bytes.Equal(line, s.ownLine(k)) {
				s.source.diverged = true
			}
		}
	}
	return c
}

// isCurrent reports whether the old checksum b still describes records of the segment. An earlier release does not
// remove the checksums that its erasures outdate.
func (s *survey) isCurrent(b lost.Block) bool {
	return s.err == nil && b.Next <= s.records && b.Erased == s.erasures.Items(s.pair.Base+b.First, s.pair.Base+b.Next)
}

// assemble returns two versions of the lines of b, which prefer those of the copy and those of the log. mixed is set if
// the copy lacks some of them. ok is false if the log lacks none, or if both logs lack one. In the latter case, both
// versions are nil.
func (s *survey) assemble(known *lost.Evidence, b lost.Block) (fromCopy, fromLog []byte, mixed, ok bool) {
	// A length that is far off must not exhaust the memory.
	for k := b.First; k < b.Next && int64(max(len(fromCopy), len(fromLog))) <= 2*b.Bytes+int64(s.MaxLine); k++ {
		copied, own := s.checkedCopy(k, b.Next), s.ownLine(k)
		if length := known.Length(k); length > 0 && length <= s.MaxLine+1 && s.erasures.Erased(s.pair.Base+k) {
			own = append(bytes.Repeat([]byte{erasure.Blank}, length-1), '\n')
		}
		switch {
		case copied == nil && own == nil:
			return nil, nil, false, false
		case copied == nil:
			copied, mixed = own, true
		case own == nil:
			own, ok = copied, true
		}
		fromCopy, fromLog = append(fromCopy, copied...), append(fromLog, own...)
	}
	return fromCopy, fromLog, mixed, ok
}

// ownLine returns the line at which the index has record k. It returns nil if that is damaged, or if a repair wrote it.
func (s *survey) ownLine(k uint64) []byte {
	if k >= s.indexed {
		return nil
	}
	position := s.entry(k)
	line := s.read(position, s.entry(k+1))
	if !bytes.HasSuffix(line, newline) || s.isFiller(line, position) || !s.plausible(k, line, position) {
		return nil
	}
	return line
}

// copyHoldsLeft reports whether the copy has some of the records that are left, and may be trusted with them once a
// repair has accepted the loss of the others.
func (p *planner) copyHoldsLeft() bool {
	return slices.ContainsFunc(p.left, func(r leftRange) bool {
		switch {
		case r.gap, r.obstacle == otherHash, r.obstacle == noHash, r.obstacle == otherLines, r.obstacle == noID:
			return false
		case r.obstacle == otherSum && !p.compareEvidence().hasEvidence: // Otherwise the checksum may cover blank lines.
			return false
		}
		for k := r.first; k < r.next && p.err == nil && !p.source.diverged; k++ {
			if line := p.checkedCopy(k, r.next); !isBlank(line) && !bytes.Equal(line, p.ownLine(k)) {
				return true
			}
		}
		return false
	})
}
