package linesearch

import (
	"bytes"
	"context"

	"example.com/jlq/internal/record/jsonl"
)

// maxSurveyed is the most indexed bytes that are read only to find blank lines.
const maxSurveyed = 1 << 20

// blankSurvey is the result of counting blank lines up to some line.
type blankSurvey struct {
	next  Line   // the first line that was not examined
	blank uint64 // the number of blank lines before it
}

// SurveyBlank returns the number of whole lines in the first size bytes of the file, and how many of them are blank. It
// reads only what no earlier call has read, and caches line positions in f.Table. If the file's index covers more than
// 1 MiB, it returns zeros rather than read that part only for its blank lines.
func (f File) SurveyBlank(ctx context.Context, size int64) (lines, blank uint64, err error) {
	t := f.Table
	if err := t.Confirm(f.Data); err != nil || t.First().Position > maxSurveyed {
		return 0, 0, err
	}
	t.mu.Lock()
	found := t.survey
	t.mu.Unlock()
	if found, err = f.extend(ctx, found, size); err != nil {
		return 0, 0, err
	}
	t.mu.Lock()
	t.survey = found
	t.mu.Unlock()
	return found.next.Offset, found.blank, nil
}

// CountBlank returns the number of blank lines with the offsets [from, to) in the first size bytes of the file.
func (f File) CountBlank(ctx context.Context, from, to uint64, size int64) (uint64, error) {
	first, err := f.Seek(ctx, from, size)
	if err != nil {
		return 0, err
	}
	end, err := f.Seek(ctx, to, size)
	if err != nil {
		return 0, err
	}
	found, err := f.extend(ctx, blankSurvey{next: first}, end.Position)
	return found.blank, err
}

// extend counts lines and blank lines from found.next up to position end, and returns found with those added.
func (f File) extend(ctx context.Context, found blankSurvey, end int64) (blankSurvey, error) {
	blankSoFar := true // The current line, which may span blocks, has had only white space so far.
	err := f.scanWithProgress(ctx, found.next.Position, end, func(at int64, block []byte) bool {
		first, rest, ended := bytes.Cut(block, newline)
		blankSoFar = blankSoFar && jsonl.IsBlank(first)
		if !ended {
			return true
		}
		if blankSoFar {
			found.blank++
		}
		whole := bytes.LastIndexByte(block, '\n') + 1
		found.blank += uint64(jsonl.CountBlank(rest))
		found.next = Line{found.next.Offset + uint64(bytes.Count(block, newline)), at + int64(whole)}
		f.Table.Add(found.next, block[:whole])
		blankSoFar = jsonl.IsBlank(block[whole:])
		return true
	})
	return found, err
}
