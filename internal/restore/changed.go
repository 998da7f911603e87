package restore

import (
	"bytes"
	"errors"
	"slices"

	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

// This file finds changed records that a repair has hidden. A block that loses a record gets a new checksum, which also
// covers a flipped bit in another of its records. The evidence of the loss still has the old checksum.

// changedBlocks returns the blocks of the evidence whose old checksum the copy's records match, whereas the log's own do
// not. It omits those in which a repair has accepted an edit. In an audit log, the signed hashes do this job.
func (s *survey) changedBlocks() (changed []lost.Block) {
	if s.signed != nil {
		return nil
	}
	known, _, err := lost.Load(s.FS, s.pair)
	if !errors.As(err, new(*segment.CorruptError)) { // A restore that has records to confirm warns of a damaged file.
		s.fail(err)
	}
	for _, b := range known.Blocks {
		if !s.isCurrent(b) || known.MayBeEdited(b.First, b.Next) {
			continue
		}
		if fromCopy, fromLog, _, _ := s.assemble(&known, b); b.Matches(fromCopy) && !b.Matches(fromLog) {
			changed = append(changed, b)
		}
	}
	return changed
}

// original returns the copy's record k if that lies in a changed block, whose old checksum confirms it. Otherwise it
// returns nil.
func (s *survey) original(k uint64) []byte {
	i := slices.IndexFunc(s.changed, func(b lost.Block) bool { return b.First <= k && k < b.Next })
	if i < 0 {
		return nil
	}
	return s.checkedCopy(k, s.changed[i].Next)
}

// isChanged reports whether line has the length of record k, but an old checksum shows that it has other bytes. A line
// of another length is a deliberate edit or new damage.
func (s *survey) isChanged(k uint64, line []byte) bool {
	original := s.original(k)
	return original != nil && len(line) == len(original) && !bytes.Equal(line, original)
}

// changedInPlace reports whether the index has record k at position, and the line there is changed.
func (s *survey) changedInPlace(k uint64, position int64) bool {
	return len(s.changed) > 0 && s.entry(k) == position && s.isChanged(k, s.ownLine(k))
}

// confirmedByEvidence reports whether r replaces only blank and changed lines, each with a record that an old checksum
// confirms.
func (s *survey) confirmedByEvidence(r replacement) bool {
	k := r.first
	for _, line := range s.lines(r.start, r.end) {
		fillsGap := line != nil && isBlank(line) && (s.compareEvidence().confirms(k, k+1) || s.original(k) != nil)
		if k == r.next || !fillsGap && !s.isChanged(k, line) {
			return false
		}
		k++
	}
	return k > r.first && k == r.next
}
