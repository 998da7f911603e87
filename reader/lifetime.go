package reader

import "bytes"

// poisonLine overwrites line i once it has expired.
func (r *Reader) poisonLine(i int) {
	if invariants && i >= 0 && i < r.block.n && !r.log.opts.Retain {
		poison(r.block.data(i))
	}
}

// endBlock ends the use of the block. With invariants, its memory is overwritten and never
// reused, so that a caller that kept a slice notices.
func (r *Reader) endBlock() {
	if invariants && r.log != nil && !r.log.opts.Retain {
		poison(r.buf[:cap(r.buf)])
		r.buf = nil
	}
	r.block.n, r.i = 0, 0
}

func poison(p []byte) {
	for len(p) > 0 {
		p = p[copy(p, poisonBytes):]
	}
}

// poisonBytes is long enough that the race detector, which sees one access for
// each copy, does not slow overwriting down.
var poisonBytes = bytes.Repeat([]byte{0xCC}, 4<<10)
