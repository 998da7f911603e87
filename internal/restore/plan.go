package restore

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// These texts say what confirms restored bytes.
const (
	byChecksum  = "the checksums confirm the new bytes"
	bySignature = "the signed hashes confirm the new bytes"
	byErasures  = "the signed hashes and the signed erasures confirm the new bytes"
	byNeighbors = "the new bytes are unconfirmed, because no checksum or signature covers them"
)

// These texts are obstacles, which say why records are not restored.
const (
	notInCopy     = "the copy lacks some of them, or has erased them"
	otherSum      = "those in the copy do not match the log's checksum"
	otherHash     = "those in the copy do not match the log's signed hashes"
	noHash        = "the signed hashes cannot confirm those in the copy, which may end too early or have other records"
	otherLines    = "no checksum confirms the copy, and it does not match the log's index or the neighboring records"
	otherEvidence = "the copy contradicts the lengths or checksums that the log had before its repair, so it has other records"
	noID          = "no checksum confirms the copy, and it does not have the log's ID or enough of its records"
	noPlace       = "they cannot be separated from the records beside them, which cannot be restored"
	notDecodable  = "the compressed file is replaced only if all of its damage can be restored"
	maybeInserted = "bytes before it seem to be inserted, and are kept because other records cannot be restored"
	maybeSurplus  = "lines among them seem to be inserted, and are kept because other records cannot be restored"
)

// planner holds the plan for one segment. It goes through the records once, and keeps, replaces or leaves each of them.
type planner struct {
	*survey
	at cursor // the records before it are planned

	spool        recordSpool // the new bytes of the replacements
	replacements []replacement
	left         []leftRange
	incomplete   bool // damage will remain, so the index and the checksums must not be computed from the records

	overruled  checksum.Blocks // blocks that are restored although they match their checksum, which must be dropped
	renewed    checksum.Blocks // new checksums of blocks whose erasure was interrupted
	wrongIndex bool            // the index does not describe the restored records
	wrongSums  bool            // restored records lack a checksum, or a block will not be where its checksum says

	markStart, markEnd int64 // the range of the restored file to which blank lines of an earlier repair move
}

// replacement puts the records [first, next) of a segment in the place of the bytes [start, end) of its damaged file.
type replacement struct {
	first, next uint64
	start, end  int64
	from, size  int64  // the position and the length of the new bytes in the planner's spool
	evidence    string // byChecksum, bySignature, byErasures or byNeighbors
	moves       bool   // lines of the damaged file change their position, so a torn write could destroy or miscount them
	uncompared  bool   // the evidence is byNeighbors, and the log and the copy share no later record
}

// leftRange describes the records [first, next), which are not restored. If that range is empty, their number is unknown.
type leftRange struct {
	first, next uint64
	obstacle    string
	gap         bool // they are blank lines, which an earlier repair has put in the place of lost records
}

// proceeds reports the progress to the job, and returns false after an error or a cancellation.
func (p *planner) proceeds() bool {
	if p.Progress != nil {
		p.Progress(min(p.done+p.at.position, p.total), p.total)
	}
	p.fail(context.Cause(p.ctx))
	return p.err == nil
}

// write appends data to the spool.
func (p *planner) write(data []byte) {
	_, err := p.spool.Write(data)
	p.fail(err)
}

// newLines yields the new lines of r. It has no limit on their length: a checksum can confirm a record that exceeds
// MaxLine, and to skip that record would remove it.
func (p *planner) newLines(r replacement) iter.Seq2[segment.Line, []byte] {
	return p.scan(&p.spool, r.from, r.from+r.size, int(min(r.size, math.MaxInt32)))
}

// keep accepts lines, which the file has at the cursor, and moves the cursor past them.
func (p *planner) keep(lines []byte) {
	for line := range bytes.Lines(lines) {
		if p.isFiller(line, p.at.position) && !p.isFiller(line, p.at.restored) {
			if p.markEnd == 0 {
				p.markStart = p.at.restored
			}
			p.markEnd = p.at.restored + int64(len(line))
		}
		p.at.pass(1, int64(len(line)))
		p.checkIndex()
	}
}

// replace plans to put the new bytes of r in the place of those from the cursor to r.end, and moves the cursor past
// them. It sets r.first, r.next and r.start itself, and leaves out the lines at both ends that would not change.
func (p *planner) replace(r replacement) {
	r.first, r.start = p.at.record, p.at.position
	spoolEnd := r.from + r.size
	unchanged := true
	for l, line := range p.newLines(r) {
		p.at.insert(int64(len(line)))
		p.checkIndex()
		unchanged = unchanged && p.holds(line, r.start, r.end)
		if unchanged {
			r.first++
			r.start += int64(len(line))
			r.from = l.End
		}
	}
	p.at.skipTo(p.at.record, r.end)

	// Align the ends of the old and the new bytes, and stop after the last line that differs.
	rest := replacement{from: r.from, size: spoolEnd - r.from}
	r.next, r.size = r.first, 0
	k := r.first
	for l, line := range p.newLines(rest) {
		k++
		position := r.end - (spoolEnd - l.Start)
		if position < r.start || !p.holds(line, position, r.end) {
			r.next, r.size = k, l.End-r.from
		}
	}
	r.end -= spoolEnd - (r.from + r.size)
	if r.size > 0 || r.end > r.start {
		p.replacements = append(p.replacements, r)
	}
}

// checkIndex notes whether the index has the right entry for the record at the cursor.
func (p *planner) checkIndex() {
	p.wrongIndex = p.wrongIndex || p.at.record > p.indexed || p.entry(p.at.record) != p.at.restored
}

// leave notes that the records [first, next) stay damaged. It does not move the cursor.
func (p *planner) leave(first, next uint64, obstacle string) {
	p.incomplete = true
	p.addLeft(leftRange{first: first, next: next, obstacle: obstacle})
}

// addLeft appends r to p.left, or extends the last range there if r continues it.
func (p *planner) addLeft(r leftRange) {
	if len(p.left) > 0 && r.next > r.first {
		last := &p.left[len(p.left)-1]
		if last.next == r.first && last.obstacle == r.obstacle && last.gap == r.gap {
			last.next = r.next
			return
		}
	}
	p.left = append(p.left, r)
}

// dropUnsafe removes the replacements that could lose data in a segment in which damage will remain.
func (p *planner) dropUnsafe() {
	p.replacements = slices.DeleteFunc(p.replacements, func(r replacement) bool {
		switch {
		case r.size == 0: // Lines that seem to be inserted may be the records that are missing elsewhere.
			p.leave(r.first, r.first+1, maybeInserted)
		case r.end-r.start > r.size && p.countLines(r.start, r.end) > r.next-r.first: // So may surplus lines among damaged ones.
			p.leave(r.first, r.next, maybeSurplus)
		case p.file.undecodable: // A new file would lose the bytes that cannot be decoded.
			p.leave(r.first, r.next, notDecodable)
		default:
			return false
		}
		return true
	})
}

// reportLeft adds the records that are not restored to the job's result.
func (p *planner) reportLeft() {
	for _, r := range p.left {
		records := fmt.Sprintf("the records from %d on", p.pair.Base+r.first)
		if r.next > r.first {
			records = human.RecordRange(p.pair.Base+r.first, r.next-r.first)
		}
		switch {
		case !r.gap:
			p.Left = append(p.Left, fmt.Sprintf("%s: %s: %s", p.path(), records, r.obstacle))
		case r.obstacle == notInCopy:
			p.Warn(fmt.Sprintf("%s: the copy also lacks %s, whose loss an earlier repair has accepted", p.path(), records))
		default:
			p.Gaps = append(p.Gaps, fmt.Sprintf("%s: %s, whose loss an earlier repair has accepted: %s", p.path(), records, r.obstacle))
		}
	}
}
