package restore

import (
	"bytes"
	"math"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/spool"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/reader"
)

// exposed reports whether line, taken as record k, has bytes that the log lists as erased.
func (s *survey) exposed(k uint64, line []byte) bool {
	offset := s.pair.Base + k
	return s.erasures.Changes(offset, offset+1) && !bytes.Equal(line, s.erased(offset, line))
}

// mayReplaceErased reports whether the old bytes of any replacement may hold erased data in a form that is not
// recognized. They may if the plan replaces an erased or masked record, or leaves damage that could hide one.
func (p *planner) mayReplaceErased() bool {
	return p.incomplete || slices.ContainsFunc(p.replacements, func(r replacement) bool {
		return p.erasures.Changes(p.pair.Base+r.first, p.pair.Base+r.next)
	})
}

// onlyErases reports whether r does nothing but apply the log's erasures, so that its old bytes need not be saved. That
// is certain only if no record is missing anywhere in the log, because an edit could have moved such a record here.
func (p *planner) onlyErases(r replacement) bool {
	if p.incomplete || r.evidence == byNeighbors || r.size != r.end-r.start {
		return false
	}
	offset := p.pair.Base + r.first
	for l, line := range p.newLines(r) {
		position := r.start + l.Start - r.from
		if !bytes.Equal(line, p.erased(offset, p.read(position, position+int64(len(line))))) {
			return false
		}
		offset++
	}
	if p.restIntact == nil {
		p.restIntact = new(p.nextBase == noNext || p.intactFrom(p.nextBase))
	}
	return *p.restIntact && len(p.Left) == 0
}

// intactFrom reports whether the log still has all its records from an offset on. Any error counts as a loss.
func (r *restorer) intactFrom(offset uint64) bool {
	log, err := r.openLog()
	if err != nil {
		return false
	}
	defer log.Close() // It was only read.
	for rec, err := range private.Of(log).WithNotices(reader.MismatchFail, nil).Range(offset, math.MaxUint64) {
		if err != nil || r.ctx.Err() != nil || erasure.IsBlank(rec.Data) && !r.erasures.Erased(rec.Offset) {
			return false
		}
	}
	return true
}

// scrub appends the old bytes of r to the spool, but blanks the lines that may be erased data: the invalid ones, and
// those that the copy shows to be erased records. It reports whether a line remains, which may be a record's only copy.
func (p *planner) scrub(r replacement) (remains bool) {
	for l, line := range p.lines(r.start, r.end) {
		if !l.Whole && l.Data != nil {
			line = slices.Concat(l.Data, newline)
		}
		if p.valid(line, l.Start) && !isBlank(line) && !p.isErasedRecord(line) {
			p.write(line[:l.End-l.Start])
			remains = true
			continue
		}
		for left := l.End - l.Start - 1; left > 0; left -= spool.DefaultMemory {
			p.write(bytes.Repeat([]byte{erasure.Blank}, int(min(left, spool.DefaultMemory))))
		}
		p.write(newline)
	}
	return remains
}

// isErasedRecord reports whether the copy has line at an offset of the segment that the log has erased or masked. To
// bound the memory, it knows only the first [erasure.MaxItems] of those records.
func (s *survey) isErasedRecord(line []byte) bool {
	if s.originals == nil {
		s.originals = map[uint64]bool{}
		listed := s.erasures.Within(s.pair.Base, min(s.nextBase, s.source.end))
		for _, run := range listed.Changed() {
			for offset := run.From; offset < run.To && len(s.originals) < erasure.MaxItems && s.err == nil; offset++ {
				original := s.uncheckedCopy(offset-s.pair.Base, run.To-s.pair.Base)
				s.originals[hashLine(bytes.TrimSpace(original))] = true
			}
		}
	}
	return s.originals[hashLine(bytes.TrimSpace(line))]
}

// displaced reads bytes of a spool at the positions that they have in a records file.
type displaced struct {
	spool *recordSpool
	shift int64 // the position in the spool minus that in the file
}

// ReadAt implements [io.ReaderAt].
func (d displaced) ReadAt(p []byte, position int64) (int, error) {
	return d.spool.ReadAt(p, position+d.shift)
}
