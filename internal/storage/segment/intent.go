package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// Intent describes an atomic append in flight, which recovery must keep whole or drop whole. It is stored in
// the batch journal before the records are written.
//
// Older releases ignore the intent. After a crash, one of them can recover the log and acknowledge records at the same
// positions, and a power loss can then remove their index entries. Those records must not be dropped, so an intent
// applies only until the next recovery by any release. A complete recovery leaves two durable traces: it moves the
// durable watermark to the end of the records, and it removes a partial entry from the index.
//
// To make a recovery detectable, the writer first appends a partial entry to the index: the first byte of the next
// entry, which is always 0. It syncs that byte if the watermark is already at the end, and so would not move. The byte
// also makes the next writer of a shared log run recovery, even if no record was written.
//
// If release 0.3.0 recovers the log first, the complete lines of the interrupted batch can stay, and so do the records
// that it then acknowledges. A later recovery can wrongly quarantine those records only if the recovery by 0.3.0 was
// itself killed or ran out of space, and another crash follows.
type Intent struct {
	Base       uint64 // the first offset of the segment
	First      uint64 // the offset of the first record
	Start, End int64  // the byte positions [Start, End) of the lines
	CRC        uint32 // the CRC32C of the lines
}

// markBytes is the length of the partial index entry that marks an atomic append in flight.
const markBytes = 1

// minBlockBytes is the smallest block size of a file system. An append that stays within the last block of a
// file needs no new space.
const minBlockBytes = 1024

// Unfinished is the explanation that the user sees when recovery drops an incomplete atomic append.
const Unfinished = "an atomic batch was interrupted"

var errUnfinished = errors.New(Unfinished)

// Announce begins an atomic append of count lines from offset first on, and returns the [Intent] that describes it. It
// appends the first byte of the next entry to the index, which tells recovery that the intent still applies. If durable
// is set, it syncs that byte. [Active.Publish] completes the entry, and [Active.Withdraw] removes the byte.
func (a *Active) Announce(first uint64, lines []byte, count int, durable bool) (Intent, error) {
	if err := a.prepare(); err != nil {
		return Intent{}, err
	}
	n, err := a.idx.Write(make([]byte, markBytes))
	a.partial = n
	if err != nil {
		return Intent{}, err
	}
	// Reserve disk space for the index entries. If the disk filled up while they were written, readers would see a part
	// of the batch, which could then no longer be rolled back.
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

// Withdraw removes the partial index entry that Announce wrote. The caller must first clear the description of the
// atomic append in the batch journal. An error matches [ErrUncertain].
func (a *Active) Withdraw() error {
	if err := cut(a.idx, a.idxEnd+int64(a.partial), a.idxEnd); err != nil {
		return uncertain{err}
	}
	a.partial = 0
	return nil
}

// EndsInPartialEntry reports whether an index of this size ends in the one-byte partial entry that marks an atomic
// append in flight.
func EndsInPartialEntry(size int64) bool {
	return size > index.EntrySize && size%index.EntrySize == markBytes
}

// EndsInPartialEntry reports whether the index now ends in the one-byte partial entry that marks an atomic append in
// flight.
func (h *Handle) EndsInPartialEntry() (bool, error) {
	if h.Idx == nil {
		return false, nil
	}
	info, err := h.Idx.Stat()
	return EndsInPartialEntry(info.Size), err
}

// Outcome is what recovery does about an atomic append that was in flight. It is zero if there was none, or if
// all its records were written.
type Outcome struct {
	Dropped bool   // recovery drops the append's records, and clears their description in the batch journal
	Bytes   int64  // how many bytes that removes from the end of the records
	Warning string // not empty if a part of the write may be kept
}

// Predict returns what recovery would do about this atomic append if h were the last segment, with a records file of
// recSize bytes. meta is nil if partition.json is missing.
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

// checkIntent finds out whether the atomic append that s.intent describes was completed. It sets s.unfinished
// if recovery must drop its records, and s.keptPart if an incomplete part must stay. published is the position
// of the highest valid index entry.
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
		// s.durable, the position up to which the records are on disk, was estimated on the assumption that at most one
		// ordinary batch is unacknowledged. An atomic append can be larger, so lower the estimate to its start.
		s.durable = min(s.durable, in.Start)
	} else if !whole && s.recSize > in.Start {
		s.keptPart = fmt.Sprintf("%s at offset %d, and the records from there on may include a part of it", Unfinished, in.First)
	}
	return nil
}

// voidIntent durably clears the intent, the batch journal's description of an atomic append in flight, if recovery has
// dropped that append. It must run before the index is repaired. The repair removes the partial index entry that keeps
// the writers of other processes from appending while the intent is set.
func (r *recovery) voidIntent() error {
	f := &r.found
	if r.opts.Void != nil && r.opts.Intent == (Intent{}) && f.unclean {
		// The journal shows no intent, but a killed process may have cleared one without a sync. Void syncs the
		// journal.
		return r.opts.Void()
	}
	if !f.unfinished {
		return nil
	}
	if err := r.syncTruncation(); err != nil {
		return err
	}
	return r.opts.Void()
}
