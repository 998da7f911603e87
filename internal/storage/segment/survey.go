package segment

import (
	"errors"
	"fmt"
	"io"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
)

// The survey is the read-only part of recovery. No file changes unless it succeeds, so an I/O
// error is never mistaken for corruption.

var (
	errNoNewline = errors.New("no newline at the end")
	errNUL       = errors.New("NUL bytes")
	errTooLong   = errors.New("line exceeds the maximum record size")
	errShort     = errors.New("the file is shorter than its synced size")
	errNotLine   = errors.New("the synced data does not end in a newline")
	errLost      = notice.Advise(errors.New("acknowledged records are missing from the file"),
		notice.Remedyf("restore them with 'jlq repair --from COPY', or run 'jlq repair' to preview a repair"))
)

// survey is what recovery finds out about a segment's files before it changes them.
type survey struct {
	recSize int64
	idxSize int64
	hasIdx  bool
	indexed uint64 // the number of records that the index lists
	zeros   uint64 // the number of zero entries after those

	durable int64   // records before this position must not be truncated
	anchor  lineEnd // the last index entry that is trusted unchecked; the scan of the records starts there
	// countAt is an index entry that serves to detect lost or added newlines: when the scan reaches its position, it must
	// have seen as many lines as the index lists up to there.
	countAt   lineEnd
	checkFrom int64 // lines that begin here or later are validated

	verified lineEnd // the last index entry up to which all entries match the newlines
	end      lineEnd // the end of the valid records
	rebuild  string  // why the index must be rebuilt, or ""
	bad      error   // what is wrong with the line after end, or nil

	unclean    bool // the index ends in a partial entry, or the durable watermark is before the end
	unfinished bool // an atomic append is incomplete, and must be dropped
	// keptPart is a warning for the user, or "". It is set if recovery must keep an incomplete atomic append, because its
	// lines may have been acknowledged.
	keptPart string
}

// lineEnd is the end of a line in a segment: the number of records up to it, and its byte position.
type lineEnd struct {
	n   uint64
	pos int64
}

// surveyor examines the files of a segment for recovery, without changing them, and fills in the survey.
type surveyor struct {
	survey
	pair   Pair
	rec    io.ReaderAt
	idx    io.ReaderAt
	meta   *Meta // nil if partition.json is missing
	strict func([]byte) error
	erased func(offset uint64) (bool, error) // may be nil
	limit  int
	intent Intent
	match  indexMatch
}

func (s *surveyor) run() error {
	if err := s.countEntries(); err != nil {
		return err
	}
	highest, err := s.highestValid()
	if err != nil {
		return err
	}
	s.setDurable(highest.pos)
	if err := s.checkSynced(); err != nil {
		return err
	}
	if err := s.checkIntent(highest.pos); err != nil {
		return err
	}
	if err := s.findAnchor(); err != nil {
		return err
	}
	if s.meta != nil && highest.pos > s.anchor.pos {
		s.countAt = highest
	}
	// Without partition.json the validation mode is unknown, so indexed lines are kept as
	// they are.
	s.checkFrom = max(s.anchor.pos, s.synced())
	if s.meta == nil {
		s.checkFrom = highest.pos
	}
	if err := s.scan(); err != nil {
		return err
	}
	if err := s.checkAcknowledged(); err != nil {
		return err
	}
	return s.checkExcessEntries()
}

// DurableEnd returns the position up to which the records of a segment with these file sizes
// are known to be durable. meta is nil if partition.json is missing. Later records were
// acknowledged, if at all, only in a mode that permits their loss in a power failure.
func DurableEnd(h *Handle, recSize, idxSize int64, meta *Meta) (int64, error) {
	s := surveyor{pair: h.Pair, rec: h.Rec, idx: h.Idx, meta: meta}
	s.recSize, s.idxSize, s.indexed = recSize, idxSize, index.Count(idxSize)
	highest, err := s.highestValid()
	s.setDurable(highest.pos)
	return s.durable, err
}

// setDurable computes the durable watermark. highest is the position of the highest valid
// entry.
func (s *surveyor) setDurable(highest int64) {
	if s.meta == nil {
		return
	}
	s.durable = s.synced()
	if s.meta.Sync == SyncAlwaysName {
		// In this mode at most one batch, of up to s.meta.Batch bytes, was in flight, so all earlier bytes were
		// acknowledged. The records up to highest are durable too, because index entries are written only after their
		// records are synced.
		s.durable = max(s.durable, highest, s.recSize-s.meta.Batch)
	}
}

// synced returns the position that partition.json records as synced for this segment.
func (s *surveyor) synced() int64 {
	if s.meta == nil || s.meta.Synced.Base != s.pair.Base {
		return 0
	}
	return s.meta.Synced.Position
}

// checkSynced fails unless the file still has a line end at the synced position.
func (s *surveyor) checkSynced() error {
	synced := s.synced()
	if s.recSize < synced {
		return s.withOffset(s.recSize, &CorruptError{Path: s.pair.Records, Position: s.recSize, End: synced, Err: errShort})
	}
	ok, err := s.atLineStart(synced)
	if err == nil && !ok {
		err = s.withOffset(synced-1, &CorruptError{Path: s.pair.Records, Position: synced, Err: errNotLine})
	}
	return err
}

// withOffset sets e.Offset to the offset of the record that contains position, according to the index.
func (s *surveyor) withOffset(position int64, e *CorruptError) error {
	e.Offset = s.pair.Base
	if s.idxSize < index.EntrySize {
		return e
	}
	i, err := s.firstAbove(position)
	if err != nil {
		return err
	}
	e.Offset += max(i, 1) - 1
	return e
}

// findAnchor sets s.anchor to the index entry of the durable watermark, so that the scan can start there. An
// index without that entry is missing, is incomplete or belongs to another file. The scan then starts at the
// beginning.
func (s *surveyor) findAnchor() error {
	if s.idxSize < index.EntrySize {
		if s.recSize > 0 {
			s.rebuild = "it was missing or empty"
		}
		return nil
	}
	first, err := s.entry(0)
	if err != nil {
		return err
	}
	if first != 0 {
		s.rebuild = fmt.Sprintf("its first entry is %d, not 0", first)
		return nil
	}
	synced := s.synced()
	if synced == 0 {
		return nil
	}
	// Find the entry whose value is synced. Take the first one, because a damaged index can repeat a value.
	i, err := s.firstAbove(synced - 1)
	if err != nil || i > s.indexed {
		return err
	}
	if pos, err := s.entry(i); err != nil || pos != uint64(synced) {
		return err
	}
	at := lineEnd{i, synced}
	// The index of another file can contain that position too, so compare a sample of the earlier entries with
	// the records.
	ok, why, err := index.Trusted(s.idx, at.n, s.rec, at.pos)
	if err != nil {
		return err
	}
	if !ok {
		s.rebuild, s.countAt = why, at
		return nil
	}
	s.anchor, s.verified = at, at
	return nil
}

// scan validates the lines after s.anchor, the last trusted index entry, and compares their ends with the index. It
// stops at the first invalid line.
func (s *surveyor) scan() error {
	lines := NewScanner(s.rec, s.anchor.pos, s.recSize, s.limit)
	entries := index.NewCursor(s.idx)
	s.end = s.anchor
	for {
		l, err := lines.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if bad := s.checkLine(l); bad != nil {
			erased := false
			if s.erased != nil && l.Whole && !l.NUL() && bad != errUnfinished {
				erased, err = s.erased(s.pair.Base + s.end.n)
			}
			if err != nil {
				return err
			} else if !erased {
				return s.stop(l, bad)
			}
		}
		s.end = lineEnd{s.end.n + 1, l.End}
		if err := s.checkCount(&l); err != nil {
			return err
		}
		if err := s.compare(entries); err != nil {
			return err
		}
	}
}

// checkLine returns the reason why l is not a valid record, or nil.
func (s *surveyor) checkLine(l Line) error {
	switch {
	case s.unfinished && l.Start >= s.intent.Start:
		return errUnfinished
	case l.NUL() && (s.meta != nil || !l.Whole || l.Start >= s.checkFrom):
		return errNUL
	case !l.Whole:
		return errNoNewline
	case l.Start < s.checkFrom, s.meta == nil:
		return nil
	case l.Data == nil:
		return errTooLong
	case s.meta.Validate == ValidateStrictName && s.strict != nil:
		return s.strict(l.Data)
	}
	return nil
}

// stop ends the scan at an invalid line. Below the durable watermark that is corruption, and above it the remains of an
// interrupted write, which recovery will quarantine.
func (s *surveyor) stop(l Line, bad error) error {
	if l.Start < s.durable {
		return &CorruptError{Path: s.pair.Records, Offset: s.pair.Base + s.end.n, Position: l.Start, End: l.End, Err: bad}
	}
	s.bad = bad
	return nil
}

// compare checks the end of the line that was scanned last against its index entry, and requests a rebuild of the index
// if they differ.
func (s *surveyor) compare(entries *index.Cursor) error {
	if s.rebuild != "" || s.end.n > s.indexed {
		return nil
	}
	pos, err := entries.At(s.end.n)
	if err != nil {
		return err
	}
	if pos != uint64(s.end.pos) {
		s.rebuild = fmt.Sprintf("entry %d is %d, but the line ends at %d", s.end.n, pos, s.end.pos)
		return nil
	}
	s.verified = s.end
	return nil
}

// checkAcknowledged refuses a file that has fewer records than a SyncAlways writer listed in the index. That writer
// syncs a record before it writes the entry, so a crash cannot cause this, and appending would reuse acknowledged
// offsets.
func (s *surveyor) checkAcknowledged() error {
	foreignIndex := s.anchor.pos != s.synced()
	if s.meta == nil || s.meta.Sync != SyncAlwaysName || s.indexed <= s.end.n || foreignIndex {
		return nil
	}
	start, err := s.entry(s.end.n)
	if err != nil {
		return err
	}
	end, err := s.entry(s.end.n + 1)
	if err != nil {
		return err
	}
	// Report no loss if the first extra entry cannot describe a record: a power loss can leave zeros or garbage in
	// unsynced entries.
	if (start == 0) != (s.end.n == 0) || end <= start || end-start > uint64(s.meta.Batch) {
		return nil
	}
	return &CorruptError{Path: s.pair.Records, Offset: s.pair.Base + s.end.n, Records: s.indexed - s.end.n, Position: s.end.pos, Err: errLost}
}

// checkExcessEntries requests a rebuild if the index has more entries than there are records, but its last entry does not
// point past the end of the records. If records had been lost, their entries would point past that end, so the extra
// entries must be wrong.
func (s *surveyor) checkExcessEntries() error {
	if s.rebuild != "" || s.indexed <= s.end.n {
		return nil
	}
	last, err := s.entry(s.indexed)
	if err == nil && last <= uint64(s.end.pos) {
		s.rebuild = fmt.Sprintf("entry %d is %d, but the line of entry %d ends at %d", s.indexed, last, s.end.n, s.end.pos)
	}
	return err
}
