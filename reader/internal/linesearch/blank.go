package linesearch

import (
	"bytes"
	"context"

	"example.com/jlq/internal/record/jsonl"
)

// Survey is the result of examining a file up to some line.
type Survey struct {
	Next       Line   // the first line that was not examined
	Blank      uint64 // the number of blank lines that were found
	Misencoded bool   // some lines are in another encoding than UTF-8
}

// Survey examines the whole lines in the first size bytes of the file. It passes over those that the file's index covers,
// unless indexedToo is set. It reads only what no earlier call has read, and caches line positions in f.Table.
func (f File) Survey(ctx context.Context, size int64, indexedToo bool) (Survey, error) {
	t := f.Table
	if err := t.Confirm(f.Data); err != nil {
		return Survey{}, err
	}
	t.mu.Lock()
	found := t.survey
	if found.Next == (Line{}) && !indexedToo {
		found.Next = t.first
	}
	t.mu.Unlock()
	found, err := f.extend(ctx, found, size)
	if err != nil {
		return Survey{}, err
	}
	t.mu.Lock()
	t.survey = found
	t.mu.Unlock()
	return found, nil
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
	found, err := f.extend(ctx, Survey{Next: first}, end.Position)
	return found.Blank, err
}

// extend examines the lines from found.Next up to position end, and returns found with those added.
func (f File) extend(ctx context.Context, found Survey, end int64) (Survey, error) {
	lines := jsonl.Survey{Blank: found.Blank, Misencoded: found.Misencoded}
	err := f.scanWithProgress(ctx, found.Next.Position, end, func(at int64, block []byte) bool {
		lines.Add(block)
		if whole := LastNewline(block) + 1; whole > 0 {
			found.Next = Line{found.Next.Offset + uint64(bytes.Count(block, newline)), at + int64(whole)}
			f.Table.Add(found.Next, block[:whole])
		}
		return true
	})
	found.Blank, found.Misencoded = lines.Blank, lines.Misencoded
	return found, err
}
