package audit

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/index"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

const (
	maxProblems = 1000
	chunkBytes  = 32 * tileBytes
)

// chunk holds consecutive leaf hashes, from the start of a tile.
type chunk struct{ leaves []byte }

var chunks = sync.Pool{New: func() any { return &chunk{make([]byte, 0, chunkBytes)} }}

// scanner reads the lines of a partition. It makes the checks of an ordinary verification, and
// collects the leaf hashes of the signed lines. It numbers the lines of a segment by counting them
// from its base offset.
type scanner struct {
	v    *verifier
	want Range // the signed records that were not trimmed
	rest chunk // leaf hashes that are collected until there are enough to pass on

	done     bool // the scan has run
	err      error
	problems []integrity.Problem
	located  []Problem     // the notes about erased records that the unsigned list gives; only their places are used
	blank    merkle.Erased // the signed erasures for which a blank line was found
	// gap is the first run of records in want that are missing or misplaced. If there is none, it is the empty range at
	// want.To.
	gap      Range
	end      uint64  // offset after the last line of the log
	segments []Range // offsets of the hashed lines of each segment
	indexed  uint64  // offset after the last entry of the current segment's index
	active   bool    // the current segment is the last
	durable  int64   // the position up to which the active segment is known to be synced; a crash can damage later bytes
}

// run passes each full chunk to yield, up to the first gap.
func (s *scanner) run(ctx context.Context, yield func(*chunk) bool) {
	next, line := s.want.From, uint64(0) // offsets of the next leaf and of the next line
	sink := lineSink{
		segment: func(first uint64) error {
			line = first
			if base := min(max(first, s.want.From), s.want.To); s.gap.Len() == 0 {
				s.gap = Range{min(base, next), max(base, next)} // a hole or an overlap
				s.segments = append(s.segments, Range{first, first})
			}
			return nil
		},
		leaves: func(hashes []byte, blanks []int) error {
			first := line
			for _, i := range blanks {
				offset := first + uint64(i)
				if leaf, ok := s.v.erased.Leaf(offset); ok {
					copy(hashes[i*tlog.HashSize:], leaf[:])
					if offset >= next && s.gap.Len() == 0 {
						s.blank.Add(offset, leaf)
					}
				}
			}
			line += uint64(len(hashes) / tlog.HashSize)
			s.end = max(s.end, line)
			end := min(line, s.want.To)
			if s.gap.Len() > 0 || end <= next {
				return nil
			}
			hashes, next = hashes[(next-first)*tlog.HashSize:(end-first)*tlog.HashSize], end
			s.segments[len(s.segments)-1].To = end
			for len(hashes) > 0 {
				n := min(len(hashes), chunkBytes-len(s.rest.leaves))
				s.rest.leaves, hashes = append(s.rest.leaves, hashes[:n]...), hashes[n:]
				if len(s.rest.leaves) == chunkBytes {
					full := chunks.Get().(*chunk)
					full.leaves, s.rest.leaves = s.rest.leaves, full.leaves[:0]
					if !yield(full) {
						return cmp.Or(context.Cause(ctx), context.Canceled)
					}
				}
			}
			return nil
		},
	}
	s.done, s.err = true, s.v.source.scan(ctx, s, sink)
	if s.gap.Len() == 0 {
		s.gap = Range{next, s.want.To}
	}
}

func (s *scanner) progress(done, total int64) {
	if report := s.v.opts.Progress; report != nil {
		report(s.v.dir, done, total)
	}
}

// enter starts a segment. It returns the positions of records that the writer validated
// before it signed them, because parsing them again costs more than hashing them. If
// the index misstates these positions, the verification fails anyway.
func (s *scanner) enter(h *segment.Handle, active bool) (from, to int64, err error) {
	v := s.v
	s.active, s.indexed = active, h.Base+index.Count(h.IdxInfo.Size)
	if active && !h.IsCompressed {
		s.durable, err = segment.DurableEnd(h, h.RecInfo.Size, h.IdxInfo.Size, v.meta)
		if err != nil {
			return 0, 0, err
		}
	}
	valid := Range{max(h.Base, s.want.From, v.PreInit.To), min(s.indexed, s.want.To)}
	for _, adopted := range v.Adopted {
		if adopted.From < valid.To {
			valid.From = max(valid.From, adopted.To)
		}
	}
	if valid.Len() == 0 || v.Key == "" {
		return 0, 0, nil
	}
	entries := index.NewCursor(h.Idx)
	first, err := entries.At(valid.From - h.Base)
	if err != nil {
		return 0, 0, err
	}
	last, err := entries.At(valid.To - h.Base)
	return int64(first), int64(last), err
}

// report records a finding of the ordinary checks. What a crash or a running writer
// leaves after the signed records becomes a note.
func (s *scanner) report(p integrity.Problem) bool {
	unsigned := s.active && p.Offset >= s.want.To
	if _, erased := s.v.erased.Leaf(p.Offset); erased && p.Kind == partition.KindRecord && p.Records == 1 {
		return true // The line may be blank without being listed, as in a copy. Its hash shows any other change.
	}
	switch p.Kind {
	case partition.KindErased:
		if p.Length > 0 {
			s.located = append(s.located, Problem(p.Public()))
		}
		return true
	case partition.KindAhead, partition.KindShift, partition.KindSplit:
		p.Note = unsigned && p.Position >= s.durable
	case partition.KindRecord, partition.KindNUL, partition.KindTail:
		p.Note = unsigned && p.Position >= s.durable
		if unsigned && p.Cause == integrity.UnfinishedBatch {
			// Its lines were not counted. The journal is not signed, and must not hide any that readers get.
			p.Note, s.end = true, max(s.end, s.indexed)
		}
		if p.Note && s.v.head != nil && s.v.head.Closed {
			s.v.stray = true
			if p.Advice.Harmless { // The writer closed the log cleanly, so no crash explains these bytes.
				p.Advice = integrity.Advice{}
			}
		}
	case partition.KindIndex: // without records, it is about the size of the index
		p.Note = unsigned || s.active && p.Records == 0 && s.indexed >= s.want.To
	case partition.KindBehind, partition.KindEntry:
		p.Note = unsigned
	case partition.KindMeta: // without partition.json, lost segments would look trimmed
		p.Note = false
	}
	if len(s.problems) < maxProblems {
		s.problems = append(s.problems, p)
	} else if !p.Note {
		s.v.Omitted++
	}
	return true
}

// locate sets the file and byte range of p to those of the hashed line at p.Offset.
func (s *scanner) locate(ctx context.Context, p *Problem) error {
	base := s.segments[slices.IndexFunc(s.segments, func(r Range) bool { return p.Offset < r.To })].From
	return s.v.source.locate(ctx, []change{{p, base, Range{p.Offset, p.Offset + 1}}})
}
