package writer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
)

const (
	// streamBytes is the size of each of a stream's two buffers. At a quarter of this
	// size, handoffs take half of the time.
	streamBytes = 1 << 20
	// streamRead is the minimum buffer space for a read.
	streamRead = 64 << 10
	// emptyReads limits consecutive reads that return no data.
	emptyReads = 100
	// shownBytes limits LineError.Data for an oversized line.
	shownBytes = 1 << 10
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
// It implements [io.ReaderFrom]. A final line needs no newline. A leading byte
// order mark is skipped. A carriage return before a newline is kept.
//
// ReadFrom reads and validates the next batch while it stores the previous one.
// When r pauses, the complete lines read so far are stored. It buffers 2 MiB or a
// small multiple of the largest record, plus one slice header per line. Concurrent
// appends may be interleaved with its records.
//
// Any error is a [*BatchError] that gives the first offset and the number of lines
// stored. For an invalid line it wraps a [*LineError]; all earlier lines are
// stored, and no later ones. If r fails, it wraps that error, and data after the
// last newline is discarded. A write failure is reported after the Read in
// progress returns.
func (w *Writer) ReadFrom(r io.Reader) (int64, error) {
	if err := cmp.Or(w.Err(), w.checkOwner()); err != nil {
		return 0, &BatchError{Err: err}
	}
	return private.Of(&w.opts).ReadLines(r, func(lines [][]byte) (uint64, error) { return w.put(lines, nil) })
}

// ReadLines implements [Writer.ReadFrom] for any destination. It passes validated lines to
// put, which has the results of [Writer.AppendBatch]. One call of put runs at a time.
func (o *privateOptions) ReadLines(r io.Reader, put func([][]byte) (first uint64, err error)) (int64, error) {
	s := &stream{opts: (*Options)(o), put: put, r: r, line: 1}
	s.moved = sync.NewCond(&s.mu)
	err := s.run()
	if s.failure != nil {
		err = s.failure // it concerns earlier lines than err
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

// stream is the state of one ReadFrom call. The calling goroutine reads and validates,
// while a second one stores the lines that are ready. Handoffs do not block, and no
// complete line is held back when the input pauses.
type stream struct {
	opts  *Options
	put   func([][]byte) (first uint64, err error)
	r     io.Reader
	read  int64  // bytes
	line  uint64 // number of the next line
	split jsonl.Splitter

	buf   []byte   // lines already handed over, followed by newer input
	at    int      // start of the incomplete line in buf
	fresh [][]byte // lines that are being handed over
	other []byte   // the previous buffer; the two alternate
	left  int      // value of handed at the last buffer swap

	mu      sync.Mutex
	moved   *sync.Cond // signals a change to the fields below
	ready   [][]byte   // valid lines waiting to be stored
	handed  int        // total lines handed over
	done    int        // lines whose memory can be reused
	ended   bool       // the input has ended
	first   uint64
	stored  int
	failure error
}

// run reads the input and waits for the storing goroutine, even if r panics.
func (s *stream) run() error {
	var storer sync.WaitGroup
	storer.Go(s.storeAll)
	defer func() {
		s.mu.Lock()
		s.ended = true
		s.moved.Broadcast()
		s.mu.Unlock()
		storer.Wait()
	}()
	return s.readAll()
}

// storeAll stores all ready lines together, so with SyncAlways the lines that arrive
// during one fsync share the next.
func (s *stream) storeAll() {
	var batch [][]byte
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		for len(s.ready) == 0 && !s.ended {
			s.moved.Wait()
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
			if s.failure = err; err == nil {
				s.stored += len(batch)
			} else if failed, ok := errors.AsType[*BatchError](err); ok {
				s.stored += failed.Stored
			}
		}
		s.done += len(batch)
		s.moved.Broadcast()
	}
}

// readAll reads, splits and validates lines until r ends or an error occurs.
func (s *stream) readAll() error {
	for empty := 0; ; {
		if !s.makeRoom() {
			return nil // the caller reports s.failure
		}
		n, err := s.r.Read(s.buf[len(s.buf):cap(s.buf)])
		s.buf = s.buf[:len(s.buf)+n]
		s.read += int64(n)
		if n > 0 {
			empty = 0
		} else if empty++; err == nil && empty == emptyReads {
			err = io.ErrNoProgress
		}
		err = s.cut(err)
		s.handOver()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// makeRoom ensures buffer space for a read and reports whether to continue. If the
// buffer is full, it waits until the other one is stored and swaps them.
func (s *stream) makeRoom() (goOn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cap(s.buf)-len(s.buf) >= streamRead {
		return s.failure == nil
	}
	for s.done < s.left {
		s.moved.Wait()
	}
	rest := s.buf[s.at:]
	if cap(s.other)-len(rest) < streamRead {
		s.other = make([]byte, 0, max(streamBytes, 2*len(rest)))
	}
	s.buf, s.other = append(s.other[:0], rest...), s.buf
	s.at, s.left = 0, s.handed
	return s.failure == nil
}

// handOver passes the fresh lines to the storing goroutine.
func (s *stream) handOver() {
	if len(s.fresh) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = append(s.ready, s.fresh...)
	s.handed += len(s.fresh)
	s.fresh = s.fresh[:0]
	s.moved.Broadcast()
}

// cut collects the complete lines in fresh, up to the first invalid one. If all
// are valid, it returns end, the error of the last Read.
func (s *stream) cut(end error) error {
	for {
		data := s.buf[s.at:]
		from, to, ok := s.split.Next(data, end == io.EOF)
		s.at += to
		if !ok {
			break
		}
		if data[to-1] == '\n' {
			to--
		}
		s.fresh = append(s.fresh, data[from:to])
	}
	good, err := s.opts.check(s.fresh)
	s.line += uint64(good)
	if err != nil {
		err = s.refuse(s.fresh[good], err)
		s.fresh = s.fresh[:good]
		return err
	}
	if limit := s.opts.maxRecord(); len(s.buf)-s.at > limit {
		return s.refuse(s.buf[s.at:], s.opts.explain(fmt.Errorf("%w: longer than %d bytes", jsonl.ErrTooLarge, limit)))
	}
	return end
}

func (s *stream) refuse(line []byte, err error) error {
	if errors.Is(err, jsonl.ErrTooLarge) {
		line = line[:min(len(line), shownBytes)]
	}
	return &LineError{Line: s.line, Data: bytes.Clone(line), Err: err}
}
