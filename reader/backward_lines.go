package reader

import "math"

// switchToLinesBack starts to read backwards by newlines, because the index does not reach r.next.
func (r *plainCursor) switchToLinesBack() error {
	m, err := r.files.seekLine(r.ctx, r.lease.seg, r.next, r.end)
	if err != nil {
		return err
	}
	if m.offset < r.next {
		return r.loadLastLine(m.pos)
	}
	r.byLine, r.line = true, lineState{pos: m.pos, overlap: r.line.overlap[:0]}
	return r.loadLinesBack()
}

// loadLastLine loads the unterminated last line, which starts at pos.
func (r *plainCursor) loadLastLine(pos int64) error {
	if err := r.seekPosition(pos); err != nil {
		return err
	}
	body, _, err := r.readBody(int(min(r.end-pos, r.files.recordLimit())))
	if err != nil {
		return err
	}
	if err := r.loadUnterminated(body); err != nil {
		return err
	}
	if r.block.n == 0 {
		return r.changed("its last line has changed")
	}
	r.i = r.block.n
	r.line = lineState{pos: pos, overlap: r.line.overlap[:0]}
	return nil
}

// loadLinesBack reads lines that end before r.line.pos.
func (r *plainCursor) loadLinesBack() error {
	seg, floor := r.lease.seg, int64(0)
	if r.step == 1 {
		floor = seg.lines.first.pos
	}
	limit := r.files.recordLimit()
	for want := int64(blockBytes); ; want *= 2 {
		from := max(floor, r.line.pos-want)
		if err := r.readBytes(seg, from, r.line.pos); err != nil {
			return err
		}
		if int64(len(r.block.buf)) < r.line.pos-r.block.at || r.block.buf[len(r.block.buf)-1] != '\n' {
			return r.changed("it no longer has a line that ends at %d", r.line.pos)
		}
		if from == floor && floor > 0 && r.block.buf[0] != '\n' {
			return seg.corrupt(r.next, floor, 0, mismatch("no newline before position %d", floor))
		}
		if r.findLinesBack(from); r.block.n > 0 {
			if err := r.withinLimitBack(); err != nil {
				return err
			}
			r.line.pos = r.block.positions[0]
			return nil
		}
		if want > limit {
			return r.tooLongBack(floor)
		}
	}
}

// tooLongBack returns the error for the oversized line that ends before r.line.pos. It finds the
// start of the line without buffering it.
func (r *plainCursor) tooLongBack(floor int64) error {
	seg, end := r.lease.seg, r.line.pos-1
	start, err := r.files.lineStart(seg, end, floor, 1)
	if err != nil {
		return err
	}
	return r.checkLimit(seg.Records, r.next-r.step, start, end-start)
}

// findLinesBack makes the last lines that start at or after position from the block.
func (r *plainCursor) findLinesBack(from int64) {
	b, positions := &r.block, r.positions[:0]
	if from == 0 {
		positions = append(positions, 0)
	}
	r.positions = appendLineEnds(positions, b.buf, b.at, math.MaxInt)
	b.n = min(len(r.positions)-1, maxLines)
	b.positions = r.positions[len(r.positions)-1-b.n:]
}
