// Package checksum reads and writes the checksum file of a segment, <base>.crc.
//
// The file has no header. It holds one 32-byte entry for each block, a run of
// whole lines of about 64 KiB. Integers are big-endian:
//
//	bytes  0 to  7   number of the block's first record, counted within the segment
//	bytes  8 to 15   position of the block in the records file
//	bytes 16 to 19   length in bytes
//	byte  20         kind: 1 for any lines, 2 for lines that passed strict JSON validation
//	bytes 21 to 23   number of records
//	bytes 24 to 27   CRC32C of the block, newlines included
//	bytes 28 to 31   CRC32C of bytes 0 to 27
//
// An entry that is incomplete, fails its own CRC or has an unknown kind is
// ignored, and its records have no checksum. Entries are stored in the order of
// appending. The last entry is overwritten in place until its block is full.
//
// # Crashes
//
// An entry is written only after its records are durable. A crash can therefore
// lose checksums, but it cannot produce a mismatch:
//
//	crash before              result
//	the records are synced    there is no entry; recovery computes it
//	the entry is written      the same
//	the entry is synced       the entry is old, new or ignored; recovery computes the rest
package checksum

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
)

// BlockBytes is the length at which a block is full. A block ends with the line that reaches this length.
const BlockBytes = 64 << 10

const (
	entrySize = 32
	kindLines = 1
	kindJSON  = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Block is a run of whole lines and its checksum.
type Block struct {
	First, Next uint64 // records [First, Next), counted within the segment
	Start, End  int64  // positions [Start, End) at the time of writing
	CRC         uint32
	JSON        bool // every line passed strict validation
}

// Len returns the length of the block in bytes.
func (b Block) Len() int64 { return b.End - b.Start }

// Matches reports whether data has the block's checksum.
func (b Block) Matches(data []byte) bool { return Update(0, data) == b.CRC }

// stepBytes is how many bytes the vector code of [Update] takes at once.
const stepBytes = 384

// Update extends the checksum crc with data. The checksum of no bytes is 0.
func Update(crc uint32, data []byte) uint32 {
	// The vector code is about three times as fast as package crc32, but has a fixed cost of several steps.
	if steps := len(data) / stepBytes; hasVector && steps >= 4 {
		crc = ^updateAVX2(^crc, &data[0], steps)
		data = data[steps*stepBytes:]
	}
	return crc32.Update(crc, castagnoli, data)
}

// accepts reports whether next can be joined to b: b has room, next follows it directly, and their JSON flags are equal.
func (b Block) accepts(next Block) bool {
	return b.Len() < BlockBytes && b.End == next.Start && b.Next == next.First && b.JSON == next.JSON
}

// Blocks is a list of blocks in the order in which they were written.
type Blocks []Block

// Add computes the checksums of lines. It first fills the last block, if the lines follow it, and then appends new blocks.
// first is the number of the first line, ends holds the position after each line, and json reports whether all lines
// passed strict validation. Neither slice is kept.
func (bs *Blocks) Add(first uint64, lines []byte, ends []int64, json bool) {
	for len(ends) > 0 {
		start := ends[len(ends)-1] - int64(len(lines))
		empty := Block{First: first, Next: first, Start: start, End: start, JSON: json}
		if len(*bs) == 0 || !(*bs)[len(*bs)-1].accepts(empty) {
			*bs = append(*bs, empty)
		}
		b := &(*bs)[len(*bs)-1]
		last, _ := slices.BinarySearch(ends[:len(ends)-1], b.Start+BlockBytes)
		b.Next, b.End = first+uint64(last)+1, ends[last]
		b.CRC = Update(b.CRC, lines[:b.End-start])
		first, lines, ends = b.Next, lines[b.End-start:], ends[last+1:]
	}
}

// merge appends next, or joins it to the last block if neither is full. It combines the two CRCs instead of reading the
// records again, which would hide any edit made to the last block.
func (bs *Blocks) merge(next Block) {
	if len(*bs) == 0 || !(*bs)[len(*bs)-1].accepts(next) || next.Len() >= BlockBytes {
		*bs = append(*bs, next)
		return
	}
	// A CRC is linear: crc(a+b) is crc(a) shifted over len(b) zeros, xor crc(b). Update inverts its
	// input and its result, so both are inverted here to cancel that.
	b := &(*bs)[len(*bs)-1]
	b.CRC = ^Update(^b.CRC, zeros[:next.Len()]) ^ next.CRC
	b.Next, b.End = next.Next, next.End
}

var zeros [BlockBytes]byte

// Ranges divides the blocks into those for which isDamaged reports true and the others. In each list it joins adjacent
// blocks into one range, which has no CRC.
func (bs Blocks) Ranges(isDamaged func(Block) bool) (damaged, others Blocks) {
	for _, b := range bs {
		to := &others
		if isDamaged(b) {
			to = &damaged
		}
		if n := len(*to) - 1; n >= 0 && (*to)[n].Next == b.First && (*to)[n].End == b.Start {
			(*to)[n].Next, (*to)[n].End = b.Next, b.End
		} else {
			*to = append(*to, Block{First: b.First, Next: b.Next, Start: b.Start, End: b.End})
		}
	}
	return damaged, others
}

// Encode returns the blocks as entries of a checksum file.
func (bs Blocks) Encode() []byte {
	out := make([]byte, 0, len(bs)*entrySize)
	for _, b := range bs {
		kind := uint32(kindLines)
		if b.JSON {
			kind = kindJSON
		}
		entry := len(out)
		out = binary.BigEndian.AppendUint64(out, b.First)
		out = binary.BigEndian.AppendUint64(out, uint64(b.Start))
		out = binary.BigEndian.AppendUint32(out, uint32(b.Len()))
		out = binary.BigEndian.AppendUint32(out, kind<<24|uint32(b.Next-b.First))
		out = binary.BigEndian.AppendUint32(out, b.CRC)
		out = binary.BigEndian.AppendUint32(out, crc32.Checksum(out[entry:], castagnoli))
	}
	return out
}

// decode returns the blocks of the valid entries in data.
func decode(data []byte) (blocks Blocks) {
	const limit = math.MaxInt64 / 4 // sums of positions must not overflow
	be := binary.BigEndian
	blocks = make(Blocks, 0, len(data)/entrySize)
	for ; len(data) >= entrySize; data = data[entrySize:] {
		first, start, length := be.Uint64(data), be.Uint64(data[8:]), be.Uint32(data[16:])
		kind, records := data[20], be.Uint32(data[20:])&(1<<24-1)
		if be.Uint32(data[28:]) != crc32.Checksum(data[:28], castagnoli) || kind != kindLines && kind != kindJSON ||
			records == 0 || records > length || first > limit || start > limit {
			continue
		}
		blocks = append(blocks, Block{
			First: first, Next: first + uint64(records), Start: int64(start), End: int64(start) + int64(length),
			CRC: be.Uint32(data[24:]), JSON: kind == kindJSON,
		})
	}
	return blocks
}
