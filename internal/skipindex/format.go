// Package skipindex builds and reads the search index of a log. The index has one sidecar
// file for each records file. For each block of about 1 MiB of lines, the sidecar holds
// the time bounds and a Bloom filter of the words, so that a query can skip the block.
//
// By default, the blocks of a partition have only times. Blocks with words, which a user asks for, come first in
// a file. A fault in a file without words is never reported: queries read its records, and a writer rebuilds it.
//
// The index is derived data. It may be missing, or cover only the start of its records
// file. docs/reference/format.md specifies the format.
//
// # Crashes
//
// An update holds the lock of the sidecar, and changes no committed byte except the header. To
// rebuild a sidecar, it removes the file and creates another.
//
//	a crash before this step  leaves                             queries                the next update
//	remove the old file       a stale or damaged file            ignore it and say so   rebuilds it
//	write the first header    no file, or an empty one           read every record      builds it
//	sync the new blocks       bytes after the committed size,    use the committed      truncates or rebuilds it
//	                          or a damaged first header          blocks, if any
//	make the header durable   the old header                     use the old blocks     truncates and continues
//	sync the records          blocks for records that were lost  find that it is stale  rebuilds it
//
// To give words to blocks that have only times, an update also removes the file, and copies the blocks that have words
// to the new one. A crash before those are committed loses them, as in a rebuild.
package skipindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"
	"unicode"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

const (
	// version must be raised with any change to the file's layout, to how a line is split into words, or to the
	// detection of timestamps.
	version = 2
	// oldTimesVersion is an earlier version that differs only in how it detected timestamps.
	oldTimesVersion = 1

	headerBytes   = 256
	maxFieldBytes = 200
	entryBytes    = 80
	probesAt      = 69 // the position of Block.probes in an entry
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

// readFull fills p from the position at of a search index file. It returns errDamaged if the file is too short.
func readFull(f io.ReaderAt, p []byte, at int64) error {
	n, err := f.ReadAt(p, at)
	if n == len(p) {
		return nil
	} else if err == io.EOF {
		return errDamaged
	}
	return err
}

// header starts a search index file. It is the only part of the file that is overwritten.
type header struct {
	end       int64 // the position in the file at which the committed blocks end
	stamp     stamp
	timeField jsonl.TimeField
	// oldTimes means that an earlier release computed the blocks' earliest and latest times. Those are ignored, and
	// only the index of words is used.
	oldTimes bool
}

// stamp describes a records file as it was just before the latest update of its search index read it. A query compares
// the stamp with the file to detect a stale search index.
type stamp struct {
	size, modTime int64
	// identity is the file's inode number. For a plain file it is XORed with the creation time, because inode numbers
	// are reused.
	identity uint64
}

// unicodeVersion identifies the Unicode tables, which determine how lines are split into words.
var unicodeVersion = crc32.Checksum([]byte(unicode.Version), castagnoli)

func (h *header) encode() []byte {
	p := append(make([]byte, 0, headerBytes), segment.SearchMagic...)
	p = be.AppendUint32(be.AppendUint32(p, version), unicodeVersion)
	for _, n := range []uint64{uint64(h.end), uint64(h.stamp.size), uint64(h.stamp.modTime), h.stamp.identity} {
		p = be.AppendUint64(p, n)
	}
	field := h.timeField.Encode()
	p = append(append(p, byte(len(field))), field...)[:headerBytes]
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
		timeField: jsonl.DecodeTimeField(string(p[49:][:p[48]])),
		oldTimes:  be.Uint32(p[8:]) == oldTimesVersion,
	}, nil
}

// Block describes consecutive lines of one records file.
type Block struct {
	From, To      uint64 // the offsets [From, To) of the lines
	Position, End int64  // their byte range in the records file
	Summary

	// AllForms reports that the Bloom filter has the words of every decoded form of the lines. Releases up to 0.11.0
	// decoded only valid lines, and only once, so their filters cannot show that a text search finds nothing.
	AllForms bool

	// Lacks is set by [Load]. It reports that no line has the words that were asked for.
	Lacks bool

	sum     uint32 // checksum of the lines
	buckets int    // the size of the block's Bloom filter, in buckets
	probes  int    // the number of bits that each word sets in the filter; 0 if the block has only times
	// seed is the checksum of the block's entry in the search index file. The checksum of each bucket of the Bloom
	// filter starts from it, so a bucket that belongs to another block fails its check.
	seed   uint32
	filter int64 // the position of the filter in the search index file
}

// LacksForms reports whether a block does not have Block.AllForms.
func LacksForms(blocks []Block) bool {
	return slices.ContainsFunc(blocks, func(b Block) bool { return !b.AllForms })
}

// encode returns the stored entry of b, and sets b.seed. base is the first offset of the block's segment.
func (b *Block) encode(base uint64) []byte {
	p := make([]byte, 0, entryBytes)
	p = be.AppendUint64(be.AppendUint64(p, b.To-base), uint64(b.End))
	p = be.AppendUint64(p, uint64(b.Longest))
	p = be.AppendUint32(be.AppendUint32(p, b.sum), uint32(b.buckets))
	for _, t := range []time.Time{b.Min, b.Max, b.Last} {
		p = be.AppendUint32(be.AppendUint64(p, uint64(t.Unix())), uint32(t.Nanosecond()))
	}
	p = append(p, byte(b.Flags), byte(b.probes))[:entryBytes]
	if b.AllForms {
		p[70] = 1
	}
	seal(p, 0)
	b.seed = be.Uint32(p[entryBytes-4:])
	return p
}

// readBlocks reads the entry of each block from a search index file. base is the first offset of its segment.
func readBlocks(f io.ReaderAt, h header, base uint64) (blocks []Block, err error) {
	var p, ahead []byte // ahead holds the bytes of the file from the position at
	buf := make([]byte, entryBytes)
	timeAt := func(i int) time.Time { return time.Unix(int64(be.Uint64(p[i:])), int64(be.Uint32(p[i+8:]))).UTC() }
	b := Block{To: base}
	for at := int64(headerBytes); at != h.end; {
		if len(ahead) < entryBytes {
			buf = buf[:entryBytes]
			if len(blocks) > 0 && b.TimesOnly() { // Entries without words lie close together, so read many at once.
				n := max(min(h.end-at, 64<<10), entryBytes)
				buf = slices.Grow(buf[:0], int(n))[:n]
			}
			if err := readFull(f, buf, at); err != nil {
				return nil, err
			}
			ahead = buf
		}
		p = ahead[:entryBytes]
		b = Block{
			From: b.To, To: base + be.Uint64(p), Position: b.End, End: int64(be.Uint64(p[8:])),
			Summary: Summary{Longest: int64(be.Uint64(p[16:])), Min: timeAt(32), Max: timeAt(44), Last: timeAt(56), Flags: Flags(p[68])},
			sum:     be.Uint32(p[24:]), buckets: int(be.Uint32(p[28:])), probes: int(p[probesAt]), seed: be.Uint32(p[entryBytes-4:]), filter: at + entryBytes,
			AllForms: p[70] == 1,
		}
		if !b.AllForms && b.Flags&Invalid != 0 {
			// Releases up to 0.11.0 took a line with two records for one that has the time of the first.
			b.Flags = b.Flags&^Dated | Doubtful
		}
		at = b.filter + int64(b.buckets)*bucketBytes
		if !sealed(p, 0) || b.To <= b.From || b.End <= b.Position || b.buckets < 1 || b.buckets > maxBuckets || at > h.end {
			return nil, errDamaged
		}
		blocks, ahead = append(blocks, b), ahead[min(len(ahead), entryBytes+b.buckets*bucketBytes):]
	}
	return blocks, nil
}

// Problem is the reason why a search index file cannot be used.
type Problem struct {
	Path string // the path of the search index file
	Err  error
}

// Error returns the path and the reason.
func (p *Problem) Error() string { return fmt.Sprintf("%s: %v", p.Path, p.Err) }

// Unwrap returns the reason.
func (p *Problem) Unwrap() error { return p.Err }
