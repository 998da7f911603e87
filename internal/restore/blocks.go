package restore

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/checksum"
)

// reach is how many bytes before and after their expected position lines are searched for.
const reach = checksum.BlockBytes

// span is a run of records that are planned together: checksum blocks, or records that have no checksum.
type span struct {
	// Block gives the records, and their positions before the damage. End is -1 if no checksum block follows.
	checksum.Block
	summed bool  // the records have a checksum
	open   bool  // the span is the end of the log, so records may follow those that are known
	stop   int64 // where the span ends in the damaged file, once that is known

	// Damaged blocks get either an obstacle, or their original lines.
	obstacle            string
	rebuilt             replacement
	firstLine, lastLine []byte
}

// restorable reports whether s consists of blocks whose original lines were found.
func (s span) restorable() bool { return s.summed && s.obstacle == "" }

// plan decides what happens to each record of the segment. It looks for the blocks that are intact. The bytes between
// two of those must be what is left of the spans between them.
func (p *planner) plan() {
	p.changed = p.changedBlocks()
	var spans []span
	var last checksum.Block
	for _, b := range p.sums {
		if b.First > last.Next {
			spans = append(spans, span{Block: checksum.Block{First: last.Next, Next: b.First, Start: last.End, End: b.Start}})
		}
		spans = append(spans, span{Block: b, summed: true})
		last = b
	}
	endsLog := p.nextBase == noNext
	if last.Next < p.records || endsLog {
		spans = append(spans, span{Block: checksum.Block{First: last.Next, Next: p.records, Start: last.End, End: -1}, open: endsLog})
	}

	// The search runs only once a block is out of place, so that an intact segment is read once.
	var positions []int64
	find := func(n int) (position int64, lines []byte) {
		b := p.sums[n]
		if positions == nil {
			lines = p.read(b.Start, b.End)
			if b.Matches(lines) {
				return b.Start, lines
			}
			var err error
			positions, err = checksum.Locate(&p.file, p.file.size, p.sums)
			p.fail(err)
		}
		if positions[n] == checksum.Missing {
			return checksum.Missing, nil
		}
		return positions[n], p.read(positions[n], positions[n]+b.Len())
	}
	block := 0   // the index in p.sums of the next block
	pending := 0 // the first span that is not planned yet, and so begins at the cursor
	for i, s := range spans {
		if !p.proceeds() {
			return
		}
		if !s.summed {
			continue
		}
		position, lines := find(block)
		block++
		if position != checksum.Missing {
			p.planSpans(spans[pending:i], position)
			p.planIntact(s.Block, lines)
			pending = i + 1
		}
	}
	p.planSpans(spans[pending:], p.file.size)

	copyIsLonger := p.at.position == p.file.size && p.source.end > p.pair.Base+p.at.record
	if endsLog && copyIsLonger && !p.incomplete {
		p.Warn(fmt.Sprintf("the copy goes on past the end of the log; those records are not restored, because nothing in the log shows that they were lost; when the repair is done, add them with "+
			"'jlq mirror %s %s', which works only before any append, and repeat any erasure that the copy lacks", human.ShellPath(p.From.String()), human.ShellPath(p.Local.Path)))
	}
}

// planIntact plans the block b, whose lines are at the cursor and match its checksum. A repair computes new checksums
// when it accepts a loss or an edit. So a block is kept only if it has no blank line for a lost record, and does not
// contradict an old checksum or the signed hashes. Otherwise it is compared line by line.
func (p *planner) planIntact(b checksum.Block, lines []byte) {
	p.wrongSums = p.wrongSums || p.at.restored != b.Start
	if !p.hidesDamage(b.First, lines, p.at.position) {
		p.keep(lines)
		return
	}
	before := len(p.replacements)
	p.planLines(span{Block: b, stop: p.at.position + b.Len()})
	if len(p.replacements) > before {
		p.overruled = append(p.overruled, b)
	}
}

// hidesDamage reports whether one of lines stands for a lost record, or contradicts an old checksum or its signed
// hash. The first of them is record k, and is at position.
func (s *survey) hidesDamage(k uint64, lines []byte, position int64) bool {
	if s.signed == nil && len(s.quarantined) == 0 && len(s.changed) == 0 {
		return false
	}
	for line := range bytes.Lines(lines) {
		if s.isGap(k, line, position) || s.isChanged(k, line) || s.judge(k, line) == forged {
			return true
		}
		k++
		position += int64(len(line))
	}
	return false
}

// planSpans plans adjacent spans, none of which is an intact block. The bytes from the cursor to the position end are
// what is left of them.
func (p *planner) planSpans(spans []span, end int64) {
	if len(spans) == 0 {
		p.replace(replacement{end: end, evidence: byChecksum}) // Any bytes between two intact blocks were inserted.
		return
	}
	// An edit moves the bytes after it. By how much is known only at the start of the spans, and at their end.
	first, last := spans[0], spans[len(spans)-1]
	originalEnd := last.End
	if originalEnd < 0 {
		originalEnd = max(last.Start, p.entry(p.indexed), p.durable)
	}
	startShift, endShift := p.at.position-first.Start, end-originalEnd

	// Rebuild the blocks. Join neighbors that have the same outcome, because the boundary between them may be lost.
	var joined []span
	for _, s := range spans {
		if s.summed {
			if !p.proceeds() {
				return
			}
			crlfShift := startShift + int64(s.First-first.First) // An editor that converts line ends adds a byte to each line.
			s = p.rebuild(s, end, slices.Compact([]int64{s.Start + startShift, s.Start + endShift, s.Start + crlfShift}))
		}
		if n := len(joined) - 1; n >= 0 && s.summed && joined[n].summed && joined[n].obstacle == s.obstacle {
			joined[n].extend(s)
		} else {
			joined = append(joined, s)
		}
	}

	for i, s := range joined {
		if p.incomplete {
			p.at.realign(s.Start)
		}
		s.stop = end
		if i+1 < len(joined) {
			s.stop = p.boundary(s, joined[i+1], s.End+startShift, s.End+endShift, end)
		}
		if s.stop < 0 {
			p.leaveSpans(joined[i:])
			p.at.skipTo(last.Next, end)
			return
		}
		reachesEOF := s.stop == p.file.size
		cutOffWithPrevious := i > 0 && p.incomplete && reachesEOF && p.at.position == s.stop
		switch {
		case cutOffWithPrevious: // The lines of s would take the offsets of the lost records before them.
			p.leaveSpans(joined[i : i+1])
			p.at.skipTo(s.Next, s.stop)
		case s.restorable():
			p.wrongSums = p.wrongSums || p.at.restored != s.Start
			s.rebuilt.end = s.stop
			p.replace(s.rebuilt)
		case !s.summed:
			p.planLines(s)
		case s.obstacle == notInCopy && reachesEOF && p.copyContinues(s.Block, p.at.position):
			// The rest of the block is lost, so its checksum can never confirm the records that the copy does have.
			p.planLines(s)
			p.incomplete = true
		default:
			p.leave(s.First, s.Next, s.obstacle)
			p.at.skipTo(s.Next, s.stop)
		}
	}
}

// extend joins next, the blocks that directly follow s, to s. Their rebuilt lines follow those of s in the spool too.
func (s *span) extend(next span) {
	s.Next, s.End, s.lastLine = next.Next, next.End, next.lastLine
	s.rebuilt.size += next.rebuilt.size
	s.rebuilt.moves = s.rebuilt.moves || next.rebuilt.moves
}

// leaveSpans notes that spans stay damaged, because their place in the file is unknown.
func (p *planner) leaveSpans(spans []span) {
	for _, s := range spans {
		if s.Next > s.First {
			p.leave(s.First, s.Next, cmp.Or(s.obstacle, noPlace))
		}
	}
}

// copyContinues reports whether the file is cut off within the block b, which begins at position, and the copy has the
// same bytes up to the cut and more after it.
func (s *survey) copyContinues(b checksum.Block, position int64) bool {
	for k := b.First; k < b.Next; k++ {
		line := s.checkedCopy(k, b.Next)
		after := position + int64(len(line))
		if line == nil || !bytes.HasPrefix(line, s.read(position, after)) {
			return false
		}
		if after > s.file.size {
			return true
		}
		position = after
	}
	return false
}

// boundary returns the position in the file at which the span a, which begins at the cursor, ends and b begins. It
// returns -1 if that is unknown. The boundary is at fromStart if no edit before it has moved any bytes, and at fromEnd
// if none after it has. It is not after end.
func (p *planner) boundary(a, b span, fromStart, fromEnd, end int64) int64 {
	start := p.at.position
	for _, near := range slices.Compact([]int64{fromStart, fromEnd}) {
		if a.restorable() {
			if _, after := p.findLine(a.lastLine, near-int64(len(a.lastLine)), start, end); after >= 0 {
				return after
			}
		} else if b.restorable() {
			if position, _ := p.findLine(b.firstLine, near, start, end); position >= 0 {
				return position
			}
		}
	}
	sizeUnchanged := fromStart == fromEnd
	noRecordMustFollow := b.End < 0 && b.Next == b.First && b.Start >= p.durable
	endsWithinA := fromStart > end && !b.restorable()
	switch {
	case fromStart < start:
		return -1
	case sizeUnchanged, p.followsNUL(fromStart, end):
		return fromStart
	case noRecordMustFollow: // A writer that crashed may have left more lines, which must stay.
		position := p.afterLines(a.Next-a.First, start, end)
		if position < end && a.restorable() {
			p.Warn(fmt.Sprintf("the lines from offset %d on are kept; a crashed writer or an edit may have left them, so check them", p.pair.Base+a.Next))
		}
		return position
	case endsWithinA && (!a.restorable() || p.isTruncated(a.rebuilt, start, end)):
		return end
	case !a.summed && end == p.file.size && p.copyContinues(a.Block, start):
		return end
	case b.restorable() && p.endsWithin(b.firstLine, fromStart, end):
		return fromStart
	}
	return -1
}

// endsWithin reports whether the file ends at end, and is cut off within line, which starts a line at position.
func (s *survey) endsWithin(line []byte, position, end int64) bool {
	if end != s.file.size || position <= 0 || position >= end || end-position >= int64(len(line)) {
		return false
	}
	return bytes.Equal(s.read(position-1, end), slices.Concat([]byte("\n"), line[:end-position]))
}

// findLine returns the positions before and after line in the bytes [start, end) of the file, or -1 twice. The line must
// be at the expected position, or else occur only once near it. There it may also end with CRLF.
func (s *survey) findLine(line []byte, expected, start, end int64) (position, after int64) {
	if expected >= start && s.holds(line, expected, end) {
		return expected, expected + int64(len(line))
	}
	start = max(expected-reach, start)
	data := s.read(start, min(expected+int64(len(line))+reach, end))
	for _, line := range [][]byte{line, bytes.Replace(line, newline, []byte("\r\n"), 1)} {
		if bytes.Count(data, line) == 1 {
			position = start + int64(bytes.Index(data, line))
			return position, position + int64(len(line))
		}
	}
	return -1, -1
}

// isTruncated reports whether the bytes [start, end) of the file look like the beginning of the new bytes of r. It
// compares only the last 4 KiB, and ignores NUL bytes at their end.
func (p *planner) isTruncated(r replacement, start, end int64) bool {
	tail := max(end-4096, start)
	want := make([]byte, end-tail)
	_, err := p.spool.ReadAt(want, r.from+tail-start)
	p.fail(err)
	return bytes.HasPrefix(want, bytes.TrimRight(p.read(tail, end), "\x00"))
}
