package skipindex

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"iter"
	"slices"
	"sync"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

const (
	// BlockBytes is the usual size of a block's lines.
	BlockBytes = 1 << 20

	// maxBlockBytes bounds the memory for one block. A longer line is an Opaque block.
	maxBlockBytes = 4 << 20
)

// chunk is the input and the result of indexing one block.
type chunk struct {
	// Until the offset of the block's first record is known, Block.From is 0 and Block.To is the number of lines.
	Block
	lines  []byte // the block's bytes; empty if it is one line that is too long to index
	filter []byte
	err    error
}

var errTruncated = errors.New("the file was truncated while it was being indexed")

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// split yields the whole lines of records[from:to] in chunks of up to size bytes, or of one longer line. The consumer
// must return each chunk to the pool chunks. If whole is set, split stops when fewer than size bytes remain.
func split(ctx context.Context, records io.ReaderAt, from, to int64, size int, whole bool) iter.Seq[*chunk] {
	return func(yield func(*chunk) bool) {
		for from < to && (!whole || to-from >= int64(size)) {
			c := chunks.Get().(*chunk)
			c.Block = Block{Position: from, AllForms: true}
			c.err = c.read(ctx, records, to, size)
			if c.err == nil && c.End == 0 {
				return // the last line is incomplete
			}
			failed := c.err != nil
			if from = c.End; !yield(c) || failed {
				return
			}
		}
	}
}

// read reads about size bytes of whole lines from c.Position, and sets c.End and c.sum. c.End stays 0 if there is
// no newline before the position to.
func (c *chunk) read(ctx context.Context, records io.ReaderAt, to int64, size int) error {
	c.lines = c.lines[:0]
	for at := c.Position; at < to && c.End == 0; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(c.lines)+size > maxBlockBytes {
			c.lines, c.Flags = c.lines[:0], Opaque
		}
		held, n := len(c.lines), int(min(int64(size), to-at))
		c.lines = slices.Grow(c.lines, n)[:held+n]
		part := c.lines[held:]
		if got, err := records.ReadAt(part, at); got < n {
			if err == io.EOF {
				return errTruncated
			}
			return err
		}
		i := bytes.LastIndexByte(part, '\n')
		if at > c.Position {
			i = bytes.IndexByte(part, '\n')
		}
		if i >= 0 {
			part, c.lines, c.End = part[:i+1], c.lines[:held+i+1], at+int64(i)+1
		}
		c.sum = crc32.Update(c.sum, castagnoli, part)
		at += int64(n)
	}
	if c.Flags == Opaque {
		c.lines, c.To, c.Longest = c.lines[:0], 1, c.End-c.Position-1
	}
	return nil
}

// scratch is the working memory for indexing one chunk.
type scratch struct {
	set       wordSet
	respelled []byte
	decoder   words.Decoder
	times     *jsonl.TimeReader
}

func newScratch(timeField jsonl.TimeField) *scratch {
	return &scratch{times: jsonl.NewTimeReader(timeField)}
}

// addForms adds the words of the decoded forms of line. respelled says that those of the first form are present.
func (s *scratch) addForms(line []byte, respelled bool) {
	if respelled && !bytes.Contains(line, []byte(`\\`)) && !bytes.Contains(line, []byte(`\u005`)) {
		return // No backslash is left for a second form.
	}
	for form := range s.decoder.Forms(line) {
		if !respelled {
			words.Each(form, s.set.add)
		}
		respelled = false
	}
}

// index computes the summary and the Bloom filter of c's lines, and counts the lines in c.To.
func (c *chunk) index(s *scratch) {
	s.set.reset()
	words.Each(c.lines, s.set.add)
	escapes := bytes.IndexByte(c.lines, '\\') >= 0
	for line := range bytes.Lines(c.lines) {
		line = line[:len(line)-1]
		c.Longest = max(c.Longest, int64(len(line)))
		valid := jsonl.CheckStrict(line, -1) == nil
		if escapes {
			s.addForms(line, valid)
		}
		if valid {
			s.respelled = words.AppendRespelled(s.respelled[:0], line)
			words.Each(s.respelled, s.set.add)
		} else {
			c.Flags |= Invalid
			if bytes.IndexByte(line, 0) >= 0 {
				c.Flags |= Opaque
			}
		}
		c.addLine(s.times, line, c.To == 0)
		c.To++
	}
	n := s.set.n // the number of distinct words determines the size of the filter
	c.buckets = max(1, min((n*bitsPerWord+bucketBits-1)/bucketBits, int(min(c.End-c.Position, maxBlockBytes))/minRatio/bucketBytes))
	c.probes = min(max(c.buckets*bucketBits*7/10/max(n, 1), 1), maxProbes) // the optimum is ln 2 times the bits per word
	c.filter = c.appendFilter(c.filter[:0], &s.set)
}

// sealed returns the entry and the Bloom filter of c with their checksums, as they are stored in the search index
// file. base is the first offset of the segment.
func (c *chunk) sealed(base uint64) []byte {
	data := append(c.encode(base), c.filter...)
	for n := range c.buckets {
		seal(data[entryBytes+n*bucketBytes:][:bucketBytes], c.seed+uint32(n))
	}
	return data
}
