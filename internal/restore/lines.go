package restore

import (
	"bytes"
	"hash/maphash"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

const (
	// lookahead is the number of valid lines among which the end of a damaged run is searched for.
	lookahead = 4096
	// openEnded is how many records are requested from the copy at once if their number is unknown.
	openEnded = 1 << 16
)

// stretch is a range of records that no checksum can confirm. It begins at the planner's position.
type stretch struct {
	next uint64 // the record after it
	end  int64  // the position after it in the file
	open bool   // it is the end of the log, so more records may follow
}

// compare checks the records up to next line by line, and replaces those that are evidently damaged. The file has them
// up to the position end. If open is set, any lines after the records that the log must have are left as they are.
func (p *planner) compare(next uint64, end int64, open bool) {
	s := stretch{next, end, open}
	// If a line was inserted or deleted, only the copy can show which. A line that is not erased as listed may have moved too.
	k, all := p.k, p.source.unsaved
	for _, line := range p.lines(&p.local, p.at, end) {
		all = all || p.exposed(k, line)
		k++
	}
	all = all || k < next || k > next && !open
	for p.proceeds() {
		for _, line := range p.lines(&p.local, p.at, end) {
			p.checkListed(line)
			if !p.expects(s, p.k, p.out) || !p.intact(s, line, all) {
				break
			}
			p.keep(line)
		}
		if !p.expects(s, p.k, p.out) && (open || p.at == end) {
			return
		}
		next, reason := p.replaceLines(s)
		if reason != "" && !p.leaveLines(s, next, reason) {
			return
		}
	}
}

// expects reports whether s has a record k, which would begin at the position out.
func (p *planner) expects(s stretch, k uint64, out int64) bool {
	// Nothing shows where a missing last segment ended, so it gets all that the copy has. The records that a
	// writer has saved were acknowledged, even if it could no longer index them.
	return k < s.next || s.open && (out < p.synced || (p.handle == nil || p.source.unsaved) && p.pair.Base+k < p.source.end)
}

// intact reports whether line is the next record. Unless all is set, it asks the copy only about a doubtful line.
func (p *planner) intact(s stretch, line []byte, all bool) bool {
	plausible := p.plausible(p.k, line, p.at)
	if plausible && (!all || p.judge(p.k, line) == genuine) {
		return true
	}
	if other := p.copied(p.k, s.next); other != nil {
		return bytes.Equal(line, other) && p.judge(p.k, line) != forged
	}
	return plausible
}

// plausible reports whether the log's own evidence allows line, which is at position, to be record k.
func (p *planner) plausible(k uint64, line []byte, position int64) bool {
	if line == nil {
		return false
	}
	if verdict := p.judge(k, line); verdict == genuine || verdict == forged {
		return verdict == genuine
	}
	if k < p.indexed && p.entry(k+1)-p.entry(k) != int64(len(line)) || p.exposed(k, line) {
		return false
	}
	return p.erasures.Explains(p.pair.Base+k, line[:len(line)-1]) || p.valid(line, position) && !p.isGap(k, line, position)
}

// valid reports whether the log's writer could have stored line at position.
func (p *planner) valid(line []byte, position int64) bool {
	if line == nil {
		return false
	} else if p.meta != nil && p.meta.Strict(p.pair.Base, position) {
		return jsonl.CheckStrict(line[:len(line)-1], p.MaxLine) == nil
	}
	return jsonl.CheckFrame(line[:len(line)-1], p.MaxLine) == nil
}

// isGap reports whether line, which is at position, is the blank line that a repair has left for the lost record k.
func (p *planner) isGap(k uint64, line []byte, position int64) bool {
	return line != nil && p.quarantined.Gap(line[:len(line)-1], position, position+int64(len(line))-1) != "" && !p.erasures.Erased(p.pair.Base+k)
}

// copied returns record k of the copy with the log's erasures applied, or nil if the copy has no sound version of it.
// It reads ahead up to the record limit.
func (p *planner) copied(k, limit uint64) []byte {
	if k >= limit {
		limit = k + openEnded
	}
	return p.copiedAt(p.pair.Base+k, p.pair.Base+limit)
}

func (p *planner) copiedAt(offset, limit uint64) []byte {
	line, err := p.source.checked.line(offset, limit)
	p.fail(err)
	if line == nil || p.withheld(offset, line) {
		return nil
	}
	return p.erased(offset, line)
}

// replaceLines replaces the damaged lines at the planner's position with records of the copy, up to the next line that
// both have. If it cannot, it returns the reason and the record that it has reached.
func (p *planner) replaceLines(s stretch) (k uint64, reason string) {
	h := hunk{from: p.spool.size, end: -1, evidence: bySignature}
	var ahead map[uint64]int64
	seed := maphash.MakeSeed()
	for k = p.k; p.err == nil; k++ {
		same := p.at + h.size // the position of record k if nothing has moved
		if !p.expects(s, k, p.out+h.size) {
			h.end = s.end
			if s.open && same <= s.end && bytes.IndexByte(p.read(same-1, same), 0) == 0 {
				h.end = same
			} else if s.open {
				h.end = p.skipLines(k-p.k, s.end)
			}
			break
		}
		line := p.copied(k, s.next)
		if line == nil {
			h.end = p.resume(s, k, same)
			if h.end < 0 {
				return k, notInCopy
			}
			break
		}
		if ahead == nil {
			ahead = p.validLines(seed, s.end)
		}
		if after := same + int64(len(line)); k > p.k && after <= s.end && bytes.Equal(line, p.read(same, after)) {
			h.end = same
			break
		} else if position, ok := ahead[maphash.Bytes(seed, line)]; ok && (k > p.k || position > p.at) {
			h.end = position
			break
		}
		out := p.out + h.size
		switch verdict := p.judge(k, line); {
		case verdict == forged, verdict == unknown:
			return k, otherHash
		case verdict == genuine:
		case !p.plausible(k, line, out), !p.broken && out < p.synced && p.synced < out+int64(len(line)):
			return k, otherLines
		default:
			h.evidence = byNeighbors
		}
		_, err := p.spool.Write(line)
		p.fail(err)
		h.size += int64(len(line))
	}
	if k == p.k && p.judge(k, p.copied(k, k+1)) != genuine {
		h.evidence = byNeighbors // The lines are only removed.
	}
	switch {
	case h.evidence == bySignature || p.err != nil:
	case !p.source.sameID:
		return k, noID
	case !p.neighborsMatch(s, k, h):
		return k, otherLines
	}
	p.wrongSums = true
	p.replace(h)
	return k, ""
}

// validLines returns the positions of the next valid lines of the file, by their hashes.
func (p *planner) validLines(seed maphash.Seed, end int64) map[uint64]int64 {
	positions := map[uint64]int64{}
	for l, line := range p.lines(&p.local, p.at, end) {
		if len(positions) == lookahead {
			break
		}
		// Erased records of one length all look alike.
		if hash := maphash.Bytes(seed, line); p.valid(line, l.Start) && !isBlank(line) {
			if _, seen := positions[hash]; !seen {
				positions[hash] = l.Start
			}
		}
	}
	return positions
}

// resume returns the position of record k, which the copy lacks, or -1 if it is unknown. The file has it at the position
// same if nothing has moved.
func (p *planner) resume(s stretch, k uint64, same int64) int64 {
	if k == p.k {
		return -1
	}
	for _, position := range []int64{min(same, s.end), p.skipLines(k-p.k, s.end)} {
		for l, line := range p.lines(&p.local, position, s.end) {
			if p.judge(k, line) == genuine || k < p.indexed && (p.plausible(k, line, position) || p.isGap(k, line, position)) || l.NUL() && l.NULStart == same {
				return position
			}
			break
		}
	}
	// The file was truncated, unless a valid line is left. That could be a record which is newer than the copy.
	if same >= s.end && len(p.validLines(maphash.MakeSeed(), s.end)) == 0 {
		return s.end
	}
	return -1
}

// neighborsMatch reports whether the log and the copy agree around h, which holds the records up to next. It also
// requires that the lines which h replaces are evidently wrong. Of two valid records, either could be the right one.
func (p *planner) neighborsMatch(s stretch, next uint64, h hunk) bool {
	k, replaced := p.k, p.countLines(p.at, h.end)
	inserted := next == p.k && !s.open && p.k+p.countLines(p.at, s.end) > s.next
	for l, line := range p.lines(&p.local, p.at, h.end) {
		if p.plausible(k, line, l.Start) && !inserted && !p.source.unsaved {
			return false
		}
		k++
	}
	first := p.pair.Base + p.k
	if p.k > 0 {
		// The line before is the one that was kept last, unless it is damaged too.
		before := p.copiedAt(first-1, first)
		restored := len(p.hunks) > 0 && p.hunks[len(p.hunks)-1].next == p.k
		left := len(p.left) > 0 && p.left[len(p.left)-1].next == p.k
		if before == nil && replaced != next-p.k && h.end-p.at != h.size && !p.source.unsaved {
			return false // Without it, nothing shows that lines were inserted or deleted here and not earlier.
		} else if before != nil && !restored && !left && !bytes.Equal(before, p.read(max(p.at-int64(len(before)), 0), p.at)) {
			return false
		}
	} else if first > 0 && !p.agrees(first-1) {
		return false
	}
	return next < s.next || s.open || p.agrees(p.pair.Base+next)
}

// agrees reports whether the log and the copy have the same record at offset, or one of them has none.
func (p *planner) agrees(offset uint64) bool {
	log, err := p.openLog()
	if err != nil {
		p.fail(err)
		return false
	}
	defer log.Close() // It was only read.
	own := p.newWindow(log, reader.MismatchFail, 0)
	line, err := own.line(offset, offset+1)
	p.fail(err)
	other := p.copiedAt(offset, offset+1)
	return isBlank(line) || other == nil || bytes.Equal(p.erased(offset, line), other)
}

// leaveLines leaves the damaged records from the planner's position up to next, or at least one. It reports whether the
// place of the following record is known, so that the comparison can go on.
func (p *planner) leaveLines(s stretch, next uint64, reason string) bool {
	gaps := false
	for _, line := range p.lines(&p.local, p.at, s.end) {
		if gaps && p.k >= next || !p.isGap(p.k, line, p.at) {
			break
		}
		p.note(leftRange{p.k, p.k + 1, reason, true})
		p.keep(line)
		gaps = true
	}
	if gaps {
		return true
	}
	next = max(next, p.k+1)
	if next <= s.next && s.next <= p.indexed && s.end-p.at == p.entry(s.next)-p.entry(p.k) {
		size := p.entry(next) - p.entry(p.k)
		p.leave(p.k, next, reason)
		p.k, p.at, p.out = next, p.at+size, p.out+size
		return true
	}
	p.leave(p.k, s.next, reason)
	p.k, p.at = s.next, s.end
	return false
}
