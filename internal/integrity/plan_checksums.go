package integrity

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

// This file decides which checksums a repair replaces. A block that has lost a record can never match again, so it gets
// a new checksum. Any other mismatch is an edit or a flipped bit. Its old checksum is all that lets a restore find and
// confirm the original, so replacing it needs RepairOptions.AcceptEdits.

// alteration describes the changes to the surviving records of a segment.
type alteration struct {
	blocks checksum.Blocks // the blocks that have all their records after the repair, and still fail their checksums
	moves  bool            // lines have changed their length or number, so the old positions do not fit the records
}

func (a alteration) exists() bool { return len(a.blocks) > 0 || a.moves }

// planChecksums decides whether the checksum file is replaced, and which changes that would accept. add asks for
// checksums of the records that have none.
func (p *planner) planChecksums(add bool) {
	if p.Local.Plain {
		return
	}
	if add || p.sums.Damaged {
		p.unchecksummed = p.sums.Uncovered(p.end)
	}
	p.newChecksums = p.outdatesChecksums()
	p.findAlteration()

	p.edited = slices.DeleteFunc(slices.Clone(p.sums.Changed), p.pastEnd)
	endsBeforeWatermark := p.indexReason == "" && p.rewriteFrom > p.end
	truncated := p.tail != nil || p.newline && !p.stale || p.lostTail > 0 || endsBeforeWatermark
	p.explained = func(b checksum.Block) bool {
		overlaps := func(d damage) bool { return p.affects(byteRange{d.start, d.end}, b) }
		return !p.isAltered(b) && (truncated && p.pastEnd(b) || slices.ContainsFunc(p.damages, overlaps))
	}
	p.changed = p.changedRanges(p.explained)
}

// outdatesChecksums reports whether the checksum file must be replaced. Repaired lines always get checksums, because a
// shared writer could otherwise later save those of the old content.
func (p *planner) outdatesChecksums() bool {
	return len(p.sums.Changed) > 0 || p.unchecksummed > 0 || len(p.damages) > 0 || len(p.splices) > 0
}

// pastEnd reports whether the file ends before b does, now or after the repair.
func (p *planner) pastEnd(b checksum.Block) bool { return b.End > min(p.end, p.size) }

// affects reports whether the loss of the bytes r breaks b. A loss at the end of the file also explains the blocks that
// the file no longer reaches.
func (p *planner) affects(r byteRange, b checksum.Block) bool {
	return r.start < b.End && (b.Start < r.end || r.end >= p.size)
}

// isAltered reports whether b is one of the altered blocks.
func (p *plan) isAltered(b checksum.Block) bool {
	blocks := p.altered.blocks
	i := sort.Search(len(blocks), func(i int) bool { return blocks[i].First >= b.First })
	return i < len(blocks) && blocks[i] == b
}

// findAlteration sets p.altered.
func (p *planner) findAlteration() {
	if p.unrepairable != "" {
		return
	}
	// The blank lines with which an interrupted repair has padded the file disagree with the old index too.
	padded := p.stale && slices.ContainsFunc(p.gapLines, func(r byteRange) bool { return r.start <= p.staleStart && p.staleStart < r.end })
	validLinesMoved := p.stale || p.hiddenEdit || len(p.splices) > 0
	if validLinesMoved && !padded && (p.linesEdited || p.cause.Kind == kindShift) {
		p.altered.moves = !p.checksumsConfirmAll()
	}
	if len(p.sums.Changed) == 0 {
		return
	}
	evidence, _, err := lost.Load(p.FS, p.Pair)
	if !errors.As(err, new(*segment.CorruptError)) { // Damaged evidence is reported when it is replaced.
		p.fail(err)
	}
	for _, b := range p.sums.Changed {
		if p.lacksRecords(b) || p.predatesGap(b, &evidence) {
			continue
		}
		intact, inPlace := p.compareRepaired(b)
		if !intact {
			p.altered.blocks = append(p.altered.blocks, b)
			p.altered.moves = p.altered.moves || !inPlace
		}
	}
}

// checksumsConfirmAll reports whether every byte of the repaired segment matches a checksum.
func (p *planner) checksumsConfirmAll() bool {
	blocks, err := checksum.ReadAll(p.FS, p.Checksums())
	p.fail(err)
	covered := int64(0)
	for _, b := range blocks {
		covered += b.Len()
	}
	return len(p.sums.Changed) == 0 && covered == p.end
}

// lacksRecords reports whether damage or a lost end has taken a record of b.
func (p *planner) lacksRecords(b checksum.Block) bool {
	loses := func(d damage) bool { return d.kept < d.slots && p.affects(byteRange{d.start, d.end}, b) }
	return p.pastEnd(b) && b.Next > p.records || slices.ContainsFunc(p.damages, loses)
}

// predatesGap reports whether a repair has replaced records of b with blank lines, and was interrupted before it renewed
// the checksum. That repair has saved the checksum as evidence. A checksum of valid JSON cannot be of blank lines either.
func (p *planner) predatesGap(b checksum.Block, evidence *lost.Evidence) bool {
	if !slices.ContainsFunc(p.gapLines, func(r byteRange) bool { return p.affects(r, b) }) {
		return false
	}
	return b.JSON || slices.ContainsFunc(evidence.Blocks, func(old lost.Block) bool {
		return old.First == b.First && old.Next == b.Next && old.CRC == b.CRC
	})
}

// compareRepaired reads the place of b as it is once the repair has restored its newlines. intact reports whether those
// bytes match b, and inPlace whether they are as many whole lines as b had.
func (p *planner) compareRepaired(b checksum.Block) (intact, inPlace bool) {
	if b.End > p.end || len(p.splices) > 0 {
		return false, false
	}
	start := max(b.Start-1, 0) // The byte before the block shows whether that starts a line.
	data := make([]byte, b.End-start)
	_, err := io.ReadFull(io.NewSectionReader(segment.Padded{R: p.rec, Size: p.size, Pad: '\n'}, start, int64(len(data))), data)
	p.fail(readError(p.Records, err))
	restoresNewline := p.newline && b.End == p.end
	for _, d := range p.damages {
		if d.end <= start || d.start >= b.End {
			continue
		}
		for s := range p.slots(d) {
			if start < s.end && s.end <= b.End {
				data[s.end-1-start] = '\n'
				restoresNewline = restoresNewline || s.end > b.Start
			}
		}
	}
	lines := data[b.Start-start:]
	wholeLines := (b.Start == 0 || data[0] == '\n') && bytes.HasSuffix(lines, lineEnd)
	// A block that matches without a new newline is listed as changed because text was inserted before it.
	return restoresNewline && b.Matches(lines), wholeLines && uint64(bytes.Count(lines, lineEnd)) == b.Next-b.First
}

// alteredEnd returns an offset that no altered record reaches.
func (p *plan) alteredEnd() uint64 {
	if blocks := p.altered.blocks; len(blocks) > 0 {
		return p.Base + blocks[len(blocks)-1].Next
	}
	return p.next()
}

// refuseAlteration changes the plan so that it accepts no altered record. If those records are all in their places, the
// plan keeps their checksums and repairs everything else. Otherwise it leaves the segment unchanged, because a restore
// needs the old index to find the edit, and because no erasure may be unlisted for a line that a restore would replace.
func (p *planner) refuseAlteration() {
	what := "its lines were edited"
	if ranges, _ := p.altered.blocks.Ranges(func(checksum.Block) bool { return true }); len(ranges) > 0 {
		what = "checksum mismatch in " + human.RecordRange(p.Base+ranges[0].First, ranges[0].Next-ranges[0].First)
		if len(ranges) > 1 {
			what += " and " + human.Count(len(ranges)-1, "later range")
		}
	}
	advice := segment.EditAdvice(p.FS, p.Local.Path)
	erasuresInDoubt := !p.listed.unknown.Empty() || !p.listed.unfit.Empty()
	if p.altered.moves || p.renumbers() || len(p.marks) > 0 || erasuresInDoubt {
		p.refusal = fmt.Sprintf("%s, so the segment is left unchanged; %s", what, advice)
		p.unrepairable = p.refusal
		return
	}
	p.refusal = what + "; " + advice
	p.sums.Changed = slices.DeleteFunc(slices.Clone(p.sums.Changed), p.isAltered)
	_, p.changed = p.sums.Changed.Ranges(p.explained)
	p.keptSums, p.newChecksums, p.linesEdited = p.altered.blocks, p.outdatesChecksums(), false
}

// awaitsRestore reports whether the records at the offsets [from, to) include some whose checksum is kept, and none that
// the repair gives up. A restore would make them whole again.
func (p *plan) awaitsRestore(from, to uint64) bool {
	overlaps := func(first, next uint64) bool { return p.Base+first < to && from < p.Base+next }
	return slices.ContainsFunc(p.keptSums, func(b checksum.Block) bool { return overlaps(b.First, b.Next) }) &&
		!slices.ContainsFunc(p.damages, func(d damage) bool { return d.kept < d.slots && overlaps(d.first, d.first+d.slots) })
}
