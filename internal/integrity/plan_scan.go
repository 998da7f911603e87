package integrity

import (
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// This file holds the first step of a plan, which follows the classifier through the segment. Each line either counts
// as a record or extends the open damaged range, and the next record closes that range.

// maxDamages bounds the memory of a plan.
const maxDamages = 100_000

var errTooDamaged = errors.New("too many damaged ranges to repair; check that jlq wrote the file with this validation mode, or restore it with 'jlq repair --from COPY'")

// disagreement sums up how the lines of a segment differ from its old index.
type disagreement struct {
	cause finding // the finding that explains the difference best
	edits int     // the number of findings in which a line changed its size
	moved bool    // a finding shows that records changed their offsets

	stale       bool   // a record does not end where its index entry says
	staleFrom   uint64 // the number of the first such record in the segment
	staleStart  int64  // the position of that record
	staleAtLast bool   // the same holds for the last record so far that has an entry
}

// takeFinding notes what a finding of the classifier says about the index, and about the end of the file.
func (p *planner) takeFinding(f finding) error {
	switch {
	case f.Kind == kindNUL:
		p.holes = true
	case f.Kind == kindGap:
		p.blanks.add(f.Position, f.Position+f.Length)
		p.gapLines.addExact(f.Position, f.Position+f.Length)
	case f.Cause == recordErased:
		p.blanks.add(f.Position, f.Position+f.Length)
	case f.Kind == kindShift, f.Kind == kindEntry && p.align.abandoned:
		p.edits++
	case f.Kind == kindEntry && f.Records > 1 && p.breaks == 0:
		f.renumbers = true // the index seems intact, so the lines must have changed
	case f.Kind == kindAhead, f.Kind == kindMeta && f.index:
		p.endReason = f.Reason
		if f.earlier > 0 {
			p.doubtTruncation(f.Offset - f.earlier)
		}
	}
	// Two lines with new lengths are indistinguishable from a deletion and an insertion.
	p.moved = p.moved || f.renumbers || p.edits > 1
	firstShift := f.Kind == kindShift && p.cause.Kind != kindShift
	if f.index && (p.cause.Records == 0 || firstShift) {
		p.cause = f
	}
	return nil
}

// takeLine adds the line [start, end) to the records or to the open damaged range. bad is nil if the line is valid.
func (p *planner) takeLine(start, end int64, bad *flaggedLine) {
	p.longest = max(p.longest, end-start)
	if p.lines == uint64(len(p.pageStarts))*pageLines {
		p.pageStarts = append(p.pageStarts, end)
	}
	if bad == nil {
		p.addRecord(start, end)
	} else {
		p.takeBadLine(start, end, bad)
	}
	if p.erased.state != unlisted {
		p.takeErased()
	}
}

// takeBadLine adds the invalid line [start, end) to the open damaged range, except for an end that may be a record.
func (p *planner) takeBadLine(start, end int64, bad *flaggedLine) {
	rest := bad.intact // the position after the last NUL byte, or start if there is none
	p.extendDamage(start, rest, bad)
	hasNewline := end == p.pos
	switch {
	case !hasNewline && p.Local.Plain && p.isCompleteValue(rest, end, rest == start):
		p.closeDamage(rest) // The program that writes the file may still add the newline.
	case !hasNewline && p.lacksOnlyNewline(rest, end, rest == start):
		p.newline, p.end = true, end+1
		p.addRecord(rest, end+1)
	case hasNewline && rest > start && p.isRecordAfterNUL(rest, end):
		p.addRecord(rest, end)
	default:
		p.extendDamage(start, end, bad)
	}
}

// isCompleteValue reports whether the last bytes of a plain file, [start, end), are a value that its writer has
// finished. wholeLine is false if NUL bytes precede them in their line.
func (p *planner) isCompleteValue(start, end int64, wholeLine bool) bool {
	data := p.read(start, end)
	if jsonl.Complete(data) {
		return true
	}
	if !wholeLine {
		return false
	}
	// A value that is too large to validate, or that another program wrote, need not be torn.
	closed, err := foreign.Closed(p.ctx, p.h.Rec, start, end)
	p.fail(readError(p.Records, err))
	return closed || isWholeValue(data)
}

// isWholeValue reports whether data is one JSON value that cannot be the start of a longer one, as a number can.
func isWholeValue(data []byte) bool {
	n, ok := jsonl.FirstValue(data)
	return ok && jsonl.SkipSpace(data, n) == len(data) && (data[n-1] < '0' || data[n-1] > '9')
}

// lacksOnlyNewline reports whether the last bytes of the file, [start, end), are a valid record that the log
// once had in full. wholeLine is false if NUL bytes precede them in their line.
func (p *planner) lacksOnlyNewline(start, end int64, wholeLine bool) bool {
	data := p.read(start, end)
	if len(data) == 0 {
		return false
	}
	if _, endsRecord := p.search(end); endsRecord && jsonl.IsSpace(data[len(data)-1]) {
		return false // White space has overwritten the newline.
	}
	_, indexed := p.search(end + 1)
	// An edit may have moved the record. Bytes after all acknowledged records are a torn write, or another program's.
	counted := p.lines < p.claimed && p.entry(p.claimed) != uint64(start) || p.watermark == end+1
	return (indexed || counted && wholeLine && isWholeValue(data)) && p.validate(start, data) == nil
}

// isRecordAfterNUL reports whether the bytes [start, end), which follow NUL bytes and end with a newline, are a whole
// record and not the remains of one.
func (p *planner) isRecordAfterNUL(start, end int64) bool {
	l := segment.Line{Data: p.read(start, end-1), Start: start, End: end, Whole: true}
	if i, indexed := p.search(start); !indexed {
		// Where the index cannot tell, accept an object or array, because a fragment is rarely one.
		indexKnows := i < p.ordered && p.anchored(p.open)
		if indexKnows || !jsonl.Complete(l.Data) {
			return false
		}
	}
	problem, err := p.lineProblem(&l, l.Data)
	p.fail(err)
	return problem.Kind == "" || problem.Note
}

// read returns the bytes [start, end) of the records file, which are valid until the next call. It returns
// nil if they are too long for a record.
func (p *planner) read(start, end int64) []byte {
	if end-start > int64(p.limit) {
		return nil
	}
	p.buf = slices.Grow(p.buf[:0], int(end-start)+1)[:end-start]
	if n, err := p.rec.ReadAt(p.buf, start); n < len(p.buf) {
		p.fail(readError(p.Records, err))
	}
	return p.buf
}

// addRecord counts the line [start, end) as the next record, and compares its end with the old index.
func (p *planner) addRecord(start, end int64) {
	p.closeDamage(start)
	p.records++
	p.watermarkHit = p.watermarkHit || end == p.watermark
	if p.records <= p.claimed {
		p.staleAtLast = p.entry(p.records) != uint64(end)
		if p.staleAtLast && !p.stale {
			p.stale, p.staleFrom, p.staleStart = true, p.records-1, start
		}
	}
}

// extendDamage adds the bytes [start, end) of the line bad to the open damaged range, or opens one for them.
func (p *planner) extendDamage(start, end int64, bad *flaggedLine) {
	switch {
	case p.open != nil:
		p.open.end = end
	case start == end:
	case p.h.IsCompressed && bad.Kind == kindNUL: // Frames that cannot be decoded are read as NUL bytes.
		p.open = &damage{start: start, end: end, first: p.records, reason: "the compressed data is damaged"}
	default:
		p.open = &damage{start: start, end: end, first: p.records, reason: bad.Reason, cause: bad.Cause}
	}
}

// closeDamage adds the open damaged range, if there is one, to the plan. A record starts at position end.
func (p *planner) closeDamage(end int64) {
	d := p.open
	if d == nil {
		return
	}
	p.open, d.evidence = nil, byNewlines
	if last, exact := p.search(end); exact && p.anchored(d) {
		d.evidence, d.slots = byEntries, last-d.first
	}
	p.addDamage(*d)
}

// addDamage counts the records of a damaged range and adds it to the plan.
func (p *planner) addDamage(d damage) {
	if len(p.damages) == maxDamages {
		p.fail(fmt.Errorf("%s: %w", p.Records, errTooDamaged))
		return
	}
	slots := p.slots(d)
	d.slots = 0
	for s := range slots {
		d.slots++
		if s.record != nil {
			d.kept++
		} else if !s.continued {
			d.lost++
		}
	}
	p.records += d.slots
	p.damages = append(p.damages, d)
	if d.evidence == byNewlines && !p.renumbers() {
		p.renumbering = renumbering{
			from:   p.records,
			reason: fmt.Sprintf("the number of records in the damaged bytes %d to %d is unknown", d.start, d.end),
		}
	}
}
