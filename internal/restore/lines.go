package restore

import (
	"bytes"
	"cmp"
	"hash/maphash"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// planLines plans a span that no checksum can confirm, and that begins at the cursor. It keeps the lines that seem
// intact, and replaces each run of evidently damaged ones with records of the copy. At the end of the log, any lines
// after the records that it must have stay as they are.
func (p *planner) planLines(s span) {
	checkAll := p.source.unsaved || p.mayHaveMoved(s, p.at)
	for p.proceeds() {
		for _, line := range p.lines(p.at.position, s.stop) {
			p.requireListed(p.at, line)
			if !p.expects(s, p.at) || !p.intact(s, p.at, line, checkAll) {
				break
			}
			p.keep(line)
		}
		surplus := p.at.position != s.stop && !s.open
		if !p.expects(s, p.at) && !surplus {
			return
		}

		r, obstacle := p.propose(s)
		// A signed erasure does not cover the length of its blank line, so the copy must pass the other tests too.
		if obstacle == "" && r.evidence != bySignature {
			obstacle = p.objection(s, &r)
		}
		if obstacle == "" {
			p.wrongSums = true
			p.replace(r)
		} else if !p.leaveLines(s, r.next, obstacle) {
			return
		}
	}
}

// mayHaveMoved reports whether lines seem to be inserted or deleted in the span sp, which begins at the cursor at. A
// valid line may then be at the offset of another record, and only the copy can show which.
func (s *survey) mayHaveMoved(sp span, at cursor) bool {
	k := at.record
	textAtErasedOffset := false
	for _, line := range s.lines(at.position, sp.stop) {
		textAtErasedOffset = textAtErasedOffset || s.exposed(k, line)
		k++
	}
	tooFewLines := k < sp.Next
	tooManyLines := k > sp.Next && !sp.open // At the end of the log, further lines can be newer records.
	return textAtErasedOffset || tooFewLines || tooManyLines
}

// expects reports whether the span sp must have another record at the cursor at.
func (s *survey) expects(sp span, at cursor) bool {
	if at.record < sp.Next {
		return true
	}
	// Nothing shows where a missing last segment ended, so it gets all that the copy has. So does a log whose copy is
	// its own writer's BASE.unsaved-OFFSET file: those records were acknowledged, even if they were never indexed.
	takesAll := s.file.missing() || s.source.unsaved
	inCopy := s.pair.Base+at.record < s.source.end
	return sp.open && (at.restored < s.durable || takesAll && inCopy)
}

// intact reports whether line is the record of the span sp that belongs at the cursor at. A plausible line is compared
// with the copy only if it lies in a changed block, or if checkAll is set and no signed hash confirms it.
func (s *survey) intact(sp span, at cursor, line []byte, checkAll bool) bool {
	if s.isChanged(at.record, line) {
		return false
	}
	plausible := s.plausible(at.record, line, at.position)
	if plausible && (!checkAll || s.judge(at.record, line) == genuine) {
		return true
	}
	if other := s.checkedCopy(at.record, sp.Next); other != nil {
		return bytes.Equal(line, other) && s.judge(at.record, line) != forged
	}
	return plausible
}

// plausible reports whether the signed hashes, the index and the erasures allow line, at position, to be record k.
func (s *survey) plausible(k uint64, line []byte, position int64) bool {
	if line == nil {
		return false
	}
	if verdict := s.judge(k, line); verdict == genuine || verdict == forged {
		return verdict == genuine
	}
	wrongLength := k < s.indexed && s.entry(k+1)-s.entry(k) != int64(len(line))
	if wrongLength || s.exposed(k, line) {
		return false
	}
	erased := s.erasures.Explains(s.pair.Base+k, line[:len(line)-1])
	return erased || s.valid(line, position) && !s.isGap(k, line, position)
}

// valid reports whether line passes the validation that the log's writer used at position.
func (s *survey) valid(line []byte, position int64) bool {
	if line == nil {
		return false
	} else if s.meta != nil && s.meta.Strict(s.pair.Base, position) {
		return jsonl.CheckStrict(line[:len(line)-1], s.MaxLine) == nil
	}
	return jsonl.CheckFrame(line[:len(line)-1], s.MaxLine) == nil
}

// isGap reports whether line, which is at position, is the blank line that a repair has left for the lost record k.
func (s *survey) isGap(k uint64, line []byte, position int64) bool {
	return s.isFiller(line, position) && !s.erasures.Explains(s.pair.Base+k, line[:len(line)-1])
}

// isFiller reports whether line, which is at position, is blank and lies in a range that a repair has quarantined.
func (s *survey) isFiller(line []byte, position int64) bool {
	return line != nil && s.quarantined.Gap(line[:len(line)-1], position, position+int64(len(line))-1) != ""
}

// fillerSize returns the size of the line at position if a repair has written and indexed it in the place of record k,
// and otherwise 0. That size need not be the record's, so the index says nothing about the latter.
func (s *survey) fillerSize(k uint64, position int64) int64 {
	if len(s.quarantined) == 0 || k >= s.indexed || s.entry(k) != position {
		return 0
	}
	line := s.read(position, s.entry(k+1))
	if !bytes.HasSuffix(line, newline) || !s.isFiller(line, position) {
		return 0
	}
	return int64(len(line))
}

// propose returns a replacement for the damaged lines at the cursor, within the span s. It appends records of the copy
// to the spool until it reaches one that the file has too. It does not move the cursor. If it returns an obstacle,
// r.next is the record at which it met that.
func (p *planner) propose(s span) (r replacement, obstacle string) {
	r = replacement{first: p.at.record, start: p.at.position, from: p.spool.Size(), evidence: bySignature}
	var later map[uint64]int64 // the positions of the valid lines after the cursor, by their hashes
	ahead := p.at              // where the next record is if the damage has moved nothing
	for p.err == nil {
		r.next = ahead.record
		if !p.expects(s, ahead) {
			r.end = p.endOfRecords(s, p.at, ahead)
			break
		}
		line := p.checkedCopy(ahead.record, s.Next)
		if line == nil {
			r.end = p.startOfUncopied(s, p.at, ahead)
			if r.end < 0 {
				return r, notInCopy
			}
			break
		}

		// The damage ends where the file has this line. The line at the cursor does not count, because it was rejected.
		if later == nil {
			later = p.validLines(r.start, s.stop)
		}
		if r.size > 0 && p.holds(line, ahead.position, s.stop) {
			r.end = ahead.position
			break
		}
		filler := p.fillerSize(ahead.record, ahead.position)
		// A blank or changed line holds the place of its record, so a later line that is equal is another record.
		inPlace := filler > 0 || p.changedInPlace(ahead.record, ahead.position)
		if position, ok := later[hashLine(line)]; ok && !inPlace && (r.size > 0 || position > r.start) {
			r.end = position
			break
		}

		size := int64(len(line))
		crossesWatermark := !p.incomplete && ahead.restored < p.durable && p.durable < ahead.restored+size
		switch p.judge(ahead.record, line) {
		case forged:
			return r, otherHash
		case unknown:
			return r, noHash
		case unsigned:
			fits := p.plausible(ahead.record, line, ahead.restored) && !crossesWatermark
			fills := filler > 0 && (isBlank(line) || p.valid(line, ahead.restored))
			if !fits && !fills {
				return r, otherLines
			}
			if r.evidence != byNeighbors && p.erasedWithSignature(ahead.record, line) {
				r.evidence = byErasures
			} else {
				r.evidence = byNeighbors
			}
		}
		p.write(line)
		r.size += size
		r.moves = r.moves || filler > 0 && filler != size
		ahead.insert(size)
		ahead.skipTo(ahead.record, ahead.position+cmp.Or(filler, size))
	}
	// If lines are only removed, a signed hash can confirm that through the record that takes their place.
	if r.size == 0 && p.judge(r.first, p.checkedCopy(r.first, r.first+1)) != genuine {
		r.evidence = byNeighbors
	}
	return r, ""
}

// endOfRecords returns where damage ends that runs from the cursor at through the last record of the span sp. ahead is
// the place after that record if nothing has moved. At the end of the log, later lines may be newer records.
func (s *survey) endOfRecords(sp span, at, ahead cursor) int64 {
	switch {
	case !sp.open:
		return sp.stop
	case s.followsNUL(ahead.position, sp.stop):
		return ahead.position
	}
	return s.afterLines(ahead.record-at.record, at.position, sp.stop)
}

// startOfUncopied returns where the file has the first record after some damage that the copy lacks, or -1 if that is
// unknown. The damage begins at the cursor at, within the span sp. ahead is the place of the record if nothing has moved.
func (s *survey) startOfUncopied(sp span, at, ahead cursor) int64 {
	k := ahead.record
	if k == at.record {
		return -1
	}
	bySize, byCount := min(ahead.position, sp.stop), s.afterLines(k-at.record, at.position, sp.stop)
	for _, position := range []int64{bySize, byCount} {
		for l, line := range s.lines(position, sp.stop) {
			fitsIndex := k < s.indexed && (s.plausible(k, line, position) || s.isGap(k, line, position))
			zeroedInPlace := l.NUL() && l.NULStart == ahead.position
			if s.judge(k, line) == genuine || fitsIndex || zeroedInPlace {
				return position
			}
			break
		}
	}
	// The file was truncated, unless a valid line is left. That could be a record which is newer than the copy.
	if ahead.position >= sp.stop && len(s.validLines(at.position, sp.stop)) == 0 {
		return sp.stop
	}
	return -1
}

var hashSeed = maphash.MakeSeed()

func hashLine(line []byte) uint64 { return maphash.Bytes(hashSeed, line) }

// maxValidLines is the number of valid lines among which the end of some damage is searched for.
const maxValidLines = 4096

// validLines returns the positions of the first valid lines in the bytes [start, end) of the file, by their hashes. It
// omits blank lines, because erased records of one length all look alike.
func (s *survey) validLines(start, end int64) map[uint64]int64 {
	positions := map[uint64]int64{}
	for l, line := range s.lines(start, end) {
		if len(positions) == maxValidLines {
			break
		}
		hash := hashLine(line)
		if _, seen := positions[hash]; !seen && s.valid(line, l.Start) && !isBlank(line) {
			positions[hash] = l.Start
		}
	}
	return positions
}

// objection decides whether it is safe to apply the replacement r in the span s, although no current checksum or
// signature confirms its records. It returns the reason to refuse r, as a text for the user, or "" if there is none.
//
// If r replaces blank or changed lines, and the checksums that an earlier repair kept confirm it, objection accepts
// r and sets r.evidence to byChecksum. Otherwise all of the following must hold:
//   - The copy is of this log, and does not contradict the lengths and checksums that earlier repairs have kept.
//   - The lines that r replaces are evidently wrong.
//   - The log and the copy agree on the records before and after r.
//
// If the log and the copy share no record after r, the last test proves nothing. objection then sets r.uncompared, so
// that the report can tell the user.
func (p *planner) objection(s span, r *replacement) string {
	p.compareEvidence() // This finds out whether the copy has diverged.
	if p.confirmedByEvidence(*r) && p.agreesBefore(*r) {
		r.evidence = byChecksum
		return ""
	}
	if p.source.diverged {
		return otherEvidence
	}
	if !p.source.sameLog {
		return noID
	}
	// Of two plausible versions of a record, either could be the right one, unless the writer itself saved the copy's.
	removesSurplus := r.size == 0 && !s.open && r.first+p.countLines(r.start, s.stop) > s.Next
	if !removesSurplus && !p.source.unsaved && p.replacesPlausible(*r) {
		return otherLines
	}
	// A repair that has renumbered records may have written fewer blank lines than the copy has records for them.
	if r.moves && p.countLines(r.start, r.end) != r.next-r.first {
		return otherLines
	}
	if !p.agreesBefore(*r) {
		return otherLines
	}
	// Within the span, a replacement ends where the file has the copy's next record, if the copy has one.
	if r.next < s.Next && !isBlank(p.checkedCopy(r.next, s.Next)) {
		return ""
	}
	// A copy that has diverged within the replaced records differs only after them. One search serves a whole gap.
	at, agrees := p.compare(max(p.pair.Base+r.next, p.searched), p.source.end)
	p.searched, r.uncompared = at, at == p.source.end && !p.source.unsaved && r.evidence == byNeighbors
	if !agrees {
		return otherLines
	}
	return ""
}

// replacesPlausible reports whether one of the lines that r replaces could be the record at its offset.
func (s *survey) replacesPlausible(r replacement) bool {
	k := r.first
	for l, line := range s.lines(r.start, r.end) {
		if s.plausible(k, line, l.Start) && s.fillerSize(k, l.Start) == 0 && !s.isChanged(k, line) {
			return true
		}
		k++
	}
	return false
}

// agreesBefore reports whether the record before the replacement r supports that r is in the right place.
func (p *planner) agreesBefore(r replacement) bool {
	offset := p.pair.Base + r.first
	if r.first == 0 {
		_, agrees := p.compare(max(offset, 1)-1, offset)
		return agrees
	}
	before := p.checkedCopyAt(offset-1, offset)
	if before == nil || isBlank(before) && p.fillerSize(r.first-1, p.entry(r.first-1)) > 0 {
		// Without that record, nothing would show that lines were inserted or deleted here and not earlier.
		sameCount := p.countLines(r.start, r.end) == r.next-r.first
		sameSize := r.end-r.start == r.size
		return sameCount || sameSize || p.source.unsaved
	}
	wasReplaced := len(p.replacements) > 0 && p.replacements[len(p.replacements)-1].next == r.first
	wasLeft := len(p.left) > 0 && p.left[len(p.left)-1].next == r.first
	return wasReplaced || wasLeft || p.holds(before, max(r.start-int64(len(before)), 0), r.start)
}

// compare compares the first record at the offsets [from, to) that both the log and the copy have. It returns the offset
// of that record, or to if there is none.
func (s *survey) compare(from, to uint64) (at uint64, agrees bool) {
	log, err := s.openLog()
	if err != nil {
		s.fail(err)
		return to, false
	}
	defer log.Close() // It was only read.
	own := s.newWindow(log, reader.MismatchFail, 0)
	for offset := from; offset < to && s.err == nil; offset++ {
		line, err := own.line(offset, to)
		s.fail(err)
		if other := s.checkedCopyAt(offset, to); !isBlank(line) && !isBlank(other) {
			return offset, bytes.Equal(s.erased(offset, line), other)
		}
	}
	return to, true
}

// leaveLines leaves the damaged records from the cursor up to next, or at least one, and moves the cursor past them. If
// it cannot tell where they end, it leaves the rest of the span s and returns false.
func (p *planner) leaveLines(s span, next uint64, obstacle string) bool {
	first := p.at.record
	next = max(next, first+1)

	// Blank lines for lost records are no new damage, and each of them is exactly one record.
	for _, line := range p.lines(p.at.position, s.stop) {
		k := p.at.record
		if k == next || !p.isGap(k, line, p.at.position) {
			break
		}
		p.addLeft(leftRange{first: k, next: k + 1, obstacle: obstacle, gap: true})
		p.keep(line)
	}
	if p.at.record > first {
		return true
	}

	// The index shows where the records end, if the rest of the span still has the size that it gives.
	indexed := next <= s.Next && s.Next <= p.indexed
	if indexed && s.stop-p.at.position == p.entry(s.Next)-p.entry(first) {
		p.leave(first, next, obstacle)
		p.at.pass(next-first, p.entry(next)-p.entry(first))
		return true
	}
	p.leave(first, s.Next, obstacle)
	p.at.skipTo(s.Next, s.stop)
	return false
}
