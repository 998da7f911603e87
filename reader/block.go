package reader

import (
	"bytes"
	"math/bits"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/rare"
	"example.com/jlq/internal/storage/checksum"
)

// block is a run of whole lines that was read at once. Line i is the bytes from positions[i] up
// to positions[i+1], the last of which is its newline.
type block struct {
	n         int     // the number of lines; 0 if there is no block
	positions []int64 // n+1 positions, increasing
	buf       []byte  // the bytes of the file from position at on
	// at is the position of buf[0]. For lines that were read from a file, buf begins before the first line, unless that
	// line starts the file.
	at           int64
	noNUL        bool // a line with a NUL byte does not pass validation
	unterminated bool // the last line has no newline, so its end position is one past the bytes

	// The remaining fields hold the results of checks.
	verified bool // the lines match their checksums
	json     bool // they also passed strict JSON validation when they were written
	changed  bool // the lines do not match their checksum
	nulFree  bool // the lines are known to have no NUL byte
}

// data returns line i without its newline.
func (b *block) data(i int) []byte {
	start, end := b.positions[i]-b.at, b.positions[i+1]-1-b.at
	return b.buf[start:end:end]
}

// lines returns the lines from number i on, with their newlines, as they are stored.
func (b *block) lines(i int) []byte {
	end := b.positions[b.n] - b.at
	if b.unterminated {
		end--
	}
	return b.buf[b.positions[i]-b.at : end]
}

// hasUTF16 reports whether a line of the block, or the line before it, is in UTF-16. That line matters because the
// second byte of its newline can start the block. The search runs only if a line ends in a NUL byte, as those in UTF-16 do.
func (b *block) hasUTF16() bool {
	if b.nulFree {
		return false
	}
	for _, end := range b.positions[:b.n+1] {
		if last := end - b.at - 2; last >= 0 && b.buf[last] == 0 {
			return jsonl.HasUTF16(b.buf)
		}
	}
	return false
}

// valid reports whether the bytes match the positions: there is a newline before the first
// line and at the end of each, and nowhere else.
func (b *block) valid() bool {
	if !b.startsLine(0) {
		return false
	}
	size := int64(len(b.buf))
	prev := b.positions[0] - b.at
	for _, next := range b.positions[1 : b.n+1] {
		end := next - b.at
		if end <= prev || end > size || b.buf[end-1] != '\n' {
			return false
		}
		prev = end
	}
	body := b.buf[b.positions[0]-b.at : prev]
	// The count finds stray newlines and NUL bytes. It is not needed if b.json is set: the lines then match their
	// checksums, which also determine the number of lines, and they were valid JSON when written.
	if b.json {
		b.nulFree = true
		return true
	}
	lines, hasNUL := rare.CountLines(body)
	b.nulFree = !hasNUL
	return lines == b.n && (b.nulFree || !b.noNUL)
}

// startsLine reports whether line i starts the file or follows a newline. If b.noNUL is set, it may also
// follow a NUL byte, because a crash that zeroed the previous record may have zeroed its newline too.
func (b *block) startsLine(i int) bool {
	before := b.positions[i] - 1 - b.at
	if before < 0 {
		return b.positions[i] == 0
	}
	return before < int64(len(b.buf)) && (b.buf[before] == '\n' || b.noNUL && b.buf[before] == 0)
}

// defect returns why the bytes at the positions of line i are not exactly one whole line, or "" if they are. A NUL byte
// is a defect too if b.noNUL is set.
func (b *block) defect(i int) string {
	start, end := b.positions[i]-b.at, b.positions[i+1]-b.at
	switch {
	case b.positions[i] < b.at || end <= start:
		return "the record's index entries do not increase"
	case end > int64(len(b.buf)):
		return "the record extends past the end of the file"
	case !b.startsLine(i):
		return "no newline before the record"
	case b.buf[end-1] != '\n':
		return "no newline at the end of the record"
	case bytes.IndexByte(b.buf[start:end-1], '\n') >= 0:
		return "the record contains a newline"
	case b.noNUL && bytes.IndexByte(b.buf[start:end], 0) >= 0:
		return "the record contains a NUL byte"
	}
	return ""
}

// validPrefix returns the number of leading lines in which b.defect finds nothing wrong.
func (b *block) validPrefix() int {
	for i := range b.n {
		if b.defect(i) != "" {
			return i
		}
	}
	return b.n
}

// validSuffix returns the number of the first line after the last invalid one, or 0 if all are valid.
func (b *block) validSuffix() int {
	for i := b.n - 1; i >= 0; i-- {
		if b.defect(i) != "" {
			return i + 1
		}
	}
	return 0
}

// salvage narrows an invalid block to its lines [from, to). The lines no longer count as verified, even if their
// checksums matched, because a faulty index may put intact lines at the wrong offsets.
func (b *block) salvage(from, to int) {
	b.positions = b.positions[from:]
	b.n = to - from
	b.verified, b.json = false, false
}

var newline = []byte{'\n'}

// buffers is the memory of one Reader. A pooled Reader keeps it for its next use.
type buffers struct {
	buf       []byte
	positions []int64
}

// cacheLine is the alignment that the kernel's copy needs. On some processors the copy takes
// several times as long if source and destination are at different offsets in a cache line.
const cacheLine = 64

// bytes returns a buffer of n bytes, aligned in a cache line like the file's data at position. If fresh is set, the
// buffer is newly allocated and never reused.
func (b *buffers) bytes(n int, position int64, fresh bool) []byte {
	skew := int(position % cacheLine)
	n += skew
	if fresh {
		return make([]byte, n)[skew:]
	}
	if cap(b.buf) < n || cap(b.buf) > 4*blockBytes && n <= blockBytes+overlapBytes {
		b.buf = make([]byte, n, roomFor(n))
	}
	return b.buf[skew:n]
}

// roomFor returns the capacity to allocate for a buffer of n bytes. It rounds up, so that blocks of slowly
// growing size do not each allocate.
func roomFor(n int) int {
	if n >= blockBytes {
		return max(n, blockBytes+overlapBytes)
	}
	if n >= checksum.BlockBytes && n < checksum.BlockBytes*9/8 {
		return checksum.BlockBytes * 9 / 8 // Little is added here, because a merge of many logs holds one such buffer for each.
	}
	return 1 << bits.Len(uint(n))
}

// positionBuffer returns a buffer for n positions.
func (b *buffers) positionBuffer(n int) []int64 {
	if cap(b.positions) < n {
		b.positions = make([]int64, 1<<bits.Len(uint(n)))
	}
	return b.positions[:n]
}

// grown returns s with length n. It does not keep the contents if it has to allocate.
func grown[E any](s []E, n int) []E { return slices.Grow(s[:0], n)[:n] }

// poisonLine overwrites line i if the debugging constant invariants is true, so that a caller that kept the record too
// long notices.
func (r *Reader) poisonLine(i int) {
	if invariants && i >= 0 && i < r.block.n && !r.log.opts.Retain {
		poison(r.block.data(i))
	}
}

// endBlock drops the current block. If the debugging constant invariants is true, the block's memory is overwritten and
// never reused, so that a caller that kept a slice notices.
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

// poisonBytes is copied over the data of records that the caller may no longer use, if the debugging constant
// invariants is true. The slice is long so that few copies are needed: the race detector adds the same cost to each
// copy, whatever its size.
var poisonBytes = bytes.Repeat([]byte{0xCC}, 4<<10)
