package batches

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"example.com/jlq/internal/storage/segment"
)

const (
	magic  = "JLQBTCH\n"
	format = 1
)

// header starts the journal, in which each entry describes one appended batch. The header has the size of an entry, and
// lies within one sector, so a power loss leaves its old or its new content.
type header struct {
	committed uint32 // the number of entries whose append has completed
	// pending is the number of entries after the committed ones. They belong to the unfinished write in the field
	// intent.
	pending uint32
	// next is an offset that no batch extends beyond, except those whose Entry.Lost is set.
	next uint64
	// released is the offset below which the entries have been compared with their records. That is done before a trim
	// deletes the records.
	released uint64
	intent   segment.Intent // zero unless a write is in progress
}

func (h header) encode() []byte {
	b := append(make([]byte, 0, EntrySize), magic...)
	for _, v := range []uint32{format, h.committed, h.pending, h.intent.CRC} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	for _, v := range []uint64{h.next, h.intent.Base, h.intent.First, uint64(h.intent.Start), uint64(h.intent.End), h.released} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return appendCRC(b[:EntrySize-4])
}

// file returns the bytes of a journal that consists of h and entries.
func (h header) file(entries []Entry) []byte {
	b := slices.Grow(h.encode(), len(entries)*EntrySize)
	for _, e := range entries {
		b = e.Append(b)
	}
	return b
}

func parseHeader(b []byte) (header, error) {
	if !intact(b) || !bytes.HasPrefix(b, []byte(magic)) {
		return header{}, ErrDamaged
	}
	short := func(i int) uint32 { return binary.BigEndian.Uint32(b[i:]) }
	long := func(i int) uint64 { return binary.BigEndian.Uint64(b[i:]) }
	if short(8) > format {
		return header{}, fmt.Errorf("format %d: %w", short(8), segment.ErrNewerFormat)
	}
	h := header{committed: short(12), pending: short(16), next: long(24), released: long(64)}
	h.intent = segment.Intent{CRC: short(20), Base: long(32), First: long(40), Start: int64(long(48)), End: int64(long(56))}
	if uint64(h.committed)+uint64(h.pending) > maxEntries || h.intent.Start < 0 || h.intent.End < h.intent.Start {
		return header{}, ErrDamaged
	}
	return h, nil
}
