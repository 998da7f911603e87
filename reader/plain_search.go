package reader

import (
	"context"
	"iter"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader/internal/linesearch"
)

// This file connects a plain file to package linesearch, which finds the lines that no index covers.

// search returns the means to search the records file of seg for newlines.
func (l *fileSource) search(seg *openSegment) linesearch.File {
	return linesearch.File{Data: seg, Table: &seg.lines, Caller: l, Progress: l.opts.Counting}
}

// Alive implements [linesearch.Caller].
func (l *fileSource) Alive() error { return l.alive() }

// CountScanned implements [linesearch.Caller].
func (l *fileSource) CountScanned(n int) { l.stats.scanBytes.Add(uint64(n)) }

// ShrunkError implements [linesearch.Data].
func (s *openSegment) ShrunkError(position int64) error {
	return s.corrupt(UnknownOffset, position, 0, ErrChanged)
}

// OffsetOf returns the number of lines of a plain file that start before a position. It uses the
// index as far as that reaches, and otherwise counts from the nearest known line.
func (p *privateLog) OffsetOf(ctx context.Context, position int64) (uint64, error) {
	files, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	if unindexed := seg.lines.First(); position < unindexed.Position {
		// Drop the cached line positions if the file was rewritten. This search does not use them, but later reads do.
		if err := seg.lines.Confirm(seg); err != nil {
			return 0, err
		}
		offset, found, err := index.Search(seg.Idx, unindexed.Offset, position)
		if found || isIOError(err) {
			return offset, err
		}
		// The index is outdated, so count the lines instead.
	}
	return files.search(seg).OffsetOf(ctx, position)
}

// LineEnd returns the end of the line of a plain file that contains the given byte position. That end is the position
// after the line's newline. If the line has none, the error is io.EOF.
func (p *privateLog) LineEnd(ctx context.Context, position int64) (int64, error) {
	files, seg, size, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	return files.search(seg).LineEnd(ctx, position, size)
}

// AssumeLines tells the log where some lines of a plain file start, so that reads need not count the lines before them.
// starts yields their offsets and positions in ascending order. AssumeLines fails with [ErrChanged] if the open file is
// not the one that info describes.
func (p *privateLog) AssumeLines(info vfs.Info, starts iter.Seq2[uint64, int64]) error {
	files, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return err
	}
	defer seg.release()
	if !seg.RecInfo.Same(info) {
		return ErrChanged
	}
	return files.search(seg).Assume(starts)
}

// maxSurveyed is the most indexed bytes that are searched for blank lines although the index has no recount file. Older
// releases wrote none.
const maxSurveyed = 1 << 20

// BlankLines returns the number of blank lines of a plain file within the given spans of offsets, or 0 for any other log.
// It also raises a notice if the file has lines in UTF-16. The first call reads the file and also counts its lines, which
// saves [Log.Bounds] that work. It reads a large indexed part only if the builder of the index found such lines there.
// A span is read again only if the file has blank lines.
func (p *privateLog) BlankLines(spans []Span) (uint64, error) {
	l, ok := p.source.(*plainSource)
	if !ok {
		return 0, nil
	}
	seg, size, err := l.openFile()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	file := l.search(seg)
	indexedToo := seg.lines.First().Position <= maxSurveyed
	if !indexedToo {
		if indexedToo, err = l.store.NeedsRecount(seg.slot.Pair); err != nil {
			return 0, err
		}
	}
	found, err := file.Survey(l.ctx, size, indexedToo)
	if err != nil {
		return 0, err
	}
	if found.UTF16 {
		(*Log)(p).warnOfUTF16()
	}
	var sum uint64
	for _, s := range spans {
		if found.Blank == 0 || s.From == 0 && s.To >= found.Next.Offset {
			return found.Blank, nil
		}
		n, err := file.CountBlank(l.ctx, s.From, s.To, size)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}
