package reader

import (
	"bytes"
	"context"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/blanks"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// summarized is a remote log that knows which of its parts have lines that are not JSON.
type summarized interface {
	// MayBeBlank returns those parts that overlap the offsets [from, to).
	MayBeBlank(ctx context.Context, from, to uint64) ([]Span, error)
}

// countBlank returns the number of blank lines in the ascending spans, apart from erased records. A repair leaves such a
// line for each lost record. Only the parts of the log that mayBeBlank returns are read.
func (l *privateLog) countBlank(spans []Span, mayBeBlank func(from, to uint64) ([]Span, error)) (n uint64, err error) {
	if len(spans) == 0 {
		return 0, nil
	}
	suspects, err := mayBeBlank(spans[0].From, spans[len(spans)-1].To)
	if err != nil {
		return 0, err
	}
	// A count does not examine the other records for damage, so it passes over damage here too.
	opts := ViewOptions{OnMismatch: MismatchIgnore, Notify: func(*Notice) {}, Skip: func(Damage) error { return nil }}
	log := (*privateLog)((*Log)(l).View(l.ctx, opts)).WithoutErased()
	for _, suspect := range suspects {
		for _, s := range spans {
			from, to := max(s.From, suspect.From), min(s.To, suspect.To)
			if from >= to {
				continue
			}
			for lines, err := range log.Blocks(from, to) {
				if err != nil {
					return 0, err
				}
				n += uint64(jsonl.CountBlank(lines.Data))
			}
		}
	}
	return n, nil
}

// markedBlank returns the part of a log on a cluster in which a mirror has stored blank lines.
func (l *privateLog) markedBlank(_, _ uint64) ([]Span, error) {
	from, to, err := blanks.Load(l.loc)
	return []Span{{From: from, To: to}}, err
}

// mayBeBlank returns the parts of the segments that hold the offsets [from, to) in which a repair may have left blank
// lines. The checksums mark each block that is not strict JSON. Such a block is no suspect if the mode frame or an erasure
// explains the mark, unless a repair has left its evidence beside the segment.
func (l *partitionSource) mayBeBlank(from, to uint64) (suspects []Span, err error) {
	if l.isPlain {
		return nil, nil
	}
	meta, _, err := l.readMeta()
	if err != nil {
		return nil, err
	}
	erasures, err := (*privateLog)(&l.Log).Erasures()
	if err != nil {
		return nil, err
	}
	// A mirror stores a blank line in the mode frame, and then returns to the mode strict.
	if meta.Mirror {
		meta.Unchecked = segment.Boundary{}
	}
	for ly := l.layout.Load(); from < to; {
		s, end := ly.find(from)
		if s == nil {
			break
		}
		start := from
		from = end
		_, err := l.opts.FS.Lstat(s.Index + filename.RecountExt)
		repaired := err == nil
		if !repaired && meta.Validate != segment.ValidateStrictName {
			continue
		}
		// Checksums are optional, so a count must not fail without them.
		blocks, _ := checksum.ReadRange(l.opts.FS, s.Checksums(), max(start, s.Base)-s.Base, max(to, s.Base)-s.Base)
		for _, b := range blocks {
			first, next := s.Base+b.First, s.Base+b.Next
			explained := !meta.Strict(s.Base, b.Start) || erasures.Changes(first, next)
			if !b.JSON && (repaired || !explained) {
				suspects = append(suspects, Span{From: first, To: next})
			}
		}
	}
	return suspects, nil
}

// GivenUp reports whether rec, which the caller has read from the log and knows not to be erased, is the blank line that a
// repair leaves for a lost record. It does I/O only for a line that is empty or has only spaces.
//
// A quarantine file proves that, and so does a place where the writer accepted only JSON. A copy of a repaired log has
// neither proof, and can also have the blank lines that separate the records of a plain file. There the length decides,
// because a repair keeps the length of the record.
func (l *privateLog) GivenUp(rec Record) (bool, error) {
	if len(bytes.TrimLeft(rec.Data, " ")) > 0 {
		return false, nil
	}
	longEnough := len(rec.Data) >= len("{}")
	if l.Remote() != nil {
		return longEnough, nil
	}
	files, ok := l.source.(*partitionSource)
	if !ok || files.isPlain {
		if !longEnough {
			return false, nil // Empty lines are too common in plain files to list a directory for each.
		}
		return l.quarantined(segment.PlainPair(l.path), rec)
	}
	s, _ := files.layout.Load().find(rec.Offset)
	if s == nil { // The segment was just trimmed.
		return longEnough, nil
	}
	meta, _, err := files.readMeta()
	if err != nil {
		return false, err
	}
	if meta.Strict(s.Base, rec.Position) || meta.Validate == segment.ValidateStrictName && longEnough {
		return true, nil
	}
	return l.quarantined(s.Pair, rec)
}

// quarantined reports whether a quarantine file of pair covers the position of rec.
func (l *privateLog) quarantined(pair segment.Pair, rec Record) (bool, error) {
	saved, err := segment.ListQuarantined(l.loc.FS(), pair)
	return saved.Gap(rec.Data, rec.Position, rec.Position+int64(len(rec.Data))) != "", err
}
