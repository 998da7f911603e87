package restore

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// These texts say what confirms restored bytes.
const (
	byChecksum  = "the checksums confirm the new bytes"
	bySignature = "the signed hashes confirm the new bytes"
	byNeighbors = "the new bytes are unconfirmed, because no checksum or signature covers them"
)

// These texts say why records are not restored.
const (
	notInCopy    = "the copy lacks some of them, or has erased them"
	otherSum     = "those in the copy do not match the log's checksum"
	otherHash    = "those in the copy do not match the log's signed hashes"
	otherLines   = "no checksum confirms the copy, and it does not match the log's index or the neighboring records"
	noID         = "no checksum confirms the copy, and it does not have the log's ID"
	noPlace      = "they cannot be separated from the records beside them, which cannot be restored"
	notDecodable = "the compressed file is replaced only if all of its damage can be restored"
)

// keepBlock keeps a block that matches its checksum. A repair computes new checksums when it accepts a loss or an
// edit, so a block with blank lines, or one that contradicts the signed hashes, is compared by line instead.
func (p *planner) keepBlock(b checksum.Block, lines []byte) {
	p.wrongSums = p.wrongSums || p.out != b.Start
	if p.signed != nil || len(p.quarantined) > 0 {
		k, at := b.First, p.at
		for line := range bytes.Lines(lines) {
			if p.isGap(k, line, at) || p.judge(k, line) == forged {
				before := len(p.hunks)
				p.compare(b.Next, p.at+b.Len(), false)
				if len(p.hunks) > before {
					p.overruled = append(p.overruled, b)
				}
				return
			}
			k, at = k+1, at+int64(len(line))
		}
	}
	p.keep(lines)
}

// group is a run of adjacent parts that are treated alike.
type group struct {
	part
	reason string // why the blocks cannot be restored; "" if they can, or if the part has no checksum

	hunk              // the new bytes of blocks that can be restored
	head, tail []byte // their first and last line
}

func (g *group) restored() bool { return g.summed && g.reason == "" }

// restoreParts handles parts of which none is intact. The file has what is left of them up to the position end.
func (p *planner) restoreParts(parts []part, end int64) {
	if len(parts) == 0 {
		p.replace(hunk{end: end, evidence: byChecksum}) // Any bytes between two intact blocks were inserted.
		return
	}
	// Positions in the original file convert to positions in this one by a shift. It is known at the start of the
	// parts, and at their end.
	last := parts[len(parts)-1]
	shift, endShift := p.at-parts[0].Start, end-last.End
	if last.End < 0 {
		endShift = end - max(last.Start, p.entry(p.indexed), p.synced)
	}
	var groups []*group
	for _, b := range parts {
		g := &group{part: b}
		if b.summed && p.proceeds() {
			// An editor that converts line ends adds one byte to each line.
			converted := b.Start + shift + int64(b.First-parts[0].First)
			p.rebuild(g, end, slices.Compact([]int64{b.Start + shift, b.Start + endShift, converted}))
		}
		if n := len(groups) - 1; n >= 0 && b.summed && groups[n].summed && groups[n].reason == g.reason {
			joined := groups[n]
			joined.Next, joined.End, joined.tail = g.Next, g.End, g.tail
			joined.size, joined.moves = joined.size+g.size, joined.moves || g.moves
		} else {
			groups = append(groups, g)
		}
	}
	for i, g := range groups {
		if p.broken {
			p.out = g.Start
		}
		stop := end
		if i+1 < len(groups) {
			stop = p.boundary(g, groups[i+1], g.End+shift, g.End+endShift, end)
		}
		switch {
		case stop < 0:
			for _, g := range groups[i:] {
				if g.reason == "" {
					g.reason = noPlace
				}
				if g.Next > g.First {
					p.leave(g.First, g.Next, g.reason)
				}
			}
			p.k, p.at = last.Next, end
			return
		case g.restored():
			p.wrongSums = p.wrongSums || p.out != g.Start
			g.end, g.evidence = stop, byChecksum
			p.replace(g.hunk)
		case !g.summed && p.broken && stop == p.at && p.at == p.size && i > 0:
			if g.Next > g.First {
				p.leave(g.First, g.Next, noPlace)
			}
		case !g.summed:
			p.compare(g.Next, stop, g.End < 0 && p.following == noNext)
		case g.reason == notInCopy && stop == p.size && p.endsEarlier(g.Block):
			// The rest of the block is lost, so its checksum can never confirm the records that the copy does have.
			p.compare(g.Next, stop, false)
			p.broken = true
		default:
			p.leave(g.First, g.Next, g.reason)
			p.k, p.at = g.Next, stop
		}
	}
}

// endsEarlier reports whether the file was truncated within b, and the copy continues it there.
func (p *planner) endsEarlier(b checksum.Block) bool {
	for k, at := b.First, p.at; k < b.Next; k++ {
		line := p.copied(k, b.Next)
		if line == nil || !bytes.HasPrefix(line, p.read(at, at+int64(len(line)))) {
			break
		}
		at += int64(len(line))
		if at > p.size {
			return true
		}
	}
	return false
}

// rebuild writes the original lines of the block g to the spool, or sets the reason why it cannot. The file may have some
// of them near one of the given positions, and before end.
func (p *planner) rebuild(g *group, end int64, near []int64) {
	b, offset := g.Block, p.pair.Base+g.First
	accept := func(lines []byte) bool {
		erased := p.erased(offset, lines)
		if int64(len(lines)) != b.Len() || !b.Matches(erased) && !b.Matches(lines) {
			return false
		}
		k := b.First
		for line := range bytes.Lines(erased) {
			if p.judge(k, line) == forged {
				g.reason = otherHash
				return true
			}
			if k == b.First {
				g.head = bytes.Clone(line)
			}
			g.tail, k = line, k+1
		}
		if !b.Matches(erased) { // An erasure was interrupted before it renewed the checksum.
			b.CRC, b.JSON = checksum.Update(0, erased), false
			p.renewed = append(p.renewed, b)
		}
		g.from, g.size, g.reason, g.tail = p.spool.size, b.Len(), "", bytes.Clone(g.tail)
		_, err := p.spool.Write(erased)
		p.fail(err)
		return true
	}
	// borrow completes the block with lines of the file, and undoes what an editor has done to their ends.
	borrow := func(before, after []byte) bool {
		for _, position := range near {
			data := p.read(max(position-reach, p.at), min(position+b.Len()+int64(b.Next-b.First)+reach, end))
			for _, data := range [][]byte{data, append(bytes.ReplaceAll(data, []byte("\r\n"), newline), '\n')} {
				if i := find(data, b, before, after); i >= 0 {
					g.moves = true
					return accept(slices.Concat(before, data[i:][:int(b.Len())-len(before)-len(after)], after))
				}
			}
		}
		return false
	}
	if accept(p.read(near[0], near[0]+b.Len())) || borrow(nil, nil) {
		return
	}
	lines, from, to := p.fetch(b, b.First, nil)
	g.reason = otherSum
	if accept(lines) || from < 0 {
		return
	}
	g.reason = notInCopy
	if erased := p.erased(offset, lines[:from]); borrow(erased, lines[to:]) || from > 0 {
		return
	}
	// The copy may hold only the middle of the block. The file then has its first lines.
	k := b.First
	lines = nil
	for _, line := range p.lines(&p.local, max(near[0], p.at), end) {
		if k == b.Next || line == nil || p.stored(k, b.Next) != nil {
			break
		}
		lines, k = append(lines, line...), k+1
	}
	if lines, from, to = p.fetch(b, k, lines); from > 0 {
		borrow(p.erased(offset, lines[:from]), lines[to:])
	}
}

// fetch appends the copy's records of the block b, from record k on, to lines. The bytes [from, to) of the result stand
// for the first and the last record that the copy lacks, and those between them. from is -1 if it lacks none.
func (p *planner) fetch(b checksum.Block, k uint64, lines []byte) (_ []byte, from, to int) {
	for from = -1; k < b.Next && int64(len(lines)) <= b.Len(); k++ {
		line := p.stored(k, b.Next)
		if line == nil || p.withheld(p.pair.Base+k, line) {
			if from < 0 {
				from = len(lines)
			}
			to = len(lines) + len(line)
		}
		if from >= 0 { // The caller cannot count the lines after a missing one.
			line = p.erased(p.pair.Base+k, line)
		}
		lines = append(lines, line...)
	}
	return lines, from, to
}

// stored returns record k as the copy has it, unchecked, or nil. It reads ahead up to the record limit.
func (p *planner) stored(k, limit uint64) []byte {
	line, err := p.source.stored.line(p.pair.Base+k, p.pair.Base+limit)
	p.fail(err)
	return line
}

// boundary returns the position in the file at which the group a ends and b begins, or -1 if that is unknown. expected
// is that position if nothing before it has moved, and fromEnd if nothing after it has. The last group ends at end.
func (p *planner) boundary(a, b *group, expected, fromEnd, end int64) int64 {
	for _, near := range slices.Compact([]int64{expected, fromEnd}) {
		if a.restored() {
			if _, after := p.search(a.tail, near-int64(len(a.tail)), end); after >= 0 {
				return after
			}
		} else if b.restored() {
			if start, _ := p.search(b.head, near, end); start >= 0 {
				return start
			}
		}
	}
	switch {
	case expected < p.at:
	case expected == fromEnd, expected <= end && bytes.Equal(p.read(expected-1, expected), []byte{0}):
		return expected // Bytes were overwritten, and none has moved.
	case b.End < 0 && b.Next == b.First && b.Start >= p.synced:
		// No record is known to follow, but a writer that crashed may have left more lines.
		return p.skipLines(a.Next-a.First, end)
	case expected > end && !b.restored() && (!a.restored() || p.isPrefix(a.hunk, end)):
		return end // The file was truncated.
	}
	return -1
}

// search returns the range of the file that holds line, either at position or else only once near it and before end.
// It returns -1 if there is none.
func (p *planner) search(line []byte, position, end int64) (start, after int64) {
	if after := position + int64(len(line)); position >= p.at && after <= end && bytes.Equal(line, p.read(position, after)) {
		return position, after
	}
	start = max(position-reach, p.at)
	data := p.read(start, min(position+int64(len(line))+reach, end))
	for _, line := range [][]byte{line, bytes.Replace(line, newline, []byte("\r\n"), 1)} {
		if bytes.Count(data, line) == 1 {
			start += int64(bytes.Index(data, line))
			return start, start + int64(len(line))
		}
	}
	return -1, -1
}

// isPrefix reports whether the last bytes of the file before end are those that h has at the same distance from its start.
func (p *planner) isPrefix(h hunk, end int64) bool {
	start := max(end-4096, p.at)
	want := make([]byte, end-start)
	_, err := p.spool.ReadAt(want, h.from+start-p.at)
	p.fail(err)
	return bytes.HasPrefix(want, bytes.TrimRight(p.read(start, end), "\x00"))
}
