// Package skipindex builds and reads the search index of a log. The index has one sidecar
// file for each records file. For each block of about 1 MiB of lines, the sidecar holds
// the time bounds and a Bloom filter of the words, so that a query can skip the block.
//
// The index is derived data. It may be missing, or cover only the start of its records
// file. docs/format.md specifies the format and the effect of a crash at each step.
package skipindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"
	"unicode"

	"example.com/jlq/internal/storage/segment"
)

const (
	// version must change with the layout, the words of a line, or the detection of timestamps.
	version = 2
	// A sidecar of oldTimesVersion differs only in the rules that gave its time bounds.
	oldTimesVersion = 1

	headerBytes   = 256
	maxFieldBytes = 200
	entryBytes    = 80
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errDamaged = errors.New("it is damaged")
	errVersion = errors.New("it was built by another version of jlq")
)

// seal stores the checksum of p, starting from seed, in the last four bytes of p.
func seal(p []byte, seed uint32) {
	be.PutUint32(p[len(p)-4:], crc32.Update(seed, castagnoli, p[:len(p)-4]))
}

func sealed(p []byte, seed uint32) bool {
	return be.Uint32(p[len(p)-4:]) == crc32.Update(seed, castagnoli, p[:len(p)-4])
}

// readFull reads from a sidecar. Missing bytes are damage.
func readFull(f io.ReaderAt, p []byte, at int64) error {
	n, err := f.ReadAt(p, at)
	if n == len(p) {
		return nil
	} else if err == io.EOF {
		return errDamaged
	}
	return err
}

// header is the only part of a sidecar that is overwritten.
type header struct {
	end       int64 // of the committed blocks in the sidecar
	stamp     stamp
	timeField string
	oldTimes  bool // only the words can be used
}

// stamp describes a records file as it was before its latest blocks were read.
type stamp struct {
	size, modTime int64
	identity      uint64 // the inode number, which can be reused, XOR a plain file's creation time
}

// unicodeVersion identifies the tables that define words.
var unicodeVersion = crc32.Checksum([]byte(unicode.Version), castagnoli)

func (h *header) encode() []byte {
	p := append(make([]byte, 0, headerBytes), segment.SearchMagic...)
	p = be.AppendUint32(be.AppendUint32(p, version), unicodeVersion)
	for _, n := range []uint64{uint64(h.end), uint64(h.stamp.size), uint64(h.stamp.modTime), h.stamp.identity} {
		p = be.AppendUint64(p, n)
	}
	p = append(append(p, byte(len(h.timeField))), h.timeField...)[:headerBytes]
	seal(p, 0)
	return p
}

func readHeader(f io.ReaderAt) (header, error) {
	p := make([]byte, headerBytes)
	err := readFull(f, p, 0)
	if err == nil && !sealed(p, 0) {
		err = readFull(f, p, 0) // an update may have been overwriting it
	}
	switch {
	case err != nil:
		return header{}, err
	case string(p[:len(segment.SearchMagic)]) != segment.SearchMagic || !sealed(p, 0) || p[48] > maxFieldBytes:
		return header{}, errDamaged
	case be.Uint32(p[8:]) != version && be.Uint32(p[8:]) != oldTimesVersion || be.Uint32(p[12:]) != unicodeVersion:
		return header{}, errVersion
	}
	return header{
		end:       int64(be.Uint64(p[16:])),
		stamp:     stamp{int64(be.Uint64(p[24:])), int64(be.Uint64(p[32:])), be.Uint64(p[40:])},
		timeField: string(p[49:][:p[48]]),
		oldTimes:  be.Uint32(p[8:]) == oldTimesVersion,
	}, nil
}

// Flags describe the lines of a block.
type Flags uint8

// The flags of a block.
const (
	Invalid  Flags = 1 << iota // a line is not valid JSON
	Opaque                     // a line is damaged or very long, so the block must be read
	Timed                      // a line has a timestamp
	Inherits                   // the first line has no timestamp
	Dated                      // every line has a real timestamp; release 9e84d87 never sets this flag or the next
	Doubtful                   // the time of a line is unreadable, ambiguous or only an implausible number
)

// Summary describes consecutive lines.
type Summary struct {
	Longest        int64 // length of the longest line, without its newline
	Flags          Flags
	Min, Max, Last time.Time // if Timed: the bounds, and the timestamp that the next line can inherit
}

// Block describes consecutive lines of one records file.
type Block struct {
	From, To      uint64 // offsets
	Position, End int64  // bytes of the records file
	Summary

	// Lacks is set by [Load]. It reports that no line has the words that were asked for.
	Lacks bool

	sum     uint32 // checksum of the lines
	buckets int    // size of the filter
	probes  int    // bits for each word
	seed    uint32 // checksum of the entry, which ties the buckets to it
	filter  int64  // position of the filter in the sidecar
}

// encode returns the entry of a block in the segment at base, and sets b.seed.
func (b *Block) encode(base uint64) []byte {
	p := make([]byte, 0, entryBytes)
	p = be.AppendUint64(be.AppendUint64(p, b.To-base), uint64(b.End))
	p = be.AppendUint64(p, uint64(b.Longest))
	p = be.AppendUint32(be.AppendUint32(p, b.sum), uint32(b.buckets))
	for _, t := range []time.Time{b.Min, b.Max, b.Last} {
		p = be.AppendUint32(be.AppendUint64(p, uint64(t.Unix())), uint32(t.Nanosecond()))
	}
	p = append(p, byte(b.Flags), byte(b.probes))[:entryBytes]
	seal(p, 0)
	b.seed = be.Uint32(p[entryBytes-4:])
	return p
}

// readBlocks reads the entries of a sidecar for the segment at base.
func readBlocks(f io.ReaderAt, h header, base uint64) (blocks []Block, err error) {
	p := make([]byte, entryBytes)
	timeAt := func(i int) time.Time { return time.Unix(int64(be.Uint64(p[i:])), int64(be.Uint32(p[i+8:]))).UTC() }
	b := Block{To: base}
	for at := int64(headerBytes); at != h.end; {
		if err := readFull(f, p, at); err != nil {
			return nil, err
		}
		b = Block{
			From: b.To, To: base + be.Uint64(p), Position: b.End, End: int64(be.Uint64(p[8:])),
			Summary: Summary{Longest: int64(be.Uint64(p[16:])), Min: timeAt(32), Max: timeAt(44), Last: timeAt(56), Flags: Flags(p[68])},
			sum:     be.Uint32(p[24:]), buckets: int(be.Uint32(p[28:])), probes: int(p[69]), seed: be.Uint32(p[entryBytes-4:]), filter: at + entryBytes,
		}
		at = b.filter + int64(b.buckets)*bucketBytes
		if !sealed(p, 0) || b.To <= b.From || b.End <= b.Position || b.buckets < 1 || b.buckets > maxBuckets || at > h.end {
			return nil, errDamaged
		}
		blocks = append(blocks, b)
	}
	return blocks, nil
}

// Problem is the reason why a sidecar cannot be used.
type Problem struct {
	Path string // of the sidecar
	Err  error
}

// Error returns the path and the reason.
func (p *Problem) Error() string { return fmt.Sprintf("%s: %v", p.Path, p.Err) }

// Unwrap returns the reason.
func (p *Problem) Unwrap() error { return p.Err }
