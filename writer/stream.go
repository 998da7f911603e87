package writer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
)

const (
	// streamBytes is the size of each of the two buffers of ReadFrom. With 256 KiB, ReadFrom would spend half of
	// its time passing lines from its reading goroutine to its storing one.
	streamBytes = 1 << 20
	// minRead is the minimum buffer space for a read.
	minRead = 64 << 10
	// maxEmptyReads is the number of consecutive empty reads at which ReadFrom gives up.
	maxEmptyReads = 100
	// maxShownBytes limits LineError.Data for an oversized line.
	maxShownBytes = 1 << 10
)

// LineError identifies an invalid line in the input of [Writer.ReadFrom].
type LineError struct {
	Line uint64 // line number, from 1
	Data []byte // copy of the line without its newline; at most 1 KiB of a line that is too large
	Err  error  // why the line is invalid
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns e.Err.
func (e *LineError) Unwrap() error { return e.Err }

// ReadFrom stores each line of r as a record and returns the number of bytes read.
// It implements [io.ReaderFrom]. A final line needs no newline. A byte order mark
// at the start of a line is skipped, but with [Frame] only on the first. A carriage return before a
// newline is kept. Blank lines are passed over, except that [Frame] stores those that are not empty.
//
// ReadFrom reads and validates the next batch while it stores the previous one.
// When r pauses, the complete lines read so far are stored. It buffers 2 MiB or a
// small multiple of the largest record, plus one slice header per line. Concurrent
// appends may be interleaved with its records.
//
// Any error is a [*BatchError] that gives the first offset and the number of records
// stored. For an invalid line it wraps a [*LineError]; all earlier records are
// stored, and no later ones. If r fails, it wraps that error, and data after the
// last newline is discarded. A write failure is reported after the Read in
// progress returns.
func (w *Writer) ReadFrom(r io.Reader) (int64, error) {
	if err := w.checkWritable(); err != nil {
		return 0, &BatchError{Err: err}
	}
	return private.Of(&w.opts).ReadLines(r, func(lines [][]byte) (uint64, error) { return w.appendValid(lines, nil, nil) })
}

// ReadLines implements [Writer.ReadFrom] for any destination. It passes validated lines to
// put, which has the results of [Writer.AppendBatch]. One call of put runs at a time.
func (o *privateOptions) ReadLines(r io.Reader, put func([][]byte) (first uint64, err error)) (int64, error) {
	s := &stream{opts: (*Options)(o), put: put, r: r, line: 1}
	s.split.KeepLaterBOM = s.opts.Validate == Frame
	s.changed = sync.NewCond(&s.mu)
	err := s.run()
	if s.failure != nil {
		// Prefer the error of put to one of the input, because it concerns earlier lines.
		err = s.failure
	}
	if err == nil {
		return s.read, nil
	}
	out := &BatchError{First: s.first, Stored: s.stored, Err: err}
	if batch, ok := errors.AsType[*BatchError](err); ok {
		out.Unknown, out.Err = batch.Unknown, batch.Err
	}
	return s.read, out
}

// stream is the state of one ReadFrom call. The calling goroutine reads and validates, while a second one stores
// the lines that are ready. Handing lines to the second goroutine never blocks, and no complete line is held back
// when the input pauses.
type stream struct {
	opts  *Options
	put   func([][]byte) (first uint64, err error) // stores valid lines
	r     io.Reader
	read  int64  // number of bytes read from r
	line  uint64 // number of the next line
	split jsonl.Splitter

	buf          []byte   // queued lines, followed by newer input
	partial      int      // start of the incomplete line in buf
	pending      [][]byte // complete lines that are not queued yet
	spare        []byte   // the previous buffer; the two alternate
	queuedAtSwap int      // number of lines that had been queued when the buffers were last swapped

	mu       sync.Mutex
	changed  *sync.Cond // signals a change to the fields below
	ready    [][]byte   // valid lines waiting to be stored
	queued   int        // total number of lines added to ready
	released int        // total number of lines that were stored or discarded
	ended    bool       // the input has ended
	first    uint64     // offset of the first stored line
	stored   int        // number of lines stored
	failure  error      // the first error of put
}

// run reads the input and waits for the storing goroutine, even if s.r.Read panics.
func (s *stream) run() error {
	var storer sync.WaitGroup
	storer.Go(s.storeAll)
	defer func() {
		s.mu.Lock()
		s.ended = true
		s.changed.Broadcast()
		s.mu.Unlock()
		storer.Wait()
	}()
	return s.readAll()
}

// storeAll stores lines until the input ends. Each append takes all lines that are ready, so with
// SyncAlways the lines that arrive during one fsync share the next.
func (s *stream) storeAll() {
	var batch [][]byte
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		for len(s.ready) == 0 && !s.ended {
			s.changed.Wait()
		}
		if len(s.ready) == 0 {
			return
		}
		batch, s.ready = s.ready, batch[:0]
		if s.failure == nil {
			s.mu.Unlock()
			first, err := s.put(batch)
			s.mu.Lock()
			if s.stored == 0 {
				s.first = first
			}
			s.failure = err
			if err == nil {
				s.stored += len(batch)
			} else if failed, ok := errors.AsType[*BatchError](err); ok {
				s.stored += failed.Stored
			}
		}
		s.released += len(batch)
		s.changed.Broadcast()
	}
}

// readAll reads, splits and validates lines until r ends or an error occurs.
func (s *stream) readAll() error {
	for empty := 0; ; {
		if !s.makeRoom() {
			return nil // storing has failed, and the caller reports that error
		}
		n, err := s.r.Read(s.buf[len(s.buf):cap(s.buf)])
		s.buf = s.buf[:len(s.buf)+n]
		s.read += int64(n)
		if n > 0 {
			empty = 0
		} else {
			empty++
		}
		if err == nil && empty == maxEmptyReads {
			err = io.ErrNoProgress
		}
		err = s.splitLines(err)
		s.enqueue()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// makeRoom ensures that s.buf has space for a read. If s.buf is full, it waits until the lines in s.spare are
// stored, and swaps the two buffers. It returns false if storing has failed.
func (s *stream) makeRoom() (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cap(s.buf)-len(s.buf) >= minRead {
		return s.failure == nil
	}
	for s.released < s.queuedAtSwap {
		s.changed.Wait()
	}
	rest := s.buf[s.partial:]
	if cap(s.spare)-len(rest) < minRead {
		s.spare = make([]byte, 0, max(streamBytes, 2*len(rest)))
	}
	s.buf, s.spare = append(s.spare[:0], rest...), s.buf
	s.partial, s.queuedAtSwap = 0, s.queued
	return s.failure == nil
}

// enqueue passes the pending lines to the storing goroutine.
func (s *stream) enqueue() {
	if len(s.pending) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = append(s.ready, s.pending...)
	s.queued += len(s.pending)
	s.pending = s.pending[:0]
	s.changed.Broadcast()
}

// splitLines adds the complete lines to pending, up to the first invalid one. If all are valid, it
// returns readErr, the error of the last Read.
func (s *stream) splitLines(readErr error) error {
	var blanks []int // for each blank line, the number of pending lines before it
	for {
		data := s.buf[s.partial:]
		from, to, ok := s.split.Next(data, readErr == io.EOF)
		s.partial += to
		if !ok {
			break
		}
		if data[to-1] == '\n' {
			to--
		}
		if line := data[from:to]; len(line) == 0 || s.opts.Validate != Frame && jsonl.IsBlank(line) {
			blanks = append(blanks, len(s.pending))
		} else {
			s.pending = append(s.pending, line)
		}
	}
	valid, err := s.opts.check(s.pending)
	passed, _ := slices.BinarySearch(blanks, valid+1)
	s.line += uint64(valid + passed)
	if err != nil {
		err = s.lineError(s.pending[valid], err)
		s.pending = s.pending[:valid]
		return err
	}
	if limit := s.opts.maxRecord(); len(s.buf)-s.partial > limit {
		return s.lineError(s.buf[s.partial:], s.opts.explain(fmt.Errorf("%w: longer than %d bytes", jsonl.ErrTooLarge, limit)))
	}
	return readErr
}

func (s *stream) lineError(line []byte, err error) error {
	if errors.Is(err, jsonl.ErrTooLarge) {
		line = line[:min(len(line), maxShownBytes)]
	}
	return &LineError{Line: s.line, Data: bytes.Clone(line), Err: err}
}
