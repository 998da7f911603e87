package integrity

import (
	"bytes"
	"errors"

	"example.com/jlq/internal/storage/segment"
)

// applyEdits executes a plan that adds or removes lines, or that marks blank lines as gaps:
//
//	interrupted step                       what the next repair finds
//	blank the invalid lines in place       as many lines as before, which it matches again
//	write the marks, save inserted lines   the edited file; identical quarantine files are reused
//	replace the records                    the edited file, or one with as many lines as the old index, which it matches
//	replace the index and checksums        the old ones, which it replaces
//
// The marks are written before the blank lines of deleted records, which would otherwise count as damage.
func (r *repairer) applyEdits(p *plan) error {
	// The first step moves no line, and keeps the old index and checksums as evidence.
	inPlace := *p
	inPlace.editPlan = editPlan{}
	inPlace.end = p.end - growth(p.splices)
	inPlace.indexReason = ""
	inPlace.newChecksums = false
	if err := r.apply(&inPlace); err != nil {
		return err
	}
	p.path, p.tableRestored = inPlace.path, inPlace.tableRestored

	if err := r.splice(p, &inPlace); err != nil {
		return err
	}

	// The records are in a new file now, which needs its own lock, index and checksums.
	if err := r.locks.Take(r.FS, inPlace.path); err != nil {
		return err
	}
	info, err := r.Stat(p.Pair)
	if err != nil {
		return err
	}
	p.info = info
	p.info.Size = p.end
	sidecars := &plan{Pair: p.Pair, path: p.path, info: p.info, end: p.end, rewriteFrom: -1,
		indexReason: p.indexReason, newChecksums: p.newChecksums, awaitsRoot: p.awaitsRoot}
	return r.apply(sidecars)
}

// splice writes the quarantine files of p, and then replaces the records file by one with the splices of p. It fails if
// that file has changed since the plan done was applied to it.
func (r *repairer) splice(p, done *plan) (err error) {
	if err := r.locks.UnlockRecords(p.Pair); err != nil {
		return err
	}
	rewrite, err := r.LockRewrite(p.Pair)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rewrite.Close()) }()
	h := rewrite.Segment
	rewrite.Step = r.step
	rewrite.Check = func() error { return done.unchanged(h.Rec, done.end) }

	for _, mark := range p.marks {
		name, err := segment.Quarantine(r.FS, p.Pair, segment.Padded{}, mark.start, mark.end, r.Perm)
		if err != nil {
			return err
		}
		p.nameMark(mark, name)
	}

	old := r.newPlanner(p, h)
	var splices []segment.Splice
	for i := range p.splices {
		s := &p.splices[i]
		if s.size > 0 {
			splices = old.appendBlankLines(splices, s.start, s.old)
			continue
		}
		s.saved, err = segment.Quarantine(r.FS, p.Pair, old.rec, s.start, s.end, r.Perm)
		if err != nil {
			return err
		}
		splices = append(splices, segment.Splice{Start: s.start, End: s.end, Bytes: func() ([]byte, error) { return nil, nil }})
	}
	if old.err != nil {
		return old.err
	}
	return rewrite.Apply(splices, nil)
}

// appendBlankLines appends splices that insert a blank line at position for each of the records, with the length that
// the old index gives it. Many records take several splices, so that only a part of the lines is in memory at a time.
func (p *planner) appendBlankLines(splices []segment.Splice, position int64, records span) []segment.Splice {
	for first, stop := uint64(records.from), uint64(records.to); first < stop && p.err == nil; {
		from, to := first, first+1
		start := p.entry(from)
		for to < stop && p.entry(to)-start < blockBytes {
			to++
		}
		size := p.entry(to) - start
		blankLines := func() ([]byte, error) {
			lines := bytes.Repeat([]byte{' '}, int(size))
			for n := from; n < to; n++ {
				// The entry is out of range if the index could not be read.
				if newline := p.entry(n+1) - start - 1; newline < size {
					lines[newline] = '\n'
				}
			}
			return lines, p.err
		}
		splices = append(splices, segment.Splice{Start: position, End: position, Size: int64(size), Bytes: blankLines})
		first = to
	}
	return splices
}
