package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// Intent announces a write that recovery must keep whole or drop whole. Package batches stores it.
//
// Older releases ignore it. After a crash, one of them can acknowledge other records in its place,
// or even some of the same ones, and a power loss can then unpublish those. An intent therefore
// applies only until the next recovery by any release. A complete recovery leaves two durable traces:
// it moves the watermark to the end of the records, and it removes a partial entry from the index.
//
// So the writer first marks the index with one byte of the next entry, which is always 0. It syncs
// that mark if the watermark is already at the end. The mark also makes the next shared writer run
// recovery, even if no record was written.
type Intent struct {
	Base       uint64 // of the segment
	First      uint64 // the offset of the first record
	Start, End int64  // the positions of the lines
	CRC        uint32 // their CRC32C
}

// markBytes is the length of the mark in the index.
const markBytes = 1

// minBlockBytes is the least space that a file system allocates for a byte.
const minBlockBytes = 1024

// Unfinished describes the lines of a write that recovery drops.
const Unfinished = "an atomic batch was interrupted"

var errUnfinished = errors.New(Unfinished)

// Announce marks the index, and returns the intent to write count lines from offset first on. With
// durable, it syncs the mark. Publish completes the mark, and Withdraw removes it.
func (a *Active) Announce(first uint64, lines []byte, count int, durable bool) (Intent, error) {
	n, err := a.idx.Write(make([]byte, markBytes))
	a.marked = n
	if err != nil {
		return Intent{}, err
	}
	// Published records cannot be withdrawn, so the disk must not fill up among their entries.
	size := int64(count) * index.EntrySize
	if idx, ok := a.idx.(vfs.Reserver); ok && a.idxEnd%minBlockBytes+size > minBlockBytes {
		if err := idx.Reserve(a.idxEnd, size); err != nil {
			return Intent{}, err
		}
	}
	if durable {
		if err := a.idx.Sync(); err != nil {
			return Intent{}, uncertain{err}
		}
	}
	return Intent{a.Base, first, a.end, a.end + int64(len(lines)), crc32.Checksum(lines, castagnoli)}, nil
}

// Withdraw removes the mark of Announce. The intent must be void. An error matches [ErrUncertain].
func (a *Active) Withdraw() error {
	if err := cut(a.idx, a.idxEnd+int64(a.marked), a.idxEnd); err != nil {
		return uncertain{err}
	}
	a.marked = 0
	return nil
}

// EndsInMark reports whether an index of this size can end in the mark of [Active.Announce].
func EndsInMark(size int64) bool { return size > index.EntrySize && size%index.EntrySize == markBytes }

// Marked is [EndsInMark] for the current size of the index.
func (h *Handle) Marked() (bool, error) {
	if h.Idx == nil {
		return false, nil
	}
	info, err := h.Idx.Stat()
	return EndsInMark(info.Size), err
}

// Outcome is what recovery does about an intent. It is zero if there is none, or its write is whole.
type Outcome struct {
	Dropped bool   // recovery drops the write, and voids the intent
	Bytes   int64  // how many bytes that removes from the end of the records
	Warning string // not empty if a part of the write may be kept
}

// Predict returns what recovery would do if h were the last segment, with records of this size.
// meta is nil if partition.json is missing.
func (in Intent) Predict(h *Handle, recSize int64, meta *Meta) (o Outcome, err error) {
	if in == (Intent{}) {
		return o, nil
	}
	s := surveyor{pair: h.Pair, rec: h.Rec, idx: h.Idx, meta: meta, intent: in}
	s.recSize = recSize
	if h.Idx != nil {
		info, err := h.Idx.Stat()
		if err != nil {
			return o, err
		}
		s.idxSize, s.indexed = info.Size, index.Count(info.Size)
	}
	highest, err := s.highestValid()
	if err == nil {
		err = s.checkIntent(highest.pos)
	}
	if s.unfinished {
		o.Dropped, o.Bytes = true, recSize-in.Start
	}
	o.Warning = s.keptPart
	return o, err
}

// checkIntent finds what has become of s.intent. published is the position of the highest valid entry.
func (s *surveyor) checkIntent(published int64) error {
	in := s.intent
	s.unclean = s.idxSize%index.EntrySize != 0 || s.synced() < s.recSize
	if in == (Intent{}) || in.Base != s.pair.Base || s.recSize < in.Start {
		return nil
	}
	whole := false
	if s.recSize >= in.End {
		crc := crc32.New(castagnoli)
		if _, err := io.Copy(crc, io.NewSectionReader(s.rec, in.Start, in.End-in.Start)); err != nil {
			return err
		}
		whole = crc.Sum32() == in.CRC
	}
	startsLine, err := s.atLineStart(in.Start)
	if err != nil {
		return err
	}
	marked := s.idxSize == int64(in.First-in.Base+1)*index.EntrySize+markBytes
	unrecovered := marked && s.synced() <= in.Start || s.meta != nil && s.synced() < in.Start
	if unrecovered && startsLine && published <= in.Start && s.recSize <= in.End {
		s.unfinished = !whole
		s.durable = min(s.durable, in.Start) // the write may exceed the size of an ordinary batch
	} else if !whole && s.recSize > in.Start {
		s.keptPart = fmt.Sprintf("%s at offset %d, and the records from there on may include a part of it", Unfinished, in.First)
	}
	return nil
}

// voidIntent voids the intent of a write that was dropped. It precedes the repair of the index,
// because the mark keeps shared writers from appending under the intent.
func (r *recovery) voidIntent() error {
	f := &r.found
	if r.opts.Void != nil && r.opts.Intent == (Intent{}) && f.unclean {
		return r.opts.Void() // a killed process may have voided an intent without syncing that
	}
	if !f.unfinished {
		return nil
	}
	if err := r.syncTruncation(); err != nil {
		return err
	}
	return r.opts.Void()
}
