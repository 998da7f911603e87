package reader

import "bytes"

// poisonLine overwrites line i once it is no longer valid.
func (r *Reader) poisonLine(i int) {
	if invariants && i >= 0 && i < r.block.n && !r.log.opts.Retain {
		poison(r.block.data(i))
	}
}

// endBlock ends the use of the block. With invariants its memory is overwritten
// and not used again, so that whoever kept a part of it sees that.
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
