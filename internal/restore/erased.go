package restore

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/reader"
)

// exposed reports whether line, taken as record k, has bytes that the log lists as erased.
func (p *planner) exposed(k uint64, line []byte) bool {
	offset := p.pair.Base + k
	return p.erasures.Changes(offset, offset+1) && !bytes.Equal(line, p.erased(offset, line))
}

// replacesErased reports whether the replaced bytes may hold erased data: they cover an erased offset, or the segment
// cannot be restored completely.
func (p *planner) replacesErased() bool {
	return p.broken || slices.ContainsFunc(p.hunks, func(h hunk) bool { return p.erasures.Changes(p.pair.Base+h.first, p.pair.Base+h.next) })
}

// onlyErases reports whether h does nothing but apply the erasures, in a log whose other records are all in place
// after the restore. Its old bytes then hold no other record.
func (p *planner) onlyErases(h hunk) bool {
	if p.broken || h.evidence == byNeighbors || h.size != h.end-h.start {
		return false
	}
	offset := p.pair.Base + h.first
	for l, line := range p.lines(&p.spool, h.from, h.from+h.size) {
		at := h.start + l.Start - h.from
		if !bytes.Equal(line, p.erased(offset, p.read(at, at+int64(len(line))))) {
			return false
		}
		offset++
	}
	if p.restIntact == nil {
		p.restIntact = new(p.following == noNext || p.intactFrom(p.following))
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

// scrub appends the bytes that h replaces to the spool, with spaces for the invalid lines and for those that the copy
// shows to be erased records. Any other line may be the only copy of a record. scrub reports whether there is one.
func (p *planner) scrub(h hunk) (remains bool) {
	write := func(data []byte) {
		_, err := p.spool.Write(data)
		p.fail(err)
	}
	for l, line := range p.lines(&p.local, h.start, h.end) {
		if !l.Whole && l.Data != nil {
			line = slices.Concat(l.Data, newline)
		}
		if p.valid(line, l.Start) && !isBlank(line) && !p.isOriginal(line) {
			write(line[:l.End-l.Start])
			remains = true
			continue
		}
		for left := l.End - l.Start - 1; left > 0; left -= spoolMemory {
			write(bytes.Repeat([]byte{erasure.Blank}, int(min(left, spoolMemory))))
		}
		write(newline)
	}
	return remains
}

var originalSeed = maphash.MakeSeed()

// isOriginal reports whether the copy has line at one of the segment's listed offsets. To bound the memory, it knows
// only the first [erasure.MaxItems] of those.
func (p *planner) isOriginal(line []byte) bool {
	hash := func(line []byte) uint64 { return maphash.Bytes(originalSeed, bytes.TrimSpace(line)) }
	if p.originals == nil {
		p.originals = map[uint64]bool{}
		listed := p.erasures.Within(p.pair.Base, min(p.following, p.source.end))
		for _, run := range listed.Changed() {
			for offset := run.From; offset < run.To && len(p.originals) < erasure.MaxItems && p.err == nil; offset++ {
				p.originals[hash(p.stored(offset-p.pair.Base, run.To-p.pair.Base))] = true
			}
		}
	}
	return p.originals[hash(line)]
}

// displaced reads bytes of a spool at the positions that they have in a records file.
type displaced struct {
	*spool
	shift int64 // the position in the spool minus that in the file
}

// ReadAt implements [io.ReaderAt].
func (d displaced) ReadAt(p []byte, position int64) (int, error) {
	return d.spool.ReadAt(p, position+d.shift)
}
