package erase

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const (
	maxPiece   = 64 << 20 // the longest line of a quarantine file that is searched, in bytes
	batchBytes = 16 << 20 // the memory for the erased records that are compared with those files at once
	minCutText = 4        // the shortest start or end of the text that is masked where a line was torn, in bytes
)

// quarantine is a file BASE.torn-POSITION or BASE.unsaved-OFFSET.
type quarantine struct {
	path  string
	base  uint64
	torn  bool
	start uint64 // POSITION or OFFSET
	dead  bool   // the lines are dead letters
	size  int64

	concerned bool // the file was saved from a segment that has, or is about to get, an erased record
	suspect   bool // the file keeps a line that may hold erased bytes
}

func newQuarantine(path string, base uint64, dead bool) quarantine {
	name := filepath.Base(path)
	_, number, _ := strings.Cut(name, "-")
	number, _, _ = strings.Cut(number, "-")
	start, _ := strconv.ParseUint(number, 10, 63) // it has only digits; if it overflows, it is the start of no record
	return quarantine{path: path, base: base, torn: strings.Contains(name, filename.TornInfix), start: start, dead: dead}
}

// piece is a line of a quarantine file, or the part of one between NUL bytes, which stand for lost data.
type piece struct {
	file     *quarantine
	data     []byte
	position int64  // in the file
	line     uint64 // counted from 0
}

// scrubQuarantines overwrites the text, or the copies of the selected records, in files. It reports the files that may
// still hold an edited or damaged copy. stored lists the earlier erasures, and erased also this one.
func (p *part) scrubQuarantines(ctx context.Context, files []quarantine, stored, erased *erasure.List) error {
	scrubAll := func(edit func(piece)) error {
		for i := range files {
			if err := p.scrub(ctx, &files[i], edit); err != nil {
				return err
			}
		}
		return nil
	}
	if p.Text != "" {
		text := []byte(p.Text)
		return scrubAll(func(c piece) {
			maskPiece(c.data, text)
			c.file.suspect = c.file.suspect || hasHalf(c.data, text)
		})
	}
	return p.read(p.Path, func(log *reader.Log) error {
		segments := log.Info().Segments
		batch := newOriginals(erased, p.Where, files)
		err := eachRecord(ctx, log, p.entry.Records, func(rec reader.Record) error {
			if stored.Explains(rec.Offset, rec.Data) {
				return nil // This blank line must not be taken for one that a repair has left.
			}
			for len(segments) > 1 && segments[1].Base <= rec.Offset {
				segments = segments[1:]
			}
			batch.add(segments[0].Base, rec)
			if batch.size < batchBytes {
				return nil
			}
			full := batch
			batch = newOriginals(erased, p.Where, files)
			return scrubAll(full.blank)
		})
		if err != nil {
			return err
		}
		// Only the last pass shows which lines remain.
		return scrubAll(func(c piece) {
			batch.blank(c)
			c.file.suspect = c.file.suspect || batch.mayRemainIn(c)
		})
	})
}

// scrub passes each piece of a file to edit, and writes back those that it changes. The size of the file stays, because
// that tells which blank lines of a segment are the work of a repair.
func (p *part) scrub(ctx context.Context, q *quarantine, edit func(piece)) (err error) {
	if segment.RequireRegular(p.fs, q.path) != nil { // another name would change too
		p.miss(KindQuarantine, q.path)
		return nil
	}
	flag := os.O_RDONLY
	if p.Execute {
		flag = os.O_RDWR
	}
	f, err := p.fs.Open(q.path, flag, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}

	pieces := bufio.NewScanner(io.NewSectionReader(f, 0, info.Size))
	pieces.Buffer(nil, maxPiece)
	pieces.Split(splitPieces)
	c := piece{file: q}
	for pieces.Scan() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		token := pieces.Bytes()
		old := bytes.TrimRight(token, "\n\x00")
		c.data = append(c.data[:0], old...)
		edit(c)
		if !bytes.Equal(c.data, old) {
			if !slices.Contains(p.Scrubbed, q.path) {
				p.Scrubbed = append(p.Scrubbed, q.path)
			}
			if p.Execute {
				if _, err := f.WriteAt(c.data, c.position); err != nil {
					return err
				}
			}
		}
		c.position += int64(len(token))
		c.line += uint64(bytes.Count(token, []byte("\n")))
	}
	if err := pieces.Err(); err == bufio.ErrTooLong || err == nil && q.suspect {
		p.miss(KindQuarantine, q.path)
	} else if err != nil {
		return err
	}
	if !p.Execute {
		return nil
	}
	return f.Sync() // also if nothing changed, because an interrupted call may not have synced its changes
}

// splitPieces is a [bufio.SplitFunc]. Each token is a piece with the newlines and NUL bytes that follow it.
func splitPieces(data []byte, atEOF bool) (int, []byte, error) {
	end := bytes.IndexAny(data, "\n\x00")
	switch {
	case end >= 0:
		end = len(data) - len(bytes.TrimLeft(data[end:], "\n\x00"))
	case atEOF && len(data) > 0:
		end = len(data)
	default:
		return 0, nil, nil
	}
	return end, data[:end], nil
}

// maskPiece masks text in data. No reader parses a quarantine file, so it also masks what is not in a string.
func maskPiece(data, text []byte) {
	masks, outside := findText(data, text)
	if outside {
		masks = append(masks, occurrences(data, text, false, maxNesting)...)
	}
	if !isJSON(data) && !erasure.IsBlank(data) {
		for _, text := range spellings(text) {
			for n := minCutText; n < len(text); n++ {
				if bytes.HasPrefix(data, text[len(text)-n:]) {
					masks = append(masks, erasure.Mask{End: n})
				}
				if bytes.HasSuffix(data, text[:n]) {
					masks = append(masks, erasure.Mask{Start: len(data) - n, End: len(data)})
				}
			}
		}
	}
	for _, m := range masks {
		erasure.Fill(data[m.Start:m.End], erasure.Asterisk)
	}
}

// hasHalf reports whether data has the first or the second half of text, as it does after an edit within the other half.
func hasHalf(data, text []byte) bool {
	n := min(max(len(text)/2, minCutText), len(text))
	return len(occurrences(data, text[:n], false, maxNesting)) > 0 || len(occurrences(data, text[len(text)-n:], false, maxNesting)) > 0
}
