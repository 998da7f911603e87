package integrity

import (
	"context"
	"errors"
	"io/fs"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// IndexForeign is the Summary.Index of a plain file whose index is ignored by readers.
const IndexForeign = "unreadable, or not that of this file"

// maxScans limits the sealed segments that Summarize reads for a diagnosis.
const maxScans = 3

// Summary is the state of a log's files. Its strings appear in JSON output.
type Summary struct {
	Index    string // the state of the index: complete, incomplete, behind, damaged, none or IndexForeign
	Behind   uint64 // lines of the last segment that have no index entry
	Ahead    uint64 // index entries of the last segment that have no line
	Meta     *segment.Meta
	MetaErr  error
	Outside  segment.Outside
	Segments []SegmentSummary // all segments, including missing ones
	Problems []error          // *segment.CorruptError, *segment.SegmentAwayError or I/O errors

	// Diagnosis is why the index of the last segment does not match, if that is known.
	Diagnosis string

	Unfinished int64 // bytes of an interrupted atomic batch, which Behind excludes

	Erased, Masked uint64 // retained records that are listed as erased, and others that are listed as masked
	Erasing        bool   // an erasure is running or was interrupted

	scans int // the number of sealed segments that were read in full for a diagnosis, counted to limit such reads
}

// SegmentSummary is the state of one segment.
type SegmentSummary struct {
	reader.SegmentInfo
	Offsets    uint64 // the number of offsets that the segment spans
	State      string // sealed, active, or away if the segment is missing
	IndexState string // ok, missing, behind, damaged or unknown
}

// Summarize describes a log that ends at offset next and whose files are listed in
// info. It reads a whole segment only to diagnose an index that does not match. The
// result is incomplete if ctx is done.
//
// measure reads a segment's index up to entry n > 0, and returns that entry, which is where the first n records end.
// If it finds an invalid entry, its error wraps [segment.ErrIndexMismatch].
func Summarize(ctx context.Context, log *reader.Log, info reader.Info, next uint64, measure func(seg reader.SegmentInfo, n uint64) (end int64, err error)) *Summary {
	s := new(Summary)
	ly := &layout{Log: &Log{Set: private.Of(log).Local().Segments(private.Of(log).OS()), MaxLine: jsonl.DefaultMaxBytes}}
	activeIndex := s.readActiveIndex(log, info, next)
	if !info.Plain {
		meta, ok, err := segment.ReadMeta(ly.FS, ly.Local.Path)
		s.MetaErr = err
		if ok {
			s.Meta, ly.meta = &meta, &meta
			ly.files, err = ly.List()
			if err == nil {
				s.Outside, err = segment.FindOutside(ly.FS, &meta, ly.files)
			}
		}
		s.add(err)
		s.countErased(ly, info.Start, next)
	} else if s.Index == IndexForeign {
		// Readers ignore this index, so neither a mismatch nor a read error is a problem.
		if f, err := ly.diagnose(ctx, 0); err == nil && f.index {
			s.Diagnosis = f.Reason
		}
	}
	addMissing := func(base, offsets uint64) {
		s.add(ly.missingError(base))
		s.Segments = append(s.Segments, SegmentSummary{reader.SegmentInfo{Base: base, Records: ly.Pair(base).Records}, offsets, "away", "unknown"})
	}
	covered := info.Start
	for i, seg := range info.Segments {
		if ctx.Err() != nil {
			return s
		}
		if covered < seg.Base && !info.Plain {
			addMissing(covered, seg.Base-covered)
		}
		row, n := SegmentSummary{seg, next - min(next, seg.Base), "active", activeIndex}, seg.Count
		sealed := i+1 < len(info.Segments)
		if sealed {
			row = SegmentSummary{seg, info.Segments[i+1].Base - seg.Base, "sealed", "ok"}
			n = min(index.Count(seg.IndexBytes), row.Offsets)
		}
		if seg.Compressed {
			// Report a seek table that cannot be used.
			h, err := ly.Open(ly.Pair(seg.Base))
			s.add(err)
			if err == nil {
				if e := tableError(h); e != nil {
					s.add(e)
				}
				h.Close() // it was only read
			}
		}
		var end int64
		var err error
		if n > 0 {
			end, err = measure(seg, n)
		}
		switch {
		case !info.Plain && seg.Bytes > 0 && seg.IndexBytes == 0 && ly.lacksIndex(seg.Base):
			row.IndexState, err = "missing", nil
			if s.Index == "complete" {
				s.Index = "incomplete"
			}
			// A copy of the records alone has lost nothing. If the last segment is unreadable, that is reported already.
			if s.Meta != nil && (sealed || n > 0) {
				err = &segment.CorruptError{Path: seg.Index, Offset: seg.Base, Err: segment.ErrNoIndex}
			} else if sealed && !private.Of(log).Complete(ctx, seg.Base, seg.Base+1) {
				err = &segment.CorruptError{Path: seg.Records, Offset: seg.Base, Err: errors.New("its readable lines do not end where the next segment starts")}
			}
		case errors.Is(err, fs.ErrNotExist):
			row.IndexState = "missing"
		case err != nil && !errors.Is(err, segment.ErrIndexMismatch):
			row.IndexState = "unknown"
		case err != nil, !sealed && s.Ahead > 0, sealed && (index.Count(seg.IndexBytes) > n || end > seg.Bytes):
			row.IndexState, err = "damaged", s.mismatch(ctx, ly, seg, sealed)
		case sealed && end < seg.Bytes:
			row.IndexState, err = "behind", s.mismatch(ctx, ly, seg, sealed)
			if seg.IndexBytes < index.EntrySize {
				row.IndexState = "missing"
			}
		case sealed:
			row.Offsets = n // Any further offsets before the next segment belong to a missing one.
		}
		s.add(err)
		if err != nil && sealed && s.Index == "complete" {
			s.Index = "incomplete"
		}
		s.Segments, covered = append(s.Segments, row), seg.Base+row.Offsets
	}
	// partition.json may refer to a segment after all that exist.
	if m, n := s.Meta, len(s.Segments); m != nil {
		if base := max(m.Synced.Base, m.Start); n > 0 && s.Segments[n-1].Base < base {
			s.Segments[n-1].State = "sealed"
			addMissing(base, 0)
		} else if n == 0 && (base > 0 || m.Synced.Position > 0) {
			addMissing(base, 0)
		}
	}
	return s
}

// lacksIndex reports whether the index file of the segment at base does not exist.
func (ly *layout) lacksIndex(base uint64) bool {
	_, err := ly.StatIndex(ly.Pair(base))
	return errors.Is(err, fs.ErrNotExist)
}

// countErased sets Erased and Masked for a log with the offsets [start, next). It does not read the records.
func (s *Summary) countErased(ly *layout, start, next uint64) {
	s.add(ly.loadErasures())
	if err := ly.erasures.damaged; err != nil {
		s.add(&segment.CorruptError{Path: ly.erasuresPath(), Err: err})
	}
	listed := ly.erasures.Within(start, next)
	s.Erased = erasure.Count(listed.Records)
	s.Masked = erasure.Count(listed.Changed()) - s.Erased
	s.Erasing = ly.erasures.Pending() != nil
}

// readActiveIndex sets Index, Behind and Ahead, and returns the last segment's IndexState.
func (s *Summary) readActiveIndex(log *reader.Log, info reader.Info, next uint64) string {
	s.Index = "none"
	if len(info.Segments) == 0 {
		return ""
	}
	seg, state := info.Segments[len(info.Segments)-1], "missing"
	if !info.Plain {
		var err error
		s.Behind, _, s.Unfinished, err = private.Of(log).Unpublished()
		s.add(err)
		s.Ahead, err = log.Ahead()
		s.add(err)
		if err := log.CheckEnd(); errors.Is(err, reader.ErrTruncated) {
			s.add(err)
		}
	} else if info.HasIndex {
		s.Behind = next - min(next, seg.Count)
	}
	switch {
	case s.Ahead > 0:
		s.Index, state = "damaged", "damaged"
	case s.Behind > 0:
		s.Index, state = "behind", "behind"
	case !info.Plain || info.HasIndex:
		s.Index, state = "complete", "ok"
	case seg.IndexBytes > 0:
		s.Index, state = IndexForeign, "damaged"
	}
	switch unread, failed := errors.AsType[*fs.PathError](info.Err); {
	case failed && (unread.Path == seg.Index || unread.Path == seg.Records && state != "ok"):
		return "unknown"
	case !info.Plain && seg.IndexBytes < index.EntrySize && seg.Bytes > 0:
		return "missing"
	}
	return state
}

func (s *Summary) add(err error) {
	if err != nil {
		s.Problems = append(s.Problems, err)
	}
}

// mismatch returns the error for a segment whose index does not match.
func (s *Summary) mismatch(ctx context.Context, ly *layout, seg reader.SegmentInfo, sealed bool) error {
	if sealed && seg.IndexBytes >= index.EntrySize { // a missing index needs no scan
		s.scans++
		if s.scans > maxScans {
			return &segment.CorruptError{Path: seg.Index, Offset: seg.Base, Records: index.Count(seg.IndexBytes), End: seg.Bytes,
				Err: errors.New("the index does not match the records; run 'jlq verify " + human.ShellPath(ly.Local.Path) + "' for the cause")}
		}
	}
	f, err := ly.diagnose(ctx, seg.Base)
	if err != nil {
		return err
	}
	if !sealed {
		s.Diagnosis = f.Reason
	}
	return &segment.CorruptError{Path: f.Path, Offset: f.Offset, Records: f.Records, Position: f.Position, End: f.Position + f.Length, Err: errors.New(f.Reason)}
}

// diagnose returns the reason why the index of the segment at base does not match: the
// first finding about the index, or else the last damaged line.
func (ly *layout) diagnose(ctx context.Context, base uint64) (cause finding, err error) {
	h, err := ly.Open(ly.Pair(base))
	if err != nil {
		return cause, err
	}
	defer h.Close() // it was only read
	// If the two files agree, they disagree with the name of the next segment.
	cause.Problem = Problem{Path: h.Index, Offset: base, Reason: "the number of records does not match the offsets of the segment"}
	c := ly.newClassifier(ctx, h, false)
	c.onFinding = func(f finding) error {
		if !f.Note {
			cause = f
		}
		if f.index {
			return errStopped
		}
		return nil
	}
	if err := c.run(); err != nil && err != errStopped {
		return cause, err
	}
	return cause, nil
}
