package ingest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

const (
	batchBytes = 1 << 20        // input that arrives without a pause is stored in batches of about this size
	blockBytes = batchBytes / 4 // the most bytes that are read, or added to a batch, at once
	// batchItems is the most items in a batch. It bounds memory, because an item is larger than a short record.
	batchItems = 32 << 10

	// fileBatchBytes is the largest batch for a regular file. Large batches save fsyncs. Even with the block that
	// completes it, such a batch fits in the 4 MiB buffer that a writer keeps.
	fileBatchBytes = 4<<20 - 2*blockBytes
	// fileBatches is the number of batches into which a file is divided, as far as batchBytes and fileBatchBytes allow.
	fileBatches = 16
)

var newline = []byte{'\n'}

// item is one record of the input, or one fragment of a record that is too large.
type item struct {
	data []byte // the record to store
	raw  []byte // the input bytes, including a newline
	line int    // the line of the input at which raw begins, counted from 1
	// err says why the record is invalid, if that is known. It is set for every fragment, unless the field wrapped is set.
	err       error
	continued bool // the item is a fragment, and not the first of its record
	more      bool // the item is a fragment, and not the last of its record
	wrapped   bool // raw is not JSON, and data is a record that holds all or part of it as text
	cut       bool // the input failed before the end of the line
	blank     bool // the line is blank, and is ignored
	valid     bool // data has passed the validation of the log
}

// withoutBlank returns the items that are not blank. It leaves items unchanged.
func withoutBlank(items []item) []item {
	for i := range items {
		if items[i].blank {
			return slices.DeleteFunc(slices.Clone(items), func(it item) bool { return it.blank })
		}
	}
	return items
}

// scanner splits a stream into batches of items. It buffers at most one batch
// and one record, or twice that for a file.
type scanner struct {
	split       jsonl.Splitter
	limit       int  // the most input bytes that are buffered for one record
	batch       int  // the number of buffered bytes that completes a batch
	fullBatches bool // the input never pauses, so it costs no delay to wait for a full batch
	// mayBeCut says that the input may end in the middle of a record. A last line without a newline is then accepted only
	// if it is a whole object or array.
	mayBeCut bool
	blank    func(line []byte) bool // reports whether a line is ignored as blank; nil ignores none

	// ring holds the input that was read ahead. Reads fill it without gaps, so that a whole batch can arrive during an
	// fsync, however little each Read returns.
	ring           []byte
	read, taken    atomic.Int64          // the total bytes that have entered and left ring
	arrived, freed chan struct{}         // signaled after read and taken have grown
	ended          atomic.Pointer[error] // the error of the last Read; set once read is final
	stopped        <-chan struct{}       // closed when the goroutine that reads ahead must stop

	buf       []byte
	pos       int // buf[:pos] has been split into items
	line      int // the line number of buf[pos], counted from 1
	compacted []byte
	items     []item
	oversized bool  // buf[pos] is in the middle of a record that exceeds limit
	err       error // why no more input will arrive
	canceled  bool  // err is a cancellation, so the input itself may continue

	previous *buffers // for a file, the buffers of the previous batch, which may still be in use; otherwise nil
	bufInUse bool     // the items of the previous batch point into buf, so it must not be overwritten
}

// buffers is the memory that the items of a batch refer to.
type buffers struct {
	buf, compacted []byte
	items          []item
}

// readsFile prepares s for a regular file of size bytes. The items that next returns then stay valid during the
// following call too, so that one batch can be stored while the next is scanned.
func (s *scanner) readsFile(size int64) {
	s.fullBatches, s.previous = true, &buffers{}
	s.batch = int(min(max(size/fileBatches, batchBytes), fileBatchBytes))
}

// newScanner reads r ahead in a goroutine, so that next can detect a pause and
// can be canceled. The goroutine ends with the input, or when ctx is done and
// the Read in progress has returned.
func newScanner(ctx context.Context, r io.Reader, split jsonl.Splitter, limit int) *scanner {
	if limit <= 0 {
		limit = jsonl.DefaultMaxBytes
	}
	if split.Values {
		limit = 4 * min(limit, math.MaxInt/4) // Whitespace is not stored, but it must be bounded.
	}
	s := &scanner{split: split, limit: limit, batch: batchBytes, line: 1, stopped: ctx.Done()}
	s.ring, s.arrived, s.freed = make([]byte, batchBytes), make(chan struct{}, 1), make(chan struct{}, 1)
	go func() {
		for ctx.Err() == nil && s.ended.Load() == nil {
			room := s.block(s.read.Load(), s.taken.Load()+batchBytes)
			if len(room) == 0 {
				select {
				case <-s.freed:
				case <-ctx.Done():
				}
				continue
			}
			n, err := r.Read(room)
			s.read.Add(int64(n))
			if err != nil {
				s.ended.Store(new(err))
			}
			signal(s.arrived)
		}
	}()
	return s
}

// block returns the part of s.ring for the input bytes [from, to), or for as many of the first ones as form one block.
func (s *scanner) block(from, to int64) []byte {
	return s.ring[from%batchBytes:][:min(to-from, blockBytes-from%blockBytes)]
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// next returns at least one item. The items are valid until the next call, or one call
// longer after readsFile. At the end the error is io.EOF. After any other error, buf[pos:] is
// an incomplete record.
func (s *scanner) next(ctx context.Context) ([]item, error) {
	if p := s.previous; p != nil {
		s.items, p.items = p.items, s.items
		s.compacted, p.compacted = p.compacted, s.compacted
		s.bufInUse = true
		if s.err == nil && len(s.buf)-s.pos < batchBytes {
			s.fill(ctx) // otherwise the rest of the previous batch would be a small batch with its own fsync
		}
		if s.items == nil { // growing in steps would leave four times as much garbage
			s.items = make([]item, 0, min(bytes.Count(s.buf, newline)+1, batchItems))
		}
	}
	s.items, s.compacted = s.items[:0], s.compacted[:0]
	for len(s.items) < batchItems {
		data := s.buf[s.pos:]
		start, end, ok := s.split.Next(data, s.err == io.EOF && !s.mayBeCut)
		if start > 0 {
			s.line += bytes.Count(data[:start], newline)
			s.pos += start
		}
		switch pending := len(data) - start; {
		case ok:
			s.add(data[start:end], false)
		case s.err == nil && pending > 0 && (s.oversized || pending > s.limit && ctx.Err() == nil):
			s.split.Discard()
			s.add(data[start:], true)
		case s.err == io.EOF && s.mayBeCut:
			s.mayBeCut = false
			if s.oversized || pending > 0 && !jsonl.Complete(data[start:]) {
				s.err = frame.ErrCut
			}
		case len(s.items) > 0:
			return s.items, nil
		case s.err != nil:
			return nil, s.err
		default:
			s.fill(ctx)
		}
	}
	return s.items, nil
}

// add consumes raw as one item.
func (s *scanner) add(raw []byte, more bool) {
	data, terminated := bytes.CutSuffix(raw, newline)
	s.items = append(s.items, item{data: data, raw: raw, line: s.line, continued: s.oversized, more: more})
	it := &s.items[len(s.items)-1]
	if more || s.oversized {
		it.err = fmt.Errorf("%w: longer than %s", jsonl.ErrTooLarge, human.Count(s.limit, "byte"))
	} else if s.split.Values {
		var out []byte
		out, it.err = jsonl.Compact(s.compacted, raw)
		if it.err == nil {
			// If the buffer grew, earlier items keep the old one.
			it.data, s.compacted = out[len(s.compacted):], out
		}
	} else if s.blank != nil {
		it.blank = s.blank(data)
	}
	s.oversized = more
	s.pos += len(raw)
	if s.split.Values {
		s.line += bytes.Count(raw, newline)
	} else if terminated {
		s.line++
	}
}

// fill waits for input and adds all that is ready, up to a batch.
func (s *scanner) fill(ctx context.Context) {
	if rest := s.buf[s.pos:]; s.pos > 0 {
		if s.bufInUse {
			s.buf, s.previous.buf = s.previous.buf, s.buf
		}
		s.buf, s.pos = append(s.buf[:0], rest...), 0
	}
	s.bufInUse = false
	if s.batch > batchBytes { // growing in steps would leave several times as much garbage
		s.buf = slices.Grow(s.buf, max(0, s.batch+blockBytes-len(s.buf)))
	}
	done := ctx.Done()
	if file := s.previous != nil; file && s.oversized {
		done = s.stopped // ignore a cancellation, because a part of this line may be stored and the file has the rest
	} else if file && ctx.Err() != nil {
		s.err, s.canceled = context.Cause(ctx), true
		return
	}
	for before := len(s.buf); s.err == nil; {
		ended := s.ended.Load() // It is loaded first, so that no input can follow it.
		switch data := s.block(s.taken.Load(), s.read.Load()); {
		case len(data) > 0:
			s.buf = append(s.buf, data...)
			s.taken.Add(int64(len(data)))
			signal(s.freed)
			if len(s.buf) >= s.batch {
				return
			}
		case ended != nil:
			s.err = *ended
		case len(s.buf) > before && !s.fullBatches:
			return
		default:
			select {
			case <-s.arrived:
			case <-done:
				if len(s.arrived) == 0 { // Input that was already read is still stored.
					s.err, s.canceled = context.Cause(ctx), true
				}
			}
		}
	}
}
